package talosact_test

import (
	"context"
	"sync"
	"testing"

	"github.com/ichor-project/ichor/activities/talosact"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

// restarts are the activities that end a boot.
var restarts = map[string]struct {
	call string
	do   func(*fixture.Activities, context.Context, string) error
}{
	"RebootNode": {"reboot default", func(u *fixture.Activities, ctx context.Context, boot string) error {
		return u.RebootNode(ctx, talosact.RebootInput{NodeWorkInput: fixture.WorkOn(fixture.Workers[0]), BootID: boot})
	}},
	"RollbackNode": {"rollback", func(u *fixture.Activities, ctx context.Context, boot string) error {
		return u.RollbackNode(ctx, talosact.RebootInput{NodeWorkInput: fixture.WorkOn(fixture.Workers[0]), BootID: boot})
	}},
	"UpgradeTalosWhole": {"whole img", func(u *fixture.Activities, ctx context.Context, boot string) error {
		return u.UpgradeTalosWhole(ctx, talosact.WholeUpgradeInput{NodeWorkInput: fixture.WorkOn(fixture.Workers[0]), Image: "img", BootID: boot})
	}},
}

// TestRestartsAreDoneOnce loses answers before and after the effect, and runs the activity twice,
// after another boot, and while the node does not answer. The node reboots once in all cases.
func TestRestartsAreDoneOnce(t *testing.T) {
	lost := fault.New(fault.Ambiguous, "call", "the answer was lost")
	for _, tc := range []struct {
		name  string
		set   func(*fixture.Cluster, *fixture.Node)
		hook  func(*fixture.Node, *int) func(method, address string, after bool) error
		boot  string
		boots int
		want  fault.Kind
		words []string
	}{
		{name: "once", boot: "boot-0", boots: 1},
		{name: "another boot since", boot: "boot-before", boots: 0},
		{name: "boot not known", boot: "", want: fault.Internal},
		{name: "lost after the effect", boot: "boot-0", boots: 1, hook: func(_ *fixture.Node, calls *int) func(string, string, bool) error {
			return func(method, _ string, after bool) error {
				if method == "facts" || !after {
					return nil
				}
				*calls++
				return lost
			}
		}},
		{name: "lost before the effect", boot: "boot-0", boots: 1, hook: func(_ *fixture.Node, calls *int) func(string, string, bool) error {
			return func(method, _ string, after bool) error {
				if method == "facts" || after {
					return nil
				}
				if *calls++; *calls == 1 {
					return lost
				}
				return nil
			}
		}},
		{name: "busy at first", boot: "boot-0", boots: 1, hook: func(_ *fixture.Node, calls *int) func(string, string, bool) error {
			return func(method, _ string, after bool) error {
				if method == "facts" || after {
					return nil
				}
				if *calls++; *calls < 3 {
					return fault.New(fault.Conflict, "call", "another sequence runs")
				}
				return nil
			}
		}},
		{name: "on its way down", boot: "boot-0", boots: 0, set: func(_ *fixture.Cluster, n *fixture.Node) { n.Facts.Stage = "rebooting" }},
		{name: "silent, then back", boot: "boot-0", boots: 1, set: func(s *fixture.Cluster, n *fixture.Node) {
			checks := 0
			n.Boot()
			s.Hook = func(method, _ string, _ bool) error {
				if checks++; method == "facts" && checks < 4 {
					return fault.New(fault.Unavailable, "dial", "refused")
				}
				return nil
			}
		}},
		{name: "silent for ever", boot: "boot-0", want: fault.Unavailable, words: []string{"does not answer"}, set: func(_ *fixture.Cluster, n *fixture.Node) {
			n.Err = fault.New(fault.Unavailable, "dial", "refused")
		}},
		{name: "not allowed", boot: "boot-0", want: fault.Unauthorized, set: func(_ *fixture.Cluster, n *fixture.Node) {
			n.Err = fault.New(fault.Unauthorized, "dial", "another cluster")
		}},
	} {
		for name, r := range restarts {
			t.Run(tc.name+"/"+name, func(t *testing.T) {
				t.Parallel()
				s := fixture.New()
				n := s.Nodes[fixture.Workers[0].Node.Address]
				calls := 0
				if tc.set != nil {
					tc.set(s, n)
				}
				if tc.hook != nil {
					s.Hook = tc.hook(n, &calls)
				}
				u := s.Activities()
				err := fixture.Do(t, func(ctx context.Context, boot string) error { return r.do(u, ctx, boot) }, tc.boot)
				fixture.WantType(t, err, tc.want, tc.words...)
				if n.Boots != tc.boots {
					t.Errorf("%d boots, want %d; calls %v", n.Boots, tc.boots, s.Calls)
				}
				if tc.want != "" {
					return
				}
				// A later attempt finds that it has rebooted.
				n.Facts.Stage = "running"
				if tc.boots > 0 {
					before := s.Count(r.call)
					fixture.WantType(t, fixture.Do(t, func(ctx context.Context, boot string) error { return r.do(u, ctx, boot) }, tc.boot), "")
					if s.Count(r.call) != before {
						t.Error("it was called again after it was done")
					}
				}
			})
		}
	}
}

func TestRebootTwiceAtOnce(t *testing.T) {
	s := fixture.New()
	u := s.Activities()
	n := s.Nodes[fixture.Workers[0].Node.Address]
	// The other calls find the node down.
	var calling sync.Mutex // held from the check until the node has rebooted
	s.Hook = func(method, _ string, after bool) error {
		switch {
		case method != "reboot powercycle":
			return nil
		case after:
			calling.Unlock()
			return nil
		}
		calling.Lock()
		s.Mu.Lock()
		defer s.Mu.Unlock()
		if n.Boots > 0 {
			calling.Unlock()
			return fault.New(fault.Unavailable, "dial", "refused")
		}
		return nil
	}
	errs := make([]error, 4)
	var both sync.WaitGroup
	for i := range errs {
		both.Go(func() {
			errs[i] = fixture.Do(t, u.RebootNode,
				talosact.RebootInput{NodeWorkInput: fixture.WorkOn(fixture.Workers[0]), BootID: "boot-0", Mode: live.RebootPowerCycle})
		})
	}
	both.Wait()
	for _, err := range errs {
		if err != nil {
			t.Error(err)
		}
	}
	if n.Boots != 1 {
		t.Errorf("%d boots", n.Boots)
	}
}

func TestRollbackIntoAnEmptySlot(t *testing.T) {
	s := fixture.New()
	s.Hook = func(method, _ string, _ bool) error {
		if method == "rollback" {
			return fault.New(fault.Unsafe, "roll back", "the other slot is empty")
		}
		return nil
	}
	err := fixture.Do(t, s.Activities().RollbackNode, talosact.RebootInput{NodeWorkInput: fixture.WorkOn(fixture.Planes[0]), BootID: "boot-0"})
	fixture.WantType(t, err, fault.Unsafe, "the other slot is empty")
}
