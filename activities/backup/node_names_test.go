package backup

import (
	"testing"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

func TestBackupOfMachinesWithOwnNames(t *testing.T) {
	rec := cluster.Record{Ref: fixture.Ref}
	rec.NoteNode("node1", cluster.NodeRecord{Group: cluster.ControlPlaneGroup})
	rec.NoteNode("node1", cluster.NodeRecord{Group: "worker"})
	rec.NoteNode("node2", cluster.NodeRecord{Group: "worker"})
	if err := ofCluster(rec, []string{"node1"}); err != nil {
		t.Errorf("of a former control plane: %v", err)
	}
	if err := ofCluster(rec, []string{"node2", "node3"}); !fault.Is(err, fault.Invalid) {
		t.Errorf("of another cluster: %v", err)
	}
}
