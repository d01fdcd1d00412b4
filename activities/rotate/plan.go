package rotate

import (
	"context"
	"slices"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/rotationplan"
	"github.com/ichor-project/ichor/internal/secrets"
)

// PlanRotationInput names a cluster and the secrets to replace. None means all that its machine configs allow.
type PlanRotationInput struct {
	Name    string               `json:"name"`
	Secrets []cluster.SecretName `json:"secrets,omitempty"`
}

// PlanRotationResult has the secrets to replace, in order.
type PlanRotationResult struct {
	Record  cluster.Record       `json:"record"`
	Secrets []cluster.SecretName `json:"secrets"`
	// Left are secrets that cannot be replaced, with the reason. The caller has not asked for them by name.
	Left []plan.Refusal `json:"left,omitempty"`
}

// PlanRotation checks which secrets of a cluster can be replaced. It changes nothing. A rotation that is not finished comes first. Errors:
// Invalid, with all reasons, for secrets that the config contract, Talos or a patch does not allow to replace; Conflict when the cluster is not
// ready.
func (a *Rotations) PlanRotation(ctx context.Context, in PlanRotationInput) (PlanRotationResult, error) {
	defer attempt.Heartbeat(ctx, "checking the machine configs")()
	var out PlanRotationResult
	rec, _, err := a.Store.Record(ctx, in.Name)
	if err != nil {
		return out, err
	}
	if err := activities.Upgradeable(rec); err != nil {
		return out, err
	}
	if rec.Rotation != nil && rotationplan.ChangedNothing(*rec.Rotation) {
		rec.Rotation = nil
	}
	out.Record = rec
	wanted := in.Secrets
	if r := rec.Rotation; r != nil && len(wanted) == 0 {
		return out, fault.New(fault.Conflict, "check the rotation",
			"the replacement of %s is not finished; continue it with: %s, and name other secrets only if you want to replace them, too",
			r.Secret, remedy.ContinueRotation(in.Name, string(r.Secret)))
	}
	if len(wanted) == 0 {
		wanted = cluster.SecretNames()
	}
	refused, err := activities.UnresolvedInPatches(ctx, a.Configs, rec.Spec)
	if err != nil {
		return out, err
	}
	for _, name := range wanted {
		why := rotationplan.NotRotatable(rec.Pinned, name)
		if why == "" && (rec.Rotation == nil || rec.Rotation.Secret != name) { // that of a rotation in progress was checked when it began
			if why, err = a.hindered(ctx, rec, name); err != nil {
				return out, err
			}
		}
		switch {
		case why == "":
			out.Secrets = append(out.Secrets, name)
		case len(in.Secrets) == 0:
			out.Left = append(out.Left, plan.Refusal{Field: string(name), Reason: why})
		default:
			refused.Add(string(name), "%s", why)
		}
	}
	if len(refused) > 0 {
		return out, fault.Wrap(fault.Invalid, "check the rotation, nothing was changed", refused)
	}
	first := cluster.SecretName("")
	if rec.Rotation != nil {
		first = rec.Rotation.Secret
		out.Secrets = append(out.Secrets, first)
	}
	order := cluster.SecretNames()
	slices.SortFunc(out.Secrets, func(x, y cluster.SecretName) int {
		if (x == first) != (y == first) {
			return map[bool]int{true: -1, false: 1}[x == first]
		}
		return slices.Index(order, x) - slices.Index(order, y)
	})
	out.Secrets = slices.Compact(out.Secrets)
	return out, nil
}

// hindered returns why the machine configs would not get another version of a secret: a patch sets it, too.
func (a *Rotations) hindered(ctx context.Context, rec cluster.Record, name cluster.SecretName) (string, error) {
	_, bundle, err := activities.OpenCluster(ctx, a.Store, rec.Ref)
	if err != nil {
		return "", err
	}
	v := activities.SecretVersions{Old: bundle}
	if v.New, err = a.Secrets.Renew(bundle, rec.Pinned.Contract, name); err != nil {
		return "", err
	}
	for _, phase := range []cluster.RotationPhase{cluster.RotationUse, cluster.RotationDrop} {
		order := rotationplan.SecretsOf(phase)
		r := activities.NewRenderer(a.Store, a.Configs, rec, bundle)
		for _, role := range []cluster.Role{cluster.RoleControlPlane, cluster.RoleWorker} {
			base, err := r.Base(ctx, role)
			if err != nil {
				return "", err
			}
			if r.Bases[role], err = a.Secrets.Config(base, name, v, order); fault.Is(err, fault.Invalid) {
				return "its machine configs cannot be changed: " + fault.MessageOf(err), nil
			} else if err != nil {
				return "", err
			}
		}
		nodes, err := eachConfig(ctx, r, func(config secrets.Value) (bool, error) { return a.Secrets.Has(config, name, v, order) })
		if err != nil {
			return "", err
		}
		if nodes != "" {
			return "a config patch for " + nodes + " also sets it, and would keep the old value", nil
		}
	}
	return "", nil
}

// eachConfig renders a config for each kind of node, and names the first one for which ok is false.
func eachConfig(ctx context.Context, r *activities.Renderer, ok func(secrets.Value) (bool, error)) (string, error) {
	kinds, err := r.Kinds(ctx)
	if err != nil {
		return "", err
	}
	for _, k := range kinds {
		config, err := r.Sample(ctx, k)
		if err != nil {
			return "", err
		}
		switch fine, err := ok(config); {
		case !fine && k.Machine.Name != "":
			return "machine " + k.Machine.Name, err
		case !fine || err != nil:
			return "group " + k.Group, err
		}
	}
	return "", nil
}

// FindOtherNodesInput has the names of the members of all groups.
type FindOtherNodesInput struct {
	Ref     cluster.Ref `json:"ref"`
	Members []string    `json:"members"`
}

// FindOtherNodesResult names the Nodes that are no member of a group, and those of them that are Ready. Long lists are cut, and end with the
// number of the others.
type FindOtherNodesResult struct {
	Nodes []string `json:"nodes,omitempty"`
	Ready []string `json:"ready,omitempty"`
	// Unlisted are the members whose entries have been removed from the pool.
	Unlisted []string `json:"unlisted,omitempty"`
}

// FindOtherNodes lists the Nodes that a rotation does not give the new secrets. It changes nothing.
func (a *Rotations) FindOtherNodes(ctx context.Context, in FindOtherNodesInput) (FindOtherNodesResult, error) {
	defer attempt.Heartbeat(ctx, "listing the nodes")()
	var out FindOtherNodesResult
	api, rec, err := a.Kube.API(ctx, in.Ref)
	if err != nil {
		return out, err
	}
	pool, err := activities.ReadPool(ctx, a.Store, in.Ref, rec.Spec.Cloud)
	if err != nil {
		return out, err
	}
	nodes, err := api.Nodes(ctx)
	for _, n := range nodes {
		if slices.Contains(in.Members, n.Name) {
			if _, listed := pool.Named(n.Name); !listed && rec.Spec.Cloud.HasPool() {
				out.Unlisted = append(out.Unlisted, n.Name)
			}
			continue
		}
		if out.Nodes = append(out.Nodes, n.Name); n.Ready {
			out.Ready = append(out.Ready, n.Name)
		}
	}
	out.Nodes, out.Ready = wire.FirstOf(out.Nodes, wire.MostNames), wire.FirstOf(out.Ready, wire.MostNames)
	return out, err
}
