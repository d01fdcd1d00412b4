package etcdact_test

import (
	"testing"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/etcdact"
	"github.com/ichor-project/ichor/activities/talosact"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

// A restore begins only when each control plane is proven to have lost etcd; it is refused when any
// part of the proof is missing.
func TestProveEtcdLost(t *testing.T) {
	lost := func(s *fixture.Cluster) {
		s.Stopped(fixture.Planes[0])
		s.Lead(0)
		s.Nodes["192.0.2.3"].Etcd = live.EtcdHealth{}
	}
	for _, tc := range []struct {
		name        string
		set         func(*fixture.Cluster)
		none        bool // no node is named
		unreachable bool
		want        fault.Kind
		words       []string
	}{
		{name: "one is off, one has no leader, one runs no etcd"},
		{name: "all machines are gone", set: func(s *fixture.Cluster) {
			s.Stopped(fixture.Planes...)
			s.Machines = nil
		}},
		{name: "no node is named", none: true, want: fault.Unsafe, words: []string{"no precondition was verified"}},
		{
			name: "one knows a leader", set: func(s *fixture.Cluster) { s.Nodes["192.0.2.2"].Etcd.Leader = 2 },
			want: fault.Unsafe, words: []string{"demo-cp-2, it is not true that", "Etcd works", "ichor replace demo NODE"},
		},
		{
			name: "no way to port 50000", set: func(s *fixture.Cluster) {
				for _, p := range fixture.Planes {
					s.Silent(p)
					s.Machines[0].State = cloud.MachineRunning
				}
			},
			want: fault.Unsafe, words: []string{
				"demo-cp-1 (192.0.2.1:50000) and of demo-cp-2 (192.0.2.2:50000) and of demo-cp-3", "198.51.100.7", "adminCIDRs (192.0.2.0/24)",
				"ichor-machine-api", "--unreachable-is-lost",
			},
		},
		{
			name: "only the smaller side of a split answers", set: func(s *fixture.Cluster) { s.Silent(fixture.Planes[1]) },
			want: fault.Unsafe, words: []string{"demo-cp-2 (192.0.2.2:50000) is unreachable, so Ichor cannot verify"},
		},
		{name: "a person knows better", set: func(s *fixture.Cluster) { s.Silent(fixture.Planes[1]) }, unreachable: true},
		{
			name: "a person does not know that one leads", unreachable: true, set: func(s *fixture.Cluster) {
				s.Silent(fixture.Planes[1])
				s.Nodes["192.0.2.3"].Etcd = live.EtcdHealth{Running: true, MemberID: 3, Leader: 2}
			},
			want: fault.Unsafe, words: []string{"Etcd works"},
		},
		{
			name: "the Kubernetes API is ready", unreachable: true, set: func(s *fixture.Cluster) {
				for _, p := range fixture.Planes {
					s.Silent(p)
				}
				s.Machines[0].State, s.APIReady = cloud.MachineRunning, true
			},
			want: fault.Unsafe, words: []string{
				"the Kubernetes API at https://192.0.2.100:6443", "Etcd works",
				"No answer came from the machine API of demo-cp-1", "port 50000",
			},
		},
		{name: "what was restored answers", set: func(s *fixture.Cluster) {
			s.Stopped(fixture.Planes...)
			s.APIReady, s.Rec.BootstrapMachine = true, "n1"
			s.Machines = append(s.Machines, cloud.Machine{Ref: cloud.MachineRef{ID: "n1"}, State: cloud.MachineRunning})
		}},
		{name: "what was restored has the address of an old one", set: func(s *fixture.Cluster) {
			s.Stopped(fixture.Planes[1:]...)
			s.Machines = append(s.Machines[1:], cloud.Machine{Ref: cloud.MachineRef{ID: "n1"}, State: cloud.MachineRunning})
			s.Rec.BootstrapMachine = "n1"
			s.Nodes["192.0.2.1"] = &fixture.Node{
				Name: "demo-cp-n1",
				Etcd: live.EtcdHealth{Running: true, MemberID: 9, Leader: 9, Members: []live.EtcdMember{{ID: 9, Name: "demo-cp-n1"}}},
			}
		}},
		{
			name: "a control plane that lives has the address of one that is gone", unreachable: true, set: func(s *fixture.Cluster) {
				s.Machines = s.Machines[1:]
				s.Silent(fixture.Planes[1])
				s.Nodes["192.0.2.1"] = &fixture.Node{
					Name: "demo-cp-9",
					Etcd: live.EtcdHealth{Running: true, MemberID: 9, Leader: 9, Members: []live.EtcdMember{{ID: 9, Name: "demo-cp-9"}}},
				}
			},
			want: fault.Unsafe, words: []string{"Etcd works"},
		},
		{
			name: "the machine of the bootstrap was replaced long ago", set: func(s *fixture.Cluster) {
				s.Stopped(fixture.Planes...)
				s.APIReady, s.Rec.BootstrapMachine = true, "c0"
			}, want: fault.Unsafe, words: []string{"Etcd works"},
		},
		{
			name: "the cloud is silent, too", set: func(s *fixture.Cluster) { s.CloudErr = fault.New(fault.Unavailable, "list", "no answer") },
			want: fault.Unavailable, words: []string{"no answer"},
		},
		{
			name: "wrong credential of the cloud", set: func(s *fixture.Cluster) { s.CloudErr = fault.New(fault.Unauthorized, "list", "token") },
			want: fault.Unauthorized,
		},
		{
			name: "the account may be another one", set: func(s *fixture.Cluster) {
				s.Rec.Accounts, s.Machines = []string{"another"}, nil
			},
			want: fault.Unauthorized, words: []string{"may be another account"},
		},
		{
			name: "the node is of another cluster", set: func(s *fixture.Cluster) {
				s.Nodes["192.0.2.2"].Err = fault.New(fault.Unauthorized, "dial", "another cluster")
			},
			want: fault.Unauthorized,
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			s := fixture.New()
			lost(s)
			if tc.set != nil {
				tc.set(s)
			}
			in := etcdact.EtcdLossInput{Ref: fixture.Ref, Nodes: fixture.Planes, UnreachableIsLost: tc.unreachable}
			if tc.none {
				in.Nodes = nil
			}
			fixture.WantType(t, proveLost(t, s.Activities(), in), tc.want, tc.words...)
		})
	}
}

// The cloud may still report machines as running that an earlier run has turned off.
func TestLossOfWhatWasTurnedOff(t *testing.T) {
	s := fixture.New()
	u := s.Activities()
	fixture.WantType(t, fixture.Do(t, u.StopControlPlanes, talosact.StopControlPlanesInput{Ref: fixture.Ref, Nodes: fixture.Planes}), "")
	if n := s.Count("shutdown"); n != 3 {
		t.Errorf("%d were told to turn off: %v", n, s.Calls)
	}
	in := etcdact.EtcdLossInput{Ref: fixture.Ref, Nodes: fixture.Planes, PoweredOff: activities.NodeNames(fixture.Planes[:2])}
	fixture.WantType(t, proveLost(t, u, in), fault.Unsafe, "demo-cp-3 (192.0.2.3:50000) is unreachable")
	in.PoweredOff = activities.NodeNames(fixture.Planes)
	fixture.WantType(t, proveLost(t, u, in), "")
	fixture.WantType(t, fixture.Do(t, u.StopControlPlanes, talosact.StopControlPlanesInput{Ref: fixture.Ref, Nodes: fixture.Planes}), "")
}

func proveLost(t *testing.T, u *fixture.Activities, in etcdact.EtcdLossInput) error {
	t.Helper()
	_, err := fixture.Act(t, u.ProveEtcdLost, in)
	return err
}

// A corrupt member has a leader only with the vote of one whose data is correct.
func TestCorruptMemberProvesNoLoss(t *testing.T) {
	s := fixture.New()
	s.Alarms(live.EtcdAlarm{Type: cluster.AlarmCorrupt, Member: 1})
	s.Silent(fixture.Planes[1])
	s.Silent(fixture.Planes[2])
	s.APIReady = false
	in := etcdact.EtcdLossInput{Ref: fixture.Ref, Nodes: fixture.Planes, UnreachableIsLost: true, MayBeCorrupt: true}
	fixture.WantType(t, proveLost(t, s.Activities(), in), fault.Unsafe, "Etcd works", "ichor replace demo demo-cp-1")
}
