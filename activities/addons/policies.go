package addons

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"go.temporal.io/sdk/activity"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/preset"
)

// Policies attaches the policies that addons need to the roles of machines, and detaches them again. Clusters may share a
// role. The record of a cluster has what Ichor has attached for it, so that what a person has attached stays.
type Policies struct {
	Clouds activities.Clouds
	Store  activities.Store
}

// attach gives the machines of a cluster the policies that an addon needs. Safe to repeat. Errors: those of cloud.Roles.
func (r Policies) attach(ctx context.Context, rec cluster.Record, a cluster.Addon) error {
	policies := preset.Policies(a)
	if len(policies) == 0 || rec.Roles.Machines == cluster.MachinesOwn {
		return nil
	}
	roles, err := r.open(ctx, rec)
	if err != nil || roles == nil {
		return err
	}
	list, err := roles.MachineRoles(ctx)
	if err != nil {
		return err
	}
	for _, role := range slices.DeleteFunc(list, func(role string) bool { return !rec.Roles.Needs(role) }) {
		for _, policy := range policies {
			if err := r.attachOne(ctx, roles, rec.Ref, cluster.RolePolicy{Addon: a.Name, Role: role, Policy: policy}); err != nil {
				return err
			}
		}
	}
	return nil
}

func (r Policies) attachOne(ctx context.Context, roles cloud.Roles, ref cluster.Ref, p cluster.RolePolicy) error {
	has, err := roles.HasPolicy(ctx, p.Role, p.Policy)
	if err != nil {
		return err
	}
	if has {
		if r.attachedFor(ctx, ref, p) {
			return r.note(ctx, ref, p, true)
		}
		return nil // a person has attached it
	}
	if err := r.note(ctx, ref, p, true); err != nil { // before the call, whose answer may be lost
		return err
	}
	err = roles.AttachPolicy(ctx, p.Role, p.Policy)
	if err != nil && !fault.Retryable(err) {
		// A person may attach it now, and what is in the record would be detached.
		if err := r.note(ctx, ref, p, false); err != nil {
			return err
		}
	}
	return err
}

// attachedFor reports whether Ichor has attached a policy for another cluster with the same role. A record that cannot be read has none.
func (r Policies) attachedFor(ctx context.Context, ref cluster.Ref, p cluster.RolePolicy) bool {
	names, err := r.Store.Names(ctx)
	if err != nil {
		return false
	}
	return slices.ContainsFunc(names, func(name string) bool {
		other, _, err := r.Store.Record(ctx, name)
		return err == nil && other.Ref != ref && slices.ContainsFunc(other.Policies, func(o cluster.RolePolicy) bool {
			return o.Role == p.Role && o.Policy == p.Policy
		})
	})
}

// ofManifests begins the Addon of a policy in a record when manifests of the spec have taken over the objects of the addon. Nothing says
// when these need it no more, so it stays until the cluster is deleted.
const ofManifests = "manifests/"

// leave notes that policies stay attached for addons whose objects have moved into manifests of the spec, and that their own roles stay. It
// returns these policies with the reason. Safe to repeat.
func (r Policies) leave(ctx context.Context, rec cluster.Record, moved []string) (kept []string, err error) {
	isMoved := func(p cluster.PodRole) bool { return !p.Kept && slices.Contains(moved, p.Addon) }
	if slices.ContainsFunc(rec.Roles.Pods, isMoved) {
		_, err := activities.SwapRecord(ctx, r.Store, time.Now, rec.Ref, func(rec *cluster.Record) (bool, error) {
			rec.Roles.Pods = slices.Clone(rec.Roles.Pods)
			for i, p := range rec.Roles.Pods {
				rec.Roles.Pods[i].Kept = p.Kept || isMoved(p)
			}
			return true, nil
		})
		if err != nil {
			return nil, err
		}
	}
	for _, p := range rec.Policies {
		name := strings.TrimPrefix(p.Addon, ofManifests)
		if !slices.Contains(moved, name) || needing(rec, p) != "" {
			continue
		}
		taken := cluster.RolePolicy{Addon: ofManifests + name, Role: p.Role, Policy: p.Policy}
		_, err := activities.SwapRecord(ctx, r.Store, time.Now, rec.Ref, func(rec *cluster.Record) (bool, error) {
			added := noted(rec, taken, true)
			return p != taken && noted(rec, p, false) || added, nil
		})
		if err != nil {
			return kept, err
		}
		kept = append(kept, fmt.Sprintf("policy %s of role %s: spec.manifests has objects of the addon %s, which may need it; "+
			"it stays until the cluster is deleted", p.Policy, p.Role, name))
	}
	return kept, nil
}

// detach detaches the policies that Ichor has attached for some addons of a cluster, and returns those that stay, with the
// reason. A policy that another cluster needs stays attached, and that cluster's record gets it. Safe to repeat. Errors are
// retryable; there is none in the last try.
func (r Policies) detach(ctx context.Context, rec cluster.Record, of func(cluster.RolePolicy) bool, last bool) (kept []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, detachTimeout)
	defer cancel()
	for _, p := range rec.Policies {
		if !of(p) || needing(rec, p) != "" {
			continue
		}
		roles, err := r.open(ctx, rec)
		if err == nil && roles != nil {
			err = r.detachOne(ctx, roles, rec, p)
		}
		switch {
		case err == nil:
		case fault.Retryable(err) && !last:
			return kept, err
		default:
			kept = append(kept, fmt.Sprintf("policy %s of role %s: %v", p.Policy, p.Role, err))
		}
	}
	return kept, nil
}

// DetachAll implements activities.AttachedPolicies.
func (r Policies) DetachAll(ctx context.Context, rec cluster.Record) ([]string, error) {
	return r.detach(ctx, rec, func(cluster.RolePolicy) bool { return true }, lastTry(ctx))
}

// DetachUnreached implements activities.AttachedPolicies.
func (r Policies) DetachUnreached(ctx context.Context, rec cluster.Record) ([]string, error) {
	return r.detach(ctx, rec, func(p cluster.RolePolicy) bool { return !reaches(rec, p) }, lastTry(ctx))
}

// mostTries is how often an activity tries to detach policies, over a minute or more. What else it does must not fail for them.
const mostTries = 8

// detachTimeout leaves half of an attempt of ForgetCluster for the rest. Who needs a policy is in the records of all clusters.
const detachTimeout = 30 * time.Second

func lastTry(ctx context.Context) bool { return activity.GetInfo(ctx).Attempt >= mostTries }

func (r Policies) detachOne(ctx context.Context, roles cloud.Roles, rec cluster.Record, p cluster.RolePolicy) error {
	for {
		other, err := r.whoNeeds(ctx, rec, p)
		if err != nil {
			return err
		}
		if other == nil {
			if err := roles.DetachPolicy(ctx, p.Role, p.Policy); err != nil {
				return err
			}
			// A cluster that got the addon meanwhile has found the policy attached.
			if other, err = r.whoNeeds(ctx, rec, p); err != nil {
				return err
			}
		}
		if other == nil {
			return r.note(ctx, rec.Ref, p, false)
		}
		// This attempt may have detached it, or one before it whose worker was killed.
		if err := roles.AttachPolicy(ctx, p.Role, p.Policy); err != nil {
			return err
		}
		if other.UID == rec.Ref.UID {
			return nil
		}
		given, err := r.handOver(ctx, *other, p)
		if err != nil {
			return err
		}
		if given {
			return r.note(ctx, rec.Ref, p, false)
		}
	}
}

// whoNeeds returns a cluster that needs a policy and may be in the same account; nil if there is none. It fails when a record cannot
// be read, since that may be such a cluster.
func (r Policies) whoNeeds(ctx context.Context, rec cluster.Record, p cluster.RolePolicy) (*cluster.Ref, error) {
	names, err := r.Store.Names(ctx)
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		other, _, err := r.Store.Record(ctx, name)
		switch {
		case fault.Is(err, fault.NotFound):
		case err != nil:
			return nil, fault.New(fault.KindOf(err), "find users of the policy "+p.Policy, "cannot determine whether cluster %q needs it: %v", name, err)
		case other.Ref == rec.Ref && needing(other, p) == "":
		case holding(other, p) != "" && other.Spec.Cloud.Provider == rec.Spec.Cloud.Provider && mayShareAccount(rec.Accounts, other.Accounts):
			return &other.Ref, nil
		}
	}
	return nil, nil
}

// handOver writes a policy into the record of another cluster, unless that does not need it any more.
func (r Policies) handOver(ctx context.Context, to cluster.Ref, p cluster.RolePolicy) (given bool, err error) {
	_, err = activities.SwapRecord(ctx, r.Store, time.Now, to, func(rec *cluster.Record) (bool, error) {
		p.Addon = holding(*rec, p)
		if given = p.Addon != ""; !given {
			return false, nil
		}
		return noted(rec, p, true), nil
	})
	return given, err
}

// note adds a policy to the record of a cluster, or removes it.
func (r Policies) note(ctx context.Context, ref cluster.Ref, p cluster.RolePolicy, attached bool) error {
	_, err := activities.SwapRecord(ctx, r.Store, time.Now, ref, func(rec *cluster.Record) (bool, error) { return noted(rec, p, attached), nil })
	return err
}

func noted(rec *cluster.Record, p cluster.RolePolicy, attached bool) (changed bool) {
	if slices.Contains(rec.Policies, p) == attached {
		return false
	}
	rec.Policies = slices.DeleteFunc(slices.Clone(rec.Policies), func(o cluster.RolePolicy) bool { return o == p })
	if attached {
		rec.Policies = append(rec.Policies, p)
	}
	return true
}

// open returns the roles of a cluster's account; nil on clouds without them.
func (r Policies) open(ctx context.Context, rec cluster.Record) (cloud.Roles, error) {
	p, _, err := r.Clouds.Open(ctx, rec.Spec.Cloud)
	if err != nil {
		return nil, err
	}
	roles, _ := p.(cloud.Roles)
	return roles, nil
}

// reaches reports whether a policy may reach the controllers of a cluster.
func reaches(rec cluster.Record, p cluster.RolePolicy) bool {
	return rec.Phase != cluster.PhaseDeleting && rec.Phase != cluster.PhaseDeleted && rec.Roles.Needs(p.Role)
}

// needing returns the name of an addon for which a cluster needs a policy; empty if there is none.
func needing(rec cluster.Record, p cluster.RolePolicy) string {
	if !reaches(rec, p) {
		return ""
	}
	for _, a := range rec.Spec.Addons {
		if slices.Contains(preset.Policies(a), p.Policy) {
			return a.Name
		}
	}
	return ""
}

// holding is needing for a cluster whose manifests may need the policy, too.
func holding(rec cluster.Record, p cluster.RolePolicy) string {
	name := needing(rec, p)
	if name != "" || !reaches(rec, p) {
		return name
	}
	for _, o := range rec.Policies {
		if o.Role == p.Role && o.Policy == p.Policy && strings.HasPrefix(o.Addon, ofManifests) {
			return o.Addon
		}
	}
	return ""
}

// mayShareAccount reports whether two clusters may be in one account, by the accounts in their records. A record may have none
// yet.
func mayShareAccount(a, b []string) bool {
	return len(a) == 0 || len(b) == 0 || slices.ContainsFunc(a, func(x string) bool {
		return slices.ContainsFunc(b, func(y string) bool { return cloud.SameAccount(x, y) })
	})
}
