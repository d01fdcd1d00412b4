package apply

import (
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/promise"
)

// flavorAndHalf gives a group of five another flavor and at most three machines in one edit: all are replaced first, and
// then two are drained and deleted.
func flavorAndHalf(e *e2e.Edited) {
	old := e.NodesOf(changed, "general")
	before, err := e.Births(e.T.Context(), changed+"-general-")
	if err != nil {
		e.T.Fatal(err)
	}
	e.Edit(func(s *cluster.Spec) {
		s.NodeGroups[0].Flavor = e.Upgradable(changed, 1).Spec.NodeGroups[0].Flavor
		s.NodeGroups[0].Max = 3
	})
	e.Apply([]string{"replaces 5 machines", "drains and deletes 2 machines"}, "--max-unavailable", "3")
	e.WantMachines(3, old)
	after, err := e.Births(e.T.Context(), changed+"-general-")
	if made, gone := after.Created-before.Created, after.Deleted-before.Deleted; err != nil || made != 5 || gone != 7 {
		promise.NoSurplus.If(err == nil && (made > 5 || gone < 7)).Errorf(e.T, "%d machines were made and %d deleted, want 5 and 7 (%v)", made, gone, err)
	}
	e.WantNothingToDo()
}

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

// allInOneCommit raises the versions, and adds, changes and removes groups in one edit. No node is disturbed twice.
func allInOneCommit(e *e2e.Edited) {
	w := e.WatchNodes(changed, "")
	old := e.NodesOf(changed, "general")
	e.Edit(func(s *cluster.Spec) {
		s.Kubernetes.Version, s.Talos.Extensions = e2e.NewKubernetes, []string{"siderolabs/qemu-guest-agent"}
		s.NodeGroups[0].Flavor = s.ControlPlane.Flavor
		e2e.RemoveGroup(s, "web")
		e2e.AddGroup(s, "cache")
	})
	e.Apply(nil, "--single-control-plane", "--max-unavailable", "3")
	w.Stop()
	wantSteps(e, "Kubernetes "+e2e.OldKubernetes+" to "+e2e.NewKubernetes, "create new groups", "machines with other settings", "apply the settings")
	e.WantMachines(len(old), old)
	e.WantVersions(changed, e2e.NewTalos, e2e.NewKubernetes)
	if n := len(e.NodesOf(changed, "web")); n > 0 || len(e.NodesOf(changed, "cache")) != 1 {
		promise.NoLeak.If(n > 0).Errorf(e.T, "%d machines of the removed group are left, and the new one has %v", n, e.NodesOf(changed, "cache"))
	}
	for node, n := range w.Cordons {
		if n > 1 {
			e.T.Errorf("%s was cordoned %d times", node, n)
		}
	}
	e.WantNothingToDo()
}

// wantSteps requires that the last run had steps with these texts in this order.
func wantSteps(e *e2e.Edited, texts ...string) {
	e.T.Helper()
	p, ok := e.Progress(changed)
	left := texts
	for _, s := range p.Steps {
		if len(left) > 0 && strings.Contains(s.Name, left[0]) {
			left = left[1:]
		}
	}
	if !ok || len(left) > 0 {
		e.T.Errorf("the steps %+v lack %q in this order", p.Steps, left)
	}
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
