package main

import (
	"context"
	"errors"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/stack"
)

// recover records the recovery of a cluster that has lost its control plane and one of its worker nodes. The other one has joined after
// the backup.
func (r *recorder) recover(ctx context.Context) error {
	const name = "left"
	c, err := r.spec(name)
	if err != nil {
		return err
	}
	group := c.Spec.NodeGroups[0].Name
	old := map[string]bool{}
	return all(ctx,
		func(ctx context.Context) error { return r.provision(ctx, codeOK, c) },
		func(ctx context.Context) error { return r.ichor(ctx, codeOK, "backup", name) },
		func(ctx context.Context) error {
			a, err := r.Account(ctx)
			for _, m := range a.Machines() {
				old[m.Name] = true
			}
			return err
		},
		func(ctx context.Context) error {
			return r.ichor(ctx, codeOK, "scale", name+"/"+group, "--by", "1", "--wait")
		},
		func(ctx context.Context) error {
			a, err := r.Account(ctx)
			for _, g := range append([]string{cluster.ControlPlaneGroup}, groupNames(c)...) {
				err = errors.Join(err, r.temporal.TerminateWorkflow(ctx, cluster.GroupID(name, g), "", "recording"))
			}
			for _, m := range a.Machines() {
				if old[m.Name] {
					err = errors.Join(err, r.ByHand(ctx, m, stack.Delete))
				}
			}
			return err
		},
		func(ctx context.Context) error { return r.ichor(ctx, codeOK, "recover", name, "--yes") },
		r.saving("recovered-with-a-node", cluster.LifecycleID(name)),
		r.deleting(name),
	)
}

func groupNames(c cluster.Cluster) []string {
	var out []string
	for _, g := range c.Spec.NodeGroups {
		out = append(out, g.Name)
	}
	return out
}
