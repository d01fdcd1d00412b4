package cloudact

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"go.temporal.io/sdk/activity"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/internal/secrets"
)

// targetOf returns what the machines of a group have to run.
func targetOf(spec cluster.Spec, pinned cluster.Pinned, group string) cloud.Target {
	subnet, _ := netip.ParsePrefix(spec.Network.CIDR) // the spec is valid
	return cloud.Target{Group: group, Pinned: pinned.ForGroup(group), Subnet: subnet.Masked(), Admins: spec.Network.AdminCIDRs}
}

// TargetsOf returns those of all groups, by their fields.
func TargetsOf(spec cluster.Spec, pinned cluster.Pinned) map[string]cloud.Target {
	out := map[string]cloud.Target{"spec.controlPlane": targetOf(spec, pinned, cluster.ControlPlaneGroup)}
	for i, g := range spec.NodeGroups {
		out[fmt.Sprintf("spec.nodeGroups[%d]", i)] = targetOf(spec, pinned, g.Name)
	}
	return out
}

// takeMachine is EnsureMachine with Create for a pool. It uses the pool of the record, whichever the input names.
func (c *Cloud) takeMachine(ctx context.Context, m cloud.MachineSpec) (cloud.MachineResult, error) {
	rec, _, err := activities.ReadRecord(ctx, c.Store, m.Owner.Cluster)
	if err != nil {
		return cloud.MachineResult{}, err
	}
	if err := cmp.Or(activities.CheckMayCreate(rec, m.Owner.Cluster), activities.GroupOf(rec, m.Role, m.Owner.Group)); err != nil {
		return cloud.MachineResult{}, err
	}
	p, _, err := activities.OpenAs[interface {
		cloud.Provider
		cloud.Pool
	}](ctx, c.Clouds, rec.Spec.Cloud, "has no pool")
	if err != nil {
		return cloud.MachineResult{}, err
	}
	out, err := p.EnsureMachine(ctx, cloud.EnsureMachineRequest{Spec: m, Create: true, Target: targetOf(rec.Spec, rec.Pinned, m.Owner.Group)})
	if err != nil || out.Machine.State != cloud.MachineCreating || rec.Phase != cluster.PhaseReady || rec.Nodes[out.Machine.Name].Group == "" {
		return out, err
	}
	// Its kubelet would take over a Node object of its last use, with the cordon, taints and labels of that. A restore has no API yet.
	if err := c.Kube.DeleteNodeOf(ctx, *out.Machine); err != nil {
		activity.GetLogger(ctx).Warn("an earlier Node object may be left", "node", out.Machine.Name, "error", err)
	}
	return out, nil
}

// InstallMachineInput names a machine that a group has taken from a pool.
type InstallMachineInput struct {
	Ref cloud.MachineRef `json:"ref"`
}

// InstallMachine returns when a machine of a pool runs the Talos and the config of its cluster, or is being given back. Safe to repeat.
// Errors: Invalid when Talos refuses the config or the installer.
func (c *Cloud) InstallMachine(ctx context.Context, in InstallMachineInput) error {
	owner := in.Ref.Owner
	// A worker node gets the certificate of its machine API from a control plane, and could never be reset without. It finds one through
	// Talos' discovery service, or else through the endpoint, which needs etcd.
	mayBegin := owner.Group == cluster.ControlPlaneGroup
	early := !mayBegin && installsBeforeAPI(ctx, c, in.Ref)
	every := c.Timing.Poll
	if mayBegin { // all other nodes may wait for it
		every = c.Timing.QuickPoll()
	}
	return attempt.Poll(ctx, "install machine "+in.Ref.Cloud, every, func(ctx context.Context) (bool, string, error) {
		if mayBegin = mayBegin || early || c.Kube.IsReady(ctx, owner.Cluster); !mayBegin {
			return false, activities.APISilent, nil
		}
		rec, _, err := activities.ReadRecord(ctx, c.Store, owner.Cluster)
		if err != nil {
			return false, "", err
		}
		pool, _, err := activities.OpenAs[cloud.Pool](ctx, c.Clouds, rec.Spec.Cloud, "has no pool")
		if err != nil {
			return false, "", err
		}
		waits, err := pool.InstallMachine(ctx, cloud.InstallRequest{
			Ref: in.Ref, Target: targetOf(rec.Spec, rec.Pinned, owner.Group), AfterControlPlane: early, MissingLink: c.Configs.MissingLink,
			Record: func(ctx context.Context, name string, n cluster.NodeRecord) error {
				return recordNode(ctx, c.Store, owner.Cluster, name, n)
			},
			Config: func(ctx context.Context, name string, held bool) (secrets.Value, error) {
				return firstConfig(ctx, c, owner, name, held)
			},
		})
		if fault.Is(err, fault.Unauthorized) { // no credentials are wrong, so nobody could fix them
			err = fault.New(fault.Unavailable, "install machine "+in.Ref.Cloud, "%s", fault.MessageOf(err))
		}
		return waits == "", waits, err
	})
}

// installsBeforeAPI reports whether a worker node belongs to a new cluster in which both roles use the discovery service. After an error it
// waits for the API, which is only slower.
func installsBeforeAPI(ctx context.Context, c *Cloud, m cloud.MachineRef) bool {
	if rec, _, err := activities.ReadRecord(ctx, c.Store, m.Owner.Cluster); err != nil || rec.Phase != cluster.PhaseCreating {
		return false
	}
	for _, group := range []string{cluster.ControlPlaneGroup, m.Owner.Group} {
		config, err := firstConfig(ctx, c, cloud.Owner{Cluster: m.Owner.Cluster, Group: group}, m.Cloud, false)
		if err != nil {
			return false
		}
		if uses, err := c.Configs.UsesDiscovery(config); err != nil || !uses {
			return false
		}
	}
	return true
}

func recordNode(ctx context.Context, s activities.Store, ref cluster.Ref, name string, n cluster.NodeRecord) error {
	_, err := activities.SwapRecord(ctx, s, time.Now, ref, func(rec *cluster.Record) (bool, error) {
		was, protected := rec.Nodes[name], rec.Survivors.Has(name)
		rec.NoteNode(name, n)
		return rec.Nodes[name] != was || protected, activities.CheckMayCreate(*rec, ref)
	})
	return err
}

func firstConfig(ctx context.Context, c *Cloud, owner cloud.Owner, name string, held bool) (secrets.Value, error) {
	r, _, err := activities.OpenRenderer(ctx, c.Store, c.Configs, owner.Cluster, nil)
	if err != nil {
		return secrets.Value{}, err
	}
	role := activities.RoleOfGroup(owner.Group)
	versions := upgradeplan.NewMachineVersions(r.Rec, role)
	config, _, err := r.Render(ctx, activities.UserDataRequest{Role: role, Group: owner.Group, Machine: name, Held: held, Components: versions})
	return config, err
}

// awaitReturned waits until the deleted machines of a cluster are free. When its time is over, it returns the names of those that are not.
func awaitReturned(ctx context.Context, pool cloud.Pool, owner cloud.Owner, every time.Duration) (waiting []string, err error) {
	err = attempt.Poll(ctx, "wait for machines to be reset", every, func(ctx context.Context) (bool, string, error) {
		out, err := pool.Reconcile(ctx, owner, nil, nil)
		if err != nil {
			return false, "", err
		}
		waiting = nil
		for _, m := range slices.Concat(out.NotReset, out.Releasing) {
			waiting = append(waiting, m.Name)
		}
		if len(out.NotReset) == 0 {
			return len(waiting) == 0, "resetting " + wire.Listed(waiting), nil
		}
		m := out.NotReset[0]
		return false, fmt.Sprintf("%s still has the cluster's secrets: %s; switch it on, or give it up", m.Name, m.Note),
			attempt.Advise(remedy.ForgetMachine(m.Name))
	})
	if len(waiting) > 0 && fault.Is(err, fault.NotYet) {
		return waiting, nil
	}
	return nil, err
}
