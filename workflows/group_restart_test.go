package workflows_test

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/lives/rig"
	"github.com/ichor-project/ichor/workflows/api"
)

func resumed(in *api.GroupInput) { in.Resumed = true }

func standalone(in *api.GroupInput) {
	in.Standalone = &api.Standalone{Kube: wire.KubeTarget{Kubeconfig: wire.InCluster}}
}

// Machines of an earlier workflow of the group are adopted. Requests that are acknowledged before that are part of the status.
func TestGroupAdopts(t *testing.T) {
	withGroup(t, "min: 0, max: 5, count: 2", func(g *group) {
		g.On("ListMachines", rig.Fails(fault.Invalid, "down"))
		g.restart(resumed)
		g.more("a", 1)
		if s := g.after(5*time.Minute, ""); len(s.Inbox) != 1 {
			t.Errorf("an acknowledged request is nowhere in the status: %+v", s)
		}
		g.On("ListMachines", nil)
		g.Await("it has all machines", func() bool { return !g.status().LacksMachines() && len(g.machines()) > 2 })
		g.after(soon, "3 ready")
		g.wantMade(3, 0)
	})
}

// Adopted machines whose nodes are not ready are not deleted, and are watched rarely.
func TestAdoptedMachinesStay(t *testing.T) {
	withGroup(t, "min: 0, max: 5, count: 1", func(g *group) {
		g.World.BreakKubelet(g.machines()[0].Name)
		g.restart(standalone)
		time.Sleep(time.Hour)
		before := len(g.Calls("WatchGroup"))
		time.Sleep(time.Hour)
		if n := len(g.Calls("WatchGroup")) - before; n > 8 || len(g.status().Members) != 1 {
			t.Errorf("%d watches within an hour of %+v", n, g.status().Members)
		}
		g.wantMade(1, 0)
	}, "--node-interval", "10m")
}

// The provider has started the group in the place of a paused one of an older release.
func TestHealedStandaloneGroupStaysPaused(t *testing.T) {
	withGroup(t, emptyGroup, func(g *group) {
		terminate(g.Rig, g.id)
		standalone(&g.in)
		_, err := g.Client.ExecuteWorkflow(g.T.Context(), client.StartWorkflowOptions{
			ID: g.id, TaskQueue: api.TaskQueue, Memo: map[string]any{api.MemoHealed: true, api.MemoWasPaused: true},
		}, api.TypeScaleNodeGroup, g.in)
		g.Must(err)
		g.more("a", 1)
		if s := g.after(soon, "1 wanted"); s.Paused == nil {
			t.Errorf("status: %+v", s)
		}
	})
}

// A group that is started by hand takes the record's bounds and the cloud's machines, not those of its input. An upgrade leaves out
// members that boot, so the first report has the nodes as they are. One that is not ready does not keep the group below its min.
func TestGroupThatIsStartedByHand(t *testing.T) {
	withGroup(t, "min: 0, max: 5, count: 2", func(g *group) {
		well, down := g.machines()[0], g.machines()[1]
		g.World.BreakKubelet(down.Name)
		terminate(g.Rig, g.id)
		g.ChangeRecord(func(rec *cluster.Record) { rec.Spec.NodeGroups[0].Min, rec.Spec.NodeGroups[0].Max = 3, 9 })
		old := api.GroupMember{MemberStatus: api.MemberStatus{ID: "old", Phase: api.MemberWanted}}
		g.in.State = &api.GroupState{Target: 1, Members: []*api.Member{{GroupMember: old}}}
		run := g.Start(g.id, api.TypeScaleNodeGroup, g.in).GetRunID()
		if s := g.status(); !s.Adopting {
			t.Errorf("before it knows its machines: %+v", s)
		}
		if s := g.after(10*time.Minute, "1 joined, 2 ready"); s.Adopting || s.Max != 9 || !strings.Contains(s.Requests[0].Message, "was started by hand") {
			t.Errorf("afterwards: %+v", s)
		}
		g.wantMade(3, 0)
		var first api.GroupReport
		for _, e := range slices.Backward(history(g.Rig, g.id, run)) {
			if sent := e.GetSignalExternalWorkflowExecutionInitiatedEventAttributes(); sent.GetSignalName() == api.SignalReport {
				first = api.GroupReport{}
				g.Must(json.Unmarshal(sent.GetInput().GetPayloads()[0].GetData(), &first))
			}
		}
		if !first.Full || !first.Restarted || !slices.ContainsFunc(first.Members, func(m api.MemberStatus) bool { return m.ID == well.ID && m.Ready() }) {
			t.Errorf("first report: %+v", first)
		}
	})
}

// Old inputs of groups and of the steps of other workflows change nothing.
func TestCopiesOfOldRuns(t *testing.T) {
	rig.Test(t, func(r *rig.Rig) {
		r.Create(rig.Spec(1, "min: 0, max: 5, count: 1"))
		in, was, events := groupOf(r, rig.Workers).in, r.Record(), len(r.World.Events())
		for kind, c := range map[string]struct {
			id string
			in any
		}{
			api.TypeHoldImage:   {cluster.ImageID("", "a", ""), api.ImageInput{Account: "a", User: was.Ref, Release: true}},
			api.TypeRepairNodes: {cluster.RepairID("demo"), api.RepairNodesInput{Cluster: was.Ref}},
			api.TypeUpgradeNode: {cluster.NodeWorkID("demo", ""), api.NodeUpgradeInput{Ref: was.Ref}},
		} {
			wantError(r, r.Wait(r.Start(c.id, kind, c.in), nil), fault.Invalid, kind+" is started only by other workflows")
		}
		terminate(r, rig.Workers)
		for why, change := range map[string]func(*cluster.Record){
			"belongs to another cluster":    func(rec *cluster.Record) { rec.Ref.UID = "later" },
			"its cluster is deleted":        func(rec *cluster.Record) { rec.Phase = cluster.PhaseDeleted },
			"its cluster has no such group": func(rec *cluster.Record) { rec.Spec.NodeGroups = nil },
		} {
			edit(r, "GetRecord", func(_ rig.Call, rec *cluster.Record) { change(rec) })
			wantError(r, r.Wait(r.Start(rig.Workers, api.TypeScaleNodeGroup, in), nil), fault.Conflict, why)
		}
		if did := r.World.Events()[events:]; len(did) > 0 {
			t.Errorf("they did %v", did)
		}
	})
}

// An end that arrives while a group waits for earlier creates must not leave the machines that it was about to adopt.
func TestGroupAdoptsBeforeItEnds(t *testing.T) {
	withGroup(t, "min: 0, max: 5, count: 1", func(g *group) { g.restart(resumed) })
}

// The reset of an old deletion or upgrade sends its request again, to the groups of a cluster that was recovered with the same uid.
func TestEndAsksTheRecord(t *testing.T) {
	for _, c := range []struct {
		request api.EndGroup
		agree   func(*cluster.Record)
	}{
		{api.EndGroup{WholeCluster: true}, func(rec *cluster.Record) { rec.Phase = cluster.PhaseDeleting }},
		{api.EndGroup{Removed: true}, func(rec *cluster.Record) { rec.Spec.NodeGroups = nil }},
	} {
		withGroup(t, "min: 0, max: 5, count: 1", func(g *group) {
			c.request.Cluster = g.in.Cluster
			g.restart(resumed)
			for refusals := 1; refusals <= 2; refusals++ { // the first comes before it has adopted the machine
				g.end(c.request)
				if s := g.after(5*time.Minute, "1 ready"); s.Ending || len(s.Refused) != refusals || !strings.Contains(s.Refused[0].Cause, "out of date") {
					t.Errorf("%+v", s)
				}
			}
			g.ChangeRecord(c.agree)
			g.end(c.request)
			g.Await("the group has ended, and its machine is gone", func() bool { return !g.Runs(g.id) && len(g.machines()) == 0 })
		})
	}
}
