package activities_test

import (
	"context"
	"testing"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/kubeact"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

// heldNode is one Node object with a holder.
type heldNode struct {
	fixture.Kube
	holder *string
}

func (k heldNode) Open(context.Context, cluster.Record, secrets.Value, string) (activities.KubeAPI, error) {
	return k, nil
}

func (k heldNode) GetNode(_ context.Context, name string) (live.KubeNode, error) {
	return live.KubeNode{Name: name, Holder: *k.holder}, nil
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
		s, holder, want := fixture.New(), before, before
		k := s.Activities().Kube
		k.Clients.Kube, k.Clients.Runs = heldNode{fixture.Kube{Cluster: s}, &holder}, fixture.Holders{}
		fixture.WantType(t, fixture.Do(t, k.HoldNode, kubeact.HoldNodeInput{NodeWorkInput: activities.NodeWorkInput{Ref: fixture.Ref, Holder: "next"}}),
			kind)
		if kind == "" {
			want = "next"
		}
		if holder != want {
			t.Errorf("after %s the holder is %q, want %q", before, holder, want)
		}
	}
}
