package cloudact

import (
	"context"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// FindMachineFaultsInput names a node of a cluster on a pool.
type FindMachineFaultsInput struct {
	Ref   cluster.Ref   `json:"ref"`
	Cloud cluster.Cloud `json:"cloud"`
	Node  string        `json:"node"`
}

// FindMachineFaults returns the faults that a node reports; none if it does not answer. It only reads.
func (c *Cloud) FindMachineFaults(ctx context.Context, in FindMachineFaultsInput) ([]live.MachineFault, error) {
	defer attempt.Heartbeat(ctx, "reading "+in.Node)()
	found, err := MachineFaults(ctx, c.Clouds, in.Cloud, in.Ref, []string{in.Node})
	return found[in.Node], err
}

// MachineFaults is cloud.Pool.Faults. A cloud has none.
func MachineFaults(ctx context.Context, clouds activities.Clouds, c cluster.Cloud, ref cluster.Ref, nodes []string) (map[string][]live.MachineFault, error) {
	if !c.HasPool() {
		return nil, nil
	}
	pool, _, err := activities.OpenAs[cloud.Pool](ctx, clouds, c, "has no pool")
	if err != nil {
		return nil, err
	}
	return pool.Faults(ctx, ref, nodes)
}
