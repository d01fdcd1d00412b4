package nodegroup

import (
	"fmt"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// began is the time at which the groups of these tests begin.
var began = time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)

// workers is a group of workers without Temporal, whose first target machines are ready.
func workers(target, least, most int) *run {
	in := api.GroupInput{
		Cluster: cluster.Ref{Name: "demo", UID: "u"}, Group: "workers", Role: cluster.RoleWorker,
		Flavor: "small", Zone: "a", Target: target, Min: least, Max: most,
	}
	r := newParts(&group{memberList: newMemberList(in, "seed"), isNew: true})
	r.initMembers(began)
	for _, m := range r.state.Members {
		create(r, m, began)
		r.joins.handleNodeReady(began, m)
	}
	r.initMembers(began)
	return r
}

// create records the machine of a member as created.
func create(r *run, m *api.Member, now time.Time) {
	r.setPhase(now, m.ID, api.MemberCreating, "")
	r.creator.handleCreated(now, m.ID, cloud.Machine{
		Ref: cloud.MachineRef{ID: m.ID, Cloud: "i-" + m.ID}, State: cloud.MachineRunning, ProviderID: "cloud://" + m.ID,
	})
}

// event changes one member in a way that its phase allows.
func event(t *rapid.T, r *run, now time.Time) {
	if len(r.state.Members) == 0 {
		return
	}
	m := r.state.Members[rapid.IntRange(0, len(r.state.Members)-1).Draw(t, "member")]
	switch what := rapid.SampledFrom([]string{"goes on", "goes on", "fails", "vanishes", "is replaced"}).Draw(t, "event"); {
	case m.Leaving():
		r.forgetMember(m)
	case what == "fails" && m.Phase != api.MemberReady && m.Phase != api.MemberFailed:
		r.replacer.failMember(now, m.ID, runbook.Fail(fault.Internal, "broken"))
	case what == "vanishes":
		r.replacer.replaceMissing(now, []string{m.ID}, now)
	case what == "is replaced" && m.Counted() && r.replacementOf(m.ID) == nil && r.limits.admit(m):
		r.replacer.addSurgeMachine(now, m)
	case m.Phase == api.MemberWanted:
		create(r, m, now)
	case m.Phase == api.MemberBooting:
		r.joins.handleNodeReady(now, m)
	}
	r.replacer.removeUnneededSurge(now)
}

// request draws a request to scale.
func request(t *rapid.T, r *run, id string) (string, api.ScaleRequest) {
	req := api.ScaleRequest{RequestID: id, Origin: rapid.SampledFrom([]api.Origin{api.OriginAutoscaler, api.OriginPerson}).Draw(t, "origin")}
	op := rapid.SampledFrom([]string{
		api.SignalIncreaseSize, api.SignalSetTarget, api.SignalDecreaseTargetSize, api.SignalDeleteNodes,
		api.SignalCancelRequest,
	}).Draw(t, "op")
	switch op {
	case api.SignalIncreaseSize, api.SignalDecreaseTargetSize:
		req.Delta = rapid.IntRange(0, 4).Draw(t, "delta")
	case api.SignalSetTarget:
		target := rapid.IntRange(0, 12).Draw(t, "target")
		req.Target = &target
	case api.SignalDeleteNodes:
		for _, m := range r.state.Members {
			if rapid.Bool().Draw(t, "delete") {
				req.Nodes = append(req.Nodes, m.Name)
			}
		}
	case api.SignalCancelRequest:
		ids := []string{"never sent"}
		for _, known := range r.state.Requests {
			ids = append(ids, known.RequestID)
		}
		req.Cancel = rapid.SampledFrom(ids).Draw(t, "cancel")
	}
	return op, req
}

// Only requests change the target size of a group. A machine that fails, disappears or is replaced still
// counts, or its replacement does.
func TestOnlyRequestsChangeTheTarget(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		r, now := workers(rapid.IntRange(1, 5).Draw(t, "size"), 0, 8), began
		for i := range rapid.IntRange(1, 40).Draw(t, "steps") {
			now = now.Add(time.Duration(rapid.IntRange(1, 300).Draw(t, "seconds")) * time.Second)
			before := r.targetSize()
			if rapid.IntRange(0, 3).Draw(t, "request?") > 0 {
				event(t, r, now)
				if got := r.targetSize(); got != before {
					t.Fatalf("an event changed the target from %d to %d", before, got)
				}
			} else {
				waits := rapid.Bool().Draw(t, "sender waits")
				op, req := request(t, r, fmt.Sprintf("r%d", i))
				out := r.requests.handleRequest(now, op, req, waits)
				r.limits.enforceMax()
				checkResult(t, r, op, req, out, before, waits)
			}
			checkMembers(t, r)
		}
	})
}

// checkResult compares the result of a request with what the group has made of it.
func checkResult(t *rapid.T, r *run, op string, req api.ScaleRequest, out api.ScaleResult, before int, waits bool) {
	t.Helper()
	after := r.targetSize()
	if out.Target != after || !out.Accepted && after != before {
		t.Fatalf("%s changed the target from %d to %d, and its result is %+v", op, before, after, out)
	}
	state := r.state.Generation
	if diff := cmp.Diff(out, r.requests.handleRequest(began, op, req, waits)); diff != "" || r.targetSize() != after || r.state.Generation != state {
		t.Fatalf("%s counted twice (-first +second):\n%s", op, diff)
	}
}

// checkMembers checks the invariants of the members.
func checkMembers(t *rapid.T, r *run) {
	t.Helper()
	ids, slots, instances, allowed := map[string]bool{}, map[int]bool{}, map[string]bool{}, 0
	for _, m := range r.state.Members {
		if ids[m.ID] || slots[m.Slot] {
			t.Fatalf("two members have the id %s or the slot %d", m.ID, m.Slot)
		}
		ids[m.ID], slots[m.Slot] = true, true
		if !m.Counted() {
			continue
		}
		if m.Instance == "" || instances[m.Instance] {
			t.Fatalf("the autoscaler cannot tell %s from others: instance %q", m.ID, m.Instance)
		}
		instances[m.Instance] = true
		if !m.ExceedsMax {
			allowed++
		}
	}
	if allowed > r.in.Max {
		t.Fatalf("%d machines are or will be made where at most %d are allowed", allowed, r.in.Max)
	}
}
