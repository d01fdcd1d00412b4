package workflows

import (
	"errors"
	"strings"
	"testing"
	"time"

	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/testsuite"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/workflows/api"
)

// halved is a fleet whose group worker has four machines, and two in the wanted spec.
func halved() *fakeFleet {
	f := newFleet(3, 4, v13, v13)
	f.wanted = func(s *cluster.Spec) { s.NodeGroups[0].Max = 2 }
	return f
}

// A group is reduced to its max last of all, and only if the input says so. The next upgrade does what an
// earlier one has left.
func TestUpgradeReducesGroups(t *testing.T) {
	f := halved()
	if _, err := f.run(t, api.UpgradeInput{Cluster: "demo"}, nil); err != nil || f.index("size worker 2") >= 0 {
		t.Fatalf("without consent: %v, %v", err, f.log)
	}
	f.wanted, f.log = nil, nil // the record has it
	if _, err := f.run(t, api.UpgradeInput{Cluster: "demo", Removals: api.Removals{Shrink: true}, PlanOnly: true}, nil); err != nil || len(f.log) != 0 {
		t.Fatalf("a plan has done something: %v, %v", err, f.log)
	}
	out, err := f.run(t, api.UpgradeInput{Cluster: "demo", Removals: api.Removals{Shrink: true}}, nil)
	if want := "no node had to change; group worker was reduced from 4 to 2 machines"; err != nil || !strings.Contains(out.Message, want) {
		t.Errorf("%q, %v", out.Message, err)
	}
	f.wantOrder(t, "size worker 2")
	f.log = nil
	if _, err := f.run(t, api.UpgradeInput{Cluster: "demo", Removals: api.Removals{Shrink: true}}, nil); err != nil || len(f.log) != 0 {
		t.Errorf("a further upgrade did something: %v, %v", err, f.log)
	}
}

// Consent for one group deletes no machine of another one.
func TestUpgradeReducesOnlyNamedGroups(t *testing.T) {
	f := newFleet(3, 4, v13, v13)
	f.record.Spec.NodeGroups[0].Max = 2
	f.record.SpecDigest = fakeDigest(f.spec(f.to))
	for _, tc := range []struct {
		group string
		nodes int
	}{{"other", 7}, {"worker", 5}} {
		if _, err := f.apply(t, api.ApplyInput{Removals: api.Removals{Shrink: true, ShrinkGroups: []string{tc.group}}}, nil); err != nil ||
			len(f.nodes) != tc.nodes {
			t.Errorf("%s: %v, %d nodes, want %d", tc.group, err, len(f.nodes), tc.nodes)
		}
	}
}

// The stages and the new groups come first, since pods of the machines that leave need a place.
func TestUpgradeReducesGroupsLast(t *testing.T) {
	f := changing(t)
	f.add("worker", cluster.RoleWorker, 1, v13)
	wanted := f.wanted
	f.wanted = func(s *cluster.Spec) { wanted(s); s.NodeGroups[0].Max = 1 }
	if _, err := f.run(t, api.UpgradeInput{Cluster: "demo", Removals: api.Removals{Shrink: true}}, nil); err != nil {
		t.Fatal(err)
	}
	f.wantOrder(t, "start db", "end batch", "size worker 1")
}

// Machines leave only when the strategy and the operators allow it.
func TestUpgradeReducesGroupsInTheirTurn(t *testing.T) {
	f, waited := halved(), 0
	at := func(want func(api.UpgradeStatus) bool, then act) act {
		return func(env *testsuite.TestWorkflowEnvironment) {
			waited++
			if s := upgradeStatus(t, env); !want(s) || f.index("size worker 2") >= 0 {
				t.Errorf("asks %q, paused %t, waits %q: %v", s.PendingApproval, s.Paused, s.Waits, f.log)
			}
			then(env)
		}
	}
	_, err := f.run(t, api.UpgradeInput{
		Cluster: "demo", Removals: api.Removals{Shrink: true},
		Strategy: upgradeplan.UpgradeStrategy{Approve: upgradeplan.ApproveStage, Windows: []upgradeplan.Window{laterToday()}},
	}, map[time.Duration]act{
		time.Hour: at(func(s api.UpgradeStatus) bool { return s.PendingApproval == "reduce group worker" }, func(env *testsuite.TestWorkflowEnvironment) {
			env.SignalWorkflow(api.SignalPause, api.UpgradeRequest{})
			env.SignalWorkflow(api.SignalApprove, api.UpgradeRequest{})
		}),
		2 * time.Hour: at(func(s api.UpgradeStatus) bool { return s.Paused && s.Waits == "" }, func(env *testsuite.TestWorkflowEnvironment) {
			env.SignalWorkflow(api.SignalResume, nil)
		}),
		3 * time.Hour: at(func(s api.UpgradeStatus) bool { return s.Waits == "waits for the maintenance window" }, func(*testsuite.TestWorkflowEnvironment) {}),
	})
	if err != nil || len(f.nodes) != 5 || waited != 3 {
		t.Errorf("%v, %d nodes, waited %d times", err, len(f.nodes), waited)
	}
}

// A group may take a request late, and a disruption budget may hold up a drain: then an operator is told.
func TestUpgradeWaitsForReducedGroups(t *testing.T) {
	f := halved()
	f.refuse = func(action, what string, n int) error {
		switch {
		case action == "size" && n == 1:
			return errors.New("not now")
		case action == "gone" && what == "worker02" && n == 1:
			return temporal.NewNonRetryableApplicationError("demo-worker-02 is draining: pdb web allows no disruption", string(fault.NotYet), nil)
		}
		return nil
	}
	out, err := f.run(t, api.UpgradeInput{Cluster: "demo", Removals: api.Removals{Shrink: true}},
		map[time.Duration]act{time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
			if s := upgradeStatus(t, env); !strings.Contains(s.Blocked, "reduce group worker: demo-worker-02 is draining: pdb web") {
				t.Errorf("blocked: %q, %v", s.Blocked, f.log)
			}
			env.SignalWorkflow(api.SignalResume, nil)
		}})
	if err != nil || !strings.Contains(out.Message, "from 4 to 2 machines") || f.counts["size worker"] != 2 || f.counts["gone worker02"] != 2 {
		t.Errorf("%q, %v, %v", out.Message, err, f.counts)
	}
}

// A paused group deletes nothing. The report of a cancelled upgrade names it.
func TestUpgradeNamesGroupsThatKeepTheirSize(t *testing.T) {
	f := halved()
	f.trouble = func(r *api.GroupReport) {
		if r.Group == "worker" {
			r.Paused = "sale in the shop"
		}
	}
	_, err := f.run(t, api.UpgradeInput{Cluster: "demo", Removals: api.Removals{Shrink: true}},
		map[time.Duration]act{time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
			if s := upgradeStatus(t, env); !strings.Contains(s.Blocked, "is paused (sale in the shop); resume it first: ichor resume demo/worker") {
				t.Errorf("blocked: %q", s.Blocked)
			}
			env.CancelWorkflow()
		}})
	var report string
	canceled, ok := errors.AsType[*temporal.CanceledError](err)
	if !ok || canceled.Details(&report) != nil || !strings.Contains(report, "more machines than their max: worker (4 machines, max 2)") {
		t.Errorf("%v: %s", err, report)
	}
	if f.index("size worker 2") >= 0 {
		t.Errorf("the group was asked: %v", f.log)
	}
}

// ApplyCluster reduces groups, too, and that alone is a change.
func TestApplyReducesGroups(t *testing.T) {
	f := newFleet(3, 4, v13, v13)
	f.record.Spec.NodeGroups[0].Max = 2
	f.record.SpecDigest = fakeDigest(f.spec(f.to))
	for _, unchanged := range []bool{false, true} {
		out, err := f.apply(t, api.ApplyInput{Removals: api.Removals{Shrink: true}}, nil)
		if err != nil || out.Unchanged != unchanged || len(f.nodes) != 5 {
			t.Errorf("%+v, %v, %d nodes", out, err, len(f.nodes))
		}
	}
	f.wantOrder(t, "size worker 2")
}
