//go:build systems

package nodegroup

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/promise"
	"github.com/ichor-project/ichor/testsuite/stack"
	"github.com/ichor-project/ichor/workflows/api"
)

const (
	scaled = "scale"        // the cluster
	group  = "scale/worker" // its group
)

// TestScale changes one node group by Ichor's command line and by other tools, and its
// machines by the cloud's API.
func TestScale(t *testing.T) {
	t.Parallel()
	s := e2e.Start(t, e2e.Options{Settings: map[string]string{
		"ICHOR_RECONCILE_INTERVAL": "2s", "ICHOR_GROUP_BACKOFF": "3s",
		"ICHOR_GROUP_HISTORY": "60", // so that request ids pass through many runs of the group
		// After this the group reports what holds a drain, and tries again. It must be shorter than a run, which lasts
		// about ten seconds with these settings, since each run begins the drain anew.
		"ICHOR_DRAIN_DEADLINE": "4s",
	}})
	spec := s.Spec(scaled)
	spec.Spec.NodeGroups[0].Name, spec.Spec.NodeGroups[0].Min, spec.Spec.NodeGroups[0].Max = "worker", 1, 5
	s.Ichor(e2e.OK, nil, "provision", "-f", s.Write(spec))
	wantGroup(s, 1)

	stack.Step(t, "up", func(t *testing.T) {
		s := s.On(t)
		s.Ichor(e2e.OK, []string{group + ": 4 of 4 ready."}, "scale", group, "--to", "4", "--wait")
		s.WantNodes(scaled, 5)
		wantGroup(s, 4)
		s.Ichor(e2e.OK, []string{group, "1–5", "ok"}, "groups")
	})
	stack.Step(t, "down, when budgets allow", func(t *testing.T) { downWithBudget(s.On(t)) })
	stack.Step(t, "by other tools, each id once", func(t *testing.T) { byOtherTools(s.On(t)) })
	stack.Step(t, "while no worker runs", func(t *testing.T) { withoutWorker(s.On(t)) })
	stack.Step(t, "deleted by hand", func(t *testing.T) {
		s := s.On(t)
		victim := members(s)[0]
		s.ByHand(scaled, victim.Name, stack.Vanish)
		s.Until("the machine is replaced", func() bool {
			ms := members(s)
			return len(ms) == 2 && ms[0].ID != victim.ID && ms[1].ID != victim.ID && ms[0].Phase == api.MemberReady && ms[1].Phase == api.MemberReady
		})
		wantGroup(s, 2)
		s.WantNodes(scaled, 3)
	})
	stack.Step(t, "doubled, and unknown", func(t *testing.T) { foreignMachines(s.On(t)) })
	stack.Step(t, "stopped by hand", func(t *testing.T) { stoppedByHand(s.On(t)) })
	d, err := s.Temporal.DescribeWorkflowExecution(t.Context(), cluster.GroupID(scaled, "worker"), "")
	if err != nil {
		t.Fatal(err)
	}
	if info := d.GetWorkflowExecutionInfo(); info.GetFirstRunId() == info.GetExecution().GetRunId() {
		t.Error("the group is still in its first run, so its state was never passed to the next")
	}
	stack.Step(t, "delete", func(t *testing.T) {
		s := s.On(t)
		s.Ichor(e2e.OK, nil, "delete", "--yes", scaled)
		s.WantEmpty()
		s.Until("the group has ended", func() bool {
			r, err := s.Stack.Ichor(t.Context(), "group", group)
			return err == nil && r.Code == e2e.NotFound && strings.Contains(r.Stderr, "the group does not run")
		})
	})
}

// withoutWorker scales while no worker runs. The requests take effect with the next worker.
func withoutWorker(s *e2e.System) {
	s.KillWorker()
	s.Ichor(e2e.Unanswered, []string{"request late may still be applied"}, "scale", group, "--by", "1", "--request-id", "late", "--timeout", "1s")
	signal(s, "temporal", api.SignalIncreaseSize, `{"requestID": "durable", "delta": 1}`)
	s.Ichor(e2e.OK, []string{"not current"}, "groups", scaled)
	s.StartWorker()
	s.Ichor(e2e.OK, nil, "scale", group, "--by", "1", "--request-id", "late")
	s.Ichor(e2e.OK, []string{"4 of 4 ready"}, "watch", group)
	wantGroup(s, 4)
	s.Ichor(e2e.OK, []string{"2 of 2 ready"}, "scale", group, "--to", "2", "--force", "--wait")
}

// stoppedByHand turns a machine off, which the group reports but does not replace.
func stoppedByHand(s *e2e.System) {
	victim := members(s)[0]
	s.ByHand(scaled, victim.Name, stack.Halt)
	s.Until("the group shows it", func() bool {
		for _, m := range members(s) {
			if m.ID == victim.ID && (m.CloudState == "stopped" || strings.Contains(m.Note, "stopped")) {
				return true
			}
		}
		return false
	})
	s.Ichor(e2e.OK, []string{victim.Name + ": the machine was stopped"}, "groups", scaled)
	if got := machines(s); len(got) != 2 {
		s.T.Errorf("a stopped machine changed the machines: %v", got)
	}
	s.Ichor(e2e.OK, []string{"1 of 1 ready"}, "scale", group, "--delete", victim.Name, "--force", "--wait")
	wantGroup(s, 1)
	s.WantNodes(scaled, 2)
}

// groupStatus is the group's status by `ichor group -o json`.
func groupStatus(s *e2e.System) api.GroupStatus {
	s.T.Helper()
	r := s.Ichor(e2e.OK, nil, "group", group, "-o", "json")
	var out api.GroupStatus
	if err := json.Unmarshal([]byte(r.Stdout), &out); err != nil {
		s.T.Fatalf("ichor group -o json: %v: %s", err, r)
	}
	return out
}

// members are the group's members whose machines are not deleted.
func members(s *e2e.System) []api.GroupMember {
	s.T.Helper()
	return slices.DeleteFunc(groupStatus(s).Members, func(m api.GroupMember) bool { return m.Phase == api.MemberGone })
}

// machines are the cloud's machines of the group, by provider ID.
func machines(s *e2e.System) map[string]stack.Resource {
	s.T.Helper()
	out := map[string]stack.Resource{}
	for _, r := range s.Account().Machines() {
		if r.Tags[cluster.TagGroup] == "worker" {
			out[s.Provider.ProviderID(r)] = r
		}
	}
	return out
}

// wantGroup requires that group and cloud have as many ready machines as the target, each
// with its own id.
func wantGroup(s *e2e.System, target int) {
	s.T.Helper()
	g, machines := groupStatus(s), machines(s)
	ready := 0
	for _, m := range g.Members {
		if m.Phase == api.MemberReady {
			ready++
			if _, ok := machines[m.ProviderID]; !ok {
				s.T.Errorf("member %s: the cloud has no machine %s", m.Name, m.ProviderID)
			}
		}
	}
	if g.Target != target || ready != target || len(machines) != target {
		promise.NoSurplus.If(len(machines) > target).Errorf(s.T,
			"target %d, ready %d, machines %d; want %d of each: %+v", g.Target, ready, len(machines), target, g.Members)
	}
}

// downWithBudget scales from four to two machines while a disruption budget forbids
// evictions, and then removes the budget.
func downWithBudget(s *e2e.System) {
	ctx, kube := s.T.Context(), s.Kube(scaled)
	s.Workload(scaled, "held", 4)
	s.Budget(scaled, "held", 4)

	s.Ichor(e2e.OK, []string{group}, "scale", group, "--to", "2")
	leaving := map[string]bool{}
	s.Until("two nodes wait for the budget", func() bool {
		clear(leaving)
		for _, m := range members(s) {
			if m.Phase == api.MemberDraining && strings.Contains(m.Note, "held") {
				leaving[m.Name] = true
			}
		}
		return len(leaving) == 2
	})
	if got := len(machines(s)); got != 4 {
		promise.Budget.If(got < 4).Errorf(s.T, "%d machines while the budget holds all pods, want 4", got)
	}
	for name := range leaving {
		n, err := kube.CoreV1().Nodes().Get(ctx, name, metav1.GetOptions{})
		if err != nil || !n.Spec.Unschedulable {
			s.T.Errorf("node %s drains and is not cordoned (%v)", name, err)
		}
	}
	s.Lift(scaled, "held")
	s.Ichor(e2e.OK, []string{group + ": 2 of 2 ready."}, "watch", group)
	wantGroup(s, 2)
	s.WantNodes(scaled, 3)
	for name := range leaving {
		if _, err := kube.CoreV1().Nodes().Get(ctx, name, metav1.GetOptions{}); err == nil {
			promise.NoLeak.Errorf(s.T, "the Node object of %s is still there", name)
		}
	}
	s.Remove(scaled, "held")
}

// signal sends plain JSON with one of Temporal's own tools.
func signal(s *e2e.System, tool, name, input string) {
	s.T.Helper()
	id := cluster.GroupID(scaled, "worker")
	args := []string{"workflow", "signal", "--address", s.TemporalAddress, "--workflow-id", id}
	if tool == "tctl" {
		args = []string{"--address", s.TemporalAddress, "workflow", "signal", "--workflow_id", id}
	}
	var r stack.Result
	// Temporal refuses signals while a run continues as new. tctl does not repeat them, and temporal only for a few seconds.
	s.Until("Temporal takes the signal", func() bool {
		r = s.Tool(tool, append(args, "--name", name, "--input", input)...)
		return r.Code == 0 || !strings.Contains(r.Stdout+r.Stderr, "workflow is closing")
	})
	if r.Code != 0 {
		s.T.Fatalf("%s signal %s: %s", tool, name, r)
	}
}

// byOtherTools scales from two to three and back without Ichor's command line, and repeats
// every request.
func byOtherTools(s *e2e.System) {
	for range 2 {
		signal(s, "temporal", api.SignalIncreaseSize, `{"requestID": "tool-1", "delta": 1, "reason": "by temporal"}`)
		signal(s, "tctl", api.SignalIncreaseSize, `{"requestID": "tool-1", "delta": 1}`)
	}
	s.Ichor(e2e.OK, nil, "scale", group, "--by", "1", "--request-id", "tool-1")
	s.Ichor(e2e.OK, []string{"3 of 3 ready"}, "watch", group)
	wantGroup(s, 3)

	r := s.Tool("temporal", "workflow", "update", "execute", "--address", s.TemporalAddress, "--workflow-id", cluster.GroupID(scaled, "worker"),
		"--name", api.SignalSetTarget, "--update-id", "tool-2", "--input", `{"requestID": "tool-2", "target": 9}`)
	if r.Code == 0 || !strings.Contains(r.Stdout+r.Stderr, "5") {
		s.T.Errorf("an update beyond max was not refused: %s", r)
	}
	victim := members(s)[0].Name
	for range 2 {
		signal(s, "tctl", api.SignalDeleteNodes, fmt.Sprintf(`{"requestID": "tool-3", "nodes": [%q]}`, victim))
	}
	s.Ichor(e2e.OK, []string{"2 of 2 ready"}, "watch", group)
	for _, m := range members(s) {
		if m.Name == victim {
			s.T.Errorf("%s was to be deleted", victim)
		}
	}
	signal(s, "tctl", api.SignalPause, `{"reason": "by tctl"}`)
	s.Ichor(e2e.Conflict, []string{"by tctl"}, "scale", group, "--to", "3")
	signal(s, "temporal", api.SignalResume, `{}`)
	s.Until("the pause is over", func() bool { return groupStatus(s).Paused == nil })
	signal(s, "tctl", api.SignalSetTarget, `{"requestID": "tool-4", "target": 3}`)
	signal(s, "temporal", api.SignalSetTarget, `{"requestID": "tool-5", "target": 2}`)
	s.Ichor(e2e.OK, []string{"2 of 2 ready"}, "watch", group)
	wantGroup(s, 2)
	s.WantNodes(scaled, 3)
}

// foreignMachines creates a second machine with a member's id, which the group deletes, and
// one with an unknown id, which it does not touch.
func foreignMachines(s *e2e.System) {
	member := members(s)[0]
	original := machines(s)[member.ProviderID]
	create := func(name, id string) string {
		s.T.Helper()
		tags := maps.Clone(original.Tags)
		tags[cluster.TagMachine] = id
		made, err := s.Copy(s.T.Context(), original, name, tags)
		if err != nil {
			s.T.Fatal(err)
		}
		return made
	}
	has := func(id string) bool {
		s.T.Helper()
		return slices.ContainsFunc(s.Account().Machines(), func(m stack.Resource) bool { return m.ID == id })
	}
	time.Sleep(time.Second) // the cloud's clock has seconds; the copy must be younger
	double, unknown := create(member.Name, member.ID), create(scaled+"-worker-zzzzz", "zzzzz")
	s.Until("the copy is removed and the unknown one reported", func() bool {
		return !has(double) && slices.ContainsFunc(groupStatus(s).Unknown, func(text string) bool {
			return strings.Contains(text, "zzzzz") || strings.Contains(text, unknown)
		})
	})
	s.Ichor(e2e.OK, []string{"has the tags of node group worker, which did not create it"}, "group", group)
	if machines := machines(s); !has(original.ID) || len(machines) != 3 {
		promise.NoSurplus.If(len(machines) > 3).Errorf(s.T, "machines %v; want the two members and the unknown one", machines)
	}
	s.ByHand(scaled, scaled+"-worker-zzzzz", stack.Delete)
	s.Until("the unknown one is forgotten", func() bool { return len(groupStatus(s).Unknown) == 0 && len(machines(s)) == 2 })
	wantGroup(s, 2)
}
