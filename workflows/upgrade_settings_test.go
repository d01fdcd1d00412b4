package workflows

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/testsuite"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// With one control plane, an outage of the API needs consent only if that node is changed.
func TestUpgradeAsksForConsentForControlPlanesOnly(t *testing.T) {
	for name, tc := range map[string]struct {
		behind int // index of the outdated node
		asks   bool
	}{"a worker": {1, false}, "the control plane": {0, true}} {
		t.Run(name, func(t *testing.T) {
			f := newFleet(1, 1, v13, v13)
			f.asksConsent, f.nodes[tc.behind].ConfigSHA256 = true, "other"
			out, err := f.run(t, api.UpgradeInput{Cluster: "demo", PlanOnly: true}, nil)
			if refused := runbook.KindOf(err) == fault.Unsafe; refused != tc.asks || !refused && (err != nil || len(out.Plan.Stages) != 1) {
				t.Errorf("%+v, %v", out, err)
			}
		})
	}
}

// The plan and the report name settings that change no node.
func TestUpgradeNamesChangedSettings(t *testing.T) {
	const want = "spec.nodeGroups[worker].max is 8, it was 20"
	for _, only := range []bool{true, false} {
		f := newFleet(3, 1, v13, v13)
		f.wanted = func(s *cluster.Spec) { s.NodeGroups[0].Max = 8 }
		out, err := f.run(t, api.UpgradeInput{Cluster: "demo", PlanOnly: only}, nil)
		if err != nil || !strings.Contains(out.Message, want) || len(out.Plan.Changes) != 1 {
			t.Errorf("plan only %t: %+v, %v", only, out, err)
		}
	}
}

// withManifest adds a manifest to the wanted spec, and changes the bounds of the group worker.
func withManifest(s *cluster.Spec) {
	s.Manifests = []cluster.Manifest{{Name: "cni", Source: cluster.Source{SHA256: "2"}}}
	s.NodeGroups[0].Max = 8
}

// An upgrade that was terminated after it had changed the record leaves the rest to the next one: groups that were
// not told their settings, and manifests that were not applied.
func TestUpgradeFinishesTheLastChange(t *testing.T) {
	f := newFleet(3, 1, v13, v13)
	withManifest(&f.record.Spec)
	f.record.SpecDigest, f.record.Pending = fakeDigest(f.spec(f.to)), []cluster.Work{{Kind: cluster.WorkGroups}, {Kind: cluster.WorkManifest, Name: "cni"}}
	if _, err := f.run(t, api.UpgradeInput{Cluster: "demo", PlanOnly: true}, nil); err != nil || len(f.record.Pending) != 2 || len(f.log)+len(f.told) != 0 {
		t.Fatalf("a plan has done something: %v, %v, %v", err, f.log, f.told)
	}
	if _, err := f.run(t, api.UpgradeInput{Cluster: "demo"}, nil); err != nil {
		t.Fatal(err)
	}
	f.wantOrder(t, "manifest cni")
	if f.told["worker"].Max != 8 || len(f.record.Pending) != 0 {
		t.Errorf("told %v, due %v", f.told, f.record.Pending)
	}
	f.log = nil
	if _, err := f.run(t, api.UpgradeInput{Cluster: "demo"}, nil); err != nil || len(f.log) != 0 {
		t.Errorf("a further upgrade did something: %v, %v", err, f.log)
	}
}

// An upgrade that continues another leaves something due until its last node, since ichor status has no other evidence without a history.
func TestContinuedUpgradeStaysDue(t *testing.T) {
	f := newFleet(3, 1, v13, v13)
	f.record.Pending, f.nodes[3].ConfigSHA256 = []cluster.Work{{Kind: cluster.WorkGroups}}, "other"
	var meanwhile []cluster.Work
	_, err := f.run(t, api.UpgradeInput{Cluster: "demo", Strategy: upgradeplan.UpgradeStrategy{Approve: upgradeplan.ApproveStage}}, map[time.Duration]act{
		time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
			f.mu.Lock()
			meanwhile = f.record.Pending
			f.mu.Unlock()
			env.SignalWorkflow(api.SignalApprove, api.UpgradeRequest{})
		},
	})
	if err != nil || len(meanwhile) != 1 || len(f.record.Pending) != 0 {
		t.Errorf("due before the node %v, afterwards %v: %v", meanwhile, f.record.Pending, err)
	}
}

// An upgrade that was stopped during its last node leaves the former image. The next one has no stage, and releases it.
func TestUpgradeReleasesImagesThatWereLeft(t *testing.T) {
	for planOnly, left := range map[bool]int{true: 1, false: 0} {
		f := newFleet(3, 1, v13, v13)
		f.record.Former.Images = []cluster.FormerImage{{Image: "former"}}
		if _, err := f.run(t, api.UpgradeInput{Cluster: "demo", PlanOnly: planOnly}, nil); err != nil || len(f.record.Former.Images) != left {
			t.Errorf("plan only %t: the former images are %v, want %d: %v", planOnly, f.record.Former.Images, left, err)
		}
	}
}

// A manifest that the cluster refused is still due. The next upgrade applies its correction, or drops it, and does
// not try the old one again.
func TestUpgradeCorrectsAManifestThatWasRefused(t *testing.T) {
	for name, wanted := range map[string]func(*cluster.Spec){
		"corrected": withManifest,
		"removed":   func(s *cluster.Spec) { s.Manifests = nil },
	} {
		t.Run(name, func(t *testing.T) {
			f := newFleet(3, 1, v13, v13)
			f.record.Spec.Manifests = []cluster.Manifest{{Name: "cni", Source: cluster.Source{SHA256: "1"}}}
			f.record.Pending, f.wanted = []cluster.Work{{Kind: cluster.WorkGroups}, {Kind: cluster.WorkManifest, Name: "cni"}}, wanted
			if _, err := f.run(t, api.UpgradeInput{Cluster: "demo"}, nil); err != nil {
				t.Fatal(err)
			}
			if name == "corrected" {
				f.wantOrder(t, "commit v1.13.9 v1.35.2", "manifest cni")
			} else if f.index("manifest cni") >= 0 {
				t.Errorf("the removed manifest was applied: %v", f.log)
			}
			if len(f.record.Pending) != 0 || len(f.told) == 0 {
				t.Errorf("still due: %v; told %v", f.record.Pending, f.told)
			}
		})
	}
}

// Manifests are applied once, whatever stages the upgrade has.
func TestUpgradeAppliesManifestsWithAnyStage(t *testing.T) {
	onlyTalos := plan.Versions{Talos: v14.Talos, Schematic: v14.Schematic, Kubernetes: v13.Kubernetes}
	for name, to := range map[string]plan.Versions{"none": v13, "Talos": onlyTalos, "Talos and Kubernetes": v14} {
		t.Run(name, func(t *testing.T) {
			f := newFleet(3, 1, v13, to)
			f.wanted = withManifest
			if _, err := f.run(t, api.UpgradeInput{Cluster: "demo"}, nil); err != nil {
				t.Fatal(err)
			}
			f.wantOrder(t, "manifest cni")
			if len(f.record.Pending) != 0 {
				t.Errorf("still due: %v", f.record.Pending)
			}
		})
	}
}

// A zone that is new to the cluster gets its subnet before a group uses it.
func TestUpgradeMakesSubnetsOfNewZones(t *testing.T) {
	f := newFleet(1, 1, v13, v13)
	f.record.Spec.Cloud.Zone = "z1"
	f.wanted = func(s *cluster.Spec) { s.NodeGroups[0].Zones = []string{"z1", "z2"} }
	if _, err := f.run(t, api.UpgradeInput{Cluster: "demo"}, nil); err != nil {
		t.Fatal(err)
	}
	if made, told := f.index("open listener") >= 0, f.told["worker"]; !made || len(told.Subnets) == 0 || len(told.Zones) != 2 {
		t.Errorf("the group was told %+v after %v", told, f.log)
	}
}

// changing is a fleet with the group batch. The wanted spec has the group db instead.
func changing(t *testing.T) *fakeFleet {
	t.Helper()
	f := newFleet(3, 1, v13, v13)
	f.record.Spec.NodeGroups = append(f.record.Spec.NodeGroups, cluster.NodeGroup{Name: "batch", Flavor: "flex-4-2", Max: 3})
	f.record.GroupWorkflows = append(f.record.GroupWorkflows, cluster.GroupID("demo", "batch"))
	f.add("batch", cluster.RoleWorker, 0, v13)
	f.add("batch", cluster.RoleWorker, 1, v13)
	f.wanted = func(s *cluster.Spec) {
		s.NodeGroups = []cluster.NodeGroup{s.NodeGroups[0], {Name: "db", Flavor: "flex-8-4", Min: 1, Max: 3}}
	}
	return f
}

// wantOrder checks that the log has these entries once each, in this order.
func (f *fakeFleet) wantOrder(t *testing.T, entries ...string) {
	t.Helper()
	last := -1
	for _, e := range entries {
		at, n := f.index(e), 0
		for _, l := range f.log {
			if l == e {
				n++
			}
		}
		if at <= last || n != 1 {
			t.Errorf("%q is there %d times, first at %d, after %d: %v", e, n, at, last, f.log)
		}
		last = at
	}
}

// The new group is ready before the removed one is drained, and that one is drained before its machines are
// deleted.
func TestUpgradeChangesGroups(t *testing.T) {
	f := changing(t)
	out, err := f.run(t, api.UpgradeInput{Cluster: "demo"}, nil)
	if err != nil {
		t.Fatal(err)
	}
	f.wantOrder(t, "commit v1.13.9 v1.35.2", "start db", "pause batch", "cordon demo-batch-01", "drain demo-batch-00", "end batch", "forget demo-batch-00")
	if diff := cmp.Diff([]string{cluster.GroupID("demo", "cp"), cluster.GroupID("demo", "worker"), cluster.GroupID("demo", "db")},
		f.record.GroupWorkflows); diff != "" {
		t.Errorf("groups of the record (-want +got):\n%s", diff)
	}
	for _, text := range []string{"spec.nodeGroups[db] is new", "spec.nodeGroups[batch] is removed"} {
		if !strings.Contains(out.Message, text) {
			t.Errorf("the report lacks %q: %s", text, out.Message)
		}
	}
	f.log = nil
	if out, err := f.run(t, api.UpgradeInput{Cluster: "demo"}, nil); err != nil || len(f.log) != 0 {
		t.Errorf("a second upgrade did something: %+v, %v, %v", out, err, f.log)
	}
}

// New groups do not wait for machines that cannot be replaced. The test environment cannot signal a workflow that it has
// started, so the run gets no further; the stories of testsuite/lives continue.
func TestUpgradeCreatesGroupsBeforeItReplacesMachines(t *testing.T) {
	f := changing(t)
	f.tellAll()
	groups := f.wanted
	f.wanted = func(s *cluster.Spec) { groups(s); largerWorkers(s) }
	f.refuse = func(action, _ string, _ int) error {
		if action == "replace" {
			return temporal.NewNonRetryableApplicationError("flex-8-2 is sold out", string(fault.Capacity), nil)
		}
		return nil
	}
	_, err := f.run(t, api.UpgradeInput{Cluster: "demo"},
		map[time.Duration]act{time.Hour: func(env *testsuite.TestWorkflowEnvironment) { env.CancelWorkflow() }})
	if err == nil || f.index("start db") < 0 || !runbook.HasGroup(f.record.Spec, "batch") {
		t.Errorf("%v, groups %v, %v", err, f.record.Spec.NodeGroups, f.log)
	}
}

// A plan shows added and removed groups and changes nothing. The nodes of a removed group are in no stage.
func TestUpgradePlansGroups(t *testing.T) {
	f := changing(t)
	f.to = v14
	out, err := f.run(t, api.UpgradeInput{Cluster: "demo", PlanOnly: true}, nil)
	if err != nil || len(f.log) != 0 || len(out.Plan.Changes) != 2 {
		t.Errorf("%+v, %v, %v", out, err, f.log)
	}
	for _, l := range out.Plan.Stages {
		for _, n := range l.Nodes {
			if n.Group == "batch" {
				t.Errorf("%s is worked on before it goes", n.Name)
			}
		}
	}
}

// If a PodDisruptionBudget prevents a drain, only the removal of that group waits. It continues after resume,
// or in the next upgrade.
func TestUpgradeContinuesWithAGroupThatCannotBeDrained(t *testing.T) {
	stuck := func(action, node string, n int) error {
		if action == "drain" && node == "demo-batch-01" && n == 1 {
			return temporal.NewNonRetryableApplicationError("pdb web allows no disruption", string(fault.NotYet), nil)
		}
		return nil
	}
	t.Run("resumed", func(t *testing.T) {
		f := changing(t)
		f.refuse = stuck
		// The test environment cannot signal a workflow that it has started.
		f.wanted = func(s *cluster.Spec) { s.NodeGroups = s.NodeGroups[:1] }
		_, err := f.run(t, api.UpgradeInput{Cluster: "demo"}, map[time.Duration]act{time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
			if s := upgradeStatus(t, env); !strings.Contains(s.Blocked, "pdb web") || f.index("end batch") >= 0 {
				t.Errorf("blocked: %q, %v", s.Blocked, f.log)
			}
			env.SignalWorkflow(api.SignalResume, nil)
		}})
		if err != nil {
			t.Fatal(err)
		}
		f.wantOrder(t, "commit v1.13.9 v1.35.2", "drain demo-batch-01", "end batch")
	})
	t.Run("cancelled and begun again", func(t *testing.T) {
		f := changing(t)
		f.refuse = stuck
		_, err := f.run(t, api.UpgradeInput{Cluster: "demo"},
			map[time.Duration]act{time.Hour: func(env *testsuite.TestWorkflowEnvironment) { env.CancelWorkflow() }})
		if report := reportOf(err); !strings.Contains(report, "; still to do: remove group batch; ") || f.index("end batch") >= 0 {
			t.Fatalf("%v, %q, %v", err, report, f.log)
		}
		f.wanted = nil // the record has it
		if _, err := f.run(t, api.UpgradeInput{Cluster: "demo"}, nil); err != nil {
			t.Fatal(err)
		}
		f.wantOrder(t, "commit v1.13.9 v1.35.2", "start db", "end batch")
	})
}

// The report of an upgrade that is cancelled before its settings are recorded names them.
func TestCancelledUpgradeNamesSettings(t *testing.T) {
	f := changing(t)
	f.to = v14
	_, err := f.run(t, api.UpgradeInput{Cluster: "demo", Strategy: upgradeplan.UpgradeStrategy{Approve: upgradeplan.ApproveStage}},
		map[time.Duration]act{time.Hour: func(env *testsuite.TestWorkflowEnvironment) { env.CancelWorkflow() }})
	if report := reportOf(err); !strings.Contains(report, "; still to do: spec.nodeGroups[db], spec.nodeGroups[batch]; ") {
		t.Errorf("%v, %q", err, report)
	}
}

// A group whose removal had begun stays if a later spec has it again.
func TestUpgradeKeepsAGroupThatIsWantedAgain(t *testing.T) {
	f := changing(t)
	had := f.record.Spec
	f.wanted = func(s *cluster.Spec) { s.NodeGroups = s.NodeGroups[:1] }
	f.refuse = func(action, _ string, _ int) error {
		if action == "drain" {
			return temporal.NewNonRetryableApplicationError("pdb web allows no disruption", string(fault.NotYet), nil)
		}
		return nil
	}
	_, err := f.run(t, api.UpgradeInput{Cluster: "demo"},
		map[time.Duration]act{time.Hour: func(env *testsuite.TestWorkflowEnvironment) { env.CancelWorkflow() }})
	if err == nil || runbook.HasGroup(f.record.Spec, "batch") {
		t.Fatalf("%v, %v", err, f.log)
	}
	f.wanted = func(s *cluster.Spec) { s.NodeGroups = had.NodeGroups }
	if _, err := f.run(t, api.UpgradeInput{Cluster: "demo"}, nil); err != nil {
		t.Fatal(err)
	}
	f.wanted = nil // the record has it
	if _, err := f.run(t, api.UpgradeInput{Cluster: "demo"}, nil); err != nil {
		t.Fatal(err)
	}
	if f.index("end batch") >= 0 || !runbook.HasGroup(f.record.Spec, "batch") {
		t.Errorf("groups %v, %v", f.record.Spec.NodeGroups, f.log)
	}
}

// A paused group finishes its creates in progress. A node that joins while others are drained is drained,
// too.
func TestUpgradeDrainsNodesThatJoinLate(t *testing.T) {
	f := changing(t)
	f.late = 1
	f.wanted = func(s *cluster.Spec) { s.NodeGroups = s.NodeGroups[:1] }
	if _, err := f.run(t, api.UpgradeInput{Cluster: "demo"}, nil); err != nil {
		t.Fatal(err)
	}
	f.wantOrder(t, "drain demo-batch-00", "cordon demo-batch-01", "drain demo-batch-01", "end batch", "forget demo-batch-01")
}

// If the workflow of a group does not run, its creates in progress are unknown. Its machines are listed until
// no more can appear, and only then the group is removed from the record.
func TestUpgradeRemovesAGroupThatDoesNotRun(t *testing.T) {
	f := changing(t)
	f.lost, f.late = "batch", 2
	f.wanted = func(s *cluster.Spec) { s.NodeGroups = s.NodeGroups[:1] }
	if _, err := f.run(t, api.UpgradeInput{Cluster: "demo"}, nil); err != nil {
		t.Fatal(err)
	}
	f.wantOrder(t, "delete demo-batch-00", "delete demo-batch-01")
	if slices.Contains(f.record.GroupWorkflows, cluster.GroupID("demo", "batch")) {
		t.Errorf("the record still has %v", f.record.GroupWorkflows)
	}
}

// The endpoint admits new administrators before the nodes do. Former ones lose access to it after all nodes
// were changed.
func TestUpgradeChangesAdministrators(t *testing.T) {
	f := moving()
	if _, err := f.run(t, api.UpgradeInput{Cluster: "demo"}, nil); err != nil {
		t.Fatal(err)
	}
	f.wantOrder(t, "open listener", "apply demo-cp-01", "apply demo-cp-00", "apply demo-worker-00", "close listener")
	f.log = nil
	if out, err := f.run(t, api.UpgradeInput{Cluster: "demo"}, nil); err != nil || len(f.log) != 0 {
		t.Errorf("a second upgrade did something: %+v, %v, %v", out, err, f.log)
	}
}

// moving is a fleet whose administrators get another address range.
func moving() *fakeFleet {
	f := newFleet(3, 1, v13, v13)
	f.record.Spec.Network.AdminCIDRs = []string{"198.51.100.0/24"}
	f.wanted = func(s *cluster.Spec) { s.Network.AdminCIDRs = []string{"203.0.113.0/24"} }
	for _, n := range f.nodes {
		n.ConfigSHA256 = "with the former ones"
	}
	return f
}

// The report of a cancelled upgrade names the address ranges that still have access.
func TestCancelledUpgradeNamesFormerAdministrators(t *testing.T) {
	f := moving()
	f.refuse = func(action, node string, _ int) error {
		if action == "apply" && node == "demo-worker-00" {
			return temporal.NewNonRetryableApplicationError("the node went back", string(fault.Unsafe), nil)
		}
		return nil
	}
	_, err := f.run(t, api.UpgradeInput{Cluster: "demo"},
		map[time.Duration]act{time.Hour: func(env *testsuite.TestWorkflowEnvironment) { env.CancelWorkflow() }})
	var report string
	canceled, ok := errors.AsType[*temporal.CanceledError](err)
	if !ok || canceled.Details(&report) != nil ||
		!strings.Contains(report, "previous administrators keep access until the next upgrade ends: 198.51.100.0/24") {
		t.Errorf("%v: %s", err, report)
	}
}
