package activities

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/secrets"
)

// Pool returns the pool of the cluster; zero on a cloud.
func (r *Renderer) Pool(ctx context.Context) (cluster.Pool, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.pool == nil {
		pool, err := ReadPool(ctx, r.Store, r.Rec.Ref, r.Rec.Spec.Cloud)
		if err != nil {
			return pool, err
		}
		r.pool = &pool
	}
	return *r.pool, nil
}

// Kinds returns the kinds of nodes whose configs differ in more than the facts of their machines.
func (r *Renderer) Kinds(ctx context.Context) ([]cluster.NodeKind, error) {
	pool, err := r.Pool(ctx)
	return r.Rec.Spec.NodeKinds(pool), err
}

// Sample renders the config of a kind of node, for checks. No such node has to exist.
func (r *Renderer) Sample(ctx context.Context, k cluster.NodeKind) (secrets.Value, error) {
	name := cmp.Or(k.Machine.Name, cluster.MachineName(r.Rec.Ref.Name, k.Group, "check"))
	sample := UserDataRequest{Role: k.Role, Group: k.Group, Machine: name}
	config, _, err := r.renderFor(ctx, r.withoutNodes(), sample, false)
	return config, err
}

// withoutNodes returns the record without the facts of machines, which may be those of an earlier use.
func (r *Renderer) withoutNodes() cluster.Record {
	rec := r.Rec
	rec.Nodes = nil
	return rec
}

// NextNode returns the settings that the next node of a group will have, whichever machine it gets: the labels that all of them have,
// the taints that any has, and the kubelet of the first. mixed says that their kubelets or volumes differ.
func (r *Renderer) NextNode(ctx context.Context, role cluster.Role, group string) (out plan.NodeSettings, mixed bool, err error) {
	pool, err := r.Pool(ctx)
	if err != nil {
		return out, false, err
	}
	kinds := slices.DeleteFunc(r.Rec.Spec.NodeKinds(pool), func(k cluster.NodeKind) bool { return k.Group != group || k.Machine.Name == "" })
	places := r.Rec.Spec.Placements(group)
	if len(kinds) == 0 || slices.ContainsFunc(pool.Spec.Machines, func(m cluster.PoolMachine) bool { return len(m.Patches) == 0 && m.Serves(places) }) {
		kinds = slices.Insert(kinds, 0, cluster.NodeKind{Role: role, Group: group})
	}
	for i, k := range kinds {
		config, err := r.Sample(ctx, k)
		if err != nil {
			return out, false, err
		}
		own, err := r.Configs.NodeSettings(config)
		if err != nil {
			return out, false, err
		}
		if i == 0 {
			out = own
			continue
		}
		mixed = mixed || own.KubeletDigest != out.KubeletDigest || own.VolumesDigest != out.VolumesDigest
		out.Labels = slices.DeleteFunc(slices.Clone(out.Labels), func(l cluster.Tag) bool { return !slices.Contains(own.Labels, l) })
		out.Taints = slices.Concat(out.Taints, WithoutTaints(own.Taints, out.Taints))
	}
	return out, mixed, nil
}

// OldestOtherSlot returns the minor version before the one that a node runs, since Talos does not report its other slot. It returns
// the running version if the node cannot have run the older one, which cannot read the base config of the cluster.
func (r *Renderer) OldestOtherSlot(ctx context.Context, t wire.UpgradeTarget, runs string) (string, error) {
	v, ok := cluster.ParseVersion(runs)
	if !ok || v.Minor == 0 {
		return "", fault.New(fault.NotYet, "roll back", "%s does not report its version", t.Node.Name)
	}
	older := fmt.Sprintf("v%d.%d.0", v.Major, v.Minor-1)
	if r.Rec.Nodes[t.Node.Name].IsImported() { // it had other configs before
		return older, nil
	}
	base, err := r.Base(ctx, t.Role)
	if err != nil {
		return "", err
	}
	if unknown, err := r.Configs.UnknownTo(base, older); err != nil || len(unknown) > 0 {
		return runs, err
	}
	return older, nil
}

// WithoutTaints returns the taints of a list that another lacks.
func WithoutTaints(list, others []cluster.Taint) []cluster.Taint {
	return slices.DeleteFunc(slices.Clone(list), func(t cluster.Taint) bool { return slices.Contains(others, t) })
}
