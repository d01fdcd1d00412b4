package activities

import (
	"context"
	"slices"
	"testing"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/fault"
)

// off returns the names of the control planes that do not answer.
func (s *clusterFixture) off() []string {
	var out []string
	for _, address := range sortedKeys(s.nodes) {
		if s.nodes[address].err != nil {
			out = append(out, s.nodes[address].name)
		}
	}
	return out
}

func TestStopControlPlanesAtEveryMoment(t *testing.T) {
	everyMoment(t, newFixture, func(ctx context.Context, s *clusterFixture) error {
		return s.upgrades().StopControlPlanes(ctx, StopControlPlanesInput{Ref: testRef, Nodes: planes})
	}, func(t *testing.T, s *clusterFixture) {
		t.Helper()
		if got := s.off(); !slices.Equal(got, names(planes)) {
			t.Errorf("off are %v", got)
		}
	})
}

// A node that reboots is silent for a while, and then runs etcd again. So it gets the call, too.
func TestStopControlPlanesThatGoDown(t *testing.T) {
	for stage, calls := range map[string]int{"rebooting": 1, "upgrading": 1, shuttingDown: 0} {
		s := newFixture()
		s.nodes[planes[0].Node.Address].facts.Stage = stage
		s.tick = func(n *fakeNode) { n.err = fault.New(fault.Unavailable, "dial", "it is down") }
		wantType(t, do(t, s.upgrades().StopControlPlanes, StopControlPlanesInput{Ref: testRef, Nodes: planes[:1]}), "")
		if got := s.count("shutdown"); got != calls {
			t.Errorf("%s: %d calls, want %d", stage, got, calls)
		}
	}
}

// The machine of an old control plane is gone, or has another address, and a new one has
// its address: only the old one is turned off.
func TestStopControlPlanesSparesWhoHasTheirAddress(t *testing.T) {
	for _, tc := range []struct {
		name  string
		set   func(*clusterFixture)
		off   []string
		want  fault.Kind
		words []string
	}{
		{name: "its machine is gone", set: func(s *clusterFixture) { s.machines = s.machines[1:] }, off: names(planes[1:])},
		{name: "its machine has another address", set: func(s *clusterFixture) {
			s.machines[0].Public = "192.0.2.60"
			s.nodes["192.0.2.60"] = &fakeNode{name: "demo-cp-1", address: "192.0.2.60"}
		}, off: names(planes)},
		{name: "its machine is off and has none", set: func(s *clusterFixture) {
			s.machines[0].Public, s.machines[0].State = "", cloud.MachineStopped
		}, off: names(planes[1:])},
		{name: "the account may be another one", set: func(s *clusterFixture) {
			s.rec.Accounts, s.machines = []string{"another"}, nil
		}, want: fault.Unauthorized, words: []string{"may be another account"}},
		{name: "it does not trust this worker", set: func(s *clusterFixture) {
			s.nodes["192.0.2.1"].err = fault.New(fault.Unauthorized, "dial", "the certificate has expired")
		}, want: fault.Unauthorized, words: []string{"has expired"}},
		{
			name: "the cloud is silent", set: func(s *clusterFixture) { s.cloudErr = fault.New(fault.Unavailable, "list", "no answer") },
			want:  fault.Unavailable,
			words: []string{"no answer"},
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			s := newFixture()
			s.nodes["192.0.2.1"].name = "demo-cp-9" // which has the address now
			tc.set(s)
			wantType(t, do(t, s.upgrades().StopControlPlanes, StopControlPlanesInput{Ref: testRef, Nodes: planes}), tc.want, tc.words...)
			got := s.off()
			slices.Sort(got)
			if tc.want == "" && !slices.Equal(got, tc.off) {
				t.Errorf("off are %v, want %v", got, tc.off)
			}
		})
	}
}
