package upgrade

import (
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/plan"
	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/promise"
	"github.com/ichor-project/ichor/testsuite/stack"
	"github.com/ichor-project/ichor/workflows/api"
)

// stateOf is the state of a node in an upgrade.
func stateOf(st api.UpgradeStatus, node string) plan.RolloutState {
	for _, n := range st.Nodes {
		if n.Name == node {
			return n.State
		}
	}
	return ""
}

// upgraded is the cluster of upgrades: one control plane and two workers.
const upgraded = "upgraded"

// olderKubernetes is a minor before e2e.OldKubernetes.
const olderKubernetes = "v1.34.1"

// upgrades is a system whose cluster is upgraded many times, each time to another list of extensions, so that every node
// reboots into another image.
type upgrades struct {
	*e2e.System
	// spec0 is the spec with which the cluster was provisioned.
	spec0 cluster.Cluster
	// cp and workers are the names of the machines when a subtest begins.
	cp      string
	workers []string
}

// run makes the helpers report to a subtest while it runs.
func (u *upgrades) run(t *testing.T, name string, f func(u *upgrades)) {
	stack.Step(t, name, func(t *testing.T) {
		u.On(t)
		u.cp, u.workers = u.NodesOf(upgraded, cluster.ControlPlaneGroup)[0], u.NodesOf(upgraded, "general")
		f(u)
	})
}

// rounds are lists of extensions; no two neighbours are equal.
var rounds = [][]string{
	{"siderolabs/qemu-guest-agent"}, {"siderolabs/intel-ucode"}, {"siderolabs/iscsi-tools"}, {"siderolabs/util-linux-tools"},
}

// change is the n-th change of extensions.
func change(n int) wire.UpgradeChange {
	return wire.UpgradeChange{Extensions: rounds[n%len(rounds)]}
}

// careful is a strategy with no waits other than those for nodes.
func careful() plan.UpgradeStrategy {
	return plan.UpgradeStrategy{SingleControlPlane: true, Stable: e2e.Briefly}
}

// provision starts a system with a cluster of one version of Kubernetes.
func provision(t *testing.T, kubernetes string) *upgrades {
	t.Helper()
	u := &upgrades{System: e2e.Start(t, e2e.Options{Settings: e2e.UpgradeSettings})}
	u.spec0 = u.Upgradable(upgraded, 2)
	u.spec0.Spec.Kubernetes.Version = kubernetes
	u.spec0.Spec.Manifests = append(u.spec0.Spec.Manifests, e2e.ConfigMap("early"))
	u.Ichor(e2e.OK, nil, "provision", "-f", u.Write(u.spec0))
	return u
}

// delete deletes the cluster, of which nothing may be left.
func (u *upgrades) delete() {
	u.T.Helper()
	u.Ichor(e2e.OK, nil, "delete", "--yes", upgraded)
	u.WantEmpty()
}

// TestUpgradeFaults has faults refuse or block upgrades, one after another, on one cluster.
func TestUpgradeFaults(t *testing.T) {
	t.Parallel()
	u := provision(t, olderKubernetes)
	u.run(t, "feature gate that is gone", func(u *upgrades) { removedFeatureGate(u.System, u.spec0) })
	u.run(t, "pod disruption budget deadlock", (*upgrades).budgetDeadlock)
	u.run(t, "everything in the way at once", (*upgrades).allAtOnce)
	u.run(t, "lost reboot after drain timeout", (*upgrades).lostReboot)
	u.run(t, "silent rollback", (*upgrades).silentRollback)
	u.run(t, "installer that fails", (*upgrades).installerFails)
	u.run(t, "killed installation and late pods", (*upgrades).latePods)
	u.delete()
}

// TestUpgradeInterrupted kills, terminates and cancels upgrades. The next run does only what is left.
func TestUpgradeInterrupted(t *testing.T) {
	t.Parallel()
	u := provision(t, olderKubernetes)
	u.run(t, "upgrade restarts from zero", (*upgrades).restartsFromZero)
	u.run(t, "cancel at every phase", (*upgrades).cancelAtEveryPhase)
	u.delete()
}

// TestUpgradeBesideOthers upgrades a cluster whose nodes the autoscaler changes, and which has objects of others.
func TestUpgradeBesideOthers(t *testing.T) {
	t.Parallel()
	u := provision(t, e2e.OldKubernetes)
	u.run(t, "autoscaled node born old", (*upgrades).bornOld)
	u.run(t, "autoscaler deletes a surge node", (*upgrades).surgeNode)
	u.run(t, "bootstrap manifests pruned by surprise", (*upgrades).pruned)
	u.delete()
}

// budgetDeadlock requires that the pre-flight reports everything that would block the upgrade
// later, at once and before any change.
func (u *upgrades) budgetDeadlock() {
	u.Workload(upgraded, "frozen", 1)
	u.Budget(upgraded, "frozen", 1)
	before := u.AllBoots(upgraded)
	in := api.UpgradeInput{UpgradeChange: change(0)}
	_, err := u.Upgrade(upgraded, in)
	u.wantError(err, "Unsafe", "nothing was changed", "default/frozen", "singleControlPlane")
	u.WantBoots(upgraded, before, 0)
	u.WantReleased(upgraded)
	u.Lift(upgraded, "frozen")
	u.Remove(upgraded, "frozen")

	in.PlanOnly, in.Strategy = true, careful()
	out, err := u.Upgrade(upgraded, in)
	if err != nil || len(out.Plan.Stages) != 1 || len(out.Plan.Stages[0].Nodes) != 3 {
		u.T.Fatalf("the plan: %+v, %v", out.Plan, err)
	}
	if order := []string{out.Plan.Stages[0].Nodes[0].Name, out.Plan.Stages[0].Nodes[1].Name, out.Plan.Stages[0].Nodes[2].Name}; !slices.Equal(order,
		append([]string{u.cp}, u.workers...)) {
		u.T.Errorf("the order is %v", order)
	}
	u.WantBoots(upgraded, before, 0)
}

// lostReboot has a budget block a drain beyond its deadline. The node's upgrade is blocked with
// the node cordoned and nothing installed, and reboots it once after the budget allows
// the eviction and an operator resumes. Invalid requests are refused meanwhile.
func (u *upgrades) lostReboot() {
	before := u.AllBoots(upgraded)
	in := api.UpgradeInput{UpgradeChange: change(0), Strategy: careful()}
	in.Strategy.Approve, in.Strategy.DrainTimeout = plan.ApproveNode, cluster.Duration(15*time.Second)
	u.Workload(upgraded, "held", 2)
	run := u.BeginUpgrade(upgraded, in)

	u.UntilAsked(upgraded, u.cp)
	u.Ichor(e2e.Conflict, []string{"does not wait for an approval"}, "approve", upgraded, u.workers[1])
	u.Ichor(e2e.Conflict, []string{"neither paused nor blocked"}, "resume", upgraded)
	u.Ichor(e2e.Invalid, []string{"has no node"}, "skip-node", upgraded, "nobody")
	u.Ichor(e2e.OK, []string{"approved", u.cp}, "approve", upgraded, u.cp)

	u.UntilResuming(upgraded, "drain", asksFor(u.workers[0]))
	u.Ichor(e2e.Conflict, []string{"is already upgraded"}, "skip-node", upgraded, u.cp)
	u.Budget(upgraded, "held", 2)
	u.Ichor(e2e.OK, nil, "approve", upgraded)
	u.UntilBlocked(upgraded, u.workers[0], "held")
	if n := u.Node(upgraded, u.workers[0]); !n.Spec.Unschedulable {
		u.T.Errorf("%s waits for a budget and is not cordoned", n.Name)
	}
	if now := u.AllBoots(upgraded)[u.workers[0]]; len(now) != len(before[u.workers[0]]) {
		promise.Budget.Errorf(u.T, "%s was rebooted while a budget forbade evictions: %q", u.workers[0], now)
	}
	u.Ichor(e2e.OK, []string{"paused"}, "pause", upgraded)
	u.Ichor(e2e.Conflict, []string{"paused already"}, "pause", upgraded)
	u.Ichor(e2e.OK, []string{"Blocked", "held"}, "status", upgraded)
	u.Lift(upgraded, "held")
	u.Ichor(e2e.OK, nil, "resume", upgraded)
	u.UntilResuming(upgraded, "drain", asksFor(u.workers[1]))
	u.Ichor(e2e.OK, nil, "approve", upgraded)
	u.UntilResuming(upgraded, "drain", nil)
	u.wantDone(run)
	u.WantBoots(upgraded, before, 1)
	u.WantReleased(upgraded)
	u.Remove(upgraded, "held")
}

// asksFor is the state in which an upgrade waits for the approval of a node.
func asksFor(node string) func(api.UpgradeStatus) bool {
	return func(st api.UpgradeStatus) bool { return strings.Contains(st.Asks, node) }
}

// silentRollback has a node boot its old system again. The upgrade reports that and is blocked,
// and the next attempt finishes it.
func (u *upgrades) silentRollback() {
	before := u.AllBoots(upgraded)
	breakNode(u.System, upgraded, u.workers[0], map[string]any{"bootOldSlot": true})
	run := u.BeginUpgrade(upgraded, api.UpgradeInput{UpgradeChange: change(1), Strategy: careful()})
	st := u.UntilBlocked(upgraded, u.workers[0], "old slot")
	if got := stateOf(st, u.workers[1]); got != plan.RolloutPending {
		promise.Budget.Errorf(u.T, "%s is %s although the node before fell back", u.workers[1], got)
	}
	u.WantReleased(upgraded)
	u.Ichor(e2e.OK, nil, "resume", upgraded)
	u.wantDone(run)
	now := u.AllBoots(upgraded)
	for node, want := range map[string]int{u.cp: 1, u.workers[0]: 2, u.workers[1]: 1} {
		if got := len(now[node]) - len(before[node]); got != want {
			u.T.Errorf("%s booted %d times, want %d", node, got, want)
		}
	}
}

// installerFails has images that cannot be pulled and installers that end with an exit code.
// Each is reported with its reason, no node reboots, and resume continues.
func (u *upgrades) installerFails() {
	before := u.AllBoots(upgraded)
	breakNode(u.System, upgraded, u.workers[0], map[string]any{"installExitCode": 4})
	run := u.BeginUpgrade(upgraded, api.UpgradeInput{UpgradeChange: change(2), Strategy: careful()})
	for _, next := range []struct {
		texts  []string
		faults map[string]any
	}{
		{[]string{"exit code 4 (environment)", "Unsafe"}, map[string]any{"installExitCode": 7}},
		{[]string{"exit code 7 (installation)", "Unsafe"}, map[string]any{"imagePullFails": true}},
	} {
		st := u.UntilBlocked(upgraded, append(next.texts, u.workers[0])...)
		if got := stateOf(st, u.workers[1]); got != plan.RolloutPending {
			promise.Budget.Errorf(u.T, "%s is %s although the installer of the node before failed", u.workers[1], got)
		}
		u.WantReleased(upgraded)
		breakNode(u.System, upgraded, u.workers[0], next.faults)
		u.Ichor(e2e.OK, nil, "resume", upgraded)
	}
	now := u.AllBoots(upgraded)
	for _, node := range u.workers {
		if len(now[node]) != len(before[node]) {
			u.T.Errorf("%s was rebooted without a new system: %q", node, now[node])
		}
	}
	breakNode(u.System, upgraded, u.workers[0], nil)
	u.wantDone(run)
	u.WantBoots(upgraded, before, 1)
}

// latePods kills the worker during the installation of the control plane, whose pods then do not start though it
// is ready. The upgrade names them and waits. Afterwards the node still has its former system to roll back to.
func (u *upgrades) latePods() {
	before := u.AllBoots(upgraded)
	breakNode(u.System, upgraded, u.cp, map[string]any{"installHangs": true})
	run := u.BeginUpgrade(upgraded, api.UpgradeInput{UpgradeChange: change(3), Strategy: careful()})
	u.untilPending(u.cp, "InstallTalos")
	u.KillWorker()
	u.StartWorker()
	breakNode(u.System, upgraded, u.cp, map[string]any{"podsHang": true})
	// Kubernetes marks the pods as not ready if the reboot takes longer than its grace period.
	const late = " (has not started since the reboot|is not ready)"
	named := regexp.MustCompile("kube-proxy" + late + ".*kube-scheduler" + late)
	u.Until("the status names the pods", func() bool { return named.MatchString(u.Ichor(e2e.OK, nil, "status", upgraded).Stdout) })
	breakNode(u.System, upgraded, u.cp, nil)
	u.wantDone(run)
	u.WantBoots(upgraded, before, 1)
	u.Ichor(e2e.OK, []string{"again, instead of"}, "rollback", upgraded, u.cp, "--single-control-plane", "--other-slot", e2e.OldTalos)
}

// restartsFromZero kills the worker and terminates the workflow during an upgrade. The next run
// does only what is left.
func (u *upgrades) restartsFromZero() {
	before := u.AllBoots(upgraded)
	in := api.UpgradeInput{UpgradeChange: change(3), Strategy: careful()}
	for _, node := range u.workers {
		breakNode(u.System, upgraded, node, map[string]any{"installHangs": true})
	}
	u.BeginUpgrade(upgraded, in)
	u.UntilUpgrade(upgraded, "the first worker is at work", func(st api.UpgradeStatus) bool {
		return stateOf(st, u.workers[0]) == plan.RolloutRunning
	})
	u.KillWorker()
	breakNode(u.System, upgraded, u.workers[0], nil)
	u.StartWorker()
	u.UntilUpgrade(upgraded, "the second worker is at work", func(st api.UpgradeStatus) bool {
		return stateOf(st, u.workers[1]) == plan.RolloutRunning
	})
	if err := u.Temporal.TerminateWorkflow(u.T.Context(), cluster.LifecycleID(upgraded), "", "half-way"); err != nil {
		u.T.Fatal(err)
	}
	breakNode(u.System, upgraded, u.workers[1], nil)
	out, err := u.Upgrade(upgraded, in)
	if err != nil || out.Upgraded > 1 {
		u.T.Errorf("the remaining nodes: %d, %v", out.Upgraded, err)
	}
	u.WantBoots(upgraded, before, 1)
	u.WantReleased(upgraded)
	again, err := u.Upgrade(upgraded, in)
	if err != nil || again.Upgraded != 0 {
		u.T.Errorf("a third start did something: %+v, %v", again, err)
	}
	u.WantBoots(upgraded, before, 1)
}

func (u *upgrades) wantDone(run client.WorkflowRun) api.UpgradeResult {
	u.T.Helper()
	out, err := u.EndUpgrade(run)
	if err != nil {
		u.T.Fatal(err)
	}
	return out
}

func (u *upgrades) wantError(err error, texts ...string) {
	u.T.Helper()
	if err == nil {
		u.T.Fatal("the upgrade succeeded")
	}
	for _, text := range texts {
		if !strings.Contains(err.Error(), text) {
			u.T.Errorf("the error lacks %q: %v", text, err)
		}
	}
}

// breakNode sets the faults of a machine; nil removes them.
func breakNode(s *e2e.System, name, node string, faults map[string]any) {
	s.T.Helper()
	if err := s.Break(s.T.Context(), s.MachinesOf(name)[node], faults); err != nil {
		s.T.Fatal(err)
	}
}
