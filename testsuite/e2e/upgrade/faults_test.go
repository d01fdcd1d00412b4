//go:build systems

package upgrade

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/promise"
	"github.com/ichor-project/ichor/testsuite/stack"
	"github.com/ichor-project/ichor/workflows/api"
)

// stateOf is the state of a node in an upgrade.
func stateOf(st api.UpgradeStatus, node string) upgradeplan.RolloutState {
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

// upgrades is a system whose cluster is upgraded several times, each time to another list of extensions, so that every node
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

// rounds are lists of extensions, one for each upgrade.
var rounds = [][]string{{"siderolabs/qemu-guest-agent"}, {"siderolabs/util-linux-tools"}}

// change is the n-th change of extensions.
func change(n int) wire.UpgradeChange {
	return wire.UpgradeChange{Extensions: rounds[n]}
}

// careful is a strategy with no waits other than those for nodes.
func careful() upgradeplan.UpgradeStrategy {
	return upgradeplan.UpgradeStrategy{SingleControlPlane: true, Stable: e2e.Briefly}
}

// TestUpgradeFaults has faults refuse or block upgrades, one after another, on one cluster.
func TestUpgradeFaults(t *testing.T) {
	t.Parallel()
	u := &upgrades{System: e2e.Start(t, e2e.Options{Settings: e2e.UpgradeSettings})}
	u.spec0 = u.Upgradable(upgraded, 2)
	u.spec0.Spec.Kubernetes.Version = olderKubernetes
	u.Ichor(e2e.OK, nil, "provision", "-f", u.Write(u.spec0))
	u.run(t, "everything in the way at once", (*upgrades).allAtOnce)
	u.run(t, "lost reboot after drain timeout", (*upgrades).lostReboot)
	u.run(t, "killed installation, late pods, cancelled drain and installer that fails", (*upgrades).latePods)
	u.Ichor(e2e.OK, nil, "delete", "--yes", upgraded)
	u.WantEmpty()
}

// lostReboot has a budget block a drain beyond its deadline. The node's upgrade is blocked with
// the node cordoned and nothing installed, and reboots it once after the budget allows
// the eviction and an operator resumes. Invalid requests are refused meanwhile.
func (u *upgrades) lostReboot() {
	before := u.AllBoots(upgraded)
	in := api.UpgradeInput{UpgradeChange: change(0), Strategy: careful()}
	in.Strategy.Approve, in.Strategy.DrainTimeout = upgradeplan.ApproveNode, cluster.Duration(15*time.Second)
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
	return func(st api.UpgradeStatus) bool { return strings.Contains(st.PendingApproval, node) }
}

// installerFails has installers of the first worker end with an exit code, and images that cannot be pulled.
// Each is reported with its reason, no worker reboots, and resume continues.
func (u *upgrades) installerFails() {
	before := u.AllBoots(upgraded)
	breakNode(u.System, upgraded, u.workers[0], map[string]any{"installExitCode": 4})
	in := api.UpgradeInput{UpgradeChange: change(1), Strategy: careful()}
	u.BeginUpgrade(upgraded, in)
	for _, next := range []struct {
		texts  []string
		faults map[string]any
	}{
		{[]string{"exit code 4 (environment)"}, map[string]any{"installExitCode": 7}},
		{[]string{"exit code 7 (installation)"}, map[string]any{"imagePullFails": true}},
	} {
		st := u.UntilBlocked(upgraded, append(next.texts, u.workers[0])...)
		if got := stateOf(st, u.workers[1]); got != upgradeplan.RolloutPending {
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
	breakNode(u.System, upgraded, u.workers[1], map[string]any{"installHangs": true})
	breakNode(u.System, upgraded, u.workers[0], nil)
	u.terminateAtTheLastNode(in)
}

// terminateAtTheLastNode terminates an upgrade whose last installation hangs. The same request again does only what is left.
func (u *upgrades) terminateAtTheLastNode(in api.UpgradeInput) {
	u.untilPending(u.workers[1], "InstallTalos")
	if err := u.Temporal.TerminateWorkflow(u.T.Context(), cluster.LifecycleID(upgraded), "", "half-way"); err != nil {
		u.T.Fatal(err)
	}
	breakNode(u.System, upgraded, u.workers[1], nil)
	if out, err := u.Upgrade(upgraded, in); err != nil || out.Upgraded > 1 {
		u.T.Errorf("the remaining nodes: %d, %v", out.Upgraded, err)
	}
	// The work on the node outlives the termination. The second run does not wait for it if the node has its new system by then.
	u.Until("the work on the node has ended", func() bool {
		d, err := u.Temporal.DescribeWorkflowExecution(u.T.Context(), cluster.NodeWorkID(upgraded, u.workers[1]), "")
		return err == nil && !api.Running(d.GetWorkflowExecutionInfo().GetStatus())
	})
	u.WantReleased(upgraded)
}

// latePods kills the worker during the installation of the control plane, whose pods then do not start though it
// is ready. The upgrade names them and waits. It is cancelled during the next drain. In its second run an installer fails,
// and that run is terminated. Afterwards the control plane still has its former system to roll back to.
func (u *upgrades) latePods() {
	before := u.AllBoots(upgraded)
	breakNode(u.System, upgraded, u.cp, map[string]any{"installHangs": true})
	in := api.UpgradeInput{UpgradeChange: change(1), Strategy: careful()}
	in.Strategy.Approve = upgradeplan.ApproveStage
	run := u.BeginUpgrade(upgraded, in)
	u.UntilAsked(upgraded, "extensions")
	u.Workload(upgraded, "stays", 2)
	u.Budget(upgraded, "stays", 2)
	u.Ichor(e2e.OK, nil, "approve", upgraded)
	u.untilPending(u.cp, "InstallTalos")
	u.KillWorker()
	u.StartWorker()
	breakNode(u.System, upgraded, u.cp, map[string]any{"podsHang": true})
	// Kubernetes marks the pods as not ready if the reboot takes longer than its grace period.
	const late = " (has not started since the reboot|is not ready)"
	named := regexp.MustCompile("kube-proxy" + late + ".*kube-scheduler" + late)
	u.Until("the status names the pods", func() bool { return named.MatchString(u.Ichor(e2e.OK, nil, "status", upgraded).Stdout) })
	breakNode(u.System, upgraded, u.cp, nil)
	u.cancelDrain(run)
	u.installerFails()
	u.WantBoots(upgraded, before, 1)
	u.Ichor(e2e.OK, []string{"again, instead of"}, "rollback", upgraded, u.cp, "--single-control-plane", "--other-slot", e2e.OldTalos)
}

// cancelDrain cancels an upgrade while the budget "stays" holds up the drain of the first worker, which is released unchanged.
func (u *upgrades) cancelDrain(run client.WorkflowRun) {
	u.untilPending(u.workers[0], "DrainForWork")
	u.Ichor(e2e.OK, nil, "cancel", upgraded, "--detach")
	_, err := u.EndUpgrade(run)
	if err == nil {
		u.T.Fatal("the upgrade succeeded")
	}
	for _, text := range []string{"canceled", "1 node was upgraded", "not done: " + u.workers[0] + " (nothing was changed", u.workers[1]} {
		if !strings.Contains(err.Error(), text) {
			u.T.Errorf("the error lacks %q: %v", text, err)
		}
	}
	u.WantReleased(upgraded)
	u.Lift(upgraded, "stays")
	u.Remove(upgraded, "stays")
}

// untilPending waits until a node's workflow waits for an activity.
func (u *upgrades) untilPending(node, activity string) {
	u.T.Helper()
	u.Until(activity+" of "+node, func() bool {
		d, err := u.Temporal.DescribeWorkflowExecution(u.T.Context(), cluster.NodeWorkID(upgraded, node), "")
		if err != nil {
			return false
		}
		for _, a := range d.GetPendingActivities() {
			if a.GetActivityType().GetName() == activity {
				return true
			}
		}
		return false
	})
}

func (u *upgrades) wantDone(run client.WorkflowRun) {
	u.T.Helper()
	if _, err := u.EndUpgrade(run); err != nil {
		u.T.Fatal(err)
	}
}

// breakNode sets the faults of a machine; nil removes them.
func breakNode(s *e2e.System, name, node string, faults map[string]any) {
	s.T.Helper()
	if err := s.Break(s.T.Context(), s.MachinesOf(name)[node], faults); err != nil {
		s.T.Fatal(err)
	}
}
