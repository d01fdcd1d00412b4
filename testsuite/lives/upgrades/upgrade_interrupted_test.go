package upgrades

import (
	"errors"
	"slices"
	"strings"
	"testing"

	workflowpb "go.temporal.io/api/workflow/v1"
	"go.temporal.io/sdk/temporal"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

// kubernetesBeforeUpgrade is a minor before kubernetesVersions.
const kubernetesBeforeUpgrade = "v1.34.1"

// Upgrades are refused, blocked, killed, terminated and cancelled. The next run does only what is left.
func TestUpgradeIsInterrupted(t *testing.T) {
	tellOfUpgrades(t, upgradeSpec(1, kubernetesBeforeUpgrade),
		(*upgradeStory).removedFeatureGate,
		(*upgradeStory).stuckBudget,
		(*upgradeStory).silentRollback,
		(*upgradeStory).killAndTerminate,
		(*upgradeStory).cancelAtEveryPhase,
	)
}

// removedFeatureGate wants the plan to name the gate that the next Kubernetes has removed, with patch and version, and no other.
func (u *upgradeStory) removedFeatureGate() {
	const gone, known = "UserNamespacesPodSecurityStandards", "UserNamespacesSupport"
	patch := `{inline: 'cluster: {apiServer: {extraArgs: {feature-gates: "` + gone + "=true," + known + `=true"}}}'}`
	out := u.command(strings.Replace(u.spec, "'}]}", "'}, "+patch+"]}", 1), lives.ExitInvalid,
		"upgrade demo -f - --single-control-plane --dry-run --kubernetes "+lives.KubernetesVersions[0],
		"spec.controlPlane.patches[1]: sets the feature gate "+gone+" of kube-apiserver, which Kubernetes 1.35 has removed")
	if strings.Contains(out, known) {
		u.T.Fatalf("the plan names %s, which Kubernetes 1.35 knows: %s", known, out)
	}
}

// stuckBudget wants the pre-flight to report all that would block the upgrade later, at once and before any change.
func (u *upgradeStory) stuckBudget() {
	in := lives.UpgradeTo("qemu-guest-agent")
	u.World.Set(world.BudgetIsStuck, true)
	u.refused(api.UpgradeInput{UpgradeChange: in.UpgradeChange}, "default/web", "singleControlPlane")
	u.wantReleased()
	u.Heal()

	in.PlanOnly = true
	u.start(in)
	stages := u.done().Plan.Stages
	if len(stages) != 1 || !slices.EqualFunc(stages[0].Nodes, []string{u.plane, u.first, u.second},
		func(n upgradeplan.RolloutNode, name string) bool { return n.Name == name }) {
		u.T.Fatalf("the plan has the stages %+v", stages)
	}
	u.wantBoots()
}

// silentRollback has a node boot its old system again. That blocks the upgrade, and the next attempt finishes it.
func (u *upgradeStory) silentRollback() {
	u.World.FallBack(u.first)
	u.start(lives.UpgradeTo("intel-ucode"))
	nodes := u.blocked(u.first, "old slot").Nodes
	if !slices.ContainsFunc(nodes, func(n api.NodeRoll) bool { return n.Name == u.second && n.State == upgradeplan.RolloutPending }) {
		u.T.Fatalf("%s does not wait although the node before fell back: %+v", u.second, nodes)
	}
	u.wantReleased()
	u.Ichor("resume", lives.Demo)
	u.done()
	u.wantBoots(u.plane, u.first, u.first, u.second)
}

// killAndTerminate kills the worker during one installation, and terminates the upgrade during the next.
func (u *upgradeStory) killAndTerminate() {
	in, since := lives.UpgradeTo("util-linux-tools"), len(u.World.Events())
	u.start(in)
	u.Soon("the first worker node installs", func() bool { return u.happened(since, u.first, world.Installed) })
	u.Worker.Kill()
	u.StartWorker()
	u.Soon("the second worker node installs", func() bool { return u.happened(since, u.second, world.Installed) })
	u.Must(u.Client.TerminateWorkflow(u.T.Context(), cluster.LifecycleID(lives.Demo), "", "half-way"))
	for _, most := range []int{1, 0} {
		u.start(in)
		if got := u.done().Upgraded; got > most {
			u.T.Fatalf("%d nodes are upgraded, want at most %d", got, most)
		}
		u.wantBoots(u.plane, u.first, u.second)
		u.wantReleased()
	}
}

// cancelAtEveryPhase cancels an upgrade at its beginning, during a drain, during a reboot and between two stages. Each node
// ends in a usable state, the report is true, and the next run continues, so that each node reboots once in all.
func (u *upgradeStory) cancelAtEveryPhase() {
	in := lives.UpgradeTo("qemu-guest-agent")
	in.KubernetesVersion = lives.KubernetesVersions[0]
	asking := in
	asking.Strategy.Approve = upgradeplan.ApproveStage

	u.start(asking)
	u.asked("extensions")
	u.cancelled("0 nodes were upgraded", "start it again")
	u.wantBoots()

	u.start(asking)
	u.asked("extensions")
	lives.Lasting(world.BudgetBlocks)(u.Life)
	u.Ichor("approve", lives.Demo)
	u.awaitActivity(u.first, "DrainForWork")
	u.cancelled("1 node was upgraded", "not done: "+u.first+" (nothing was changed", u.second)
	u.wantBoots(u.plane)
	u.Heal()

	u.start(in)
	u.awaitActivity(u.first, "WaitBooted")
	u.cancelled("1 node was upgraded", "not done: "+u.second)
	u.wantBoots(u.plane, u.first)

	u.start(asking)
	u.asked("extensions")
	u.Ichor("approve", lives.Demo)
	u.asked("Kubernetes")
	u.cancelled("1 node was upgraded", "start it again")
	u.wantBoots(u.plane, u.first, u.second)
	u.wantVersions(lives.TalosVersions[1], kubernetesBeforeUpgrade)

	u.start(in)
	if got := u.done().Upgraded; got != 3 {
		u.T.Fatalf("%d nodes get the new Kubernetes, want 3", got)
	}
	u.wantBoots(u.plane, u.first, u.second)
	u.wantVersions(lives.TalosVersions[1], lives.KubernetesVersions[0])
}

// cancelled cancels the upgrade, which has to end with a report and release all nodes.
func (u *upgradeStory) cancelled(texts ...string) {
	u.T.Helper()
	u.Ichor("cancel", lives.Demo, "--detach")
	_, err := u.result()
	end, ok := errors.AsType[*temporal.CanceledError](err)
	if !ok {
		u.T.Fatalf("the upgrade ends with %v", err)
	}
	var report string
	u.Must(end.Details(&report))
	u.wantTexts(report, texts...)
	u.wantReleased()
}

// awaitActivity returns while the workflow of a node waits for an activity.
func (u *upgradeStory) awaitActivity(node, name string) {
	u.T.Helper()
	u.Await(name+" of "+node, func() bool {
		d, err := u.Client.DescribeWorkflowExecution(u.T.Context(), cluster.NodeWorkID(lives.Demo, node), "")
		return err == nil && slices.ContainsFunc(d.GetPendingActivities(), func(a *workflowpb.PendingActivityInfo) bool {
			return a.GetActivityType().GetName() == name
		})
	})
}
