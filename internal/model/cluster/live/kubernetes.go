// Package live has the requests to a running cluster and its answers: those of the machine API, etcd, the database and the Kubernetes API.
// Clients, activities and decisions share these types. It makes no requests itself.
package live

import "github.com/ichor-project/ichor/internal/model/cluster"

// KubeNode has the fields of a Node object that Ichor uses.
type KubeNode struct {
	Name       string `json:"name"`
	Ready      bool   `json:"ready"`
	Reason     string `json:"reason,omitempty"` // why it is not ready
	ProviderID string `json:"providerID,omitempty"`
	// Uninitialized is true until the cloud controller manager has initialised the node.
	Uninitialized bool   `json:"uninitialized,omitempty"`
	Version       string `json:"version,omitempty"`
	// Cordoned is true when no new pods are scheduled on the node.
	Cordoned bool `json:"cordoned,omitempty"`
	// Capacity and Allocatable are zero until the kubelet has reported them.
	Capacity    cluster.NodeResources `json:"capacity,omitzero"`
	Allocatable cluster.NodeResources `json:"allocatable,omitzero"`
	// BootID is that of the boot in which the kubelet has last reported. It, Labels and Taints stay out of histories.
	BootID string            `json:"-"`
	Labels map[string]string `json:"-"`
	Taints []cluster.Taint   `json:"-"`
	// Address is its first internal IP address.
	Address string `json:"-"`
	// Joining says that it has not been Ready yet.
	Joining bool `json:"-"`
	// ClusterAPI says that it belongs to a Machine of Cluster API.
	ClusterAPI bool `json:"-"`
	// Holder is who keeps the node from the autoscaler for some work; empty if it is not held. Deleting says that Ichor has cordoned it for good.
	Holder   string `json:"-"`
	Deleting bool   `json:"-"`
	// HolderCordoned says that the cordon is the holder's, which ends with the hold.
	HolderCordoned bool `json:"-"`
	// Removal says that it is Deleting for a change of the spec, which another one can take back, and RemovalCordoned that the cordon ends then.
	Removal         bool `json:"-"`
	RemovalCordoned bool `json:"-"`
}

// LeftHold is a node that a workflow has not released before its end.
type LeftHold struct {
	Node string `json:"node"`
	// Holder is that of the KubeNode. It is empty for a node that was cordoned to be deleted.
	Holder   string `json:"holder,omitempty"`
	Cordoned bool   `json:"cordoned,omitempty"`
	// Removal is that of the KubeNode.
	Removal bool `json:"removal,omitempty"`
}

// NodeID identifies the Node object of a machine: a later machine may have the same name. Empty fields
// are not known.
type NodeID struct {
	Name string
	// UID is that of the Node object when it was last read.
	UID string
	// Machines are the provider IDs of the machine.
	Machines []string
}

// StaticPod is a static pod, by the mirror pod that its kubelet creates.
type StaticPod struct {
	Image         string `json:"image"`
	Version       string `json:"version"`       // the image's tag
	ConfigVersion string `json:"configVersion"` // empty when the pod does not say
	Ready         bool   `json:"ready"`
}

// WorkloadRef names a Deployment or a DaemonSet.
type WorkloadRef struct {
	Kind      string `json:"kind"`
	Namespace string `json:"namespace,omitempty"`
	Name      string `json:"name"`
}

func (w WorkloadRef) String() string { return objectText(w.Kind, w.Namespace, w.Name) }

// ObjectChange is what applying a manifest does to one object.
type ObjectChange struct {
	APIVersion string `json:"apiVersion"`
	Kind       string `json:"kind"`
	Namespace  string `json:"namespace,omitempty"`
	Name       string `json:"name"`
	// Change is one of the constants below.
	Change string `json:"change"`
	// Fields are the paths of what changes, sorted, such as
	// "spec.template.spec.containers[name=kube-proxy].image: …:v1.35.2 -> …:v1.36.3".
	// Only the values of images are shown, since others may be secrets.
	Fields []string `json:"fields,omitempty"`
	// Kept are the paths of bootstrap manifests that are not changed because another field manager has
	// set them, with its name, sorted.
	Kept []string `json:"kept,omitempty"`
	// Why is the reason why an object is left as it is, or the event of a hook.
	Why string `json:"why,omitempty"`
	// Addon is the one that has the object, in a plan.
	Addon string `json:"addon,omitempty"`
	// Problem is what a dry run has found against it. Plans judge it, and do not list it here.
	Problem *DryRunProblem `json:"problem,omitempty"`
}

// ChangeTerminating is the ObjectChange.Change of an object that is still there some time after its deletion.
const ChangeTerminating = "terminating"

// DryRunProblem is the reason why the API server would not take an object now.
type DryRunProblem struct {
	Cause DryRunCause `json:"cause"`
	// Message names the object, and says what to do. It has none of its values.
	Message string `json:"message"`
}

// DryRunCause tells what other changes could resolve a DryRunProblem.
type DryRunCause string

// Causes of a DryRunProblem.
const (
	FailsSchema       DryRunCause = "schema"     // it has an unknown field, or one of another type
	FailsValidation   DryRunCause = "validation" // the rules of its kind, such as that a field is immutable
	DeniedByAdmission DryRunCause = "admission"  // a policy, a quota or a webhook
	APINotServed      DryRunCause = "api"        // its group is one of Kubernetes
	KindNotDefined    DryRunCause = "kind"       // no CustomResourceDefinition has its version
)

// Values of ObjectChange.Change. The last three occur for bootstrap and for former manifests only, and the
// object is not changed.
const (
	ChangeCreated   = "created"
	ChangeChanged   = "changed"
	ChangeUnchanged = "unchanged"
	ChangeDeleted   = "deleted"
	ChangeHook      = "hook"    // a Job or a Pod of a chart runs
	ChangeAbsent    = "absent"  // was applied before and deleted since
	ChangeForeign   = "foreign" // belongs to another tool's inventory
	ChangeLeft      = "left"    // was applied before, and is no longer in the manifests
)

// String names the object as messages do: "DaemonSet kube-system/kube-proxy".
func (c ObjectChange) String() string { return objectText(c.Kind, c.Namespace, c.Name) }

func objectText(kind, namespace, name string) string {
	if namespace != "" {
		name = namespace + "/" + name
	}
	return kind + " " + name
}

// BootstrapOptions say how bootstrap manifests are applied.
type BootstrapOptions struct {
	// DryRun changes nothing; the API server only computes the result.
	DryRun bool
	// Images replace the images of containers, by repository: "registry.k8s.io/kube-proxy" to
	// "registry.k8s.io/kube-proxy:v1.37.0".
	Images map[string]string
}

// ReleaseChange is a change of a release itself.
func ReleaseChange(name, namespace, change string) ObjectChange {
	return ObjectChange{Kind: "Helm release", Namespace: namespace, Name: name, Change: change}
}
