package apply

import (
	"slices"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// cloudRoles gives a cluster its roles in an order in which no controller is without permissions, and no API server refuses a token: all API
// servers accept the issuer, the cloud trusts it, they sign with it, machines and addons get their roles, and former permissions go.
// To give up the issuer, controllers get another role first.
type cloudRoles struct {
	*scope
	planner *planner
	addons  *releases
}

func (r cloudRoles) areRecorded(workflow.Context) bool {
	return r.Cluster.Resolved.Record.Spec.IAM.IsSet()
}

// publish publishes the issuer, when all nodes are as recorded. It reports whether control planes need another config now.
func (r cloudRoles) publish(ctx workflow.Context) (bool, error) {
	if !r.areRecorded(ctx) || r.planner.driftOnly || r.State.Fix != "" {
		return false, nil
	}
	out, err := runbook.CallRoles(ctx, r.Book, "publish the OIDC issuer", runbook.A.Roles.PublishIssuer)
	has := &r.Cluster.Resolved.Record.Roles
	if err != nil || out.Signs == has.Signs {
		return false, err
	}
	if has.Signs, r.State.NewIssuer = out.Signs, true; out.Signs {
		return true, nil
	}
	// The cloud refuses the tokens of the first API server that changes, and the rollout may wait for hours after that one.
	if err = r.grant(ctx); err == nil {
		_, err = r.addons.installAddons(ctx)
	}
	return true, err
}

// grant runs in each change, so that a cluster gets its roles as soon as the account allows them.
func (r cloudRoles) grant(ctx workflow.Context) error {
	out, err := runbook.CallRoles(ctx, r.Book, "create the roles", runbook.A.Roles.GrantRoles)
	if r.warn(out.Warnings); out.Changed {
		r.State.Begun, r.outcome.others = true, append(r.outcome.others, "its roles in the cloud have changed")
	}
	r.Cluster.Resolved.Record.Pending.Add(cluster.WorkOn(cluster.WorkAddon, out.Addons...)...)
	r.addons.tried = plan.Except(r.addons.tried, plan.Except(out.Addons, r.outcome.failedAddons))
	return err
}

func (r cloudRoles) revoke(ctx workflow.Context) error {
	out, err := runbook.CallRoles(ctx, r.Book, "delete former roles", runbook.A.Roles.RevokeRoles)
	r.warn(out.Warnings)
	return err
}

func (r cloudRoles) warn(all []string) {
	for _, why := range all {
		if w := (plan.Refusal{Field: "spec.iam", Reason: why}); !slices.Contains(r.Warnings, w) {
			r.Warnings = append(r.Warnings, w)
		}
	}
}
