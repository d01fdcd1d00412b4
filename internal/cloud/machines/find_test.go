package machines

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets"
)

// slowNode needs half a minute for each read.
type slowNode struct {
	Nodes
	mac   string
	reads atomic.Int32
}

func (n *slowNode) Hardware(ctx context.Context, _ secrets.Value, _ string) (live.Hardware, error) {
	n.reads.Add(1)
	select {
	case <-time.After(30 * time.Second):
		return live.Hardware{Links: []live.Link{{MAC: n.mac}}}, nil
	case <-ctx.Done():
		return live.Hardware{}, ctx.Err()
	}
}

func TestSlowControlPlaneGetsFewReads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := &slowNode{mac: "02:00:00:00:00:01"}
		i := &installation{Provider: New(nil, node).Open(cluster.Source{}), claim: cluster.Claim{
			Identity: cluster.Identity{MAC: node.mac},
			Use:      cluster.MachineUse{Role: cluster.RoleControlPlane, Address: "10.0.0.11", Sent: time.Now()},
		}}
		if _, found := i.find(t.Context(), cluster.Pool{}); !found || node.reads.Load() != 1+mostRedials {
			t.Errorf("found: %t, with %d reads", found, node.reads.Load())
		}
	})
}
