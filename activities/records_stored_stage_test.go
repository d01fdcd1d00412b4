package activities_test

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/activities/talosact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

// A node gets the same config from the key of a stage as from the whole stage, which older runs send.
func TestStoredStage(t *testing.T) {
	s := fixture.New()
	u, spec := s.Activities(), s.Rec.Spec
	spec.Kubernetes.Version = "v1.36.2"
	in := fixture.PinTo(s, spec, "v1.13.5", fixture.SchematicA, "v1.36.2")
	pin := func() wire.PinnedStage {
		out, err := fixture.Act(t, u.FreezeLeg, in)
		fixture.WantType(t, err, "")
		return out
	}
	observe := func(stage wire.PinnedStage) (talosact.ObserveNodesResult, error) {
		return fixture.Act(t, u.ObserveNodes, talosact.ObserveNodesInput{Ref: fixture.Ref, Nodes: fixture.Workers[:1], Stage: &stage})
	}
	whole := pin().ForNode(fixture.Workers[0].Group, "")
	in.Store = true
	stored := pin().ForNode(fixture.Workers[0].Group, "")
	if whole.Stored != "" || len(whole.Spec.NodeGroups) == 0 || len(stored.Spec.NodeGroups) > 0 || pin().Stored != stored.Stored {
		t.Fatalf("the whole stage is %+v, and the stored one %+v", whole, stored)
	}
	want, err := observe(whole)
	fixture.WantType(t, err, "")
	got, err := observe(stored)
	fixture.WantType(t, err, "")
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}

	s.Objects[stored.Stored] = "{}"
	_, err = observe(stored)
	fixture.WantType(t, err, fault.Unsafe)
}
