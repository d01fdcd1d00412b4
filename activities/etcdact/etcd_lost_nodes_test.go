package etcdact_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/ichor-project/ichor/activities/etcdact"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

// The Node objects of a restored cluster are as old as its backup: those of lost machines are deleted when Kubernetes has noticed
// their silence. A ready one stays, and so does one that Ichor has not named.
func TestDeleteLostNodes(t *testing.T) {
	s := fixture.New()
	s.Machines = s.Machines[3:]
	s.ObjectsOf["demo-cp-2"].Ready = false
	s.ObjectsOf["own"] = &live.KubeNode{Name: "own"}
	noticed := func(ctx context.Context, in etcdact.DeleteLostNodesInput) (etcdact.DeleteLostNodesResult, error) {
		time.AfterFunc(100*time.Millisecond, func() {
			s.Mu.Lock()
			defer s.Mu.Unlock()
			s.ObjectsOf["demo-cp-1"].Ready = false
		})
		return s.Activities().DeleteLostNodes(ctx, in)
	}
	out, err := fixture.Act(t, noticed, etcdact.DeleteLostNodesInput{Ref: fixture.Ref})
	fixture.WantType(t, err, "")
	if want := []string{"demo-cp-2", "demo-cp-1"}; !slices.Equal(out.Deleted, want) {
		t.Errorf("deleted %v, want %v", out.Deleted, want)
	}
	if s.ObjectsOf["demo-cp-3"] == nil || s.ObjectsOf["own"] == nil {
		t.Errorf("left are %v", plan.SortedKeys(s.ObjectsOf))
	}
}
