package kube

import (
	"cmp"
	"context"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// eventsRead and eventsKept limit the events of a node. Kubernetes keeps them for an hour, and counts repetitions in one.
const eventsRead, eventsKept = 500, 30

// Versions returns those of all nodes, without conditions and events.
func (o *NodeObjects) Versions(ctx context.Context) (out []live.NodeReport, err error) {
	list, err := o.core.Nodes().List(ctx, metav1.ListOptions{ResourceVersion: "0"}) // from the API server's cache
	if err != nil {
		return nil, APIError("list nodes", err)
	}
	for i := range list.Items {
		out = append(out, reportOf(&list.Items[i]))
	}
	return out, nil
}

func reportOf(n *corev1.Node) live.NodeReport {
	info := n.Status.NodeInfo
	talos, _ := cluster.SplitBuild(strings.TrimSuffix(strings.TrimPrefix(info.OSImage, "Talos ("), ")"))
	return live.NodeReport{Name: n.Name, Talos: talos, Kubelet: info.KubeletVersion, Cordoned: n.Spec.Unschedulable}
}

// Report reads a node with its conditions and events. Error: NotFound.
func (o *NodeObjects) Report(ctx context.Context, name string) (live.NodeReport, error) {
	n, err := o.core.Nodes().Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return live.NodeReport{}, APIError("read node "+name, err)
	}
	out := reportOf(n)
	for _, c := range n.Status.Conditions {
		out.Conditions = append(out.Conditions, live.NodeCondition{
			Type: string(c.Type), Status: string(c.Status), Reason: c.Reason, Message: c.Message, Since: c.LastTransitionTime.Time,
		})
	}
	about := fields.Set{"involvedObject.kind": "Node", "involvedObject.name": name}
	events, err := o.core.Events(metav1.NamespaceDefault).List(ctx, metav1.ListOptions{FieldSelector: about.String(), Limit: eventsRead})
	if err != nil {
		return out, APIError("list the events of node "+name, err)
	}
	for _, e := range events.Items {
		at, count := cmp.Or(e.LastTimestamp.Time, e.EventTime.Time, e.CreationTimestamp.Time), e.Count
		if e.Series != nil {
			at, count = e.Series.LastObservedTime.Time, e.Series.Count
		}
		out.Events = append(out.Events, live.NodeEvent{
			At: at, Warning: e.Type == corev1.EventTypeWarning, Reason: e.Reason, Message: e.Message, Count: int(count),
		})
	}
	slices.SortStableFunc(out.Events, func(a, b live.NodeEvent) int { return b.At.Compare(a.At) })
	out.Events = out.Events[:min(len(out.Events), eventsKept)]
	return out, nil
}
