package activities

import (
	"fmt"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
)

// A restore begins only when each control plane is proven to have lost etcd; it is refused when any
// part of the proof is missing.
func TestProveEtcdLost(t *testing.T) {
	lost := func(s *clusterFixture) {
		s.stopped(planes[0])
		s.lead(0)
		s.nodes["192.0.2.3"].etcd = cluster.EtcdHealth{}
	}
	for _, tc := range []struct {
		name        string
		set         func(*clusterFixture)
		none        bool // no node is named
		unreachable bool
		want        fault.Kind
		words       []string
	}{
		{name: "one is off, one has no leader, one runs no etcd"},
		{name: "all machines are gone", set: func(s *clusterFixture) {
			s.stopped(planes...)
			s.machines = nil
		}},
		{name: "no node is named", none: true, want: fault.Unsafe, words: []string{"no precondition was verified"}},
		{
			name: "one knows a leader", set: func(s *clusterFixture) { s.nodes["192.0.2.2"].etcd.Leader = 2 },
			want: fault.Unsafe, words: []string{"demo-cp-2, it is not true that", "Etcd works", "ichor replace demo NODE"},
		},
		{
			name: "no way to port 50000", set: func(s *clusterFixture) {
				for _, p := range planes {
					s.silent(p)
					s.machines[0].State = cloud.MachineRunning
				}
			},
			want: fault.Unsafe, words: []string{
				"demo-cp-1 (192.0.2.1:50000) and of demo-cp-2 (192.0.2.2:50000) and of demo-cp-3", "198.51.100.7", "adminCIDRs (192.0.2.0/24)",
				"ichor-machine-api", "--unreachable-is-lost",
			},
		},
		{
			name: "only the smaller side of a split answers", set: func(s *clusterFixture) { s.silent(planes[1]) },
			want: fault.Unsafe, words: []string{"demo-cp-2 (192.0.2.2:50000) is unreachable, so Ichor cannot verify"},
		},
		{name: "a person knows better", set: func(s *clusterFixture) { s.silent(planes[1]) }, unreachable: true},
		{
			name: "a person does not know that one leads", unreachable: true, set: func(s *clusterFixture) {
				s.silent(planes[1])
				s.nodes["192.0.2.3"].etcd = cluster.EtcdHealth{Running: true, MemberID: 3, Leader: 2}
			},
			want: fault.Unsafe, words: []string{"Etcd works"},
		},
		{
			name: "the Kubernetes API is ready", unreachable: true, set: func(s *clusterFixture) {
				for _, p := range planes {
					s.silent(p)
				}
				s.machines[0].State, s.apiReady = cloud.MachineRunning, true
			},
			want: fault.Unsafe, words: []string{
				"the Kubernetes API at https://192.0.2.100:6443", "Etcd works",
				"No answer came from the machine API of demo-cp-1", "port 50000",
			},
		},
		{name: "what was restored answers", set: func(s *clusterFixture) {
			s.stopped(planes...)
			s.apiReady, s.rec.BootstrapMachine = true, "n1"
			s.machines = append(s.machines, cloud.Machine{Ref: cloud.MachineRef{ID: "n1"}, State: cloud.MachineRunning})
		}},
		{name: "what was restored has the address of an old one", set: func(s *clusterFixture) {
			s.stopped(planes[1:]...)
			s.machines = append(s.machines[1:], cloud.Machine{Ref: cloud.MachineRef{ID: "n1"}, State: cloud.MachineRunning})
			s.rec.BootstrapMachine = "n1"
			s.nodes["192.0.2.1"] = &fakeNode{
				name: "demo-cp-n1",
				etcd: cluster.EtcdHealth{Running: true, MemberID: 9, Leader: 9, Members: []cluster.EtcdMember{{ID: 9, Name: "demo-cp-n1"}}},
			}
		}},
		{
			name: "a control plane that lives has the address of one that is gone", unreachable: true, set: func(s *clusterFixture) {
				s.machines = s.machines[1:]
				s.silent(planes[1])
				s.nodes["192.0.2.1"] = &fakeNode{
					name: "demo-cp-9",
					etcd: cluster.EtcdHealth{Running: true, MemberID: 9, Leader: 9, Members: []cluster.EtcdMember{{ID: 9, Name: "demo-cp-9"}}},
				}
			},
			want: fault.Unsafe, words: []string{"Etcd works"},
		},
		{
			name: "the machine of the bootstrap was replaced long ago", set: func(s *clusterFixture) {
				s.stopped(planes...)
				s.apiReady, s.rec.BootstrapMachine = true, "c0"
			}, want: fault.Unsafe, words: []string{"Etcd works"},
		},
		{
			name: "the cloud is silent, too", set: func(s *clusterFixture) { s.cloudErr = fault.New(fault.Unavailable, "list", "no answer") },
			want: fault.Unavailable, words: []string{"no answer"},
		},
		{
			name: "wrong credential of the cloud", set: func(s *clusterFixture) { s.cloudErr = fault.New(fault.Unauthorized, "list", "token") },
			want: fault.Unauthorized,
		},
		{
			name: "the account may be another one", set: func(s *clusterFixture) {
				s.rec.Accounts, s.machines = []string{"another"}, nil
			},
			want: fault.Unauthorized, words: []string{"may be another account"},
		},
		{
			name: "the node is of another cluster", set: func(s *clusterFixture) {
				s.nodes["192.0.2.2"].err = fault.New(fault.Unauthorized, "dial", "another cluster")
			},
			want: fault.Unauthorized,
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			s := newFixture()
			lost(s)
			if tc.set != nil {
				tc.set(s)
			}
			in := EtcdLossInput{Ref: testRef, Nodes: planes, UnreachableIsLost: tc.unreachable}
			if tc.none {
				in.Nodes = nil
			}
			wantType(t, do(t, s.upgrades().ProveEtcdLost, in), tc.want, tc.words...)
		})
	}
}

// The cloud may still report machines as running that an earlier run has turned off.
func TestLossOfWhatWasTurnedOff(t *testing.T) {
	s := newFixture()
	u := s.upgrades()
	wantType(t, do(t, u.StopControlPlanes, StopControlPlanesInput{Ref: testRef, Nodes: planes}), "")
	if n := s.count("shutdown"); n != 3 {
		t.Errorf("%d were told to turn off: %v", n, s.calls)
	}
	in := EtcdLossInput{Ref: testRef, Nodes: planes, Off: names(planes[:2])}
	wantType(t, do(t, u.ProveEtcdLost, in), fault.Unsafe, "demo-cp-3 (192.0.2.3:50000) is unreachable")
	in.Off = names(planes)
	wantType(t, do(t, u.ProveEtcdLost, in), "")
	wantType(t, do(t, u.StopControlPlanes, StopControlPlanesInput{Ref: testRef, Nodes: planes}), "")
}

// A running machine that does not answer proves nothing, and a leader proves that etcd works,
// whatever the other control planes report.
func TestLossNeedsEveryControlPlane(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		p := etcdPlanes{remedy: "look there"}
		proven := true
		for i := range rapid.IntRange(1, 7).Draw(t, "control planes") {
			answer := rapid.SampledFrom([]fault.Answer{fault.Yes, fault.No, fault.NoAnswer}).Draw(t, "answer")
			p.list = append(p.list, etcdPlane{UpgradeTarget: UpgradeTarget{Node: cluster.NodeAddress{Name: fmt.Sprint("cp-", i)}}, lost: answer})
			proven = proven && answer == fault.Yes
		}
		err := fault.Prove("restore", p.lossProofs(EtcdLossInput{Ref: testRef})...)
		if (err == nil) != proven {
			t.Fatalf("proven %v, got %v", proven, err)
		}
		if err != nil && !strings.Contains(err.Error(), "Etcd works") && !strings.Contains(err.Error(), "look there") {
			t.Fatalf("it does not say what to do: %v", err)
		}
	})
}
