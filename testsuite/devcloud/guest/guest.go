// Package guest defines the interfaces between the parts of devcloud: the simulated clouds
// boot machines through Booter, and the simulated Talos nodes run Kubernetes through
// Kubernetes. The parts do not import each other.
package guest

import (
	"context"
	"net/netip"
	"time"
)

// Server is what a guest knows of its machine: only what real firmware and a real metadata
// service provide.
type Server struct {
	UUID string
	Name string // host name as metadata gives it
	// Label is what its owner calls the server where host names are the cloud's;
	// empty when Name is the owner's.
	Label  string
	Zone   string
	Flavor string
	VCPUs  int
	// MemoryMiB is what the hypervisor leaves of the flavor's, DiskGiB what the request said.
	MemoryMiB int
	DiskGiB   int
	// DataGiB are the sizes of its further disks.
	DataGiB []int
	// GPUs is how many there are, and GPU what they are called: "NVIDIA T4".
	GPUs int
	GPU  string
	// Loopback is the address of this machine on the host that runs devcloud;
	// it is also the public address the cloud's API reports. All listeners of
	// the guest bind it, and all its outgoing connections come from it. A machine
	// without a public address has its private one here if that is local to the host.
	Loopback netip.Addr
	// Private holds the addresses in private networks;
	// empty when the server has no private interface.
	Private []netip.Addr
	// Public says whether the server has a public interface.
	Public bool
	// NAT says that it has none, but that the cloud may translate a public address for it. The guest does not know that address, so
	// its certificates lack it, as in Talos' platform openstack with a config drive. Nobody outside the cloud knows Loopback then.
	NAT      bool
	UserData []byte
	Image    Image
	// Platform is the Talos platform, whose metadata service the machine finds; empty means
	// "openstack". ProviderID is the node's provider ID according to that service; empty means
	// openstack:///UUID.
	Platform   string
	ProviderID string
}

// Image is what the server boots from.
type Image struct {
	UUID string
	// Schematic and TalosVersion come from the Image Factory URL of a custom
	// image import; both are empty for a stock image, which never becomes a
	// Talos node.
	Schematic    string
	TalosVersion string // "v1.13.5"
	Platform     string // "openstack"
	Arch         string // "amd64"
	// UserDataHandling is "pass-through" or "extend-cloud-config" and Firmware
	// is "bios" or "uefi", as the import asked.
	UserDataHandling string
	Firmware         string
	SecureBoot       bool
	Extensions       []string
}

// Booter makes guests. Boot returns at once; booting goes on in the background
// and takes as long as the clock says.
type Booter interface {
	Boot(s Server) Guest
}

// Guest is one machine with its disk. PowerOff keeps the disk (a later PowerOn
// boots from it), Destroy does not. All three return after the listeners of
// the guest are closed and may be called in any order and repeatedly.
type Guest interface {
	PowerOn()
	PowerOff()
	Reboot()
	Destroy()
	// Log returns the lines of the console, oldest first, such as the reason why a node did
	// not join.
	Log() []string
}

// Movable is implemented by guests that can take another loopback address. Move boots the guest with it.
type Movable interface {
	Move(to netip.Addr)
}

// Firewalled is implemented by guests that filter packets. An emulated filter can only accept
// a connection and send nothing, which a load balancer's health check would take for a running
// program. The load balancer therefore calls Admits.
type Firewalled interface {
	// Admits reports whether the packet filter accepts connections from a loopback address to
	// a port.
	Admits(source netip.Addr, port uint16) bool
}

// Network maps loopback addresses to the addresses of the cloud. Identities returns the cloud
// addresses of a loopback source address (a server's public and private ones, or those of a
// load balancer), so that ingress rules can be enforced by source. An unknown address, that of
// a client outside the cloud, is returned alone.
type Network interface {
	Identities(source netip.Addr) []netip.Addr
	// Loopback returns the loopback address behind a cloud address.
	Loopback(address netip.Addr) (netip.Addr, bool)
}

// Router is implemented by networks in which a private address has another loopback address than the public one, or is used twice.
type Router interface {
	// Route returns where packets from a machine's loopback address to a private address go.
	Route(source, private netip.Addr) (netip.Addr, bool)
}

// PacketFilter is implemented by networks that filter packets before they reach
// a machine.
type PacketFilter interface {
	// Delivers says whether TCP packets from one loopback address arrive at a port
	// of a machine with another.
	Delivers(source, machine netip.Addr, port uint16) bool
}

// Kubernetes runs real Kubernetes processes for simulated Talos nodes.
type Kubernetes interface {
	// StartControlPlane starts one kube-apiserver for a control plane node on
	// the datastore of its etcd cluster (started when first needed, one
	// controller-manager and scheduler per cluster). It returns when the
	// processes have been started; Ready tells when the API answers.
	StartControlPlane(ctx context.Context, spec ControlPlane) (RunningControlPlane, error)
	// StartKubelet joins a node as a kubelet would: over spec.Endpoint, with the
	// bootstrap token, verifying the API's certificate with the CA. It returns
	// at once and keeps trying, as a kubelet does.
	StartKubelet(spec Kubelet) RunningKubelet
	// StartContainer runs the program of a static pod until it is stopped. It returns at once.
	StartContainer(spec Container) RunningContainer
	// Snapshot returns the objects of an etcd cluster's datastore as they are at
	// one moment; nothing when it never had any.
	Snapshot(etcdCluster string) ([]byte, error)
	// Restore puts a snapshot into the datastore of an etcd cluster that has not
	// been used yet. Revisions up to compacted, unless it is 0, are then no longer served, and new ones
	// are later.
	Restore(etcdCluster string, snapshot []byte, compacted int64) error
	// DropCluster forgets the datastore of an etcd cluster whose last member is
	// gone.
	DropCluster(etcdCluster string)
}

// ControlPlane is what the machine config says about the API server.
type ControlPlane struct {
	EtcdCluster       string // one per successful Bootstrap; names the datastore
	ClusterName       string
	NodeName          string
	KubernetesVersion string // of the configured image, "v1.36.3"
	// Listen is where kube-apiserver must serve; the simulated node forwards its port 6443 to
	// it, with its ingress rules.
	Listen           netip.Addr
	Endpoint         string // https://host:6443
	CertSANs         []string
	CACert, CAKey    []byte // PEM, cluster CA
	AggregatorCACert []byte
	AggregatorCAKey  []byte
	ServiceAccount   []byte // PEM private key
	// AcceptedCAs are the PEM certificates of all cluster CAs whose clients are
	// accepted; empty means CACert.
	AcceptedCAs []byte
	// AcceptedAggregatorCAs are PEM certificates of aggregator CAs whose clients are accepted, too.
	AcceptedAggregatorCAs []byte
	// TokenKeys are PEM public keys whose service account tokens are accepted, too.
	TokenKeys [][]byte
	// Issuers and Audiences are the values of the flags service-account-issuer and api-audiences; empty means Endpoint.
	Issuers, Audiences []string
	// Encryption is the API server's EncryptionConfiguration; empty when it encrypts
	// nothing.
	Encryption     []byte
	BootstrapToken string // id.secret, as workers present it
	PodCIDRs       []string
	ServiceCIDRs   []string
	// Manifests are the objects that the node renders; the first control plane of a cluster
	// creates them, and never changes them later.
	Manifests []map[string]any
	// RuntimeConfig switches APIs on or off, as the API server's flag of that name does.
	RuntimeConfig string
	// Exclusive is false when one API server per cluster is shared by its control planes.
	Exclusive bool
	// Egress is nil without the flag egress-selector-config-file. An API server with it is never shared.
	Egress *Egress
}

// RunningControlPlane is one node's API server.
type RunningControlPlane interface {
	// Backend is the address the API really listens on, known at once.
	Backend() netip.AddrPort
	Ready() bool
	// SetQuorum(false) makes the API stop answering, as it does without etcd.
	SetQuorum(ok bool)
	// Restart replaces the API server by one of a new spec, at the same Backend. It returns
	// when the new one has been started; the old one has ended by then.
	Restart(spec ControlPlane) error
	// Campaign sets how the controller manager or scheduler of this node takes part in leader election, and reports whether it is down
	// after an exit. Another value restarts it, and the zero value ends it.
	Campaign(component string, c Campaign) (down bool)
	// Stop ends the processes of this node; data stays with the cluster.
	Stop()
}

// Campaign is a process that wants to hold a Lease.
type Campaign struct {
	Namespace, Lease string
	// Version changes when its static pod is restarted.
	Version       string
	ExitsAsLeader bool
}

// Kubelet is what a node's config and hardware say about its kubelet.
type Kubelet struct {
	EtcdCluster    string // empty on workers
	NodeName       string
	Endpoint       string // as configured in the machine config
	CACert         []byte
	BootstrapToken string
	// Certificate is what an earlier kubelet of the node left on its disk: the PEM of
	// the certificate that it showed the API, and of its key.
	Certificate           []byte
	Version               string // "v1.36.3", from the kubelet image
	TalosVersion          string
	ControlPlane          bool
	Labels                map[string]string
	Taints                []Taint
	ExternalCloudProvider bool
	ProviderID            string // only from kubelet extraConfig; usually empty
	InternalIP            netip.Addr
	ExternalIP            netip.Addr
	VCPUs                 int
	MemoryMiB             int
	DiskGiB               int
	GPUs                  int    // that containers can use
	Arch                  string // of the image; empty means "amd64"
	// HugePages are the numbers of reserved pages, by the size of one in KiB.
	HugePages map[int64]int64
	// Source is the node's own address, from which the kubelet connects.
	Source netip.Addr
	// EndpointAt, if set, is where it connects to instead of the endpoint's host, which /etc/hosts has.
	EndpointAt netip.Addr
	// BootID is the kernel's, new with each boot.
	BootID string
	// Booted is when the machine started. No container is older.
	Booted time.Time
	// PodsHang, if set, says that the kubelet neither starts nor reports pods for now.
	PodsHang func() bool
	// StaticPods are the pods that the node runs by itself, as they are now; nil
	// on workers.
	StaticPods func() []StaticPod
	// ServerUUID is what the firmware calls the machine.
	ServerUUID string
}

// StaticPod is a pod of a control plane node that its kubelet runs from a
// manifest of Talos and shows to the API as a mirror pod.
type StaticPod struct {
	Name        string // "kube-apiserver", without the node's name
	Image       string
	Command     []string
	Annotations map[string]string
	Ready       bool
	// Manifest is the JSON of a pod of the machine config; empty for Talos' own.
	Manifest []byte
	// Waiting is the reason why its container has not been started, if it has not.
	Waiting string
}

// Taint is a Kubernetes taint.
type Taint struct{ Key, Value, Effect string }

// RunningKubelet is one node's kubelet.
type RunningKubelet interface {
	Registered() bool
	Ready() bool
	LastError() string
	// Certificate is the PEM of the certificate that it shows the API, and of its
	// key; empty while it has none.
	Certificate() []byte
	// Drain cordons the node and evicts its pods with the node's own rights, as
	// Talos does in its own upgrade. The next kubelet of the node uncordons it.
	Drain(ctx context.Context) error
	Stop()
}
