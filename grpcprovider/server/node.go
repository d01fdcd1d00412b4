package server

import (
	"cmp"
	"slices"
	"strings"
	"sync/atomic"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/ichor-project/ichor/grpcprovider/provider"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
)

// uninitialized is the taint that a cloud controller manager removes from new nodes within seconds. In
// a template it would exclude every pod.
const uninitialized = "node.cloudprovider.kubernetes.io/uninitialized"

// realSizes has the smallest real node for each basis of a template. The autoscaler balances an empty group with
// another only if its template has the capacity of the other's nodes, in storage to the byte, which no estimate has.
type realSizes struct {
	byBasis atomic.Pointer[map[string]*cluster.NodeSize]
}

func (s *realSizes) learn(groups []*provider.Group) {
	all := map[string]*cluster.NodeSize{}
	for _, g := range groups {
		if t := g.Facts.Template; t != nil {
			all[t.SizeDigest] = all[t.SizeDigest].Least(t.Real)
		}
	}
	s.byBasis.Store(&all)
}

// of returns the size of the next node of a group; zero if no group has had such a node.
func (s *realSizes) of(g *provider.Group) cluster.NodeSize {
	if all, t := s.byBasis.Load(), g.Facts.Template; all != nil && t != nil && (*all)[t.SizeDigest] != nil {
		return *(*all)[t.SizeDigest]
	}
	return cluster.NodeSize{}
}

// templateNode returns the Node with which the autoscaler simulates scheduling. The autoscaler replaces
// its name and its host name label. real is the size of such nodes, or zero if none was seen.
func templateNode(g *provider.Group, real cluster.NodeSize) *corev1.Node {
	t := g.Facts.Template
	name := "template-" + strings.ReplaceAll(g.ID, "/", "-")
	node := &corev1.Node{
		ObjectMeta: metav1.ObjectMeta{Name: name, Labels: labels(g.Facts)},
		Status: corev1.NodeStatus{
			Capacity:    resources(t.Capacity, real.Capacity, t.ExtraResources),
			Allocatable: resources(t.Allocatable, real.Allocatable, t.ExtraResources),
			Conditions: []corev1.NodeCondition{{
				Type: corev1.NodeReady, Status: corev1.ConditionTrue, Reason: "Template",
			}},
		},
	}
	node.Labels[corev1.LabelHostname] = name
	for _, taint := range t.Taints {
		if taint.Key != uninitialized {
			node.Spec.Taints = append(node.Spec.Taints, corev1.Taint{Key: taint.Key, Value: taint.Value, Effect: corev1.TaintEffect(taint.Effect)})
		}
	}
	return node
}

// labels returns the labels of the template and those that every node of the group has.
func labels(f api.GroupFacts) map[string]string {
	out := map[string]string{
		corev1.LabelOSStable: "linux", corev1.LabelArchStable: "amd64",
		corev1.LabelInstanceTypeStable: f.Flavor, corev1.LabelTopologyZone: f.Zone,
	}
	known, _ := catalog.Named(f.Cloud.Provider)
	for _, l := range slices.Concat(known.NodeLabels(f.Zone), f.Template.Labels) {
		out[l.Key] = l.Value
	}
	// The kubelet still sets these beside those without "beta".
	out["beta.kubernetes.io/os"], out["beta.kubernetes.io/arch"] = out[corev1.LabelOSStable], out[corev1.LabelArchStable]
	return out
}

func resources(r, real cluster.NodeResources, further []cluster.Amount) corev1.ResourceList {
	out := corev1.ResourceList{
		corev1.ResourceCPU:              *resource.NewMilliQuantity(cmp.Or(real.MilliCPU, r.MilliCPU), resource.DecimalSI),
		corev1.ResourceMemory:           *resource.NewQuantity(cmp.Or(real.MemoryBytes, r.MemoryBytes), resource.BinarySI),
		corev1.ResourceEphemeralStorage: *resource.NewQuantity(cmp.Or(real.StorageBytes, r.StorageBytes), resource.BinarySI),
		corev1.ResourcePods:             *resource.NewQuantity(cmp.Or(real.Pods, r.Pods), resource.DecimalSI),
	}
	if r.GPUs > 0 && r.GPUResource != "" {
		out[corev1.ResourceName(r.GPUResource)] = *resource.NewQuantity(r.GPUs, resource.DecimalSI)
	}
	for _, a := range further {
		format := resource.DecimalSI
		if a.IsHugePages() {
			format = resource.BinarySI
		}
		out[corev1.ResourceName(a.Name)] = *resource.NewQuantity(a.Value, format)
	}
	return out
}
