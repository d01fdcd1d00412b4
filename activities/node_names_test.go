package activities_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/activities/etcdact"
	"github.com/ichor-project/ichor/activities/kubeact"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

func TestNodesWithOwnNames(t *testing.T) {
	s := fixture.New()
	s.Pinned = map[string][]string{"node1": {"db/data"}}
	for name, group := range map[string]string{"node1": "db", "node2": "worker"} {
		s.Rec.NoteNode(name, cluster.NodeRecord{Group: group})
		s.ObjectsOf[name] = &live.KubeNode{Name: name}
	}
	s.ObjectsOf["node3"] = &live.KubeNode{Name: "node3"}

	found, err := fixture.Act(t, s.Activities().FindLocalVolumes, kubeact.FindLocalVolumesInput{Ref: fixture.Ref, Groups: []string{"db"}})
	if err != nil || len(found.Refusals) != 1 || !strings.Contains(found.Refusals[0].Reason, "for group db") {
		t.Errorf("local volumes of a removed group: %+v, %v", found, err)
	}
	lost, err := fixture.Act(t, s.Activities().DeleteLostNodes, etcdact.DeleteLostNodesInput{Ref: fixture.Ref})
	if slices.Sort(lost.Deleted); err != nil || !slices.Equal(lost.Deleted, []string{"node1", "node2"}) {
		t.Errorf("lost nodes: %+v, %v", lost, err)
	}
}
