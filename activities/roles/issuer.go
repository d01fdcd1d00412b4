package roles

import (
	"context"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// PublishIssuer publishes the keys of a cluster's service account tokens if its spec wants that and the account allows it, and records whether
// API servers are to name that issuer in tokens. All of them must accept it by then. Safe to repeat and to run twice at once. Errors: those of
// cloud.OwnRoles, if the spec has service accounts.
func (a *Roles) PublishIssuer(ctx context.Context, in Input) (out Result, _ error) {
	defer attempt.Heartbeat(ctx, "publishing the issuer")()
	rec, account, err := a.Account.open(ctx, in.Ref)
	if err == nil {
		err = checkShared(ctx, rec, account) // while controllers can still use the issuer
	}
	if err != nil {
		return out, err
	}
	signs, lacks := rec.Spec.IAM.Roles == cluster.RolesServiceAccounts, ""
	if signs {
		switch err := a.trust(ctx, rec, account); {
		case rec.Roles.Signs && fault.Is(err, fault.Unauthorized): // what the worker may not do says nothing about what STS can
			return out, err
		case isRefusal(ctx, rec, err) && len(rec.Spec.IAM.ServiceAccounts) == 0:
			signs, lacks = false, "the cluster has no OIDC issuer, so its control planes have the permissions of its addons: "+err.Error()
		case err != nil:
			return out, err
		}
	}
	rec, err = a.Account.swap(ctx, in.Ref, func(rec *cluster.Record) {
		// An unfinished creation changes no config of its machines.
		if rec.Roles.Lacks = lacks; rec.Phase == cluster.PhaseReady || len(rec.Pinned.BaseConfig) == 0 {
			rec.Roles.Signs = signs
		}
	})
	return Result{Signs: rec.Roles.Signs}, err
}

// trust makes the account trust the cluster's issuer.
func (a *Roles) trust(ctx context.Context, rec cluster.Record, account cloud.OwnRoles) error {
	if err := a.checkIssuer(ctx, rec); err != nil {
		return err
	}
	if !rec.Roles.Issuer {
		if err := account.CheckRoles(ctx); err != nil {
			return err
		}
		if _, err := a.Account.swap(ctx, rec.Ref, func(rec *cluster.Record) { rec.Roles.Issuer = true }); err != nil {
			return err
		}
	}
	return a.Account.publish(ctx, rec, account)
}

// checkIssuer returns Invalid if a patch has chosen another issuer.
func (a *Roles) checkIssuer(ctx context.Context, rec cluster.Record) error {
	bundle, err := a.Account.Store.Object(ctx, rec.Ref, rec.Pinned.Bundle)
	if err != nil {
		return err
	}
	rec.Roles.Signs = true
	r := activities.NewRenderer(a.Account.Store, a.Configs, rec, bundle)
	if len(rec.Pinned.BaseConfig) == 0 { // a new cluster may have no endpoint yet
		r.Rec.Endpoint, r.Rec.EndpointPrivate = "https://endpoint.invalid:6443", nil
		if r.Bases[cluster.RoleControlPlane], err = a.Configs.Base(r.Rec, bundle, cluster.RoleControlPlane); err != nil {
			return err
		}
	}
	config, err := r.Sample(ctx, cluster.NodeKind{Role: cluster.RoleControlPlane, Group: cluster.ControlPlaneGroup})
	if err != nil {
		return err
	}
	node, err := a.Configs.NodeSettings(config)
	if err == nil && node.Issuer != catalog.IssuerOf(rec.Ref, rec.Spec.Cloud) {
		err = fault.New(fault.Invalid, "check the issuer", "a config patch sets it; remove that, or set spec.iam.roles to controlPlanes")
	}
	return err
}
