package preflight

import (
	"bytes"
	"context"
	"fmt"
	"slices"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/plan"
	"github.com/ichor-project/ichor/internal/remedy"
)

// flags checks that the machine configs set no flag that a new Kubernetes version has removed: a
// component with an unknown flag does not start. It renders the configs that the upgrade gives to
// each role and group for each Kubernetes minor on the way.
func (c *findings) flags(ctx context.Context) {
	if len(c.in.Stages) == 0 {
		return
	}
	type hit struct{ node, component, name string }
	told := map[hit]bool{}
	for _, step := range c.flagSteps() {
		r, _, err := activities.OpenRenderer(ctx, c.Store, c.Configs, c.in.Ref, step.spec)
		if err != nil {
			c.problem("flags", "the configs cannot be rendered: %v; try again", err)
			continue
		}
		pool, err := r.Pool(ctx)
		if err != nil {
			c.problem("flags", "the pool cannot be read: %v; try again", err)
			continue
		}
		for _, same := range byKind(c.in.Nodes, pool) {
			kind := same.kind
			found, err := c.flagsOf(ctx, r, step, kind)
			if err != nil {
				c.problem("flags", "the config of group %s cannot be checked: %v; try again", kind.Group, err)
			}
			for _, t := range same.nodes {
				for _, f := range found {
					h := hit{t.Node.Name, f.Component, f.Name}
					if told[h] {
						continue
					}
					told[h] = true
					c.problem(t.Node.Name, "the %s would not start: its config sets %s; %s", f.Component, f.where, step.do)
				}
			}
		}
	}
}

// flagStep is a change of the Kubernetes version with the config that nodes have then.
type flagStep struct {
	spec     *wire.PinnedStage // nil means the record
	from, to string            // versions of Kubernetes
	do       string            // what to do about removed flags
}

// flagSteps returns the changes of the Kubernetes version. All but the last stage use the current
// config. Other changes of the spec come with the last stage, so its config is checked against all
// versions since the first.
func (c *findings) flagSteps() []flagStep {
	var out []flagStep
	for _, s := range c.in.Stages {
		if s.Kind == plan.StageKubernetes && s.To != activities.VersionsOf(c.in.Last.Pinned) {
			out = append(out, flagStep{
				from: s.From.Kubernetes, to: s.To.Kubernetes,
				do: "remove it first, by a change that keeps the Kubernetes version: " + string(remedy.ApplyEdited(remedy.File)),
			})
		}
	}
	return append(out, flagStep{
		spec: &c.in.Last, from: c.in.Stages[0].From.Kubernetes, to: c.in.Last.Pinned.KubernetesVersion,
		do: "remove it from the spec, and pass the spec to the upgrade with -f",
	})
}

// oneOfEach returns one node of each role and group, in their order.
func oneOfEach(nodes []wire.UpgradeTarget) []wire.UpgradeTarget {
	var out []wire.UpgradeTarget
	for _, same := range byKind(nodes, cluster.Pool{}) {
		out = append(out, same.nodes[0])
	}
	return out
}

// sameNodes are nodes with the same patches.
type sameNodes struct {
	kind  cluster.NodeKind
	nodes []wire.UpgradeTarget
}

// byKind sorts nodes by role, group and the patches of their machines, and keeps their order.
func byKind(nodes []wire.UpgradeTarget, pool cluster.Pool) []sameNodes {
	var out []sameNodes
	for _, t := range nodes {
		m, _ := pool.Named(t.Node.Name)
		i := slices.IndexFunc(out, func(o sameNodes) bool {
			return o.kind.Role == t.Role && o.kind.Group == t.Group && slices.Equal(o.kind.Machine.Patches, m.Patches)
		})
		if i < 0 {
			i, out = len(out), append(out, sameNodes{kind: cluster.NodeKind{Role: t.Role, Group: t.Group, Machine: m}})
		}
		out[i].nodes = append(out[i].nodes, t)
	}
	return out
}

// setFlag is a removed flag, and in text form also the patch that sets it.
type setFlag struct {
	cluster.RemovedFlag
	where string
}

func (c *findings) flagsOf(ctx context.Context, r *activities.Renderer, step flagStep, kind cluster.NodeKind) ([]setFlag, error) {
	config, err := r.Sample(ctx, kind)
	if err != nil {
		return nil, err
	}
	flags, err := c.Inspect.Flags(config)
	if err != nil {
		return nil, err
	}
	found, err := c.Inspect.RemovedFlags(ctx, step.from, step.to, flags)
	if err != nil || len(found) == 0 {
		return nil, err
	}
	patches, err := r.PatchesOfNode(ctx, kind.Role, kind.Group, kind.Machine.Name)
	if err != nil {
		return nil, err
	}
	var out []setFlag
	for _, f := range found {
		set := setFlag{f, f.String()}
		// The last patch that sets it wins. If none does, the base config sets it.
		for _, p := range slices.Backward(patches) {
			if bytes.Contains(p.Body, []byte(f.Name)) {
				set.where = fmt.Sprintf("%s (%s)", f, p.Field)
				break
			}
		}
		out = append(out, set)
	}
	return out, nil
}
