// Package cluster has the types that all of Ichor shares: the spec of a cluster with its defaults, its record, pools, ids, tags and versions.
//
// It makes no requests and no decisions. Package decode reads specs, package validate finds their errors, package live has the answers of
// a running cluster, and package plan decides.
package cluster

// APIVersion and Kind are the first fields of every spec file.
const (
	APIVersion = "ichor.dev/v1alpha1"
	Kind       = "Cluster"
)

// Cluster is the content of a spec file: one Talos cluster.
type Cluster struct {
	// APIVersion is "ichor.dev/v1alpha1".
	APIVersion string `json:"apiVersion" jsonschema:"enum=ichor.dev/v1alpha1"`
	// Kind is "Cluster".
	Kind     string   `json:"kind" jsonschema:"enum=Cluster"`
	Metadata Metadata `json:"metadata"`
	Spec     Spec     `json:"spec"`
}

// Metadata names the cluster.
type Metadata struct {
	// Name is a DNS label of at most 30 characters, unique in the installation of
	// Ichor. On a cloud, names of nodes begin with it.
	Name string `json:"name" jsonschema:"maxLength=30,pattern=^[a-z0-9]([-a-z0-9]*[a-z0-9])?$"`
	// Labels select clusters for lists and waves. They follow the syntax of Kubernetes, and changing them changes no node.
	Labels map[string]string `json:"labels,omitempty"`
}

// Spec is the wanted state of the cluster.
type Spec struct {
	Cloud      Cloud      `json:"cloud"`
	Talos      Talos      `json:"talos"`
	Kubernetes Kubernetes `json:"kubernetes"`
	Network    Network    `json:"network"`
	Endpoint   Endpoint   `json:"endpoint,omitzero"`
	IAM        IAM        `json:"iam,omitzero"`
	// Datastore holds the objects of Kubernetes: "etcd" (default), "kine" for a
	// PostgreSQL database, or "sqlite" for a file on the only control plane that is
	// replicated to an S3 bucket. It cannot be changed.
	Datastore string `json:"datastore,omitempty" jsonschema:"enum=etcd,enum=kine,enum=sqlite"`
	// Kine names the database of the datastore "kine", or the bucket of "sqlite".
	Kine         Kine         `json:"kine,omitzero"`
	ControlPlane ControlPlane `json:"controlPlane"`
	// NodeGroups are the groups of worker nodes.
	NodeGroups []NodeGroup `json:"nodeGroups,omitempty"`
	// CloudControllerManager is "builtin" to always install the one that comes with
	// Ichor, or "none" to never do so. By default it is installed unless the spec has
	// its own.
	CloudControllerManager string `json:"cloudControllerManager,omitempty" jsonschema:"enum=builtin,enum=none"`
	// Manifests are applied in this order when the Kubernetes API is ready, such
	// as that of a CNI.
	Manifests []Manifest `json:"manifests,omitempty"`
	// Secrets are created as Kubernetes Secrets before the manifests are applied.
	Secrets []KubeSecret `json:"secrets,omitempty"`
	// Addons are Helm releases, in the order in which they are installed.
	Addons []Addon `json:"addons,omitempty"`
	// OnFailure says what happens when the creation fails: "rollback" (default)
	// deletes what was created, "keep" leaves it.
	OnFailure string `json:"onFailure,omitempty" jsonschema:"enum=rollback,enum=keep"`
	// Updates says how changes go over the nodes of a cluster that exists: how many at
	// once, when, and what must hold after each.
	Updates *UpgradeStrategy `json:"updates,omitempty"`
	// Notify are the receivers of messages about the cluster, instead of those in the
	// worker's settings.
	Notify []Receiver `json:"notify,omitempty"`
	// Backup says how often etcd is backed up and how long backups stay; by default
	// every hour.
	Backup *Backup `json:"backup,omitempty"`
}

// Cloud is the cloud account and the zone of the machines.
type Cloud struct {
	// Provider is the name of a registered cloud, for example "cloudscale".
	Provider string `json:"provider"`
	// Zone is the default zone of every machine, for example "lpg1". Clouds
	// require it; on a pool it defaults to "default".
	Zone string `json:"zone"`
	// Region selects one of the regions of the credentials, on OpenStack. Default:
	// the one that the credentials name, or the only one.
	Region string `json:"region,omitempty"`
	// Credentials is a reference (env:, file:, kube:, store:) that the worker
	// resolves, never the credential itself. Default: env:CLOUDSCALE_API_TOKEN on
	// cloudscale.ch, "chain:" on AWS and OpenStack.
	Credentials string `json:"credentials,omitempty"`
	// ShareCredentials allows the cluster's controllers to hold the same cloud
	// credentials as those of another cluster.
	ShareCredentials bool `json:"shareCredentials,omitempty"`
	// VolumeType is the type of the volumes from which machines boot, on OpenStack.
	// With it, every machine boots from a volume; without it, only those whose
	// flavor's disk is smaller than diskGiB.
	VolumeType string `json:"volumeType,omitempty"`
	// Pool is the file that lists the machines, for the provider "machines".
	Pool Source `json:"pool,omitzero"`
}

// Talos is the operating system of the nodes.
type Talos struct {
	// Version is a complete version, for example "v1.13.5".
	Version string `json:"version" text:"version" jsonschema:"pattern=^v?[0-9]+\\.[0-9]+\\.[0-9]+"`
	// Contract is the version contract of machine configs ("v1.13"), by default
	// that of Version. It is pinned when the cluster is created.
	Contract string `json:"contract,omitempty" text:"version" jsonschema:"pattern=^v[0-9]+\\.[0-9]+$"`
	// Base is "plain" for an imported cluster: its patches apply to the configs that
	// talosctl generates, without Ichor's firewall and other settings.
	Base string `json:"base,omitempty" jsonschema:"enum=plain"`
	// Schematic is the id of a schematic of the Image Factory. Give it or
	// Extensions.
	Schematic string `json:"schematic,omitempty" jsonschema:"pattern=^[0-9a-f]{64}$"`
	// Extensions are official system extensions, for example
	// "siderolabs/intel-ucode".
	Extensions []string `json:"extensions,omitempty"`
	// KernelArgs are further arguments of the kernel, for example "net.ifnames=0".
	// They become part of the image, like Extensions.
	KernelArgs []string `json:"kernelArgs,omitempty" text:"free"`
	// Patches are strategic-merge config patches for all nodes.
	Patches []Source `json:"patches,omitempty"`
	// References is set by Ichor: the references to secrets in all patches. The worker
	// resolves only these.
	References []string `json:"references,omitempty" text:"free"`
}

// Kubernetes is the Kubernetes of the cluster.
type Kubernetes struct {
	// Version is a complete version, for example "v1.36.3".
	Version string `json:"version" text:"version" jsonschema:"pattern=^v?[0-9]+\\.[0-9]+\\.[0-9]+"`
	OIDC    OIDC   `json:"oidc,omitzero"`
}

// Network is the private network of the cluster, and the addresses with access to it.
type Network struct {
	// CIDR of the private subnet to create; default 10.200.0.0/24 on cloudscale.ch,
	// 10.200.0.0/16 on AWS. On a pool it is the network of the machines, and required.
	CIDR string `json:"cidr,omitempty"`
	// Existing is a network to use instead of creating one.
	Existing *ExistingNetwork `json:"existing,omitempty"`
	// PrivateNodes gives machines no public address. It needs Existing, with NAT
	// and a route from the Ichor worker.
	PrivateNodes bool `json:"privateNodes,omitempty"`
	// PublicAddresses says how machines and the load balancer get theirs on OpenStack:
	// as "floating" IPs (default), or "direct" by a port in a shared network.
	PublicAddresses string `json:"publicAddresses,omitempty" jsonschema:"enum=floating,enum=direct"`
	// PublicNetwork is the name or id of the network that has the public addresses,
	// on OpenStack. It is required if the project has several.
	PublicNetwork string `json:"publicNetwork,omitempty"`
	// NameServers are the addresses of the DNS servers of the subnet that Ichor
	// creates, on OpenStack. Default: those of the cloud.
	NameServers []string `json:"nameServers,omitempty"`
	// AdminCIDRs are the ranges with access to the machine API (port 50000) and
	// the Kubernetes API (port 6443). The address of the Ichor worker must be in
	// one of them. They are required unless spec.talos.base is "plain".
	AdminCIDRs []string `json:"adminCIDRs,omitempty" jsonschema:"minItems=1"`
	// AllowWorld must be true when AdminCIDRs has the whole internet, such as
	// 0.0.0.0/0 or ::/0, or when Ichor cannot restrict the endpoint to them.
	AllowWorld bool `json:"allowWorld,omitempty"`
	// Ports are opened on all nodes, in their own firewall and in that of the cloud.
	Ports []Port `json:"ports,omitempty"`
	// PodCIDR is the range of pod addresses, a /24 of it per node; default
	// 10.244.0.0/16.
	PodCIDR string `json:"podCIDR,omitempty"`
	// ServiceCIDR is the range of service addresses; default 10.96.0.0/12.
	ServiceCIDR string `json:"serviceCIDR,omitempty"`
	// PodMetadata is "deny" (default) to keep pods outside the host's network from the
	// cloud's metadata service, which has the node's machine config and role, or "allow".
	PodMetadata string `json:"podMetadata,omitempty" jsonschema:"enum=deny,enum=allow"`
}

// ExistingNetwork names a network and subnet that Ichor uses and never deletes.
type ExistingNetwork struct {
	// Network is the cloud's id of the network.
	Network string `json:"network"`
	// Subnet is the cloud's id of the subnet in which machines get addresses.
	Subnet string `json:"subnet,omitempty"`
	// Subnets replace Subnet where a subnet is in one zone: one for each zone.
	Subnets []ZoneSubnet `json:"subnets,omitempty"`
	// CIDR is the range of that subnet, or one that contains all Subnets, for the
	// firewall of the nodes.
	CIDR string `json:"cidr"`
}

// ZoneSubnet is the subnet of the machines in one zone.
type ZoneSubnet struct {
	// Zone is the zone of the subnet.
	Zone string `json:"zone"`
	// ID is the cloud's id of the subnet.
	ID string `json:"id"`
}

// Endpoint is the address of the Kubernetes API: a load balancer (default) or a
// given address.
type Endpoint struct {
	LoadBalancer *LoadBalancer `json:"loadBalancer,omitempty"`
	// Address is a host name or IP address that forwards port 6443 to the control
	// planes.
	Address string `json:"address,omitempty"`
	// VIP is an unused IP address in spec.network.cidr that the control planes
	// share, for the provider "machines". Address defaults to it.
	VIP string `json:"vip,omitempty"`
	// DNSName is a name that you point at the endpoint. Certificates and kubeconfigs
	// get it. Unlike the other fields, it can change.
	DNSName string `json:"dnsName,omitempty"`
}

// LoadBalancer is a load balancer of the cloud.
type LoadBalancer struct {
	// Flavor defaults to the cloud's own default.
	Flavor string `json:"flavor,omitempty"`
	// Provider is one of the providers of load balancers on OpenStack, such as
	// "amphora" or "ovn". It defaults to the cloud's own default.
	Provider string `json:"provider,omitempty"`
	// Private gives the load balancer no public address. It needs private nodes.
	Private bool `json:"private,omitempty"`
	// Subnets are public subnets, one for each zone, for the public load balancer
	// of private nodes on AWS.
	Subnets []PublicSubnet `json:"subnets,omitempty"`
}

// PublicSubnet is the subnet of a load balancer in one zone.
type PublicSubnet struct {
	// Zone is the zone of the subnet.
	Zone string `json:"zone"`
	// ID is the cloud's id of the subnet.
	ID string `json:"id"`
	// CIDR is the range of the subnet, from which control planes accept the load
	// balancer's connections.
	CIDR string `json:"cidr"`
}

// ControlPlane is the group of control plane nodes.
type ControlPlane struct {
	// Replicas is 1, 3 or 5.
	Replicas int `json:"replicas" jsonschema:"enum=1,enum=3,enum=5"`
	// Flavor is the cloud's name of a machine size, for example "flex-8-4".
	Flavor string `json:"flavor" jsonschema:"minLength=1"`
	// DiskGiB is the size of the root volume; default 50.
	DiskGiB int `json:"diskGiB,omitempty" jsonschema:"minimum=10"`
	// Zone defaults to the cluster's zone.
	Zone string `json:"zone,omitempty"`
	// Zones are several zones, over which the machines are spread evenly. Give
	// them or Zone.
	Zones []string `json:"zones,omitempty"`
	// Labels of the Kubernetes nodes.
	Labels map[string]string `json:"labels,omitempty"`
	// Tags of the machines in the cloud, beside those that Ichor sets.
	Tags map[string]string `json:"tags,omitempty" text:"free"`
	// Patches are strategic-merge config patches for the control plane, applied
	// after those for all nodes.
	Patches []Source `json:"patches,omitempty"`
	// AntiAffinity spreads machines over hosts; default true.
	AntiAffinity *bool `json:"antiAffinity,omitempty"`
	// Repair is "auto" to replace a control plane that is lost while all others
	// work, if there are three or more, or a time span as for groups; default "never".
	Repair string `json:"repair,omitempty" jsonschema:"pattern=^(auto|never|([0-9]+[hms])+)$"`
	// Namespaces says whose pods may run on dedicated control planes: "privileged"
	// (default) for kube-system and namespaces with that Pod Security level, or "all".
	Namespaces string `json:"namespaces,omitempty" jsonschema:"enum=privileged,enum=all"`
}

// NodeGroup is a group of worker nodes with the same settings and one size.
type NodeGroup struct {
	// Name is a DNS label of at most 20 characters, unique in the cluster.
	Name string `json:"name" jsonschema:"maxLength=20,pattern=^[a-z0-9]([-a-z0-9]*[a-z0-9])?$"`
	// Flavor is the cloud's name of a machine size, for example "flex-8-4".
	Flavor string `json:"flavor" jsonschema:"minLength=1"`
	// Min is the smallest size of the group when it is scaled.
	Min int `json:"min" jsonschema:"minimum=0"`
	// Max is the largest size of the group when it is scaled.
	Max int `json:"max" jsonschema:"minimum=1,maximum=500"`
	// Count is the initial number of machines; default Min.
	Count *int `json:"count,omitempty" jsonschema:"minimum=0"`
	// Zone defaults to the cluster's zone.
	Zone string `json:"zone,omitempty"`
	// Zones are several zones, over which the machines are spread evenly. Give
	// them or Zone.
	Zones []string `json:"zones,omitempty"`
	// DiskGiB is the size of the root volume; default 50.
	DiskGiB int `json:"diskGiB,omitempty" jsonschema:"minimum=10"`
	// DataDisks are further disks of each machine, with their user volumes.
	DataDisks []DataDisk `json:"dataDisks,omitempty"`
	// Image is the cloud's id of an image to use instead of the cluster's.
	Image string `json:"image,omitempty"`
	// Extensions are system extensions of this group instead of the cluster's, for
	// example a driver.
	Extensions []string `json:"extensions,omitempty"`
	// KernelArgs are kernel arguments of this group instead of the cluster's.
	KernelArgs []string `json:"kernelArgs,omitempty" text:"free"`
	// Schematic is the id of a schematic of the Image Factory for this group. Give
	// it or Extensions.
	Schematic string `json:"schematic,omitempty" jsonschema:"pattern=^[0-9a-f]{64}$"`
	// Networks are further networks (the cloud's ids) beside the cluster's.
	Networks []string `json:"networks,omitempty"`
	// Ports are opened on the nodes of this group, beside those of spec.network.
	Ports []Port `json:"ports,omitempty"`
	// Spot requests spot instances: cheaper machines that the cloud may end at any
	// time. The group replaces them. Only on clouds that have them.
	Spot bool `json:"spot,omitempty"`
	// AntiAffinity spreads machines over hosts; default true.
	AntiAffinity *bool `json:"antiAffinity,omitempty"`
	// Labels of the Kubernetes nodes.
	Labels map[string]string `json:"labels,omitempty"`
	// Taints of the Kubernetes nodes.
	Taints []Taint `json:"taints,omitempty"`
	// Resources tell the Cluster Autoscaler what else each node will offer, such as
	// the devices of a plugin: example.com/fpga: "2". They change no node.
	Resources map[string]string `json:"resources,omitempty"`
	// Tags of the machines in the cloud, beside those that Ichor sets.
	Tags map[string]string `json:"tags,omitempty" text:"free"`
	// Patches are strategic-merge config patches for this group, applied after
	// those for all nodes.
	Patches []Source `json:"patches,omitempty"`
	// Alternatives are tried in this order when the cloud has no capacity for a
	// machine.
	Alternatives []Alternative `json:"alternatives,omitempty"`
	// Autoscaling overrides defaults of the Cluster Autoscaler for this group.
	Autoscaling *Autoscaling `json:"autoscaling,omitempty"`
	// Repair is "auto" to reboot and then replace nodes that stay not ready, a time
	// span such as "20m" to do so after another time than 10 minutes, "reboot" to
	// reboot but never replace them, or "never".
	Repair string `json:"repair,omitempty" jsonschema:"pattern=^(auto|reboot|never|([0-9]+[hms])+)$"`
}

// Alternative is another zone or flavor for a machine of a group. An alternative
// flavor must not be smaller, since the Cluster Autoscaler expects equal machines
// in a group.
type Alternative struct {
	// Zone defaults to the group's zone.
	Zone string `json:"zone,omitempty"`
	// Flavor defaults to the group's flavor.
	Flavor string `json:"flavor,omitempty"`
}

// Taint is a Kubernetes node taint.
type Taint struct {
	// Key with an optional prefix, for example "example.com/gpu".
	Key string `json:"key"`
	// Value may be empty.
	Value string `json:"value,omitempty"`
	// Effect is NoSchedule, PreferNoSchedule or NoExecute.
	Effect string `json:"effect" jsonschema:"enum=NoSchedule,enum=PreferNoSchedule,enum=NoExecute"`
}

// Source is a document of the spec: a file, a URL or a text. Ichor stores it and
// sends only Ref and SHA256 through Temporal.
type Source struct {
	// File is a path, relative to the spec file.
	File string `json:"file,omitempty" text:"free"`
	// URL is downloaded once, by the command ichor; https, or http with SHA256.
	URL string `json:"url,omitempty" text:"free"`
	// Inline is the document itself.
	Inline string `json:"inline,omitempty" text:"verbatim"`
	// Ref is the key of the document in the store, as "ichor spec publish" prints
	// it.
	Ref string `json:"ref,omitempty"`
	// SHA256 is the digest of the document in hexadecimal. It is required with Ref;
	// with File and URL another document is refused.
	SHA256 string `json:"sha256,omitempty" jsonschema:"pattern=^[0-9a-f]{64}$"`
}

// Manifest is a Kubernetes manifest that is applied when the cluster is created.
type Manifest struct {
	// Name is a DNS label, unique in the cluster, by which messages name the
	// manifest.
	Name string `json:"name"`
	// BuiltinFor is set by Ichor on the built-in cloud controller manager: the minor
	// version of Kubernetes for which it was chosen.
	BuiltinFor string `json:"builtinFor,omitempty"`
	Source
}

// KubeSecret is one key of a Kubernetes Secret, with its value from a reference.
type KubeSecret struct {
	// Namespace of the Secret, for example "kube-system".
	Namespace string `json:"namespace"`
	// Name of the Secret.
	Name string `json:"name"`
	// Key in the Secret.
	Key string `json:"key"`
	// From is a reference (env:, file:, kube:, store:) that the worker resolves. On
	// OpenStack, "cloud:" before a reference to credentials gives the file with the
	// name Key for the cloud's controllers; with "cloud:own:" it has a credential that
	// these create for the cluster.
	From string `json:"from"`
}

// Values of Spec.OnFailure.
const (
	OnFailureRollback = "rollback"
	OnFailureKeep     = "keep"
)

// Values of Network.PublicAddresses.
const (
	PublicAddressesFloating = "floating"
	PublicAddressesDirect   = "direct"
)

// Defaults of optional fields. The networks are those of Talos itself.
const (
	DefaultDiskGiB     = 50
	DefaultPodCIDR     = "10.244.0.0/16"
	DefaultServiceCIDR = "10.96.0.0/12"
	DefaultDatastore   = "etcd"
)

// GPULabel is the label by which the Cluster Autoscaler knows a group with GPUs. Its value is their type.
const GPULabel = "ichor.dev/gpu"

// Kinds of the other files of a fleet.
const (
	BaseKind  = "ClusterBase"
	WavesKind = "Waves"
)
