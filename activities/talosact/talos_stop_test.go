package talosact_test

import (
	"context"
	"slices"
	"testing"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/talosact"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

func TestStopControlPlanesAtEveryMoment(t *testing.T) {
	fixture.EveryMoment(t, fixture.New, func(ctx context.Context, s *fixture.Cluster) error {
		return s.Activities().StopControlPlanes(ctx, talosact.StopControlPlanesInput{Ref: fixture.Ref, Nodes: fixture.Planes})
	}, func(t *testing.T, s *fixture.Cluster) {
		t.Helper()
		if got := s.Off(); !slices.Equal(got, activities.NodeNames(fixture.Planes)) {
			t.Errorf("off are %v", got)
		}
	})
}

// A node that reboots is silent for a while, and then runs etcd again. So it gets the call, too.
func TestStopControlPlanesThatGoDown(t *testing.T) {
	for stage, calls := range map[string]int{"rebooting": 1, "upgrading": 1, talosact.ShuttingDown: 0} {
		s := fixture.New()
		s.Nodes[fixture.Planes[0].Node.Address].Facts.Stage = stage
		s.Tick = func(n *fixture.Node) { n.Err = fault.New(fault.Unavailable, "dial", "it is down") }
		fixture.WantType(t, fixture.Do(t, s.Activities().StopControlPlanes, talosact.StopControlPlanesInput{Ref: fixture.Ref, Nodes: fixture.Planes[:1]}), "")
		if got := s.Count("shutdown"); got != calls {
			t.Errorf("%s: %d calls, want %d", stage, got, calls)
		}
	}
}

// The machine of an old control plane is gone, or has another address, and a new one has
// its address: only the old one is turned off.
func TestStopControlPlanesSparesWhoHasTheirAddress(t *testing.T) {
	for _, tc := range []struct {
		name  string
		set   func(*fixture.Cluster)
		off   []string
		want  fault.Kind
		words []string
	}{
		{name: "its machine is gone", set: func(s *fixture.Cluster) { s.Machines = s.Machines[1:] }, off: activities.NodeNames(fixture.Planes[1:])},
		{name: "its machine has another address", set: func(s *fixture.Cluster) {
			s.Machines[0].Public = "192.0.2.60"
			s.Nodes["192.0.2.60"] = &fixture.Node{Name: "demo-cp-1", Address: "192.0.2.60"}
		}, off: activities.NodeNames(fixture.Planes)},
		{name: "its machine is off and has none", set: func(s *fixture.Cluster) {
			s.Machines[0].Public, s.Machines[0].State = "", cloud.MachineStopped
		}, off: activities.NodeNames(fixture.Planes[1:])},
		{name: "the account may be another one", set: func(s *fixture.Cluster) {
			s.Rec.Accounts, s.Machines = []string{"another"}, nil
		}, want: fault.Unauthorized, words: []string{"may be another account"}},
		{name: "it does not trust this worker", set: func(s *fixture.Cluster) {
			s.Nodes["192.0.2.1"].Err = fault.New(fault.Unauthorized, "dial", "the certificate has expired")
		}, want: fault.Unauthorized, words: []string{"has expired"}},
		{
			name: "the cloud is silent", set: func(s *fixture.Cluster) { s.CloudErr = fault.New(fault.Unavailable, "list", "no answer") },
			want:  fault.Unavailable,
			words: []string{"no answer"},
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			s := fixture.New()
			s.Nodes["192.0.2.1"].Name = "demo-cp-9" // which has the address now
			tc.set(s)
			fixture.WantType(t, fixture.Do(t, s.Activities().StopControlPlanes, talosact.StopControlPlanesInput{Ref: fixture.Ref, Nodes: fixture.Planes}),
				tc.want, tc.words...)
			got := s.Off()
			slices.Sort(got)
			if tc.want == "" && !slices.Equal(got, tc.off) {
				t.Errorf("off are %v, want %v", got, tc.off)
			}
		})
	}
}
