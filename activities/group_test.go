package activities

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/secrets"
)

func TestDrainNode(t *testing.T) {
	web := cluster.RemainingPod{Namespace: "apps", Name: "web", Why: "The disruption budget web needs 2 healthy pods and has 2 currently"}
	job := cluster.RemainingPod{Namespace: "apps", Name: "job", Why: "is ending"}
	many := make([]cluster.RemainingPod, 7)
	for i := range many {
		many[i] = cluster.RemainingPod{Namespace: "a", Name: fmt.Sprint("p", i), Why: "is ending"}
	}
	for _, tc := range []struct {
		name  string
		s     groupFixture
		kube  KubeTarget
		want  fault.Kind
		words []string
	}{
		{name: "empties in rounds", s: groupFixture{pods: [][]cluster.RemainingPod{{job, web}, {web}, {}}}},
		{
			name: "budget holds", s: groupFixture{pods: [][]cluster.RemainingPod{{job, web}, {web}}}, want: fault.NotYet,
			words: []string{"drain node n", "1 pods are left: apps/web: The disruption budget web needs 2"},
		},
		{
			name: "names a few", s: groupFixture{pods: [][]cluster.RemainingPod{many}}, want: fault.NotYet,
			words: []string{"7 pods are left: a/p0", "and 2 more"},
		},
		{name: "node gone", s: groupFixture{absent: true}},
		{name: "no way to the API", kube: KubeTarget{None: true}, s: groupFixture{evictErr: errors.New("must not be asked")}},
		{name: "API down", s: groupFixture{evictErr: fault.New(fault.Unavailable, "drain node", "refused")}, want: fault.Unavailable},
		{name: "not allowed", s: groupFixture{evictErr: fault.New(fault.Unauthorized, "evict", "cannot")}, want: fault.Unauthorized},
	} {
		t.Run(tc.name, func(t *testing.T) {
			k := tc.s.kube()
			tc.kube.Ref = testRef
			err := tc.s.run(t, func(ctx context.Context) error {
				_, err := k.DrainNode(ctx, DrainNodeInput{Kube: tc.kube, Name: "n"})
				return err
			})
			wantType(t, err, tc.want, tc.words...)
		})
	}
}

func TestCordonAndDeleteNodes(t *testing.T) {
	for _, absent := range []bool{false, true} {
		s := &groupFixture{absent: absent}
		k := s.kube()
		err := s.run(t, func(ctx context.Context) error {
			out, err := k.CordonNode(ctx, CordonNodeInput{Kube: KubeTarget{Ref: testRef}, Name: "n"})
			_, unseen := k.CordonNode(ctx, CordonNodeInput{Kube: KubeTarget{None: true}, Name: "unseen"})
			return errors.Join(
				err, unseen,
				k.DeleteNode(ctx, DeleteNodeInput{Ref: testRef, Name: "old"}),
				k.DeleteNode(ctx, DeleteNodeInput{Kube: KubeTarget{Ref: testRef}, Name: "new", UID: out.UID}),
				k.DeleteNode(ctx, DeleteNodeInput{Kube: KubeTarget{None: true}, Name: "unseen"}),
			)
		})
		if err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff([][]string{{"n"}, {"old", "new uid of n"}}, [][]string{s.cordoned, s.deleted}); diff != "" {
			t.Error(diff)
		}
	}
}

func TestKubeconfigIsResolvedAndKept(t *testing.T) {
	s := &groupFixture{values: map[secrets.Ref]string{"env:KUBECONFIG_BODY": "one", "env:EMPTY": ""}}
	k := s.kube()
	cordon := func(config string) error {
		return s.run(t, func(ctx context.Context) error {
			_, err := k.CordonNode(ctx, CordonNodeInput{Kube: KubeTarget{Kubeconfig: config}, Name: "n"})
			return err
		})
	}
	for range 2 {
		wantType(t, cordon("env:KUBECONFIG_BODY"), "")
	}
	wantType(t, cordon(InCluster), "")
	wantType(t, cordon("env:MISSING"), fault.NotFound, "read kubeconfig")
	wantType(t, cordon("env:EMPTY"), fault.Invalid)
	if diff := cmp.Diff([]string{"one", ""}, s.opened); diff != "" {
		t.Errorf("opened (-want +got):\n%s", diff)
	}
	// Refused credentials may have been renewed in the meantime.
	s.nodesErr, s.values["env:KUBECONFIG_BODY"] = fault.New(fault.Unauthorized, "list nodes", "expired"), "two"
	err := s.run(t, func(ctx context.Context) error {
		api, err := k.Clients.open(ctx, viaConfig)
		if err != nil {
			return err
		}
		_, err = k.Clients.list(ctx, viaConfig, api)
		return err
	})
	wantType(t, err, fault.Unauthorized)
	wantType(t, cordon("env:KUBECONFIG_BODY"), "")
	if got := s.opened[len(s.opened)-1]; got != "two" {
		t.Errorf("after credentials were refused, %q was opened", got)
	}
}

func machine(id, cloudID string, state cloud.MachineState) cloud.Machine {
	return cloud.Machine{
		Ref: cloud.MachineRef{Owner: testOwner, ID: id, Cloud: cloudID}, Name: "demo-worker-" + id, ProviderID: "fake://" + cloudID,
		State: state,
	}
}

func fact(id, cloudID string, change ...func(*MemberFact)) MemberFact {
	f := MemberFact{ID: id, CloudID: cloudID, Name: "demo-worker-" + id, State: cloud.MachineRunning, ProviderID: "fake://" + cloudID}
	for _, c := range change {
		c(&f)
	}
	return f
}

func wasReady(f *MemberFact) { f.Joined, f.NodeReady = true, true }

func node(id, cloudID string, ready bool, memory int64) cluster.KubeNode {
	r := cluster.NodeResources{MilliCPU: 2000, MemoryBytes: memory, StorageBytes: memory, Pods: 110}
	a := r
	a.MemoryBytes -= 10
	return cluster.KubeNode{Name: "demo-worker-" + id, ProviderID: "fake://" + cloudID, Ready: ready, Capacity: r, Allocatable: a}
}

func TestInspectGroup(t *testing.T) {
	gpu := node("g", "c", true, 300)
	gpu.Capacity.GPUs, gpu.Capacity.GPUResource = 2, "nvidia.com/gpu"
	for _, tc := range []struct {
		name  string
		s     groupFixture
		known []MemberFact
		kube  KubeTarget
		want  InspectGroupResult
		kind  fault.Kind
	}{
		{
			name:  "as it was",
			s:     groupFixture{machines: []cloud.Machine{machine("a", "1", cloud.MachineRunning)}, nodes: []cluster.KubeNode{node("a", "1", true, 100)}},
			known: []MemberFact{fact("a", "1", wasReady)},
			want:  InspectGroupResult{Observed: &Observed{Capacity: node("a", "1", true, 100).Capacity, Allocatable: node("a", "1", true, 100).Allocatable}},
		},
		{
			name: "everything at once",
			s: groupFixture{
				machines: []cloud.Machine{
					machine("a", "1", cloud.MachineRunning), machine("a", "9", cloud.MachineRunning), machine("s", "2", cloud.MachineStopped),
					machine("f", "3", cloud.MachineFailed), machine("n", "4", cloud.MachineRunning), machine("x", "5", cloud.MachineRunning),
					machine("l", "6", cloud.MachineRunning), machine("r", "8", cloud.MachineCreating),
				},
				hidden: []string{"6"},
				nodes:  []cluster.KubeNode{node("a", "1", true, 100), node("n", "4", false, 50)},
			},
			known: []MemberFact{
				fact("a", "1", wasReady), fact("f", "3", wasReady), fact("gone", "7", wasReady), fact("l", "6", wasReady),
				fact("n", "4", wasReady), fact("r", "8", wasReady), fact("s", "2"),
			},
			want: InspectGroupResult{
				Missing: []string{"gone"}, Stopped: []string{"f", "s"}, NotReady: []string{"n"},
				Duplicates: []cloud.MachineRef{{Owner: testOwner, ID: "a", Cloud: "9"}},
				Unknown:    []cloud.Machine{machine("x", "5", cloud.MachineRunning)},
				Observed:   &Observed{Capacity: node("a", "1", true, 100).Capacity, Allocatable: node("a", "1", true, 100).Allocatable},
			},
		},
		{
			name:  "the one that is left of two is no duplicate",
			s:     groupFixture{machines: []cloud.Machine{machine("a", "9", cloud.MachineRunning)}},
			known: []MemberFact{fact("a", "1", wasReady)},
			want:  InspectGroupResult{Missing: []string{"a"}},
		},
		{
			name:  "a node that is gone is not ready; one that never was is not told",
			s:     groupFixture{machines: []cloud.Machine{machine("a", "1", cloud.MachineRunning), machine("b", "2", cloud.MachineRunning)}},
			known: []MemberFact{fact("a", "1", wasReady), fact("b", "2")},
			want:  InspectGroupResult{NotReady: []string{"a"}},
		},
		{
			name: "a node of another machine with the same name",
			s: groupFixture{
				machines: []cloud.Machine{machine("a", "1", cloud.MachineRunning)},
				nodes:    []cluster.KubeNode{{Name: "demo-worker-a", ProviderID: "fake://other", Ready: true}},
			},
			known: []MemberFact{fact("a", "1", wasReady)},
			want:  InspectGroupResult{NotReady: []string{"a"}},
		},
		{
			name: "least of what was seen",
			s: groupFixture{
				machines: []cloud.Machine{
					machine("a", "1", cloud.MachineRunning), machine("b", "2", cloud.MachineRunning),
					machine("g", "c", cloud.MachineRunning), machine("z", "3", cloud.MachineRunning),
				},
				nodes: []cluster.KubeNode{
					node("a", "1", true, 200), node("b", "2", true, 150), gpu,
					{Name: "demo-worker-z", ProviderID: "fake://3", Ready: true},
				},
			},
			known: []MemberFact{fact("a", "1", wasReady), fact("b", "2", wasReady), fact("g", "c", wasReady), fact("z", "3", wasReady)},
			want: InspectGroupResult{Observed: &Observed{
				Capacity:    cluster.NodeResources{MilliCPU: 2000, MemoryBytes: 150, StorageBytes: 150, Pods: 110},
				Allocatable: node("b", "2", true, 150).Allocatable,
			}},
		},
		{
			name: "Kubernetes is silent",
			s: groupFixture{
				machines: []cloud.Machine{machine("a", "1", cloud.MachineRunning)},
				nodesErr: fault.New(fault.Unavailable, "list nodes", "refused"),
			},
			known: []MemberFact{fact("a", "1", wasReady), fact("b", "2", wasReady)},
			want:  InspectGroupResult{Missing: []string{"b"}, Unseen: "list nodes: refused"},
		},
		{
			name:  "no way to Kubernetes",
			s:     groupFixture{machines: []cloud.Machine{machine("a", "1", cloud.MachineRunning)}, nodesErr: errors.New("must not be asked")},
			known: []MemberFact{fact("a", "1", wasReady)}, kube: KubeTarget{None: true},
		},
		{
			name:  "half a list proves nothing",
			s:     groupFixture{listErr: fault.New(fault.Unavailable, "list servers", "503")},
			known: []MemberFact{fact("a", "1", wasReady)}, kind: fault.Unavailable,
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			var got InspectGroupResult
			if !tc.kube.None {
				tc.kube.Ref = testRef
			}
			err := tc.s.run(t, func(ctx context.Context) (err error) {
				got, err = watchOf(&tc.s).InspectGroup(ctx, InspectGroupInput{Owner: testOwner, Kube: tc.kube, Known: tc.known})
				return err
			})
			wantType(t, err, tc.kind)
			if diff := cmp.Diff(tc.want, got); diff != "" {
				t.Errorf("result (-want +got):\n%s", diff)
			}
		})
	}
}

func TestWatchGroup(t *testing.T) {
	booting := func(f *MemberFact) { f.State, f.ProviderID = cloud.MachineCreating, "" }
	fresh := func(f *MemberFact) { f.Fresh = true }
	unseen := func(f *MemberFact) { f.Detail = "no Node object yet" }
	for _, tc := range []struct {
		name  string
		s     groupFixture
		kube  KubeTarget
		known []MemberFact
		want  WatchGroupResult
		kind  fault.Kind
	}{
		{
			name:  "deleted by hand while it boots",
			s:     groupFixture{machines: []cloud.Machine{machine("a", "1", cloud.MachineCreating)}},
			known: []MemberFact{fact("a", "1", booting), fact("b", "2", booting)},
			want: WatchGroupResult{Members: []MemberFact{{
				ID: "a", CloudID: "1", Name: "demo-worker-a", State: cloud.MachineCreating, ProviderID: "fake://1",
				Detail: "the cloud reports creating",
			}, fact("b", "2", booting)}, Missing: []string{"b"}},
		},
		{
			name:  "deleted by hand while it joins",
			known: []MemberFact{fact("a", "1")},
			want:  WatchGroupResult{Members: []MemberFact{fact("a", "1")}, Missing: []string{"a"}},
		},
		{
			name: "not listed yet is not gone",
			s: groupFixture{
				machines: []cloud.Machine{machine("a", "1", cloud.MachineRunning)}, hidden: []string{"1"},
				nodes: []cluster.KubeNode{node("a", "1", true, 100)},
			},
			known: []MemberFact{fact("a", "1")},
			want: WatchGroupResult{
				Members: []MemberFact{fact("a", "1", wasReady)}, Answered: true,
				Observed: &Observed{Capacity: node("a", "1", true, 100).Capacity, Allocatable: node("a", "1", true, 100).Allocatable},
			},
		},
		{
			name:  "a list that is refused proves nothing",
			s:     groupFixture{listErr: fault.New(fault.Unauthorized, "list servers", "401")},
			known: []MemberFact{fact("a", "1")},
			want:  WatchGroupResult{Members: []MemberFact{fact("a", "1")}, Unseen: apiSilent}, kind: fault.Unauthorized,
		},
		{
			name:  "a new one may be missing from all that is read",
			s:     groupFixture{machines: []cloud.Machine{machine("b", "2", cloud.MachineRunning)}, nodes: []cluster.KubeNode{node("b", "2", true, 0)}},
			known: []MemberFact{fact("a", "1", fresh), fact("b", "2")},
			want:  WatchGroupResult{Members: []MemberFact{fact("a", "1", fresh, unseen), fact("b", "2", wasReady)}, Answered: true},
		},
		{
			name:  "running is ready without Kubernetes",
			s:     groupFixture{machines: []cloud.Machine{machine("a", "1", cloud.MachineRunning)}, nodesErr: errors.New("must not be asked")},
			kube:  KubeTarget{None: true},
			known: []MemberFact{fact("a", "1")},
			want:  WatchGroupResult{Members: []MemberFact{fact("a", "1", wasReady)}},
		},
		{
			name: "through a kubeconfig",
			s: groupFixture{
				machines: []cloud.Machine{machine("a", "1", cloud.MachineRunning)}, nodes: []cluster.KubeNode{node("a", "1", true, 0)},
				values: map[secrets.Ref]string{"env:KUBECONFIG_BODY": "one"},
			},
			kube:  viaConfig,
			known: []MemberFact{fact("a", "1")},
			want:  WatchGroupResult{Members: []MemberFact{fact("a", "1", wasReady)}, Answered: true},
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			var got WatchGroupResult
			err := tc.s.run(t, func(ctx context.Context) (err error) {
				got, err = watchOf(&tc.s).WatchGroup(ctx, WatchGroupInput{Owner: testOwner, Kube: tc.kube, Known: tc.known})
				return err
			})
			wantType(t, err, tc.kind)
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
		n := node("a", "1", true, 0)
		n.ProviderID, n.Uninitialized = "", true
		s := &groupFixture{machines: []cloud.Machine{machine("a", "1", cloud.MachineRunning)}, nodes: []cluster.KubeNode{n}, byID: byID}
		got := WatchGroupResult{Members: []MemberFact{fact("a", "1")}}
		for range 3 { // it tells what has changed, and is asked again
			err := s.run(t, func(ctx context.Context) (err error) {
				got, err = watchOf(s).WatchGroup(ctx, WatchGroupInput{Owner: testOwner, Known: got.Members})
				return err
			})
			wantType(t, err, "")
		}
		want := []string{"demo-worker-a fake://1", "demo-worker-a fake://1"}
		if !byID {
			want = nil
		}
		if !slices.Equal(s.named, want) || got.Members[0].NodeReady != byID {
			t.Errorf("by ID %t: named %v, %+v", byID, s.named, got.Members)
		}
	}
}

// While all machines run, their nodes are read more often than the list of the cloud.
func TestWatchGroupSparesTheAccount(t *testing.T) {
	s := &groupFixture{machines: []cloud.Machine{machine("a", "1", cloud.MachineRunning)}}
	checks := 0
	s.nodesErr = fault.New(fault.Unavailable, "list nodes", "refused")
	w := watchOf(s)
	w.Kube.Kube = counting{kubeOf{groupFixture: s}, &checks}
	err := s.run(t, func(ctx context.Context) error {
		_, err := w.WatchGroup(ctx, WatchGroupInput{Owner: testOwner, Known: []MemberFact{fact("a", "1")}})
		return err
	})
	wantType(t, err, "")
	if lists := int(atomic.LoadInt64(&s.lists)); lists == 0 || lists > checks/listEvery+1 {
		t.Errorf("%d lists for %d checks at nodes", lists, checks)
	}
}

type counting struct {
	kubeOf
	checks *int
}

func (c counting) Open(context.Context, cluster.Record, secrets.Value, string) (KubeAPI, error) {
	return c, nil
}

func (c counting) Nodes(ctx context.Context) ([]cluster.KubeNode, error) {
	*c.checks++
	return c.kubeOf.Nodes(ctx)
}
