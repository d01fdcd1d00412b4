// Package roles has the activities that give a cluster roles of its own in the cloud, and an OIDC issuer by which its service accounts assume
// them. Where the account does not allow that, they leave the permissions of controllers to the control planes.
package roles

import (
	"context"
	"slices"

	"go.temporal.io/sdk/activity"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// Roles acts on the roles of clusters whose spec has cluster.IAM.
type Roles struct {
	Account Account
	Kube    *activities.KubeClients
	Configs activities.MachineConfigs
	Shared  activities.AttachedPolicies
}

// Input names a cluster.
type Input struct {
	Ref cluster.Ref `json:"ref"`
}

// Result says what the cluster has.
type Result struct {
	// Signs is that of the record. When it changes, control planes need another config.
	Signs bool `json:"signs,omitempty"`
	// Changed says that machines or pods have other roles than before this attempt.
	Changed bool `json:"changed,omitempty"`
	// Addons are those whose controllers have another role. They are due in the record.
	Addons []string `json:"addons,omitempty"`
	// Warnings say what the cluster lacks, and what to do.
	Warnings []string `json:"warnings,omitempty"`
}

// silentAttempts is how often a cluster asks for roles while the service has never answered. A worker in a private network may not reach it.
const silentAttempts = 3

// isRefusal reports whether the account does not give the cluster something that it can do without.
func isRefusal(ctx context.Context, rec cluster.Record, err error) bool {
	silent := fault.Is(err, fault.Unavailable) && fault.HTTPStatusOf(err) == 0 && !rec.Roles.MayExist && !rec.Roles.Issuer
	return silent && activity.GetInfo(ctx).Attempt >= silentAttempts || fault.Is(err, fault.Unauthorized, fault.Invalid, fault.Quota)
}

// GrantRoles creates or corrects the roles of a cluster, and gives them to its machines. It takes no permission from a role, since
// controllers may not have their new one yet. Safe to repeat and to run twice at once. Errors: those of cloud.OwnRoles, if the cluster
// has such roles already, or cannot work without.
func (a *Roles) GrantRoles(ctx context.Context, in Input) (out Result, _ error) {
	defer attempt.Heartbeat(ctx, "creating roles")()
	rec, account, err := a.Account.open(ctx, in.Ref)
	if err != nil {
		return out, err
	}
	next := cluster.Roles{Lacks: rec.Roles.Lacks}
	if rec.Spec.IAM.WantsOwn() {
		next, out.Warnings, err = a.create(ctx, rec, account)
		if isRefusal(ctx, rec, err) && rec.Roles.Machines != cluster.MachinesOwn && !rec.Spec.IAM.Grants() {
			next, err = shared(ctx, rec, account, err)
		}
	} else {
		err = checkShared(ctx, rec, account)
	}
	if err == nil && next.Claiming {
		err = a.claim(ctx, rec, account)
	}
	if err != nil {
		return out, err
	}
	rec, err = a.Account.swap(ctx, in.Ref, func(rec *cluster.Record) {
		next.MayExist, next.Issuer, next.Signs = rec.Roles.MayExist, rec.Roles.Issuer, rec.Roles.Signs
		for _, addon := range rec.Spec.Addons {
			if next.PatchOf(addon.Name) != rec.Roles.PatchOf(addon.Name) && !rec.LacksAddon(addon.Name) {
				rec.Pending.Add(cluster.Work{Kind: cluster.WorkAddon, Name: addon.Name})
			}
		}
		out.Changed, rec.Roles = next.Machines != rec.Roles.Machines || !slices.Equal(next.Pods, rec.Roles.Pods), next
	})
	if err != nil {
		return out, err
	}
	out.Signs, out.Addons = rec.Roles.Signs, dueControllers(rec)
	err = a.Account.until(ctx, "give machines their roles", func(ctx context.Context) error { return account.AssignRoles(ctx, in.Ref, next.Machines) })
	if fault.Is(err, fault.Unauthorized) && !rec.Roles.MayExist {
		out.Warnings, err = append(out.Warnings, "worker nodes keep the role of control planes until they are replaced: "+err.Error()), nil
	}
	out.Warnings = wire.FirstOf(append(lacking(rec), out.Warnings...), wire.MostNames)
	return out, err
}

// create creates the cluster's own roles, and returns what its record is to have.
func (a *Roles) create(ctx context.Context, rec cluster.Record, account cloud.OwnRoles) (next cluster.Roles, limited []string, err error) {
	if !rec.Roles.MayExist {
		if err := account.CheckRoles(ctx); err != nil {
			return next, nil, err
		}
		if _, err := a.Account.swap(ctx, rec.Ref, func(rec *cluster.Record) { rec.Roles.MayExist = true }); err != nil {
			return next, nil, err
		}
	}
	want := wanted(rec)
	if rec.Phase == cluster.PhaseReady && rec.Roles.Machines != cluster.MachinesOwn {
		// Running controllers use the role of their machine until they get their own, which may wait for hours or fail. RevokeRoles ends this.
		for _, r := range want.roles[1:] {
			want.roles[0].Presets = append(want.roles[0].Presets, r.Presets...)
		}
	}
	var made cloud.RolesResult
	err = a.Account.until(ctx, "create the cluster's roles", func(ctx context.Context) (err error) {
		made, err = account.EnsureRoles(ctx, rec.Ref, want.roles, false)
		return err
	})
	if err != nil {
		return next, nil, err
	}
	return want.recorded(rec, made), made.Limited, nil
}

// shared returns what the record of a cluster is to have that was refused its own roles. Without an answer, its machines keep theirs.
// Errors: that refusal, if its nodes would never be initialised.
func shared(ctx context.Context, rec cluster.Record, account cloud.OwnRoles, refusal error) (cluster.Roles, error) {
	lacks := "the cluster has no roles of its own, so it shares them with other clusters: " + refusal.Error()
	if fault.Is(refusal, fault.Unavailable) && rec.Phase == cluster.PhaseReady {
		rec.Roles.Lacks = lacks
		return rec.Roles, nil
	}
	role, err := account.ControlPlaneRole(ctx)
	switch {
	case fault.Is(err, fault.Invalid) && rec.Phase != cluster.PhaseReady && slices.ContainsFunc(rec.Spec.Manifests, cluster.Manifest.IsBuiltin):
		return cluster.Roles{}, refusal
	case err != nil && !isRefusal(ctx, rec, err):
		return cluster.Roles{}, err
	}
	return cluster.Roles{Machines: cluster.MachinesControlPlanes, ControlPlanes: role, Lacks: lacks}, nil
}

// checkShared returns an error if a cluster is to give up its own roles, and its cloud controller manager would then have none.
func checkShared(ctx context.Context, rec cluster.Record, account cloud.OwnRoles) error {
	if rec.Spec.IAM.WantsOwn() || rec.Roles.Machines != cluster.MachinesOwn || !slices.ContainsFunc(rec.Spec.Manifests, cluster.Manifest.IsBuiltin) {
		return nil
	}
	switch _, err := account.ControlPlaneRole(ctx); {
	case fault.Is(err, fault.Invalid) && fault.HTTPStatusOf(err) == 0:
		return fault.New(fault.Invalid, "change to shared roles", "%v; or cancel the change, and remove spec.iam.roles", err)
	case err != nil && fault.Retryable(err):
		return err
	}
	return nil // a worker may pass a profile that it cannot read
}

// claim lets the cluster's own roles reach the volumes that it has from before them.
func (a *Roles) claim(ctx context.Context, rec cluster.Record, account cloud.OwnRoles) (err error) {
	made := rec.ControllerObjects
	if p, ok := account.(cloud.Provider); ok && rec.Phase == cluster.PhaseReady {
		if made, err = a.Kube.ReadControllerObjects(ctx, rec.Ref, p, ""); err != nil {
			return err
		}
	}
	if made.Omitted > 0 {
		return fault.New(fault.Invalid, "tag the cluster's volumes", "it has more than %d volumes and load balancers; set spec.iam.roles to shared",
			cluster.MaxControllerObjects)
	}
	var ids []string
	for _, v := range made.Volumes {
		ids = append(ids, v.Handle)
	}
	return a.Account.until(ctx, "tag the cluster's volumes", func(ctx context.Context) error { return account.ClaimVolumes(ctx, rec.Ref, ids) })
}

// RevokeRoles takes the permissions that GrantRoles has left and that the cluster needs no more: its other roles and policies, its issuer,
// and policies on shared roles. It does nothing while an addon lacks its role. Safe to repeat and to run twice at once.
func (a *Roles) RevokeRoles(ctx context.Context, in Input) (out Result, _ error) {
	defer attempt.Heartbeat(ctx, "deleting former roles")()
	rec, account, err := a.Account.open(ctx, in.Ref)
	if err != nil || len(dueControllers(rec)) > 0 {
		return out, err
	}
	if rec.Roles.Claiming { // the former controller may have made more
		if err := a.claim(ctx, rec, account); err != nil {
			return out, err
		}
	}
	var want desiredRoles
	own, issuer := rec.Roles.Machines == cluster.MachinesOwn, rec.Spec.IAM.Roles == cluster.RolesServiceAccounts || rec.Roles.Signs
	if own {
		want = wanted(rec)
	}
	if err := a.Account.prune(ctx, rec, account, want.roles, issuer); err != nil {
		return out, err
	}
	rec, err = a.Account.swap(ctx, in.Ref, func(rec *cluster.Record) {
		r := &rec.Roles
		r.MayExist, r.Issuer, r.Claiming = own, r.Issuer && issuer, false
		r.Pods = slices.DeleteFunc(slices.Clone(r.Pods), func(p cluster.PodRole) bool { return !want.has(p) })
	})
	if err == nil {
		out.Warnings, err = a.Shared.DetachUnreached(ctx, rec)
	}
	return out, err
}
