package watch

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/cloudact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

func fact(id, cloudID string, change ...func(*wire.MemberFact)) wire.MemberFact {
	f := wire.MemberFact{ID: id, CloudID: cloudID, Name: "demo-worker-" + id, State: cloud.MachineRunning, ProviderID: "fake://" + cloudID}
	for _, c := range change {
		c(&f)
	}
	return f
}

func wasReady(f *wire.MemberFact) { f.Joined, f.NodeReady = true, true }

func KubeNode(id, cloudID string, ready bool, memory int64) live.KubeNode {
	r := cluster.NodeResources{MilliCPU: 2000, MemoryBytes: memory, StorageBytes: memory, Pods: 110}
	a := r
	a.MemoryBytes -= 10
	return live.KubeNode{Name: "demo-worker-" + id, ProviderID: "fake://" + cloudID, Ready: ready, Capacity: r, Allocatable: a}
}

func TestInspectGroup(t *testing.T) {
	gpu := KubeNode("g", "c", true, 300)
	gpu.Capacity.GPUs, gpu.Capacity.GPUResource = 2, "nvidia.com/gpu"
	for _, tc := range []struct {
		name  string
		s     fixture.Group
		known []wire.MemberFact
		kube  wire.KubeTarget
		want  InspectGroupResult
		kind  fault.Kind
	}{
		{
			name: "as it was",
			s: fixture.Group{
				Machines: []cloud.Machine{fixture.Machine("a", "1", cloud.MachineRunning)}, NodeObjects: []live.KubeNode{KubeNode("a", "1", true, 100)},
			},
			known: []wire.MemberFact{fact("a", "1", wasReady)},
			want: InspectGroupResult{
				Observed: &Observed{Capacity: KubeNode("a", "1", true, 100).Capacity, Allocatable: KubeNode("a", "1", true, 100).Allocatable},
			},
		},
		{
			name: "everything at once",
			s: fixture.Group{
				Machines: []cloud.Machine{
					fixture.Machine("a", "1", cloud.MachineRunning), fixture.Machine("a", "9", cloud.MachineRunning),
					fixture.Machine("s", "2", cloud.MachineStopped),
					fixture.Machine("f", "3", cloud.MachineFailed), fixture.Machine("n", "4", cloud.MachineRunning),
					fixture.Machine("x", "5", cloud.MachineRunning),
					fixture.Machine("l", "6", cloud.MachineRunning), fixture.Machine("r", "8", cloud.MachineCreating),
				},
				Hidden:      []string{"6"},
				NodeObjects: []live.KubeNode{KubeNode("a", "1", true, 100), KubeNode("n", "4", false, 50)},
			},
			known: []wire.MemberFact{
				fact("a", "1", wasReady), fact("f", "3", wasReady), fact("gone", "7", wasReady), fact("l", "6", wasReady),
				fact("n", "4", wasReady), fact("r", "8", wasReady), fact("s", "2"),
			},
			want: InspectGroupResult{
				Missing: []string{"gone"}, Stopped: []string{"f", "s"}, NotReady: []string{"n"},
				Duplicates: []cloud.MachineRef{{Owner: fixture.Owner, ID: "a", Cloud: "9"}},
				Unknown:    []cloud.Machine{fixture.Machine("x", "5", cloud.MachineRunning)},
				Observed:   &Observed{Capacity: KubeNode("a", "1", true, 100).Capacity, Allocatable: KubeNode("a", "1", true, 100).Allocatable},
			},
		},
		{
			name:  "the one that is left of two is no duplicate",
			s:     fixture.Group{Machines: []cloud.Machine{fixture.Machine("a", "9", cloud.MachineRunning)}},
			known: []wire.MemberFact{fact("a", "1", wasReady)},
			want:  InspectGroupResult{Missing: []string{"a"}},
		},
		{
			name:  "a node that is gone is not ready; one that never was is not told",
			s:     fixture.Group{Machines: []cloud.Machine{fixture.Machine("a", "1", cloud.MachineRunning), fixture.Machine("b", "2", cloud.MachineRunning)}},
			known: []wire.MemberFact{fact("a", "1", wasReady), fact("b", "2")},
			want:  InspectGroupResult{NotReady: []string{"a"}},
		},
		{
			name: "a node of another machine with the same name",
			s: fixture.Group{
				Machines:    []cloud.Machine{fixture.Machine("a", "1", cloud.MachineRunning)},
				NodeObjects: []live.KubeNode{{Name: "demo-worker-a", ProviderID: "fake://other", Ready: true}},
			},
			known: []wire.MemberFact{fact("a", "1", wasReady)},
			want:  InspectGroupResult{NotReady: []string{"a"}},
		},
		{
			name: "least of what was seen",
			s: fixture.Group{
				Machines: []cloud.Machine{
					fixture.Machine("a", "1", cloud.MachineRunning), fixture.Machine("b", "2", cloud.MachineRunning),
					fixture.Machine("g", "c", cloud.MachineRunning), fixture.Machine("z", "3", cloud.MachineRunning),
				},
				NodeObjects: []live.KubeNode{
					KubeNode("a", "1", true, 200), KubeNode("b", "2", true, 150), gpu,
					{Name: "demo-worker-z", ProviderID: "fake://3", Ready: true},
				},
			},
			known: []wire.MemberFact{fact("a", "1", wasReady), fact("b", "2", wasReady), fact("g", "c", wasReady), fact("z", "3", wasReady)},
			want: InspectGroupResult{Observed: &Observed{
				Capacity:    cluster.NodeResources{MilliCPU: 2000, MemoryBytes: 150, StorageBytes: 150, Pods: 110},
				Allocatable: KubeNode("b", "2", true, 150).Allocatable,
			}},
		},
		{
			name: "Kubernetes is silent",
			s: fixture.Group{
				Machines: []cloud.Machine{fixture.Machine("a", "1", cloud.MachineRunning)},
				NodesErr: fault.New(fault.Unavailable, "list nodes", "refused"),
			},
			known: []wire.MemberFact{fact("a", "1", wasReady), fact("b", "2", wasReady)},
			want:  InspectGroupResult{Missing: []string{"b"}, Unseen: "list nodes: refused"},
		},
		{
			name:  "no way to Kubernetes",
			s:     fixture.Group{Machines: []cloud.Machine{fixture.Machine("a", "1", cloud.MachineRunning)}, NodesErr: errors.New("must not be asked")},
			known: []wire.MemberFact{fact("a", "1", wasReady)}, kube: wire.KubeTarget{None: true},
		},
		{
			name:  "half a list proves nothing",
			s:     fixture.Group{ListErr: fault.New(fault.Unavailable, "list servers", "503")},
			known: []wire.MemberFact{fact("a", "1", wasReady)}, kind: fault.Unavailable,
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			var got InspectGroupResult
			if !tc.kube.None {
				tc.kube.Ref = fixture.Ref
			}
			err := tc.s.Run(t, func(ctx context.Context) (err error) {
				got, err = watchOf(&tc.s).InspectGroup(ctx, InspectGroupInput{Owner: fixture.Owner, Kube: tc.kube, Known: tc.known})
				return err
			})
			fixture.WantType(t, err, tc.kind)
			if diff := cmp.Diff(tc.want, got); diff != "" {
				t.Errorf("result (-want +got):\n%s", diff)
			}
		})
	}
}

func TestWatchGroup(t *testing.T) {
	booting := func(f *wire.MemberFact) { f.State, f.ProviderID = cloud.MachineCreating, "" }
	fresh := func(f *wire.MemberFact) { f.Fresh = true }
	unseen := func(f *wire.MemberFact) { f.Detail = "no Node object yet" }
	refused := fixture.Machine("a", "1", cloud.MachineFailed)
	refused.Refusal = cloud.Refusal{Kind: fault.Capacity, Message: "no host"}
	failed := func(f *wire.MemberFact) { f.State, f.Detail = cloud.MachineFailed, "the cloud reports failed" }
	for _, tc := range []struct {
		name  string
		s     fixture.Group
		kube  wire.KubeTarget
		known []wire.MemberFact
		want  WatchGroupResult
		kind  fault.Kind
	}{
		{
			name:  "deleted by hand while it boots",
			s:     fixture.Group{Machines: []cloud.Machine{fixture.Machine("a", "1", cloud.MachineCreating)}},
			known: []wire.MemberFact{fact("a", "1", booting), fact("b", "2", booting)},
			want: WatchGroupResult{Members: []wire.MemberFact{{
				ID: "a", CloudID: "1", Name: "demo-worker-a", State: cloud.MachineCreating, ProviderID: "fake://1",
				Detail: "the cloud reports creating",
			}, fact("b", "2", booting)}, Missing: []string{"b"}},
		},
		{
			name:  "refused after its create",
			s:     fixture.Group{Machines: []cloud.Machine{refused}},
			known: []wire.MemberFact{fact("a", "1", booting)},
			want:  WatchGroupResult{Members: []wire.MemberFact{fact("a", "1", failed, func(f *wire.MemberFact) { f.Refusal = refused.Refusal })}},
		},
		{
			name:  "its duplicate may have pods",
			s:     fixture.Group{Machines: []cloud.Machine{refused, fixture.Machine("a", "2", cloud.MachineRunning)}},
			known: []wire.MemberFact{fact("a", "1", booting)},
			want:  WatchGroupResult{Members: []wire.MemberFact{fact("a", "1", failed)}},
		},
		{
			name:  "deleted by hand while it joins",
			known: []wire.MemberFact{fact("a", "1")},
			want:  WatchGroupResult{Members: []wire.MemberFact{fact("a", "1")}, Missing: []string{"a"}},
		},
		{
			name: "not listed yet is not gone",
			s: fixture.Group{
				Machines: []cloud.Machine{fixture.Machine("a", "1", cloud.MachineRunning)}, Hidden: []string{"1"},
				NodeObjects: []live.KubeNode{KubeNode("a", "1", true, 100)},
			},
			known: []wire.MemberFact{fact("a", "1")},
			want: WatchGroupResult{
				Members: []wire.MemberFact{fact("a", "1", wasReady)}, Answered: true,
				Observed: &Observed{Capacity: KubeNode("a", "1", true, 100).Capacity, Allocatable: KubeNode("a", "1", true, 100).Allocatable},
			},
		},
		{
			name:  "a list that is refused proves nothing",
			s:     fixture.Group{ListErr: fault.New(fault.Unauthorized, "list servers", "401")},
			known: []wire.MemberFact{fact("a", "1")},
			want:  WatchGroupResult{Members: []wire.MemberFact{fact("a", "1")}, Unseen: activities.APISilent}, kind: fault.Unauthorized,
		},
		{
			name: "a new one may be missing from all that is read",
			s: fixture.Group{
				Machines: []cloud.Machine{fixture.Machine("b", "2", cloud.MachineRunning)}, NodeObjects: []live.KubeNode{KubeNode("b", "2", true, 0)},
			},
			known: []wire.MemberFact{fact("a", "1", fresh), fact("b", "2")},
			want:  WatchGroupResult{Members: []wire.MemberFact{fact("a", "1", fresh, unseen), fact("b", "2", wasReady)}, Answered: true},
		},
		{
			name:  "running is ready without Kubernetes",
			s:     fixture.Group{Machines: []cloud.Machine{fixture.Machine("a", "1", cloud.MachineRunning)}, NodesErr: errors.New("must not be asked")},
			kube:  wire.KubeTarget{None: true},
			known: []wire.MemberFact{fact("a", "1")},
			want:  WatchGroupResult{Members: []wire.MemberFact{fact("a", "1", wasReady)}},
		},
		{
			name: "through a kubeconfig",
			s: fixture.Group{
				Machines: []cloud.Machine{fixture.Machine("a", "1", cloud.MachineRunning)}, NodeObjects: []live.KubeNode{KubeNode("a", "1", true, 0)},
				Values: map[secrets.Ref]string{"env:KUBECONFIG_BODY": "one"},
			},
			kube:  fixture.ViaConfig,
			known: []wire.MemberFact{fact("a", "1")},
			want:  WatchGroupResult{Members: []wire.MemberFact{fact("a", "1", wasReady)}, Answered: true},
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			var got WatchGroupResult
			err := tc.s.Run(t, func(ctx context.Context) (err error) {
				got, err = watchOf(&tc.s).WatchGroup(ctx, WatchGroupInput{Owner: fixture.Owner, Kube: tc.kube, Known: tc.known})
				return err
			})
			fixture.WantType(t, err, tc.kind)
			if diff := cmp.Diff(tc.want, got); diff != "" {
				t.Errorf("result (-want +got):\n%s", diff)
			}
		})
	}
}

// Where the cloud's controller cannot find nodes by their names, they get their provider IDs, with
// a second attempt if the first fails. On other clouds nothing is written.
func TestWatchGroupNamesMachines(t *testing.T) {
	for _, byID := range []bool{true, false} {
		n := KubeNode("a", "1", true, 0)
		n.ProviderID, n.Uninitialized = "", true
		s := &fixture.Group{Machines: []cloud.Machine{fixture.Machine("a", "1", cloud.MachineRunning)}, NodeObjects: []live.KubeNode{n}, ByID: byID}
		got := WatchGroupResult{Members: []wire.MemberFact{fact("a", "1")}}
		for range 3 { // it tells what has changed, and is asked again
			err := s.Run(t, func(ctx context.Context) (err error) {
				got, err = watchOf(s).WatchGroup(ctx, WatchGroupInput{Owner: fixture.Owner, Known: got.Members})
				return err
			})
			fixture.WantType(t, err, "")
		}
		want := []string{"demo-worker-a fake://1", "demo-worker-a fake://1"}
		if !byID {
			want = nil
		}
		if !slices.Equal(s.Named, want) || got.Members[0].NodeReady != byID {
			t.Errorf("by ID %t: named %v, %+v", byID, s.Named, got.Members)
		}
	}
}

// While all machines run, their nodes are read more often than the list of the cloud.
func TestWatchGroupSparesTheAccount(t *testing.T) {
	s := &fixture.Group{Machines: []cloud.Machine{fixture.Machine("a", "1", cloud.MachineRunning)}}
	checks := 0
	s.NodesErr = fault.New(fault.Unavailable, "list nodes", "refused")
	w := watchOf(s)
	w.Kube.Kube = counting{fixture.KubeOf{Group: s}, &checks}
	err := s.Run(t, func(ctx context.Context) error {
		_, err := w.WatchGroup(ctx, WatchGroupInput{Owner: fixture.Owner, Known: []wire.MemberFact{fact("a", "1")}})
		return err
	})
	fixture.WantType(t, err, "")
	if lists := int(atomic.LoadInt64(&s.Lists)); lists == 0 || lists > checks/listEvery+1 {
		t.Errorf("%d lists for %d checks at nodes", lists, checks)
	}
}

type counting struct {
	fixture.KubeOf
	checks *int
}

func (c counting) Open(context.Context, cluster.Record, secrets.Value, string) (activities.KubeAPI, error) {
	return c, nil
}

func (c counting) Nodes(ctx context.Context) ([]live.KubeNode, error) {
	*c.checks++
	return c.KubeOf.Nodes(ctx)
}

// TestAnotherAccountProvesNothing calls all activities that conclude from an account that a
// resource is absent, with the credential of the cluster, a renewed one, and that of another
// account, in which all resources seem to be gone.
func TestAnotherAccountProvesNothing(t *testing.T) {
	gone := cloud.MachineRef{Owner: fixture.Owner, ID: "a", Cloud: "1"}
	known := []wire.MemberFact{fact("a", "1", wasReady)}
	asks := map[string]func(context.Context, *fixture.Group, string) error{
		"ListOwned": func(ctx context.Context, s *fixture.Group, _ string) error {
			_, err := s.Cloud().ListOwned(ctx, cloudact.ListOwnedInput{Owner: cloud.Owner{Cluster: fixture.Ref}})
			return err
		},
		"DeleteMachine": func(ctx context.Context, s *fixture.Group, account string) error {
			return s.Cloud().DeleteMachine(ctx, cloudact.DeleteMachineInput{Ref: gone, Account: account})
		},
		"DeleteMachines": func(ctx context.Context, s *fixture.Group, account string) error {
			return s.Cloud().DeleteMachines(ctx, cloudact.DeleteMachinesInput{Machines: []cloud.MachineRef{gone}, Account: account})
		},
		"WaitDeleted": func(ctx context.Context, s *fixture.Group, _ string) error {
			_, err := s.Cloud().WaitDeleted(ctx, cloudact.ListOwnedInput{Owner: cloud.Owner{Cluster: fixture.Ref}})
			return err
		},
		"InspectGroup": func(ctx context.Context, s *fixture.Group, account string) error {
			_, err := watchOf(s).InspectGroup(ctx, InspectGroupInput{Owner: fixture.Owner, Kube: wire.KubeTarget{None: true}, Known: known, Account: account})
			return err
		},
		"WatchGroup": func(ctx context.Context, s *fixture.Group, account string) error {
			out, err := watchOf(s).WatchGroup(ctx, WatchGroupInput{Owner: fixture.Owner, Kube: wire.KubeTarget{None: true}, Known: known, Account: account})
			unnamed := cloud.IsUnproven(s.Account) && len(s.Machines) == 0
			if (err != nil || unnamed) && len(out.Missing) > 0 {
				t.Errorf("a refused proof tells of %v", out.Missing)
			}
			return err
		},
	}
	rest := []cloud.Machine{fixture.Machine("b", "2", cloud.MachineRunning)}
	for _, tc := range []struct {
		name     string
		s        fixture.Group
		began    string // of an owner without a record
		want     fault.Kind
		accounts []string // of the record afterwards
		not      string   // an activity to which this does not apply
	}{
		{name: "the cluster's own", s: fixture.Group{Account: "A", Accounts: []string{"A"}}, accounts: []string{"A"}},
		{name: "an old record", s: fixture.Group{Account: "B"}},
		{name: "another", s: fixture.Group{Account: "B", Accounts: []string{"A"}}, want: fault.Unauthorized, accounts: []string{"A"}},
		{
			name: "one that the cloud does not name", s: fixture.Group{Account: cloud.UnprovenAccount("A"), Accounts: []string{"A"}}, want: fault.Unavailable,
			accounts: []string{"A"}, not: "WatchGroup",
		},
		{name: "unnamed and new", s: fixture.Group{Account: cloud.UnprovenAccount("A")}, want: fault.Unavailable, not: "WatchGroup"},
		{
			name: "unnamed, with something of the cluster", s: fixture.Group{Account: cloud.UnprovenAccount("A"), Accounts: []string{"A"}, Machines: rest},
			accounts: []string{"A"},
		},
		{name: "a renewed credential", s: fixture.Group{Account: "B", Accounts: []string{"A"}, Machines: rest}, accounts: []string{"A", "B"}},
		{name: "of a stand-alone group", s: fixture.Group{Account: "A", Unknown: true}, began: "A"},
		{name: "another of a stand-alone group", s: fixture.Group{Account: "B", Unknown: true}, began: "A", want: fault.Unauthorized, not: "ListOwned"},
		{name: "renewed of a stand-alone group", s: fixture.Group{Account: "B", Unknown: true, Machines: rest}, began: "A"},
		{name: "a stand-alone group that does not know", s: fixture.Group{Account: "B", Unknown: true}},
	} {
		for name, ask := range asks {
			if name == tc.not || name == "WaitDeleted" && tc.not == "ListOwned" {
				continue
			}
			t.Run(tc.name+" "+name, func(t *testing.T) {
				s := tc.s
				err := s.Run(t, func(ctx context.Context) error { return ask(ctx, &s, tc.began) })
				fixture.WantType(t, err, tc.want)
				if diff := cmp.Diff(tc.accounts, s.Accounts); diff != "" {
					t.Errorf("accounts of the record (-want +got):\n%s", diff)
				}
			})
		}
	}
}

func TestOnlyModelsAreObserved(t *testing.T) {
	models := Models{SizeDigest: "b", Flavor: "own", Except: []string{"former"}}
	var got *Observed
	for _, n := range []struct {
		member, flavor string
		memory         int64
	}{{"former", "own", 100}, {"adopted", "other", 200}, {"unlabelled", "", 400}, {"new", "own", 300}} {
		seen := KubeNode(n.member, "1", true, n.memory)
		seen.Labels = map[string]string{cloudact.FlavorLabel: n.flavor}
		got = models.least(got, n.member, seen)
	}
	if got.Capacity.MemoryBytes != 300 || got.SizeDigest != "b" {
		t.Errorf("observed %+v", got)
	}
}

func watchOf(s *fixture.Group) *Watch {
	return &Watch{Clouds: s, Kube: s.Kube().Clients, Timing: fixture.Quick}
}
