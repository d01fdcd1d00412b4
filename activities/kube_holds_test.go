package activities

import (
	"context"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/secrets"
)

// holders answers for Temporal: the workflow "runs" does, and of "unknown" it does not say.
type holders struct{}

func (holders) Holder(_ context.Context, id string) (string, string, error) {
	switch id {
	case "runs":
		return "run", "UpgradeNode", nil
	case "unknown":
		return "", "", fault.New(fault.Unavailable, "describe", "no answer")
	}
	return "", "", nil
}

// A hold that is left is seen by the group and released by an apply; no other is.
func TestLeftHolds(t *testing.T) {
	const name, old = "demo-worker-a", "demo-worker-old"
	for _, tc := range []struct {
		holder string
		others []cluster.KubeNode
		left   bool
		kind   fault.Kind
	}{
		{holder: ""},
		{holder: "runs"},
		{holder: "unknown", kind: fault.Unavailable},
		{holder: "ended", left: true},
		{holder: cluster.ReplacementHolder(old), others: []cluster.KubeNode{{Name: old, Deleting: true}}},
		{holder: cluster.ReplacementHolder(old), others: []cluster.KubeNode{{Name: old}}, left: true},
		{holder: cluster.ReplacementHolder(old), left: true},
	} {
		t.Run(tc.holder, func(t *testing.T) {
			nodes := append([]cluster.KubeNode{{Name: name, Ready: true, Cordoned: true, Holder: tc.holder, HolderCordoned: true}}, tc.others...)
			var seen []cluster.LeftHold
			var released []string
			if tc.left {
				seen, released = []cluster.LeftHold{{Node: name, Holder: tc.holder, Cordoned: true}}, []string{"release " + name + " " + tc.holder}
			}
			if diff := cmp.Diff(seen, watchedHolds(t, nodes)); diff != "" {
				t.Errorf("seen (-want +got):\n%s", diff)
			}

			s := newFixture()
			s.objectsOf = map[string]*cluster.KubeNode{}
			for i := range nodes {
				s.objectsOf[nodes[i].Name] = &nodes[i]
			}
			k := s.upgrades().Drift
			k.Kube.Runs = holders{}
			_, err := act(t, k.RestoreNodes, RestoreNodesInput{Ref: testRef})
			wantType(t, err, tc.kind)
			if diff := cmp.Diff(released, s.held); diff != "" {
				t.Errorf("released (-want +got):\n%s", diff)
			}
		})
	}
	want := []cluster.LeftHold{{Node: name, Cordoned: true}}
	if diff := cmp.Diff(want, watchedHolds(t, []cluster.KubeNode{{Name: name, Ready: true, Deleting: true}})); diff != "" {
		t.Errorf("a member that is cordoned for a deletion (-want +got):\n%s", diff)
	}
}

// watchedHolds returns what a watch of the node "demo-worker-a" sees.
func watchedHolds(t *testing.T, nodes []cluster.KubeNode) []cluster.LeftHold {
	t.Helper()
	s := &groupFixture{nodes: nodes}
	w := &Watch{Kube: s.kube().Clients, Timing: Timing{Nodes: 3 * time.Millisecond}}
	w.Kube.Runs = holders{}
	var got NodesSeen
	err := s.run(t, func(ctx context.Context) (err error) {
		got, err = w.WatchNodes(ctx, WatchNodesInput{Cluster: testRef, Kube: KubeTarget{Ref: testRef}, Prefix: "demo-worker-", Nodes: []string{"a"}})
		return err
	})
	if len(got.Holds) == 0 {
		wantType(t, err, fault.NotYet)
	}
	return got.Holds
}

// heldNode is one Node object with a holder.
type heldNode struct {
	fixtureKube
	holder *string
}

func (k heldNode) Open(context.Context, cluster.Record, secrets.Value, string) (KubeAPI, error) {
	return k, nil
}

func (k heldNode) GetNode(_ context.Context, name string) (cluster.KubeNode, error) {
	return cluster.KubeNode{Name: name, Holder: *k.holder}, nil
}

func (k heldNode) HoldNode(_ context.Context, _, holder string, _ bool) error {
	if *k.holder != "" && *k.holder != holder {
		return fault.New(fault.Conflict, "hold node", "it is held by %s", *k.holder)
	}
	*k.holder = holder
	return nil
}

func (k heldNode) ReleaseNode(_ context.Context, _, holder string) error {
	if *k.holder == holder {
		*k.holder = ""
	}
	return nil
}

// Otherwise a terminated repair would keep every upgrade from the node.
func TestOnlyALeftHoldIsTakenOver(t *testing.T) {
	for before, kind := range map[string]fault.Kind{"ended": "", "runs": fault.Conflict, "unknown": fault.Unavailable} {
		s, holder, want := newFixture(), before, before
		k := s.upgrades().Kube
		k.Clients.Kube, k.Clients.Runs = heldNode{fixtureKube{clusterFixture: s}, &holder}, holders{}
		wantType(t, do(t, k.HoldNode, HoldNodeInput{NodeWorkInput: NodeWorkInput{Ref: testRef, Holder: "next"}}), kind)
		if kind == "" {
			want = "next"
		}
		if holder != want {
			t.Errorf("after %s the holder is %q, want %q", before, holder, want)
		}
	}
}
