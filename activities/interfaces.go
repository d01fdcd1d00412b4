package activities

import (
	"context"
	"io"
	"net/netip"
	"time"

	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/internal/secrets"
)

// AddonAPI is the part of KubeAPI for addons.
type AddonAPI interface {
	// InstallRelease installs or upgrades a release unless it is current, and returns what it has deleted or left; a dry run returns all
	// changes. hook, unless nil, is told of each hook that it waits for. Errors: NotYet with what it waits for; Invalid with the way out.
	InstallRelease(ctx context.Context, r cluster.Release, o cluster.ReleaseOptions, hook func(string)) ([]live.ObjectChange, error)
	// UninstallRelease is the same for the removal of a release. An absent one is success.
	UninstallRelease(ctx context.Context, r cluster.Release, o cluster.ReleaseOptions, hook func(string)) ([]live.ObjectChange, error)
	// ReleaseManifest returns the objects that the cluster has of a release.
	ReleaseManifest(ctx context.Context, r cluster.Release) ([]byte, error)
	// CompareRelease returns how a release and its objects differ from what Ichor has installed.
	CompareRelease(ctx context.Context, r cluster.Release) ([]live.ObjectChange, error)
	// AddonHealth returns the objects of an addon that are not healthy.
	AddonHealth(ctx context.Context, name string, manifest []byte) ([]cluster.ObjectProblem, error)
}

// LeaseAPI is the part of KubeAPI for the work of control planes.
type LeaseAPI interface {
	// CommitWrite returns nil when the API server has stored an object. It leaves none.
	CommitWrite(ctx context.Context) error
	// WatchWrite returns nil when the API server has stored a change, and its watches have seen it. Errors: NotYet if they are behind.
	WatchWrite(ctx context.Context) error
	// Lease reads a Lease. Errors: NotFound.
	Lease(ctx context.Context, name live.LeaseName) (live.Lease, error)
	// APIServerLease reads the Lease that the API server of a node renews through itself. Errors: NotFound.
	APIServerLease(ctx context.Context, node string) (live.Lease, error)
	// RevokeLease makes a leader step down before another one starts. If the Lease has another holder, that is success.
	RevokeLease(ctx context.Context, name live.LeaseName, holder string) error
	// OwnerMark reads which installation manages the cluster; zero if the cluster does not say.
	OwnerMark(ctx context.Context) (cluster.OwnerMark, error)
	// SetOwnerMark replaces that.
	SetOwnerMark(ctx context.Context, mark cluster.OwnerMark) error
}

// Clouds opens cloud accounts. Each account is opened once per process, so that all callers share
// its rate limit.
type Clouds interface {
	// Open returns the provider of an account and a short, stable, secret-free
	// name for the account. Errors: Invalid (unknown cloud), Unauthorized or
	// NotFound (credentials).
	Open(ctx context.Context, c cluster.Cloud) (p cloud.Provider, account string, err error)
}

// Store is the encrypted store of records, PKI bundles, machine configs and the files of specs.
//
// Keys come from the inputs of workflows, so methods that read by key refuse (Unsafe) a key of
// another cluster or of another kind of object.
type Store interface {
	// Record returns the record of the current cluster with this name, and its revision.
	// Errors: NotFound when there never was one.
	Record(ctx context.Context, name string) (cluster.Record, int64, error)
	// Names returns the names of all clusters that are not deleted, also of those whose record cannot be read.
	Names(ctx context.Context) ([]string, error)
	// PutRecord writes rec if the latest revision is expect (0: none) and returns the new
	// revision. Errors: Conflict when there is a newer one, unless its record is identical.
	PutRecord(ctx context.Context, rec cluster.Record, expect int64) (int64, error)
	// EnsureBundle returns the key of the cluster's PKI bundle. If there is none, it stores the
	// result of create. All callers get the same bundle.
	EnsureBundle(ctx context.Context, ref cluster.Ref, create func() (secrets.Value, error)) (key string, err error)
	// EnsureObject stores an object under a name of the cluster unless there is one, and returns
	// the key and digest of the stored object.
	EnsureObject(ctx context.Context, ref cluster.Ref, name string, body secrets.Value) (key, sha256 string, err error)
	// Object reads an object that EnsureBundle or EnsureObject stored for this cluster.
	Object(ctx context.Context, ref cluster.Ref, key string) (secrets.Value, error)
	// Body reads a file of a cluster's spec (patch, manifest, user data) and checks its digest.
	Body(ctx context.Context, ref cluster.Ref, key, sha256 string) (secrets.Value, error)
	// EnsureBody stores such a file under its digest.
	EnsureBody(ctx context.Context, ref cluster.Ref, body secrets.Value) (cluster.Source, error)
	// Forget deletes all stored objects of a cluster except its record. Safe to repeat.
	Forget(ctx context.Context, rec cluster.Record) error
	// Probe checks that the cluster's part of the store can be written and read.
	Probe(ctx context.Context, ref cluster.Ref) error
	// EnsureStream stores the output of write under a name of the cluster unless there is an
	// object; all callers get the same one. Incomplete objects are not visible. Objects may
	// have any size and use a bounded amount of memory.
	EnsureStream(ctx context.Context, ref cluster.Ref, name string, write func(io.Writer) error) (wire.SnapshotResult, error)
	// ReadStream copies a stored stream of this cluster to w and checks its digest.
	ReadStream(ctx context.Context, ref cluster.Ref, stream wire.SnapshotResult, w io.Writer) error
	// StreamTime returns when a stream of this cluster was completed; zero for those of old releases.
	StreamTime(ctx context.Context, ref cluster.Ref, key string) (time.Time, error)
	// Streams lists the names of this cluster's streams with a prefix.
	Streams(ctx context.Context, ref cluster.Ref, prefix string) ([]string, error)
	// ForgetStream deletes a stream of this cluster by its name, complete or not. An absent one
	// is success.
	ForgetStream(ctx context.Context, ref cluster.Ref, name string) error
}

// Checker validates a spec; the CLI uses the same one.
type Checker interface {
	// Check returns the normalised spec and its digest. Errors: Invalid, with all problems.
	Check(ctx context.Context, c cluster.Cluster) (normalised cluster.Cluster, digest string, err error)
}

// Factory is the Image Factory.
type Factory interface {
	// Pin returns schematic, image and installer for the Talos settings of a cluster or of
	// one of its groups. arch is empty for cluster.DefaultArch.
	Pin(ctx context.Context, spec cluster.Spec, os cluster.Talos, arch string, caps cloud.Capabilities) (cluster.Pinned, error)
	// CheckInstaller returns nil when the factory serves an installer image of Pin. Errors:
	// Invalid when it does not exist.
	CheckInstaller(ctx context.Context, image string) error
	// BuildImage returns when the factory has built an image of Pin, so that downloads begin
	// at once. It ignores images of other sources. Errors: Invalid when it does not exist.
	BuildImage(ctx context.Context, url string) error
	// ExtensionLabels returns the labels of a node that runs a Talos version with these official extensions.
	ExtensionLabels(ctx context.Context, version string, names []string) ([]cluster.Tag, error)
}

// MachineConfigs renders Talos machine configs.
type MachineConfigs interface {
	// Resolver reads the secrets to which patches refer.
	secrets.Resolver
	// NewBundle creates a PKI bundle for a config version contract.
	NewBundle(contract string) (secrets.Value, error)
	// Base renders the settings that all machine configs of a role have in common.
	Base(rec cluster.Record, bundle secrets.Value, role cluster.Role) (secrets.Value, error)
	// UserData renders the complete config of one machine. The same request gives the same bytes.
	UserData(req UserDataRequest) (data secrets.Value, sha256 string, err error)
	// WithAddress returns a config, plain or compressed, whose node has an address in the certificate of its machine API.
	WithAddress(config secrets.Value, address string) (secrets.Value, error)
	// NamesAddress reports whether a config puts an address into that certificate.
	NamesAddress(config secrets.Value, address string) (bool, error)
	// NodeSettings reads the settings that a node will report to Kubernetes from its complete
	// config.
	NodeSettings(userData secrets.Value) (plan.NodeSettings, error)
	// Rebase returns a base config of the cluster with the record's pinned versions and the
	// administrators of its spec, without the former ones. It changes nothing else: the
	// config of a cluster is generated only once.
	Rebase(rec cluster.Record, base secrets.Value, role cluster.Role) (secrets.Value, error)
	// WithAdmins returns a config whose firewall admits the administrators of a spec, and not some former ranges. It changes nothing else.
	WithAdmins(config secrets.Value, spec cluster.Spec, former []string) (secrets.Value, error)
	// Digest returns the digest of a complete, uncompressed config, as nodes report it.
	Digest(config secrets.Value) (string, error)
	// Patches returns what the patches of a wanted spec change in the configs of a cluster, and which of these changes are refused.
	// Errors: Invalid when a patch cannot be applied.
	Patches(ctx context.Context, rec cluster.Record, want cluster.Spec, from ExistingCluster) ([]live.GroupConfig, error)
	// NeedsReboot reports whether a node with a version of Talos needs a reboot to get from one config to another.
	NeedsReboot(from, to secrets.Value, talos string) (bool, error)
	// KeepsAPI reports whether a control plane is known to do so without a restart of the API server, etcd or the node.
	KeepsAPI(from, to secrets.Value, talos string) (bool, error)
	// ExtensionSettingsDiffer reports whether two configs differ in settings that have to match the image of their node.
	ExtensionSettingsDiffer(a, b secrets.Value) (bool, error)
	// Fit returns the config that a machine can take in place of the one that it runs, and the paths of the wanted one that only a
	// new machine gets. encrypted is the result of Machines.Encryption, or nil.
	Fit(running, wanted secrets.Value, encrypted map[string]bool) (config secrets.Value, lacks []string, err error)
	// WithNetwork returns a config with the settings of another one that can cut a node off, and whether they differ from its own.
	WithNetwork(config, of secrets.Value) (out secrets.Value, differs bool, err error)
	// Images reads the images of Kubernetes from a complete config.
	Images(config secrets.Value) (live.Images, error)
	// BootstrapImages returns the images in the manifests that a control plane with this config
	// renders under a version of Talos, as far as they are known.
	BootstrapImages(config secrets.Value, talos string) (live.BootstrapImages, error)
	// InlineManifests returns the Kubernetes objects that a complete config has inline, as one manifest.
	InlineManifests(config secrets.Value) (secrets.Value, error)
	// UsesDiscovery reports whether a node with a complete config registers with Talos' discovery service.
	UsesDiscovery(config secrets.Value) (bool, error)
	// MissingLink returns why a machine with some links would lack its address in a range, or its virtual one, with a config; empty if it would not.
	MissingLink(config secrets.Value, subnet netip.Prefix, links []live.Link, mayRename bool) (string, error)
	// UsesDefaultTime reports whether a node with a complete config sets its clock, and has no time server from that config.
	UsesDefaultTime(config secrets.Value) (bool, error)
	// UnknownTo returns the documents and fields of a config that a version of Talos cannot read. Errors: Invalid for a malformed version.
	UnknownTo(config secrets.Value, talos string) ([]string, error)
}

// ExistingCluster reads what MachineConfigs.Patches needs of a cluster.
type ExistingCluster interface {
	// Object reads the bundle or a base config by its key.
	Object(ctx context.Context, key string) (secrets.Value, error)
	// Document reads a patch.
	Document(ctx context.Context, src cluster.Source) (secrets.Value, error)
	// Running returns the configs of the nodes of a group by their names; empty ones of those that do not answer.
	Running(ctx context.Context, group string) map[string]secrets.Value
}

// UserDataRequest describes the config of one machine.
type UserDataRequest struct {
	Record  cluster.Record
	Bundle  secrets.Value
	Base    secrets.Value
	Role    cluster.Role
	Group   string
	Machine string
	// Bodies are the patches for all nodes, the role, the group and the machine, in this order.
	Bodies []cluster.Patch
	// Secrets has the values of their references. With nil, the config has placeholders, and is not for a node.
	Secrets map[string]secrets.Value
	// First renders only the first document, for clouds that accept no more.
	First bool
	// Gzip compresses the config, for clouds that accept that.
	Gzip bool
	// Held renders a config with which the node joins neither Kubernetes nor etcd.
	Held bool
	// Components are versions that differ from the record's Kubernetes version.
	Components cluster.Components
}

// Machines calls the Talos machine API of nodes. Each call has its own connection and certificate.
type Machines interface {
	// Probe reads the state of a node. Errors: Unavailable when it does not answer, Unauthorized
	// when it answers for another cluster.
	Probe(ctx context.Context, bundle secrets.Value, address string) (live.NodeProbe, error)
	// Bootstrap starts a new etcd cluster on a node. If it has one, that is success.
	Bootstrap(ctx context.Context, bundle secrets.Value, address string) error
	// Facts reads the versions and the state of a node. Errors as of Probe.
	Facts(ctx context.Context, bundle secrets.Value, address string) (live.NodeFacts, error)
	// Health reads the stage, the services and the volumes of a node. Errors as of Probe; NotYet early in a boot.
	Health(ctx context.Context, bundle secrets.Value, address string) (live.NodeHealth, error)
	// Hardware reads the links and disks of a node. Errors as of Probe; NotYet until it has found them.
	Hardware(ctx context.Context, bundle secrets.Value, address string) (live.Hardware, error)
	// Config reads the machine config that a node runs. Errors as of Probe; NotYet while it has none.
	Config(ctx context.Context, bundle secrets.Value, address string) (secrets.Value, error)
	// Encryption reads which of the volumes that a node has opened are encrypted. Errors as of Probe; NotYet early in a boot.
	Encryption(ctx context.Context, bundle secrets.Value, address string) (map[string]bool, error)
	// Boot reads what is needed to tell the pods of a node's current boot and config from older ones. Errors as of
	// Probe; NotYet early in a boot.
	Boot(ctx context.Context, bundle secrets.Value, address string) (live.NodeBoot, error)
	// Pull makes a node pull an image into a namespace of its container runtime. If it has the
	// image, that is success. progress receives lines for the operator. Errors: Invalid when
	// there is no such image.
	Pull(ctx context.Context, bundle secrets.Value, address, image string, space live.ImageSpace, progress func(string)) error
	// Install makes the system of a pulled installer image the one that boots next (Talos 1.13 and
	// later), at most once in a boot, and only in the boot bootID unless that is empty. Errors: Conflict
	// while an installer runs; NotFound without the image; Invalid and Unsafe when the installer fails;
	// Ambiguous when the call ended without the installer's exit code.
	Install(ctx context.Context, bundle secrets.Value, address, image, bootID string, progress func(string)) (live.Installation, error)
	// UpgradeWhole is the upgrade of Talos before 1.13: the node drains, installs and reboots by
	// itself. Errors: Ambiguous when the answer was lost.
	UpgradeWhole(ctx context.Context, bundle secrets.Value, address, image string) error
	// Reboot restarts a node without a drain. Errors: Ambiguous when the answer was lost.
	Reboot(ctx context.Context, bundle secrets.Value, address string, mode live.RebootMode) error
	// Rollback boots the other slot. Errors: Unsafe when it is empty.
	Rollback(ctx context.Context, bundle secrets.Value, address string) error
	// Shutdown turns a machine off without a drain. Errors: Ambiguous when the answer was lost.
	Shutdown(ctx context.Context, bundle secrets.Value, address string) error
	// Apply gives a running node its config, either at once without a reboot or staged for the
	// next boot. Errors: Invalid with the code NeedsReboot when it can only be staged.
	Apply(ctx context.Context, bundle secrets.Value, address string, config secrets.Value, staged bool) error
	// Try gives a running node a config without a reboot. The node returns to the previous one
	// after the time back unless Apply confirms it. Errors: Ambiguous when the answer was lost.
	Try(ctx context.Context, bundle secrets.Value, address string, config secrets.Value, back time.Duration) error

	// BootstrapManifests returns the manifests that a control plane renders, as one YAML stream.
	// Errors: NotYet while it has not rendered them, and for workers.
	BootstrapManifests(ctx context.Context, bundle secrets.Value, address string) (secrets.Value, error)

	// CallsFrom returns the local address from which a node is called, for messages about
	// firewalls; empty when unknown.
	CallsFrom(address string) string
	// EtcdHealth returns the state of a node's member of etcd and, if it votes and has a leader, the
	// members and alarms.
	EtcdHealth(ctx context.Context, bundle secrets.Value, address string) (live.EtcdHealth, error)
	// Forfeit makes a leader of etcd hand leadership over. Safe to repeat.
	Forfeit(ctx context.Context, bundle secrets.Value, address string) error
	// RemoveMember removes a member by its id through a healthy control plane. An absent one is
	// success.
	RemoveMember(ctx context.Context, bundle secrets.Value, address string, id uint64) error
	// DisarmAlarms clears the alarms of all members through a voter. Safe to repeat.
	DisarmAlarms(ctx context.Context, bundle secrets.Value, address string) error
	// Leave makes a node leave etcd. If it is no member, that is success.
	Leave(ctx context.Context, bundle secrets.Value, address string) error
	// Snapshot streams a snapshot of etcd.
	Snapshot(ctx context.Context, bundle secrets.Value, address string, to io.Writer) error
	// Recover uploads a snapshot and starts a new etcd cluster from it.
	Recover(ctx context.Context, bundle secrets.Value, address string, from io.Reader) error
}

// Kubernetes makes clients of clusters.
type Kubernetes interface {
	// Open returns a client for the record's endpoint, with credentials signed by the bundle. If node is the
	// address of a control plane, the client connects to it instead of the endpoint.
	Open(ctx context.Context, rec cluster.Record, bundle secrets.Value, node string) (KubeAPI, error)
	// OpenKubeconfig returns a client for a kubeconfig with inline credentials; an empty one
	// means the cluster in which the worker runs. Errors: Invalid when it cannot be read.
	OpenKubeconfig(ctx context.Context, kubeconfig secrets.Value) (KubeAPI, error)
}

// KubeAPI is a client of a cluster.
type KubeAPI interface {
	AddonAPI
	LeaseAPI
	// Ready returns nil when the API serves requests.
	Ready(ctx context.Context) error
	EnsureSecret(ctx context.Context, namespace, name, key string, value secrets.Value) error
	// EnsureCredentials is EnsureSecret for a key that pods read when they start. If it replaces a value, the workloads that name the Secret
	// roll out again, once. It returns these workloads, also if nothing has changed.
	EnsureCredentials(ctx context.Context, namespace, name, key string, value secrets.Value) ([]live.WorkloadRef, error)
	// Apply sends manifests by server-side apply.
	Apply(ctx context.Context, name string, manifest []byte) error
	// Prune deletes the objects of former manifests that the current ones lack, and returns what became
	// of each. Objects that hold data or that another client manages stay.
	Prune(ctx context.Context, former, current [][]byte) ([]live.ObjectChange, error)
	// Covers reports whether the current manifests have all objects of a former one.
	Covers(former []byte, current [][]byte) bool
	Nodes(ctx context.Context) ([]live.KubeNode, error)
	// DeleteNode deletes a Node object. If it is absent or belongs to another machine, nothing is
	// deleted, and that is success.
	DeleteNode(ctx context.Context, node live.NodeID) error
	// SetProviderID sets the provider ID of a node unless it has one. Errors: NotFound.
	SetProviderID(ctx context.Context, node, providerID string) error
	// CordonNode cordons a node that will be deleted: it also sets a taint, which no autoscaler
	// removes. It returns the uid of the Node object. Errors: NotFound.
	CordonNode(ctx context.Context, node live.NodeID) (uid string, err error)
	// CordonForRemoval is CordonNode for a deletion that UncordonNode can take back, unless CordonNode comes before or after it.
	CordonForRemoval(ctx context.Context, node live.NodeID) (uid string, err error)
	// UncordonNode undoes CordonForRemoval, and nothing else. Errors: NotFound.
	UncordonNode(ctx context.Context, name string) error
	// HoldNode protects a node from the autoscaler during maintenance (annotation
	// cluster-autoscaler.kubernetes.io/scale-down-disabled), and cordons it if asked to. An
	// annotation records the holder and the previous settings, which ReleaseNode restores.
	// Safe to repeat.
	HoldNode(ctx context.Context, name, holder string, cordon bool) error
	// ReleaseNode undoes HoldNode of the same holder. A node that was cordoned before stays
	// cordoned. If the node is absent or not held, that is success.
	ReleaseNode(ctx context.Context, name, holder string) error
	// DrainRound requests the eviction of each pod that kubectl drain would evict, once, and
	// returns the pods and volumes that remain. Errors: NotFound; Invalid, naming the pods, when the
	// options forbid to evict some from a node that stays.
	DrainRound(ctx context.Context, d live.Drain) (live.DrainState, error)
	// StuckBudgets lists pod disruption budgets that allow no eviction even while their pods are healthy
	// (minAvailable 100 %, maxUnavailable 0, one replica).
	StuckBudgets(ctx context.Context) ([]plan.StuckBudget, error)
	// RemovedAPIs lists APIs in use that the target version does not serve.
	RemovedAPIs(ctx context.Context, from, to string) ([]plan.Refusal, error)
	// StaticPod returns the version and readiness of a component's mirror pod on a node. Errors:
	// NotFound.
	StaticPod(ctx context.Context, node, component string) (live.StaticPod, error)
	// SystemPods returns the static pods of a node, and its pods of DaemonSets that belong to the system.
	SystemPods(ctx context.Context, node string) ([]live.SystemPod, error)
	// Gate evaluates a health gate of the operator, and returns nil when it holds. Errors: NotYet
	// with the reason when it does not, Invalid when it cannot be evaluated.
	Gate(ctx context.Context, g upgradeplan.Gate) error
	// PrometheusGate is Gate for one with a query. Other errors than these two say that Prometheus has given no answer.
	PrometheusGate(ctx context.Context, g upgradeplan.Gate, token secrets.Value) error
	// DiffManifests returns the changes that Apply of the same manifest would make.
	DiffManifests(ctx context.Context, name string, manifest []byte) ([]live.ObjectChange, error)
	// Bootstrap applies the manifests that a control plane renders, or does a dry run, and
	// returns the change of each object. It keeps fields that another client than Talos has
	// set, and deletes nothing. Errors: Invalid, Conflict or NotYet, naming the objects that
	// could not be applied, after all others were.
	Bootstrap(ctx context.Context, manifest []byte, opts live.BootstrapOptions) ([]live.ObjectChange, error)
	// RolledOut returns nil when all pods of a workload have its latest version and are
	// available, or when there is no such workload. Errors: NotYet with what is missing.
	RolledOut(ctx context.Context, w live.WorkloadRef) error
	// ReserveControlPlanes keeps new pods of unprivileged namespaces off control planes, or ends that with nil. It restarts no pod.
	// Errors: NotYet until it is in force.
	ReserveControlPlanes(ctx context.Context, security *cluster.PodSecurity) error
	// MisplacedDaemonSets returns those that PlaceDaemonSets would change, as namespace/name, and the reasons of those that it could not.
	MisplacedDaemonSets(ctx context.Context, security *cluster.PodSecurity) (misplaced, refused []string, err error)
	// PlaceDaemonSets is ReserveControlPlanes, and makes DaemonSets follow, which restarts their pods. It returns those that it could not
	// change, with the reason.
	PlaceDaemonSets(ctx context.Context, security *cluster.PodSecurity) (refused []string, err error)
	// GivePodsRoles has new pods get the role of their service account, if the API has mutating policies. Errors: NotYet until it is in force.
	GivePodsRoles(ctx context.Context, roles cluster.Roles) error
	// TouchAPIEndpoints makes each kube-proxy write the rules of the Service kubernetes again.
	TouchAPIEndpoints(ctx context.Context) error
	// SetTaints removes taints from a node and adds others. Errors: NotFound.
	SetTaints(ctx context.Context, node string, off, on []cluster.Taint) error
	// SetLabels sets labels of a node. Errors: NotFound.
	SetLabels(ctx context.Context, node string, labels []cluster.Tag) error
	// GetNode reads one Node object. Errors: NotFound.
	GetNode(ctx context.Context, name string) (live.KubeNode, error)
	// PinnedVolumes returns for each of some nodes the claims of the volumes that only it can mount.
	PinnedVolumes(ctx context.Context, nodes []string) (map[string][]string, error)
	// KeepNode uncordons a node whose deletion Ichor or the Cluster Autoscaler has begun, and removes their taints. Errors: NotFound.
	KeepNode(ctx context.Context, name string) error
	// ControllerObjects lists the objects for which the controllers of a cloud make load balancers and volumes.
	ControllerObjects(ctx context.Context, of cluster.Controllers) (cluster.ControllerObjects, error)
	// AutoscalerVersion returns the version of the Cluster Autoscaler in the cluster, empty when
	// none is found.
	AutoscalerVersion(ctx context.Context) (string, error)
}

// Inspector reads data that only the pre-flight of an upgrade needs. It changes nothing.
type Inspector interface {
	// Authorities returns the certificate authorities in a bundle.
	Authorities(bundle secrets.Value) ([]live.Certificate, error)
	// Node reads the certificates and the disk space of a node. Errors as of Machines.Facts.
	Node(ctx context.Context, bundle secrets.Value, address string) (live.Inspection, error)
	// Refusals returns the settings of a complete machine config with which components of some versions do not work.
	Refusals(config secrets.Value, on live.RunsWith) ([]live.RefusedSetting, error)
	// PatchWithout returns a config patch without some settings; nil if it has none of them.
	PatchWithout(patch []byte, settings []live.RefusedSetting) ([]byte, error)
	// InstallerBytes returns the download size of an installer image. Errors: those of the registry.
	InstallerBytes(ctx context.Context, image string) (int64, error)
}

// Releases has the released versions and the rules for upgrades between them.
type Releases interface {
	Rules(ctx context.Context) (plan.VersionRules, error)
}

// GroupLeases asks node groups for leases of their members.
type GroupLeases interface {
	// Lease takes or returns a lease by an update of the group's workflow. A repeated request id
	// counts once. Errors: Conflict when another holder has the lease or the member is being
	// deleted; NotFound when there is no such member or group.
	Lease(ctx context.Context, in LeaseInput) (LeaseResult, error)
}

// NeedsReboot is the code of the error of Machines.Apply and Try when the config can only be staged.
const NeedsReboot = "NeedsReboot"

// LeaseInput requests or returns the lease of a member of a group. The group does not delete or
// replace a member while a lease is held.
type LeaseInput struct {
	Ref     cluster.Ref `json:"ref"`
	Group   string      `json:"group"`
	Machine string      `json:"machine"`
	Holder  string      `json:"holder"`
	Release bool        `json:"release,omitempty"`
	// RequestID is the prefix of the id of each attempt.
	RequestID string `json:"requestID"`
	Reason    string `json:"reason,omitempty"`
}

// LeaseResult is the state of the lease.
type LeaseResult struct {
	Held    bool   `json:"held"`
	Message string `json:"message,omitempty"`
}

// Runs reads the state of workflows.
type Runs interface {
	// Holder returns the id and the type of the open run with a workflow id; empty when there is
	// none. Errors: Unavailable.
	Holder(ctx context.Context, workflowID string) (runID, workflowType string, err error)
}
