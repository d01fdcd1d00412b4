package starter

import (
	"bytes"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/ops/groupview"
	"github.com/ichor-project/ichor/workflows/api"
)

// utc makes UTC the local time zone.
func utc(t *testing.T) {
	t.Helper()
	local := time.Local
	time.Local = time.UTC
	t.Cleanup(func() { time.Local = local })
}

func groupSamples() []groupview.GroupView {
	worker := workerGroup("demo", "worker", 1)
	worker.Target, worker.Members[0].Since = 4, at(0)
	worker.Members[0].Address = "203.0.113.8"
	booting := member("demo-worker-bbbbb", api.MemberBooting, nil)
	booting.Since, booting.Note, booting.Replaces = at(60), "waits for its node", 1
	failed := member("demo-worker-ccccc", api.MemberFailed, &api.Failure{Kind: fault.Quota, Message: "the account is \x1b[2Jfull"})
	failed.Since = at(61)
	leaving := member("demo-worker-ddddd", api.MemberDraining, nil)
	leaving.Since, leaving.Note = at(62), "default/held: blocked by its disruption budget"
	worker.Members = append(worker.Members, booting, failed, leaving)
	worker.Backoff = &api.BackoffStatus{Until: at(361), Failures: 2}
	worker.Unknown = []string{"demo-worker-zzzzz (cloudscale://1)"}
	worker.Requests = []api.ScaleResult{
		{RequestID: "cli-1", Op: api.SignalSetTarget, Accepted: true, Message: "target 4, was 1", Target: 4, At: at(50)},
		{RequestID: "cli-2", Op: api.SignalSetTarget, Kind: fault.Invalid, Message: "9 is above max 5", Target: 4, At: at(70)},
	}
	cp := workerGroup("demo", "cp", 1)
	cp.Role, cp.Min, cp.Max, cp.Members[0].Since = cluster.RoleControlPlane, 0, 0, at(0)
	paused := workerGroup("prod", "worker", 1)
	paused.Members[0].Since = at(0)
	paused.Paused = &api.PauseStatus{Since: at(10), Reason: "ask Ada"}
	paused.Members[0].Note, paused.Members[0].NotReady = "the machine was stopped", at(20)
	paused.Blocked = "delete server: token refused"
	stale := workerGroup("prod", "batch", 0)
	var out []groupview.GroupView
	for _, s := range []api.GroupStatus{cp, worker, stale, paused} {
		out = append(out, groupview.GroupView{Name: s.Cluster.Name + "/" + s.Group, GroupStatus: s, Counts: groupview.CountMembers(s)})
	}
	out[2].Stale = "the group does not answer: no worker runs on task queue ichor"
	return out
}

func TestGroupsTable(t *testing.T) {
	utc(t)
	var out bytes.Buffer
	if err := printGroups(&out, groupSamples(), at(100)); err != nil {
		t.Fatal(err)
	}
	golden(t, "groups.golden", out.String())
}

func TestGroupPage(t *testing.T) {
	utc(t)
	var out bytes.Buffer
	for i, v := range groupSamples() {
		if i > 0 {
			out.WriteString("--------\n")
		}
		if err := printGroup(&out, v, at(100)); err != nil {
			t.Fatal(err)
		}
	}
	golden(t, "group.golden", out.String())
}
