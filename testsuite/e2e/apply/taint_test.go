//go:build systems

package apply

import (
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/promise"
)

// noExecute adds a taint that would end pods at once. Their disruption budget has to allow that first.
func noExecute(e *e2e.Edited) {
	const key = "example.com/batch"
	workers := len(e.MachinesOf(changed)) - len(e.NodesOf(changed, cluster.ControlPlaneGroup))
	e.RestartWorker(shortDrain)
	defer e.RestartWorker()
	e.Workload(changed, "calm", int32(workers))
	e.Budget(changed, "calm", int32(workers))
	was := e.Cluster
	e.Edit(func(s *cluster.Spec) {
		s.NodeGroups[0].Taints = []cluster.Taint{{Key: key, Effect: string(corev1.TaintEffectNoExecute)}}
	})
	e.Ichor(e2e.OK, []string{"NoExecute"}, "plan", "-f", e.Path)
	run := e.Begin(e.Command()...)
	e.UntilBlocked(changed, "calm")
	if got := pods(e, "calm"); len(got) != workers {
		promise.Budget.If(len(got) < workers).Errorf(e.T, "while a budget forbids evictions %d of %d pods run", len(got), workers)
	}
	e.Lift(changed, "calm")
	e.Ichor(e2e.OK, nil, "resume", changed)
	e.UntilResuming(changed, "drain", nil)
	e.CheckResult(<-run, e2e.OK, nil, "ichor apply")
	for _, n := range e.NodesOf(changed, "general") {
		if node := e.Node(changed, n); !slices.ContainsFunc(node.Spec.Taints, func(t corev1.Taint) bool { return t.Key == key }) {
			e.T.Errorf("%s has the taints %v", n, node.Spec.Taints)
		}
	}
	e.Remove(changed, "calm")
	e.Save(was)
	e.Apply(nil)
	e.WantReleased(changed)
}

// pods are the names of a workload's running pods.
func pods(e *e2e.Edited, app string) []string {
	e.T.Helper()
	list, err := e.Kube(changed).CoreV1().Pods(metav1.NamespaceDefault).List(e.T.Context(), metav1.ListOptions{LabelSelector: "app=" + app})
	if err != nil {
		e.T.Fatal(err)
	}
	var out []string
	for _, p := range list.Items {
		if p.Status.Phase == corev1.PodRunning && p.DeletionTimestamp == nil {
			out = append(out, p.Name)
		}
	}
	return out
}
