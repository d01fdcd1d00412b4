package compare

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/decode"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets"
)

// Pools returns the pools of a recorded and a wanted spec; zero ones on a cloud. Errors: Invalid; those of from.
func Pools(ctx context.Context, was, want cluster.Spec, from Existing) (had, gets cluster.Pool, err error) {
	read := func(c cluster.Cloud) (cluster.Pool, error) {
		if !c.HasPool() {
			return cluster.Pool{}, nil
		}
		body, err := from.Document(ctx, c.Pool)
		if err != nil {
			return cluster.Pool{}, err
		}
		pool, err := decode.StoredPool(body.Reveal())
		return pool, fault.Wrap(fault.Invalid, "read the pool", err)
	}
	if had, err = read(was.Cloud); err != nil || was.Cloud.Pool.SHA256 == want.Cloud.Pool.SHA256 {
		return had, had, err
	}
	gets, err = read(want.Cloud)
	return had, gets, err
}

// machines returns the differences for the machines with patches of their own, or a changed network, that a group has or may take. One
// that it does not have counts as a new group does.
func (k *patchCheck) machines(ctx context.Context, role cluster.Role, group groupChange) ([]groupChange, error) {
	var out []groupChange
	places := k.want.Placements(group.group)
	for _, m := range k.gets.Spec.Machines {
		old, _ := k.had.Named(m.Name)
		recorded := k.rec.Nodes[m.Name].Group == group.group
		samePatches := len(old.Patches)+len(m.Patches) == 0 || group.will == nil && slices.Equal(old.Patches, m.Patches)
		if samePatches && (!recorded || old.SameNetwork(m)) || !recorded && !m.Serves(places) {
			continue
		}
		g := groupChange{group: group.group, node: m.Name, isNew: group.isNew || !recorded || k.hasLeft(ctx, group.group, m.Name)}
		if g.isNew && !m.Serves(places) {
			continue
		}
		if err := k.diff(ctx, &g, role, old.OwnPatches(), m.OwnPatches()); err != nil {
			return nil, err
		}
		out = append(out, g)
	}
	return out, nil
}

// hasLeft reports whether a group is known to lack a node that it once had.
func (k *patchCheck) hasLeft(ctx context.Context, group, node string) bool {
	nodes := k.running(ctx, group)
	_, has := nodes[node]
	return len(nodes) > 0 && !has
}

// running asks the nodes of a group once.
func (k *patchCheck) running(ctx context.Context, group string) map[string]secrets.Value {
	if _, asked := k.configs[group]; !asked {
		k.configs[group] = k.from.Running(ctx, group)
	}
	return k.configs[group]
}

// nodesOf returns the configs of the nodes that a difference is about, and whether their names are known. For a new group, and a
// machine that is no node, those are the nodes that tell what the cluster runs.
func (k *patchCheck) nodesOf(ctx context.Context, g groupChange, all []groupChange) (_ map[string]secrets.Value, known bool) {
	running := map[string]secrets.Value{}
	maps.Copy(running, k.running(ctx, g.group))
	for i := 0; g.isNew && i < len(k.rec.Spec.NodeGroups); i++ {
		maps.Copy(running, k.running(ctx, k.rec.Spec.NodeGroups[i].Name))
	}
	known = len(running) > 0
	switch {
	case g.isNew:
	case g.node != "":
		running = map[string]secrets.Value{g.node: running[g.node]}
	default:
		for _, o := range all {
			if o.group == g.group && !o.isNew {
				delete(running, o.node)
			}
		}
	}
	return running, known
}

// subject names what gets a change, as the trials of a rollout do.
func (g groupChange) subject() string {
	return live.GroupConfig{Group: g.group, Node: g.node}.Subject()
}

// repeats reports whether the changes of a node are only those of its group.
func (g groupChange) repeats(changes []live.ConfigChange, listed []live.GroupConfig) bool {
	return g.node != "" && g.replaces == nil && slices.ContainsFunc(listed, func(o live.GroupConfig) bool {
		return o.Group == g.group && o.Node == "" && slices.Equal(o.Changes, changes)
	})
}

// sampleName is the name with which a config is rendered.
func (g groupChange) sampleName() string { return cmp.Or(g.node, "check") }
