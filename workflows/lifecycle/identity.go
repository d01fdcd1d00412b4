package lifecycle

import (
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// identity is the step of a creation that makes the cluster's keys, and its roles in the cloud, which trust them.
type identity struct{ *provision }

func (p identity) create(ctx workflow.Context) error {
	if err := p.secrets(ctx); err != nil || !p.Spec.IAM.IsSet() {
		return err
	}
	p.SetDetail(ctx, stepSecrets, "OIDC issuer and roles")
	if _, err := runbook.CallRoles(ctx, &p.Runbook, "publish the OIDC issuer", runbook.A.Roles.PublishIssuer); err != nil {
		return err
	}
	out, err := runbook.CallRoles(ctx, &p.Runbook, "create the roles", runbook.A.Roles.GrantRoles)
	for _, why := range out.Warnings {
		p.Note(ctx, "%s", why)
	}
	return err
}

func (p identity) secrets(ctx workflow.Context) error {
	if p.pinned.Bundle != "" {
		return nil
	}
	out, err := runbook.Call(ctx, &p.Caller, p.Short("ensure the PKI bundle"), runbook.A.Records.EnsureSecrets,
		activities.EnsureSecretsInput{Ref: p.Ref(), Contract: p.pinned.Contract})
	if err != nil {
		return err
	}
	p.pinned.Bundle = out.Bundle
	return p.save(ctx, activities.RecordChange{Pinned: &p.pinned})
}
