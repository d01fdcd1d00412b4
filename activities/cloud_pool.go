package activities

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"go.temporal.io/sdk/activity"

	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/plan"
	"github.com/ichor-project/ichor/internal/remedy"
	"github.com/ichor-project/ichor/internal/secrets"
)

// targetOf returns what the machines of a group have to run.
func targetOf(spec cluster.Spec, pinned cluster.Pinned, group string) cloud.Target {
	subnet, _ := netip.ParsePrefix(spec.Network.CIDR) // the spec is valid
	return cloud.Target{Group: group, Pinned: pinned.ForGroup(group), Subnet: subnet.Masked()}
}

// targetsOf returns those of all groups, by their fields.
func targetsOf(spec cluster.Spec, pinned cluster.Pinned) map[string]cloud.Target {
	out := map[string]cloud.Target{"spec.controlPlane": targetOf(spec, pinned, cluster.ControlPlaneGroup)}
	for i, g := range spec.NodeGroups {
		out[fmt.Sprintf("spec.nodeGroups[%d]", i)] = targetOf(spec, pinned, g.Name)
	}
	return out
}

// takeMachine is EnsureMachine with Create for a pool. It uses the pool of the record, whichever the input names.
func (c *Cloud) takeMachine(ctx context.Context, m cloud.MachineSpec) (cloud.MachineResult, error) {
	rec, _, err := ReadRecord(ctx, c.Store, m.Owner.Cluster)
	if err != nil {
		return cloud.MachineResult{}, err
	}
	if err := cmp.Or(stillWanted(rec, m.Owner.Cluster), groupOf(rec, m.Role, m.Owner.Group)); err != nil {
		return cloud.MachineResult{}, err
	}
	p, _, err := openAs[interface {
		cloud.Provider
		cloud.Pool
	}](ctx, c.Clouds, rec.Spec.Cloud, "has no pool")
	if err != nil {
		return cloud.MachineResult{}, err
	}
	return p.EnsureMachine(ctx, cloud.EnsureMachineRequest{Spec: m, Create: true, Target: targetOf(rec.Spec, rec.Pinned, m.Owner.Group)})
}

// InstallMachineInput names a machine that a group has taken from a pool.
type InstallMachineInput struct {
	Ref cloud.MachineRef `json:"ref"`
}

// InstallMachine returns when a machine of a pool runs the Talos and the config of its cluster, or is being given back. Safe to repeat.
// Errors: Invalid when Talos refuses the config or the installer.
func (c *Cloud) InstallMachine(ctx context.Context, in InstallMachineInput) error {
	owner := in.Ref.Owner
	return attempt.Poll(ctx, "install machine "+in.Ref.Cloud, c.Timing.Poll, func(ctx context.Context) (bool, string, error) {
		rec, _, err := ReadRecord(ctx, c.Store, owner.Cluster)
		if err != nil {
			return false, "", err
		}
		pool, _, err := openAs[cloud.Pool](ctx, c.Clouds, rec.Spec.Cloud, "has no pool")
		if err != nil {
			return false, "", err
		}
		waits, err := pool.InstallMachine(ctx, cloud.InstallRequest{
			Ref: in.Ref, Target: targetOf(rec.Spec, rec.Pinned, owner.Group),
			Record: func(ctx context.Context, name string, n cluster.NodeRecord) error {
				return c.recordNode(ctx, owner.Cluster, name, n)
			},
			Config: func(ctx context.Context, name string, held bool) (secrets.Value, error) {
				return c.firstConfig(ctx, owner, name, held)
			},
		})
		if fault.Is(err, fault.Unauthorized) { // no credentials are wrong, so nobody could mend them
			err = fault.New(fault.Unavailable, "install machine "+in.Ref.Cloud, "%s", fault.MessageOf(err))
		}
		return waits == "", waits, err
	})
}

func (c *Cloud) recordNode(ctx context.Context, ref cluster.Ref, name string, n cluster.NodeRecord) error {
	_, err := SwapRecord(ctx, c.Store, time.Now, ref, func(rec *cluster.Record) (bool, error) {
		was := rec.Nodes[name]
		n.WasControlPlane = n.WasControlPlane || was.WasControlPlane
		nodes := map[string]cluster.NodeRecord{}
		maps.Copy(nodes, rec.Nodes)
		nodes[name], rec.Nodes = n, nodes
		return n != was, stillWanted(*rec, ref)
	})
	return err
}

func (c *Cloud) firstConfig(ctx context.Context, owner cloud.Owner, name string, held bool) (secrets.Value, error) {
	r, _, err := OpenRenderer(ctx, c.Store, c.Configs, owner.Cluster, nil)
	if err != nil {
		return secrets.Value{}, err
	}
	role := roleOfGroup(owner.Group)
	config, _, err := r.render(ctx, UserDataRequest{Role: role, Group: owner.Group, Machine: name, Held: held, Components: plan.NewMachineVersions(r.Rec, role)})
	return config, err
}

// ReconcilePool follows the machines of a pool to new addresses, and resets those that have returned after their deletion. Such a machine has
// registered a Node again, which is deleted. Other providers need nothing. What fails is logged, and left to the next call.
func (k *KubeClients) ReconcilePool(ctx context.Context, p cloud.Provider, owner cloud.Owner) {
	pool, ok := p.(cloud.Pool)
	if !ok {
		return
	}
	addresses := map[string]string{}
	nodes, _ := k.NodeObjects(ctx, owner.Cluster) // without them no address changes
	for name, n := range nodes {
		addresses[name] = n.Address
	}
	out, err := pool.Reconcile(ctx, owner, addresses)
	for _, m := range out.Reset {
		err = cmp.Or(err, k.Node(ctx, wire.KubeTarget{Ref: owner.Cluster}, func(ctx context.Context, api KubeAPI) error {
			return api.DeleteNode(ctx, cluster.NodeID{Name: m.Name, Machines: []string{m.ProviderID}})
		}))
	}
	if err != nil {
		activity.GetLogger(ctx).Warn("the machines of the pool are not reconciled", "cluster", owner.Cluster.Name, "error", err)
	}
}

// awaitReturned waits until the deleted machines of a cluster are free. When its time is over, it returns the names of those that are not.
func (c *Cloud) awaitReturned(ctx context.Context, pool cloud.Pool, owner cloud.Owner) (waiting []string, err error) {
	err = attempt.Poll(ctx, "wait for machines to be reset", 2*c.Timing.Poll, func(ctx context.Context) (bool, string, error) {
		out, err := pool.Reconcile(ctx, owner, nil)
		if err != nil {
			return false, "", err
		}
		waiting = nil
		for _, m := range slices.Concat(out.Unreturned, out.Releasing) {
			waiting = append(waiting, m.Name)
		}
		if len(out.Unreturned) == 0 {
			return len(waiting) == 0, "resetting " + wire.Listed(waiting), nil
		}
		m := out.Unreturned[0]
		return false, fmt.Sprintf("%s still has the cluster's secrets: %s; switch it on, or give it up", m.Name, m.Note),
			attempt.Advise(remedy.ForgetMachine(m.Name))
	})
	if len(waiting) > 0 && fault.Is(err, fault.NotYet) {
		return waiting, nil
	}
	return nil, err
}
