package preflight

import (
	"context"
	"slices"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/plan"
)

// leaders checks that the controller manager and the scheduler have leaders before versions change. Other changes may be their cure.
// What does not answer is reported by the check of the nodes.
func (c *findings) leaders(ctx context.Context) {
	i := slices.IndexFunc(c.in.Nodes, func(t wire.UpgradeTarget) bool { return t.Role == cluster.RoleControlPlane })
	raises := slices.ContainsFunc(c.in.Stages, plan.Stage.RaisesVersions)
	if i < 0 || !raises || len(c.out.Problems) > 0 {
		return
	}
	reading, cancel := attempt.Within(ctx, attempt.FactsTimeout)
	defer cancel()
	boot, _ := c.Machines.Boot(reading, c.bundle, c.in.Nodes[i].Node.Address)
	if api, _, err := c.Kube.API(ctx, c.in.Ref); err == nil {
		if missing := activities.Leaderless(ctx, api, boot.Elections); missing != "" {
			c.unhealthy("kubernetes", "%s; find the cause in its log, and remove it before you upgrade", missing)
		}
	}
}
