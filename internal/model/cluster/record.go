package cluster

import (
	"maps"
	"time"
)

// Phase is the state of a cluster.
type Phase string

// Phases of a cluster.
const (
	PhaseCreating Phase = "creating"
	PhaseReady    Phase = "ready"
	PhaseFailed   Phase = "failed" // creation failed and what exists was kept
	PhaseDeleting Phase = "deleting"
	PhaseDeleted  Phase = "deleted"
	// PhaseReleased is a cluster that keeps running without Ichor.
	PhaseReleased Phase = "released"
	// PhaseUpgrading is shown while an upgrade runs; the record stays ready.
	PhaseUpgrading Phase = "upgrading"
	// PhaseRepairing is shown while a node is rolled back or replaced, etcd is
	// restored, or a secret is replaced; the record stays ready.
	PhaseRepairing Phase = "repairing"
)

// Record is what the store has about a cluster. It is enough to show and to delete the cluster when
// Temporal's database is lost. It is stored encrypted, in numbered versions; a writer names the version
// that it has read. A change of its fields needs a new Schema.
type Record struct {
	Ref        Ref    `json:"ref"`
	Phase      Phase  `json:"phase"`
	Spec       Spec   `json:"spec"` // normalised; bodies as references
	SpecDigest string `json:"specDigest"`
	// Labels are those of the spec's metadata. They are written apart from Spec, so they may be those of a newer one.
	Labels map[string]string `json:"labels,omitempty"`
	// Relabels counts how often workers have changed the labels. By it the audit trail tells the next change from a repeated attempt.
	Relabels int `json:"relabels,omitempty"`
	// Owner is the source that may change the cluster.
	Owner Owner `json:"owner,omitzero"`
	// Pinned holds what was resolved once, at creation.
	Pinned Pinned `json:"frozen"`
	// VersionsAhead are the newest versions of API server, controller manager and scheduler that a control plane may have run, where
	// they are newer than the pinned one: an upgrade records that after the last control plane. New control planes get them.
	VersionsAhead Components `json:"ahead,omitzero"`
	// AheadSince is a time before which no control plane had any of these; zero if that is not known.
	AheadSince time.Time `json:"aheadSince,omitzero"`
	// Endpoint is the URL of the Kubernetes API, https://host:6443.
	Endpoint string `json:"endpoint,omitempty"`
	// EndpointPrivate are the addresses at which nodes reach a public load balancer that refuses their public ones; see cloud.PrivatePath.
	EndpointPrivate []string `json:"endpointPrivate,omitempty"`
	// BootstrapMachine is the id of the one machine on which etcd was, or is
	// being, bootstrapped.
	BootstrapMachine string `json:"bootstrapMachine,omitempty"`
	// GroupWorkflows are the workflow ids of the node groups.
	GroupWorkflows []string `json:"entities,omitempty"`
	// ControlPlanes are the addresses of the machine API of the control planes.
	ControlPlanes []NodeAddress `json:"controlPlanes,omitempty"`
	// Nodes has by name the nodes that are or were machines of a pool.
	Nodes map[string]NodeRecord `json:"nodes,omitempty"`
	// Accounts are the names of the cloud accounts, by their credentials, in which resources of the
	// cluster were found or are created: one, and one more for each renewed credential.
	Accounts []string `json:"accounts,omitempty"`
	// Former is what earlier specs had, and is not removed yet.
	Former Former `json:"retired,omitzero"`
	// Documents are store keys of documents that earlier specs referred to. They are deleted with the
	// cluster.
	Documents []string `json:"documents,omitempty"`
	// AddonProblems say by the names of addons why their last installation or upgrade has failed.
	AddonProblems map[string]string `json:"addonProblems,omitempty"`
	// AddonBaselines say by the names of addons what the last change has to leave them like.
	AddonBaselines map[string]AddonBaseline `json:"addonBaselines,omitempty"`
	// NodeBaselines are those of the nodes that an operation has disturbed, and that have not been seen to be as good as before.
	NodeBaselines []NodeBaseline `json:"nodeBaselines,omitempty"`
	// Policies are those that Ichor has attached to roles for addons, or is about to, and has not detached.
	Policies []RolePolicy `json:"policies,omitempty"`
	// Roles are those of machines and pods in the cloud.
	Roles Roles `json:"roles,omitzero"`
	// Pending is what the recorded spec demands and no upgrade has confirmed. An upgrade that was stopped leaves it to the next one.
	Pending WorkList `json:"pending,omitempty"`
	// Untouched are the groups for whose nodes the unfinished change has had nothing, also in what it has taken back since.
	Untouched []string `json:"untouched,omitempty"`
	// Unverified has "GROUP/CHECK" for each setting of machines that was changed, until a comparison has found the cluster to be as its
	// spec says. Until then a machine without that setting fails each apply.
	Unverified []string `json:"unverified,omitempty"`
	// HealthySettings has for each group short digests of the settings with which its nodes were healthy, the latest first. A group
	// without an entry has not been judged; one with an empty entry has never been seen healthy.
	HealthySettings map[string][]string `json:"healthySettings,omitempty"`
	// Pause and Soak hold up changes of nodes, whichever run makes them.
	Pause Pause `json:"pause,omitzero"`
	Soak  Soak  `json:"soak,omitzero"`
	// Repair is the setting of groups whose spec has none; see RepairOf.
	Repair string `json:"repair,omitempty"`
	// PodsOnControlPlanes says that the cluster was created on a pool without node groups. It holds for the life of the cluster, since
	// pods may have volumes there.
	PodsOnControlPlanes bool `json:"podsOnControlPlanes,omitempty"`
	// Recovery is set while the cluster is created again from a backup.
	Recovery *Recovery `json:"recovery,omitempty"`
	// Restoring is set while a restore that replaces the objects in the database of kine is not finished.
	Restoring Restoring `json:"restoring,omitzero"`
	// Replica counts the generations of the replica, if the datastore has one.
	Replica Replica `json:"replica,omitzero"`
	// Temporal is the namespace whose workers alone may work on the cluster. It is zero until one has claimed the cluster.
	Temporal TemporalNamespace `json:"temporal,omitzero"`
	// Epoch counts the changes of the cluster's secrets and of its replica's generation, and its moves to another namespace. It tells a store that was
	// restored from an old archive.
	Epoch int `json:"epoch,omitempty"`
	// Rotation is the replacement of a secret that is not finished.
	Rotation *Rotation `json:"rotation,omitempty"`
	// Revoked is removed again from a restored cluster.
	Revoked Revoked `json:"revoked,omitzero"`
	// Survivors may have local volumes that the restored etcd lacks.
	Survivors Survivors `json:"survivors,omitzero"`
	// Credential is about the cloud credential that Ichor creates for the cluster's controllers.
	Credential OwnCredential `json:"credential,omitzero"`
	// ControllerObjects lists what the cluster's controllers have made in the cloud. Writing it does not change UpdatedAt.
	ControllerObjects ControllerObjects `json:"made,omitzero"`
	// Imported is set if the cluster ran before Ichor managed it.
	Imported Imported `json:"imported,omitzero"`
	// Released is set in the phase released.
	Released Released `json:"released,omitzero"`
	// Failure is the message of the failure that ended creation, if any.
	Failure   string    `json:"failure,omitempty"`
	CreatedAt time.Time `json:"createdAt"`
	UpdatedAt time.Time `json:"updatedAt"`
}

// TakesCorrection reports whether the creation has not finished, and has come so far that another spec is a change of the cluster.
func (r Record) TakesCorrection() bool {
	return (r.Phase == PhaseCreating || r.Phase == PhaseFailed) && r.BootstrapMachine != "" && r.Recovery == nil && !r.IsImported()
}

// EndpointForPeople is the URL that kubeconfigs get: that of the DNS name, once all control planes serve it. Ichor itself uses Endpoint, which
// needs no DNS record.
func EndpointForPeople(r Record) string {
	if name := r.Spec.Endpoint.DNSName; name != "" && r.Endpoint != "" && !r.Pending.Has(WorkDNSName) {
		return "https://" + name + ":6443"
	}
	return r.Endpoint
}

// RolePolicy is a policy that a role of machines has for an addon, as cloud.Roles names them.
type RolePolicy struct {
	Addon  string `json:"addon"`
	Role   string `json:"role"`
	Policy string `json:"policy"`
}

// Former has what a cluster may still have of earlier specs.
type Former struct {
	// Images were used before an upgrade, and are not released yet.
	Images []FormerImage `json:"images,omitempty"`
	// Admins are ranges that may have access to the endpoint and are not in spec.network.adminCIDRs: those of an earlier spec, and those
	// that an upgrade is about to add.
	Admins []string `json:"admins,omitempty"`
	// Manifests and Addons may still have objects in the cluster.
	Manifests []Manifest    `json:"manifests,omitempty"`
	Addons    []FormerAddon `json:"addons,omitempty"`
	// Backups are the URLs of stores that may still have some; empty for the worker's store.
	Backups []string `json:"backups,omitempty"`
	// Drains are the settings of the groups that are not deleted yet, by name.
	Drains map[string]DrainSettings `json:"drains,omitempty"`
	// Taints are those that Ichor has taken off nodes, by group. A restore brings them back.
	Taints map[string][]Taint `json:"taints,omitempty"`
	// Keys are base configs of control planes with encryption keys that older snapshots of etcd need.
	Keys []BaseConfig `json:"keys,omitempty"`
	// Volumes are what earlier deletions of clusters with this name have kept; see KeptVolumes.
	Volumes []KeptVolumes `json:"volumes,omitempty"`
}

// IsZero counts empty lists as none, so that equal records have the same JSON.
func (f Former) IsZero() bool {
	return len(f.Images)+len(f.Admins)+len(f.Manifests)+len(f.Addons)+len(f.Backups)+len(f.Drains)+len(f.Taints)+len(f.Keys)+len(f.Volumes) == 0
}

// FormerImage is an image that the cluster used, with the fields of Pinned.
type FormerImage struct {
	Image        string `json:"image"`
	ImageURL     string `json:"imageURL,omitempty"`
	Schematic    string `json:"schematic,omitempty"`
	TalosVersion string `json:"talosVersion,omitempty"`
	Arch         string `json:"arch,omitempty"`
}

// NodeAddress says where a machine is reached.
type NodeAddress struct {
	MachineID string `json:"machineID"`
	Name      string `json:"name"`
	Address   string `json:"address"`           // for the machine API
	Private   string `json:"private,omitempty"` // in the cluster's network
}

// Pinned has the versions and images that a spec was resolved to. Later runs use them unchanged, so a
// newer Ichor or a newer list of images never changes an existing cluster.
type Pinned struct {
	Contract          string `json:"contract,omitempty"`
	TalosVersion      string `json:"talosVersion,omitempty"`
	KubernetesVersion string `json:"kubernetesVersion,omitempty"`
	Schematic         string `json:"schematic,omitempty"`
	// Image names the image by content (schematic, version, platform, arch). It is empty on a pool, which imports none.
	Image string `json:"image,omitempty"`
	// ImageURL is where the cloud imports it from; on a pool, the ISO that machines boot.
	ImageURL string `json:"imageURL,omitempty"`
	// ImageID is the cloud's own id once it exists.
	ImageID string `json:"imageID,omitempty"`
	// InstallerImage is the image that a node pulls to upgrade Talos.
	InstallerImage string `json:"installerImage,omitempty"`
	// Arch is that of the image; empty means amd64.
	Arch string `json:"arch,omitempty"`
	// Variants are the images of groups that do not run the one above.
	Variants []Variant `json:"variants,omitempty"`
	// OwnImages are those of single machines of a pool; see ForNode.
	OwnImages []OwnImage `json:"ownImages,omitempty"`
	// Bundle is the store key of the PKI bundle: the cluster's authorities, keys and tokens.
	Bundle string `json:"bundle,omitempty"`
	// BaseConfig are store keys of the rendered base configs, one per role.
	BaseConfig []BaseConfig `json:"baseConfig,omitempty"`
}

// BaseConfig is one rendered machine config without per-node parts.
type BaseConfig struct {
	Role   Role   `json:"role"`
	Ref    string `json:"ref"`
	SHA256 string `json:"sha256"`
}

// Relabel gives the record the labels of a spec, and reports whether it had others. UpdatedAt hardly moves: the cluster is not changed,
// but the time orders a record and its copies.
func (r *Record) Relabel(labels map[string]string) bool {
	changed := !maps.Equal(r.Labels, labels)
	if changed {
		r.Labels, r.UpdatedAt = copyMap(labels), r.UpdatedAt.Add(time.Nanosecond)
	}
	return changed
}
