package kube

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"
	appsclient "k8s.io/client-go/kubernetes/typed/apps/v1"
	coreclient "k8s.io/client-go/kubernetes/typed/core/v1"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// uninitializedTaint is on a node until the external cloud controller has set
// its provider ID and addresses (k8s.io/cloud-provider/api).
const uninitializedTaint = "node.cloudprovider.kubernetes.io/uninitialized"

// NodeObjects reads and changes the Node objects of a cluster: their cordons, holds, taints and labels.
type NodeObjects struct {
	core    coreclient.CoreV1Interface
	apps    appsclient.AppsV1Interface
	dynamic dynamic.Interface
}

// Nodes lists all nodes, sorted by name.
func (o *NodeObjects) Nodes(ctx context.Context) ([]live.KubeNode, error) {
	list, err := o.core.Nodes().List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, APIError("list nodes", err)
	}
	out := make([]live.KubeNode, 0, len(list.Items))
	for i := range list.Items {
		out = append(out, nodeOf(&list.Items[i]))
	}
	slices.SortFunc(out, func(a, b live.KubeNode) int { return strings.Compare(a.Name, b.Name) })
	return out, nil
}

// GetNode reads one node. Error: NotFound.
func (o *NodeObjects) GetNode(ctx context.Context, name string) (live.KubeNode, error) {
	n, err := o.core.Nodes().Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return live.KubeNode{}, APIError("read node "+name, err)
	}
	return nodeOf(n), nil
}

func nodeOf(n *corev1.Node) live.KubeNode {
	out := live.KubeNode{
		Name: n.Name, ProviderID: n.Spec.ProviderID, Version: n.Status.NodeInfo.KubeletVersion,
		Cordoned: n.Spec.Unschedulable, BootID: n.Status.NodeInfo.BootID,
		Reason: "the kubelet has reported nothing yet", Joining: true,
		Capacity: resourcesOf(n.Status.Capacity), Allocatable: resourcesOf(n.Status.Allocatable), Labels: n.Labels,
	}
	out.ClusterAPI = n.Annotations["cluster.x-k8s.io/machine"] != ""
	out.Deleting, out.Removal, out.RemovalCordoned = isBeingDeleted(n), removalOf(n) != "", removalOf(n) == removal
	if held, err := heldBy("read node "+n.Name, n); err == nil && held != nil {
		out.Holder, out.HolderCordoned = held.Holder, held.Cordoned
	}
	if i := slices.IndexFunc(n.Status.Addresses, func(a corev1.NodeAddress) bool { return a.Type == corev1.NodeInternalIP }); i >= 0 {
		out.Address = n.Status.Addresses[i].Address
	}
	for _, taint := range n.Spec.Taints {
		out.Taints = append(out.Taints, taintOf(taint))
		out.Uninitialized = out.Uninitialized || taint.Key == uninitializedTaint
	}
	for _, cond := range n.Status.Conditions {
		if cond.Type != corev1.NodeReady {
			continue
		}
		out.Ready = cond.Status == corev1.ConditionTrue
		out.Reason, out.Joining = "", !out.Ready && isAsRegistered(n, cond)
		if !out.Ready {
			out.Reason = notReadyReason(cond)
		}
	}
	return out
}

// isAsRegistered reports whether a condition has not changed since the node registered. The kubelet sends its first status with the
// registration, by its own clock, which may be a little ahead.
func isAsRegistered(n *corev1.Node, cond corev1.NodeCondition) bool {
	const clockSkew = 5 * time.Second
	return cond.Reason == "NodeStatusNeverUpdated" || cond.LastTransitionTime.Sub(n.CreationTimestamp.Time) < clockSkew
}

// gpuResources are the names by which device plugins count GPUs (the ones that
// the Cluster Autoscaler knows).
var gpuResources = []corev1.ResourceName{"nvidia.com/gpu", "amd.com/gpu", "gpu.intel.com/xe", "habana.ai/gaudi", "microsoft.com/directx"}

func resourcesOf(list corev1.ResourceList) cluster.NodeResources {
	out := cluster.NodeResources{
		MilliCPU: list.Cpu().MilliValue(), MemoryBytes: list.Memory().Value(),
		StorageBytes: list.StorageEphemeral().Value(), Pods: list.Pods().Value(),
	}
	for _, name := range gpuResources {
		if q, ok := list[name]; ok && !q.IsZero() {
			out.GPUs, out.GPUResource = q.Value(), string(name)
			break
		}
	}
	return out
}

// SetProviderID sets the provider ID of a node that has none. Kubernetes does not allow to change it
// afterwards. Error: NotFound.
func (o *NodeObjects) SetProviderID(ctx context.Context, name, providerID string) error {
	const op = "set the provider ID of node "
	n, err := o.core.Nodes().Get(ctx, name, metav1.GetOptions{})
	if err != nil || n.Spec.ProviderID != "" {
		return APIError(op+name, err)
	}
	// If another client has set it meanwhile, the API refuses the change.
	body, err := json.Marshal(map[string]any{
		"metadata": map[string]any{"uid": n.UID},
		"spec":     map[string]any{"providerID": providerID},
	})
	if err != nil {
		return fault.Wrap(fault.Internal, op+name, err)
	}
	_, err = o.core.Nodes().Patch(ctx, name, types.StrategicMergePatchType, body, metav1.PatchOptions{FieldManager: FieldManager})
	return APIError(op+name, err)
}

// notReady counts the nodes that are not Ready.
func (o *NodeObjects) notReady(ctx context.Context) (int32, error) {
	nodes, err := o.Nodes(ctx)
	var out int32
	for _, n := range nodes {
		if !n.Ready {
			out++
		}
	}
	return out, err
}

// noNetworkPlugin is what the kubelet reports from containerd until a CNI is installed, as on every new node.
const noNetworkPlugin = "container runtime network not ready: NetworkReady=false reason:NetworkPluginNotReady " +
	"message:Network plugin returns error: cni plugin not initialized"

// notReadyReason says why a node is not Ready.
//
// Vendor text: the kubelet has one reason for all causes. It only shortens what is shown.
func notReadyReason(cond corev1.NodeCondition) string {
	const short = "waiting for the network plugin"
	if cond.Message == noNetworkPlugin {
		return short
	}
	return strings.TrimPrefix(strings.TrimSuffix(cond.Reason+": "+strings.ReplaceAll(cond.Message, noNetworkPlugin, short), ": "), ": ")
}

// matches reports whether a Node object with the name belongs to the machine. The provider ID counts more than
// the uid, since a machine registers again when its Node object was deleted.
func matches(id live.NodeID, n *corev1.Node) bool {
	if n.Spec.ProviderID != "" && len(id.Machines) > 0 {
		return slices.Contains(id.Machines, n.Spec.ProviderID)
	}
	return id.UID == "" || id.UID == string(n.UID)
}

// getNode reads the Node object that is meant. Error: NotFound when there is none, or
// when it is that of another machine.
func (o *NodeObjects) getNode(ctx context.Context, op string, id live.NodeID) (*corev1.Node, error) {
	n, err := o.core.Nodes().Get(ctx, id.Name, metav1.GetOptions{})
	if err != nil {
		return nil, APIError(op, err)
	}
	if !matches(id, n) {
		return nil, fault.New(fault.NotFound, op, "the node with this name belongs to another machine, %s", n.Spec.ProviderID)
	}
	return n, nil
}

// DeleteNode removes the Node object of a machine, by the uid that it has: one that takes
// its place in between stays. Absent is success, and so is one of another machine. The
// machine has to be gone first: a running kubelet would register again. Error: Conflict
// when the object was replaced in between, to be repeated.
func (o *NodeObjects) DeleteNode(ctx context.Context, id live.NodeID) error {
	op := "delete node " + id.Name
	n, err := o.getNode(ctx, op, id)
	if err == nil {
		err = APIError(op, o.core.Nodes().Delete(ctx, id.Name, metav1.DeleteOptions{Preconditions: &metav1.Preconditions{UID: &n.UID}}))
	}
	if fault.Is(err, fault.NotFound) {
		return nil
	}
	return err
}
