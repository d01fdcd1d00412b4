package live

import (
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// ImageSpace is a namespace of a node's container runtime.
type ImageSpace string

// Namespaces of images.
const (
	// SystemImage is for images that Talos itself runs: installer, kubelet, etcd.
	SystemImage ImageSpace = "system"
	// KubernetesImage is for the images of pods, static ones included.
	KubernetesImage ImageSpace = "kubernetes"
)

// RebootMode is how a node restarts.
type RebootMode string

// Modes of reboots.
const (
	// RebootDefault starts the new kernel from the running one (kexec) where possible.
	RebootDefault RebootMode = "default"
	// RebootPowerCycle restarts the machine through its firmware.
	RebootPowerCycle RebootMode = "powercycle"
)

// NodeProbe is the state of a node by its machine API.
type NodeProbe struct {
	// Maintenance is true while the node waits for a machine config; the other fields are empty then.
	Maintenance bool   `json:"maintenance,omitempty"`
	Version     string `json:"version,omitempty"` // for example "v1.13.5"
	// Stage in Talos' words: booting, installing, running, rebooting, …
	Stage string `json:"stage,omitempty"`
	Ready bool   `json:"ready,omitempty"`
	// Unmet are conditions that keep a node from being ready, with the reason of each.
	Unmet []string `json:"unmet,omitempty"`
}

// NodeFacts are the versions and the state of a node, by its machine API. Fields that it does not report
// are empty.
type NodeFacts struct {
	// Version of Talos that runs, for example "v1.13.5". Build is the whole tag of a custom build, if that has more.
	Version string `json:"version"`
	Build   string `json:"build,omitempty"`
	// Schematic is the Image Factory's id of the running system; empty for images that the factory did
	// not build.
	Schematic string `json:"schematic,omitempty"`
	// Extensions are the short names of the system extensions, sorted.
	Extensions []string `json:"extensions,omitempty"`
	// SecureBoot is true when the firmware only starts signed systems.
	SecureBoot bool `json:"secureBoot,omitempty"`
	// Hostname is the name that the node has.
	Hostname string `json:"hostname,omitempty"`
	// BootID changes with every boot.
	BootID string   `json:"bootID"`
	Stage  string   `json:"stage"`
	Ready  bool     `json:"ready"`
	Unmet  []string `json:"unmet,omitempty"`
	// Kubelet and the following fields are the images in the running machine config.
	Kubelet           string `json:"kubelet,omitempty"`
	APIServer         string `json:"apiServer,omitempty"`
	ControllerManager string `json:"controllerManager,omitempty"`
	Scheduler         string `json:"scheduler,omitempty"`
	// ConfigSHA256 is the digest of the running machine config, as machineconfig.Digest computes it.
	ConfigSHA256 string `json:"configSHA256,omitempty"`
	// NextConfigSHA256 is that of the config for the next boot, if the node reports another one than it runs.
	NextConfigSHA256 string `json:"nextConfigSHA256,omitempty"`
	// Taints are those with which the kubelet registers the node, by the running machine config.
	Taints []cluster.Taint `json:"taints,omitempty"`
	// FreeBytes is the free space of the file system that holds container images, -1
	// when unknown.
	FreeBytes int64 `json:"freeBytes"`
}

// System returns the Talos that runs.
func (f NodeFacts) System() cluster.System {
	return cluster.System{Version: f.Version, Build: f.Build, Schematic: f.Schematic}
}

// Installation is the result of a request to install a system. The zero value says that it was installed.
type Installation struct {
	// Earlier says that nothing was installed, because the node has or may have an installation that it has not
	// booted, or has rebooted since the request was made. Its next boot shows what it has.
	Earlier bool `json:"earlier,omitempty"`
	// Version is that of the earlier installation, if it is known and is not the running one.
	Version string `json:"version,omitempty"`
}

// EtcdHealth is the state of etcd as the member on one node reports it.
type EtcdHealth struct {
	// Running is false when the node is not a member: etcd was not bootstrapped, or the node has not
	// joined it or has left it. Only Service is known then.
	Running bool `json:"running"`
	// Service is the state of the node's etcd service in Talos' words: Preparing while it searches for a
	// cluster or reads a snapshot, Failed when that has failed.
	Service  string `json:"service,omitempty"`
	MemberID uint64 `json:"memberID,omitempty"`
	Leader   uint64 `json:"leader,omitempty"` // member id, 0 when there is none
	Learner  bool   `json:"learner,omitempty"`
	// Applied is the index of the last change that the member has. It is read only without a leader, when members may differ for long.
	Applied uint64 `json:"applied,omitempty"`
	// Storage is the version of the data, for example "3.6.0"; etcd before 3.6 does not report it.
	Storage string   `json:"storage,omitempty"`
	Errors  []string `json:"errors,omitempty"`
	// Alarms are those of all members, and are not among Errors. They and Members, sorted by name, are not known without a leader, nor to a learner.
	Alarms  []EtcdAlarm  `json:"alarms,omitempty"`
	Members []EtcdMember `json:"members,omitempty"`
}

// EtcdProblem is a problem that healthy members of etcd report: a node that is no member or does not vote, or an alarm.
type EtcdProblem struct {
	// Node is a control plane that is not among the members, or with Learner one that does not vote.
	Node    string `json:"node,omitempty"`
	Learner bool   `json:"learner,omitempty"`
	Alarm   string `json:"alarm,omitempty"`
	// Advice says what to do about the alarms.
	Advice string `json:"advice,omitempty"`
}

// EtcdMember is a member of etcd.
type EtcdMember struct {
	ID   uint64 `json:"id"`
	Name string `json:"name"` // of its host; empty until the member has started once
	// Address is the IP address at which its peers reach it.
	Address string `json:"address,omitempty"`
	// Learner is true until the member has caught up and votes.
	Learner bool `json:"learner,omitempty"`
}

// Images are the images of Kubernetes in a machine config. Fields are empty for components that the node
// does not run.
type Images struct {
	Kubelet           string
	APIServer         string
	ControllerManager string
	Scheduler         string
	Proxy             string
}

// BootstrapImages are the images in the bootstrap manifests of a control plane.
type BootstrapImages struct {
	// Proxy is set by the machine config.
	Proxy string
	// CoreDNS and Flannel are defaults of the Talos release unless the config sets them. They are empty
	// when this Ichor does not know the defaults of the release.
	CoreDNS string
	Flannel string
	// Etcd is the image of the node's own etcd, by the same rule.
	Etcd string
}

// Certificate has the validity of a certificate.
type Certificate struct {
	// Name says what the certificate is for.
	Name                string
	NotBefore, NotAfter time.Time
	// RenewedBy is the time by which the node should have renewed it; zero for certificates that are not
	// renewed automatically.
	RenewedBy time.Time
	// Secret is the one whose rotation replaces a CA; empty if none does.
	Secret cluster.SecretName
}

// Inspection has the properties of a node that are only checked before an upgrade.
type Inspection struct {
	// Certificates are that of the machine API, and the kubelet's client certificate if it can be read.
	Certificates []Certificate
	// FreeBytes and DiskBytes are the free space and the size of the file system with the container
	// images; FreeBytes is -1 when unknown. It is the ephemeral partition, or a volume of its own, which
	// Talos allows since 1.14.
	FreeBytes, DiskBytes int64
}
