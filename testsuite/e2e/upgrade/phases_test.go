package upgrade

import (
	"errors"
	"slices"
	"time"

	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/api/serviceerror"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/converter"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/plan"
	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/workflows/api"
)

// slowBoot is the fault of a machine that boots for half a minute of real time, in which a test acts.
var slowBoot = map[string]any{"bootDelay": 30 * e2e.Speed * time.Second}

// cancelAtEveryPhase cancels an upgrade at its beginning, during a drain, during a reboot and
// between two stages. Each node ends in a usable state, the report is true, and the next run
// continues, so that each node reboots once in total.
func (u *upgrades) cancelAtEveryPhase() {
	before := u.AllBoots(upgraded)
	in := api.UpgradeInput{UpgradeChange: change(4), Strategy: careful()}
	in.KubernetesVersion = e2e.OldKubernetes
	asking := in
	asking.Strategy.Approve = plan.ApproveStage
	booted := func(cp, first, second int) {
		u.T.Helper()
		now := u.AllBoots(upgraded)
		for node, want := range map[string]int{u.cp: cp, u.workers[0]: first, u.workers[1]: second} {
			if got := len(now[node]) - len(before[node]); got != want {
				u.T.Errorf("%s booted %d times, want %d", node, got, want)
			}
		}
		u.WantReleased(upgraded)
	}
	cancelled := func(run client.WorkflowRun, texts ...string) {
		u.T.Helper()
		u.Ichor(e2e.OK, nil, "cancel", upgraded, "--detach")
		_, err := u.EndUpgrade(run)
		u.wantError(err, append([]string{"canceled"}, texts...)...)
	}

	run := u.BeginUpgrade(upgraded, asking)
	u.UntilAsked(upgraded, "extensions")
	cancelled(run, "0 nodes were upgraded", "start it again")
	booted(0, 0, 0)

	run = u.BeginUpgrade(upgraded, asking)
	u.UntilAsked(upgraded, "extensions")
	u.Workload(upgraded, "stays", 2)
	u.Budget(upgraded, "stays", 2)
	u.Ichor(e2e.OK, nil, "approve", upgraded)
	u.untilPending(u.workers[0], "DrainForWork")
	cancelled(run, "1 node was upgraded", "not done: "+u.workers[0]+" (nothing was changed", u.workers[1])
	booted(1, 0, 0)
	u.Lift(upgraded, "stays")
	u.Remove(upgraded, "stays")

	breakNode(u.System, upgraded, u.workers[0], slowBoot)
	run = u.BeginUpgrade(upgraded, in)
	u.untilPending(u.workers[0], "WaitBooted")
	cancelled(run, "1 node was upgraded", "not done: "+u.workers[1])
	booted(1, 1, 0)
	breakNode(u.System, upgraded, u.workers[0], nil)

	run = u.BeginUpgrade(upgraded, asking)
	u.UntilAsked(upgraded, "extensions")
	u.Ichor(e2e.OK, nil, "approve", upgraded)
	u.UntilAsked(upgraded, "Kubernetes")
	cancelled(run, "1 node was upgraded", "start it again")
	booted(1, 1, 1)
	u.WantVersions(upgraded, e2e.OldTalos, olderKubernetes)

	out, err := u.Upgrade(upgraded, in)
	if err != nil || out.Upgraded != 3 {
		u.T.Errorf("the remaining nodes: %d, %v", out.Upgraded, err)
	}
	booted(1, 1, 1)
	u.WantVersions(upgraded, e2e.OldTalos, e2e.OldKubernetes)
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

// bornOld has the autoscaler request nodes during the first stage and during the last one. They
// are created with the new image and the new kubelet, and no node is outdated in the end.
func (u *upgrades) bornOld() {
	before := u.AllBoots(upgraded)
	in := api.UpgradeInput{Strategy: careful()}
	in.TalosVersion, in.KubernetesVersion = e2e.NewTalos, e2e.NewKubernetes
	in.Strategy.Approve = plan.ApproveNode
	run := u.BeginUpgrade(upgraded, in)
	approveUntil(u.System, upgraded, func(st api.UpgradeStatus) bool { return st.Stage == 1 && asksFor(u.workers[0])(st) })
	u.increase("in-the-first-stage")
	approveUntil(u.System, upgraded, func(st api.UpgradeStatus) bool { return st.Stage == len(st.Plan.Stages) && asksFor(u.workers[0])(st) })
	known := u.NodesOf(upgraded, "general")
	u.increase("in-the-last-stage")
	approveAll(u.System, upgraded)
	u.wantDone(run)
	u.Until("four workers are ready", func() bool {
		st := u.Status(upgraded)
		i := slices.IndexFunc(st.Groups, func(g api.GroupStatus) bool { return g.Group == "general" })
		return i >= 0 && len(st.Groups[i].Members) == 4 && !slices.ContainsFunc(st.Groups[i].Members,
			func(m api.GroupMember) bool { return m.Phase != api.MemberReady })
	})
	u.WantVersions(upgraded, e2e.NewTalos, e2e.NewKubernetes)
	for node, boots := range u.AllBoots(upgraded) {
		want := []string{e2e.NewTalos}
		if old, ok := before[node]; ok {
			want = append(slices.Clone(old), e2e.NewTalos)
		}
		if !slices.Equal(boots, want) {
			u.T.Errorf("%s booted %q, want %q", node, boots, want)
		}
		if slices.Contains(known, node) || node == u.cp {
			continue
		}
		if u.configured(node) {
			u.T.Errorf("%s was created in the last stage with a config of an earlier one", node)
		}
	}
	u.Ichor(e2e.OK, []string{"2 of 2 ready"}, "scale", upgraded+"/general", "--to", "2", "--force", "--wait")
}

// approveUntil approves each step of an upgrade until it is in a state, where it waits.
func approveUntil(s *e2e.System, name string, ok func(api.UpgradeStatus) bool) {
	s.T.Helper()
	s.UntilUpgrade(name, "it asks for the wanted node", func(st api.UpgradeStatus) bool {
		if st.Asks != "" && !ok(st) {
			s.Ichor(e2e.OK, nil, "approve", name)
		}
		return ok(st)
	})
}

// configured reports whether an upgrade has changed the config of a node. Reading a node that
// is still booting does not count.
func (u *upgrades) configured(node string) bool {
	u.T.Helper()
	applies := map[int64]bool{}
	events := u.Temporal.GetWorkflowHistory(u.T.Context(), cluster.NodeWorkID(upgraded, node), "", false, enumspb.HISTORY_EVENT_FILTER_TYPE_ALL_EVENT)
	for events.HasNext() {
		e, err := events.Next()
		var none *serviceerror.NotFound
		if errors.As(err, &none) {
			return false // the upgrade has not changed it
		}
		if err != nil {
			u.T.Fatal(err)
		}
		if a := e.GetActivityTaskScheduledEventAttributes(); a.GetActivityType().GetName() == "ApplyMachineConfig" {
			applies[e.GetEventId()] = true
		}
		if a := e.GetActivityTaskCompletedEventAttributes(); applies[a.GetScheduledEventId()] {
			var out activities.ApplyConfigResult
			if err := converter.GetDefaultDataConverter().FromPayloads(a.GetResult(), &out); err != nil {
				u.T.Fatal(err)
			}
			if out.Changed {
				return true
			}
		}
	}
	return false
}

// increase requests one more node, as the autoscaler does.
func (u *upgrades) increase(id string) {
	u.T.Helper()
	err := u.Temporal.SignalWorkflow(u.T.Context(), cluster.GroupID(upgraded, "general"), "", api.SignalIncreaseSize,
		map[string]any{"requestID": id, "origin": "autoscaler", "delta": 1})
	if err != nil {
		u.T.Fatal(err)
	}
}
