package show

import (
	"bytes"
	"testing"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/service/ops/groupview"
	"github.com/ichor-project/ichor/testsuite/fixture/opstest"
	"github.com/ichor-project/ichor/workflows/api"
)

func groupSamples() []groupview.GroupView {
	worker := opstest.WorkerGroup("demo", "worker", 1)
	worker.Target, worker.Members[0].Since = 4, opstest.At(0)
	worker.Members[0].Address = "203.0.113.8"
	booting := opstest.Member("demo-worker-bbbbb", api.MemberBooting, nil)
	booting.Since, booting.Note, booting.Replaces = opstest.At(60), "waits for its node", 1
	failed := opstest.Member("demo-worker-ccccc", api.MemberFailed, &api.Failure{Kind: fault.Quota, Message: "the account is \x1b[2Jfull"})
	failed.Since = opstest.At(61)
	leaving := opstest.Member("demo-worker-ddddd", api.MemberDraining, nil)
	leaving.Since, leaving.Note = opstest.At(62), "default/held: blocked by its disruption budget"
	worker.Members = append(worker.Members, booting, failed, leaving)
	worker.Backoff = &api.BackoffStatus{Until: opstest.At(361), Failures: 2}
	worker.Unknown = []string{"demo-worker-zzzzz (cloudscale://1)"}
	worker.Requests = []api.ScaleResult{
		{RequestID: "cli-1", Op: api.SignalSetTarget, Accepted: true, Message: "target 4, was 1", Target: 4, At: opstest.At(50)},
		{RequestID: "cli-2", Op: api.SignalSetTarget, Kind: fault.Invalid, Message: "9 is above max 5", Target: 4, At: opstest.At(70)},
	}
	cp := opstest.WorkerGroup("demo", "cp", 1)
	cp.Role, cp.Min, cp.Max, cp.Members[0].Since = cluster.RoleControlPlane, 0, 0, opstest.At(0)
	paused := opstest.WorkerGroup("prod", "worker", 1)
	paused.Members[0].Since = opstest.At(0)
	paused.Paused = &api.PauseStatus{Since: opstest.At(10), Reason: "ask Ada"}
	paused.Members[0].Note, paused.Members[0].NotReady = "the machine was stopped", opstest.At(20)
	paused.Blocked = "delete server: token refused"
	stale := opstest.WorkerGroup("prod", "batch", 0)
	var out []groupview.GroupView
	for _, s := range []api.GroupStatus{cp, worker, stale, paused} {
		out = append(out, groupview.GroupView{Name: s.Cluster.Name + "/" + s.Group, GroupStatus: s, Counts: groupview.CountMembers(s)})
	}
	out[2].Stale = "the group does not answer: no worker runs on task queue ichor"
	for i := range out {
		out[i].Conclude(opstest.At(100))
	}
	return out
}

func TestGroupsTable(t *testing.T) {
	opstest.UTC(t)
	var out bytes.Buffer
	if err := PrintGroups(&out, groupSamples(), opstest.At(100)); err != nil {
		t.Fatal(err)
	}
	opstest.Golden(t, "groups.golden", out.String())
}

func TestGroupPage(t *testing.T) {
	opstest.UTC(t)
	var out bytes.Buffer
	for i, v := range groupSamples() {
		if i > 0 {
			out.WriteString("--------\n")
		}
		if err := PrintGroup(&out, v, opstest.At(100)); err != nil {
			t.Fatal(err)
		}
	}
	opstest.Golden(t, "group.golden", out.String())
}
