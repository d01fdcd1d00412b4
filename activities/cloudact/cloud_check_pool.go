package cloudact

import (
	"context"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// poolNetworkProblems checks the shared address of a cluster that is about to be created on a pool. It leaves out what the store does not tell.
func poolNetworkProblems(ctx context.Context, c *Cloud, name string, spec cluster.Spec) (out []cloud.AccountProblem) {
	if !spec.Cloud.HasPool() || !c.awaitsControlPlanes(ctx, name) {
		return nil
	}
	if problem, _ := activities.VipProblem(ctx, c.Store, name, spec.Endpoint.VIP); problem != "" { // the creation asks the store again
		out = append(out, cloud.AccountProblem{Field: "spec.endpoint.vip", Problem: problem})
	}
	return out
}
