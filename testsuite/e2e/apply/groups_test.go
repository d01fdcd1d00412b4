//go:build systems

package apply

import (
	"encoding/json"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/promise"
	"github.com/ichor-project/ichor/workflows/api"
)

// scale changes the number of machines in the group "general".
func scale(e *e2e.Edited, to int) {
	e.T.Helper()
	n := strconv.Itoa(to)
	e.Ichor(e2e.OK, []string{n + " of " + n + " ready"}, "scale", changed+"/general", "--to", n, "--wait")
}

// groupAdded adds a group and raises the max of another with ichor upgrade, which asks for no confirmation. Only the machine of
// the new group is made.
func groupAdded(e *e2e.Edited) {
	before, boots := e.MachinesOf(changed), e.AllBoots(changed)
	e.Edit(func(s *cluster.Spec) {
		s.NodeGroups[0].Max = 7
		e2e.AddGroup(s, "db")
	})
	e.Ichor(e2e.OK, []string{"spec.nodeGroups[db] is new", "spec.nodeGroups[general].max is 7, it was 6"}, "upgrade", changed, "-f", e.Path)
	e.WantKept(before, boots)
	e.WantReady(changed, map[string]int{cluster.ControlPlaneGroup: 1, "general": 1, "db": 1})
	e.WantNodes(changed, 3)
	var db api.GroupStatus
	r := e.Ichor(e2e.OK, nil, "group", changed+"/db", "-o", "json")
	if err := json.Unmarshal([]byte(r.Stdout), &db); err != nil || db.Template == nil {
		e.T.Errorf("the autoscaler has no template of the new group: %v %+v", err, db.GroupFacts)
	}
	e.WantNothingToDo()
}

// groupRemoved removes a group while a disruption budget forbids evictions.
func groupRemoved(e *e2e.Edited) {
	e.RestartWorker(shortDrain)
	defer e.RestartWorker()
	e.Workload(changed, "held", 2)
	e.Budget(changed, "held", 2)
	e.Edit(func(s *cluster.Spec) { e2e.RemoveGroup(s, "db") })
	node := e.NodesOf(changed, "db")[0]
	e.Ichor(e2e.Usage, []string{"spec.nodeGroups[db] is removed", "drains and deletes 1 machine: " + node, "confirm with --yes"}, "apply", "-f", e.Path)
	e.Ichor(e2e.Usage, []string{`no longer has the node group "db"`, "confirm with --yes"}, "upgrade", changed, "-f", e.Path)
	run := e.Begin(e.Command()...)
	e.UntilBlocked(changed, "remove group db", node, "held")
	if got := e.NodesOf(changed, "db"); !slices.Equal(got, []string{node}) {
		promise.Budget.Errorf(e.T, "while a budget forbids evictions the group has %v", got)
	}
	e.Lift(changed, "held")
	e.Ichor(e2e.OK, nil, "resume", changed)
	e.UntilResuming(changed, "drain", nil)
	e.CheckResult(<-run, e2e.OK, []string{"spec.nodeGroups[db] is removed"}, "ichor apply")
	e.Remove(changed, "held")
	for _, r := range e.Account().Resources {
		if r.Tags[cluster.TagGroup] == "db" {
			promise.NoLeak.Errorf(e.T, "of the removed group there is %s", r)
		}
	}
	e.WantNodes(changed, 2)
	e.WantReleased(changed)
	e.WantNothingToDo()
}

// labelAndTaint adds a label and a taint to a group and removes them again. Existing and new nodes must be alike.
func labelAndTaint(e *e2e.Edited) {
	const key = "example.com/web"
	size := 1
	for _, has := range []bool{true, false} {
		e.Edit(func(s *cluster.Spec) {
			s.NodeGroups[0].Labels, s.NodeGroups[0].Taints = nil, nil
			if has {
				s.NodeGroups[0].Labels = map[string]string{key: "yes"}
				s.NodeGroups[0].Taints = []cluster.Taint{{Key: key, Effect: string(corev1.TaintEffectNoSchedule)}}
			}
		})
		e.Apply(nil)
		size++
		scale(e, size)
		nodes, err := e.Kube(changed).CoreV1().Nodes().List(e.T.Context(), metav1.ListOptions{})
		if err != nil {
			e.T.Fatal(err)
		}
		for _, n := range nodes.Items {
			want := has && strings.HasPrefix(n.Name, changed+"-general-")
			tainted := slices.ContainsFunc(n.Spec.Taints, func(t corev1.Taint) bool { return t.Key == key })
			if _, labelled := n.Labels[key]; labelled != want || tainted != want {
				e.T.Errorf("%s is to have label and taint: %t; label %t, taint %t", n.Name, want, labelled, tainted)
			}
		}
	}
	e.WantNothingToDo()
}

// soldOut changes to a flavor that the cloud lacks. The old machines stay, and the former file ends it.
func soldOut(e *e2e.Edited) {
	was, before, boots := e.Cluster, e.MachinesOf(changed), e.AllBoots(changed)
	words := map[string]string{"cloudscale": "not enough resources available for this flavor", "aws": "do not have sufficient capacity"}
	e.Fault(map[string]any{"route": e.Provider.Routes.Machine, "contains": "-general-", "effect": "out-of-stock", "count": -1})
	e.Edit(func(s *cluster.Spec) { s.NodeGroups[0].Flavor = s.ControlPlane.Flavor })
	run := e.Begin(e.Command()...)
	e.UntilBlocked(changed, words[e.Provider.Name])
	e.WantKept(before, boots)
	e.WantNodes(changed, len(before))
	e.Ichor(e2e.Conflict, []string{"it is blocked", "ichor cancel " + changed}, e.Command()...)
	e.Save(was)
	e.Ichor(e2e.OK, []string{"apply cancels it"}, "plan", "-f", e.Path)
	e.Ichor(e2e.OK, nil, "cancel", changed)
	if r := <-run; r.Code == e2e.OK {
		e.T.Errorf("the cancelled run succeeded: %s", r)
	}
	if e.ClearFaults() == 0 {
		e.T.Error("no request was refused")
	}
	e.Until("the plan says that no machine has to be replaced", func() bool {
		r := <-e.Background("plan", "-f", e.Path) // it is refused while the group fails
		return r.Code == e2e.OK && strings.Contains(r.Stdout, "replaces 0 machines")
	})
	e.Apply(nil)
	e.WantKept(before, boots)
	e.WantNodes(changed, len(before))
	e.WantReleased(changed)
	e.WantNothingToDo()
}

// maxBelowSize gives a group of three a max of two with ichor upgrade, which asks for no confirmation and keeps the machines.
func maxBelowSize(e *e2e.Edited) {
	e.Edit(func(s *cluster.Spec) { s.NodeGroups[0].Max = 2 })
	e.Ichor(e2e.OK, nil, "upgrade", changed, "-f", e.Path)
	groups := e.Groups(changed)
	if general := groups[slices.IndexFunc(groups, func(g api.GroupStatus) bool { return g.Group == "general" })]; general.Max != 2 {
		e.T.Errorf("the group has the max %d, want 2", general.Max)
	}
	e.WantNodes(changed, 4)
}
