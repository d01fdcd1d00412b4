package apply

import (
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// RollingUpgrade changes the versions, extensions or configs of a cluster, node by node. It runs
// under cluster.LifecycleID, the lock of the cluster. After a failure it waits for an operator;
// started again, it continues with the remaining nodes.
func RollingUpgrade(ctx workflow.Context, in api.UpgradeInput) (api.UpgradeResult, error) {
	if err := checkUpgrade(in); err != nil {
		return api.UpgradeResult{}, err
	}
	if err := runbook.CheckID(ctx, cluster.LifecycleID(in.Cluster), api.TypeRollingUpgrade); err != nil {
		return api.UpgradeResult{}, err
	}
	c := newChange(ctx, &in, func(ctx workflow.Context, state *api.UpgradeState) error {
		in.State = state
		return workflow.NewContinueAsNewError(ctx, api.TypeRollingUpgrade, in)
	})
	return c.run(ctx, order(nil, c))
}

func checkUpgrade(in api.UpgradeInput) error {
	if in.Problem != "" {
		return runbook.Fail(fault.Invalid, "the input is not an upgrade: %s", in.Problem)
	}
	if in.Cluster == "" {
		return runbook.Fail(fault.Invalid, "cluster: is required, the name of the cluster")
	}
	return nil
}
