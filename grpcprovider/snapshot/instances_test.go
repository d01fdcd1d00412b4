package snapshot

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"github.com/ichor-project/ichor/grpcprovider/provider"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/scaling"
)

// The code follows from the reason and not from the message.
func TestCodesOfFailures(t *testing.T) {
	for _, tc := range []struct {
		failure api.Failure
		class   provider.Class
		code    string
	}{
		{api.Failure{Kind: fault.Quota, Reason: fault.BeyondMax, Message: "one more than 5"}, provider.Other, "beyond-max"},
		{api.Failure{Kind: fault.Quota, Reason: fault.OtherReason, Message: "beyond max of the account"}, provider.OutOfResources, "quota"},
		{api.Failure{Kind: fault.Invalid, Reason: fault.ImageMissing, Message: "ami-1 was withdrawn"}, provider.Other, "image-missing"},
		{api.Failure{Kind: fault.Invalid, Reason: fault.OtherReason, Message: "create server demo-images-a1b2c: no such flavor"}, provider.Other, "invalid"},
		{api.Failure{Kind: fault.Invalid, Message: "no such flavor"}, provider.Other, "invalid"},
		{api.Failure{Message: "of no kind"}, provider.Other, "internal"},
	} {
		if e := errorOf(api.GroupMember{Failure: &tc.failure}); e.Class != tc.class || e.Code != tc.code {
			t.Errorf("%+v: class %v, code %s", tc.failure, e.Class, e.Code)
		}
	}
}

// After any signals, also without ids and beyond max, the target matches the instances. Each instance has an id, and each error a code.
func TestSignalsLeaveAConsistentGroup(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		v := newGroupState(scaling.State{Facts: newWorld().add(worker, 1, rapid.IntRange(1, 6).Draw(t, "max"), 0).facts})
		id := rapid.SampledFrom([]string{"a", "b", "c", ""})
		for event := range rapid.Int64Range(1, 12).Draw(t, "signals") {
			v.apply(signal{name: rapid.SampledFrom(predicted).Draw(t, "name"), event: event, req: api.ScaleRequest{
				RequestID: id.Draw(t, "id"), Delta: rapid.IntRange(-2, 5).Draw(t, "delta"), Cancel: id.Draw(t, "cancel"),
				Nodes: []string{api.PlaceholderInstance(demo, worker, id.Draw(t, "node"), 0)},
			}})
		}
		g, _ := v.render(time.Time{})
		counted := 0
		for _, i := range g.Instances {
			if i.State != provider.Deleting {
				counted++
			}
			if i.ID == "" || i.Error != nil && i.Error.Code == "" {
				t.Errorf("the autoscaler cannot be told of %+v", i)
			}
		}
		if counted != g.Target || counted != v.Target() {
			t.Errorf("target %d, %d instances, %d members", g.Target, counted, v.Target())
		}
	})
}

// The autoscaler deletes instances with an error at once, without draining them. If there is a machine,
// its node may have joined in the meantime.
func TestMachinesThatExistHaveNoError(t *testing.T) {
	synctest.Test(t, testMachinesThatExistHaveNoError)
}

func testMachinesThatExistHaveNoError(t *testing.T) {
	w := newWorld()
	e := w.add(worker, 0, 5, 3)
	w.lock(func() {
		e.advance()
		e.members[1].Phase, e.members[1].Failure = api.MemberFailed, &api.Failure{Kind: fault.NotYet, Message: "no node"}
		e.members[2].Phase, e.members[2].Failure = api.MemberFailed, &api.Failure{Kind: fault.NotYet, Message: "no node"}
		e.members[2].ProviderID, e.members[2].CloudID = "", ""
		e.write()
	})
	s := w.start(t)
	machines := []string{"cloudscale://m0000 creating", "cloudscale://m0001 creating", "ichor://demo/worker/start-2 creating other/not-joined"}
	want(t, s, machines...)
	w.lock(func() { w.now, w.up = w.now.Add(time.Hour), false; e.lengths[0]++ })
	mustRefresh(t, s)
	want(t, s, machines...)
	want(t, w.start(t), machines...)
}

// A machine is late without a running worker, but also while the cloud does not answer the worker.
func TestLateMachineDoesNotBlameTheWorker(t *testing.T) {
	now := time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)
	late := api.GroupMember{Instance: "ichor://demo/worker/start-0", Accepted: now.Add(-time.Hour)}
	late.Phase = api.MemberWanted
	v := newGroupState(scaling.State{Facts: api.GroupFacts{Provision: 14 * time.Minute}, Members: []api.GroupMember{late}})
	g, _ := v.render(now)
	if e := g.Instances[0].Error; e == nil || e.Code != codeNotJoined || strings.Contains(e.Message, "worker") {
		t.Errorf("%+v", e)
	}
}
