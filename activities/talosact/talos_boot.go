package talosact

import (
	"context"
	"slices"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/etcdact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets"
)

// WatchBootInput names new machines that run, and for how long to ask them.
type WatchBootInput struct {
	Ref   cluster.Ref           `json:"ref"`
	Nodes []cluster.NodeAddress `json:"nodes"`
	For   time.Duration         `json:"for"`
}

// WatchBootResult has the ids of the machines that have answered. The others were asked for the whole time.
type WatchBootResult struct {
	Answered []string `json:"answered,omitempty"`
}

// WatchBoot asks the machine APIs of new machines until all have answered or the time is over. It changes nothing.
func (a *Talos) WatchBoot(ctx context.Context, in WatchBootInput) (WatchBootResult, error) {
	var out WatchBootResult
	_, bundle, err := activities.OpenCluster(ctx, a.Store, in.Ref)
	if err != nil {
		return out, err
	}
	answered, begun := make([]bool, len(in.Nodes)), time.Now()
	err = attempt.Poll(ctx, "watch the first boot", a.Timing.Poll, func(ctx context.Context) (bool, string, error) {
		last := time.Since(begun) >= in.For
		err := attempt.Each(in.Nodes, func(i int, n cluster.NodeAddress) (err error) {
			if !answered[i] {
				answered[i], err = a.answers(ctx, bundle, n.Address)
			}
			return err
		})
		return last || !slices.Contains(answered, false), "no answer on port 50000", err
	})
	for i, n := range in.Nodes {
		if answered[i] {
			out.Answered = append(out.Answered, n.MachineID)
		}
	}
	return out, err
}

// answers reports whether Talos answers at an address. A refusal is an answer.
func (a *Talos) answers(ctx context.Context, bundle secrets.Value, address string) (bool, error) {
	_, err := a.Machines.Probe(ctx, bundle, address)
	if ctx.Err() != nil {
		return false, fault.Wrap(fault.Unavailable, "ask "+address, ctx.Err())
	}
	return !fault.Is(err, fault.Unavailable), nil
}

// RestartSilentMachineInput names a new machine that has never answered.
type RestartSilentMachineInput struct {
	Cloud   cluster.Cloud       `json:"cloud"`
	Machine cloud.MachineRef    `json:"machine"`
	Role    cluster.Role        `json:"role"`
	Node    cluster.NodeAddress `json:"node"`
	// Peers are, for a control plane, the others that have answered or joined.
	Peers []wire.UpgradeTarget `json:"peers,omitempty"`
}

// RestartSilentMachineResult says whether the machine was left alone, since it answers or has a Node by now.
type RestartSilentMachineResult struct {
	Booted bool `json:"booted,omitempty"`
}

// RestartSilentMachine restarts a machine through the cloud, unless it has booted. It must be scheduled with a single
// attempt, since a second restart would interrupt the boot after the first. Errors: Invalid when the cloud cannot restart machines;
// Unsafe for a member of etcd.
func (a *Talos) RestartSilentMachine(ctx context.Context, in RestartSilentMachineInput) (out RestartSilentMachineResult, err error) {
	op := "restart " + in.Node.Name
	err = attempt.Poll(ctx, op, a.Timing.Poll, func(ctx context.Context) (bool, string, error) {
		p, _, err := a.Clouds.Open(ctx, in.Cloud)
		if err != nil {
			return false, "", err
		}
		restarter, ok := p.(cloud.Restarter)
		if !ok {
			return false, "", fault.New(fault.Invalid, op, "the cloud %s cannot restart machines", in.Cloud.Provider)
		}
		// The machine is asked last, since it may boot while the others are asked.
		inEtcd := a.checkOutsideEtcd(ctx, in)
		if out.Booted, err = a.hasBooted(ctx, in); err != nil || out.Booted {
			return out.Booted, "", err
		}
		if inEtcd != nil {
			return false, "", inEtcd
		}
		if err = restarter.RestartMachine(ctx, in.Machine); fault.Is(err, fault.NotYet, fault.Ambiguous) {
			err = nil // it may have taken effect
		}
		return err == nil, "requesting the restart", err
	})
	return out, err
}

// hasBooted reports whether a machine has a Node or answers. Only a control plane is judged without the Kubernetes API, which may need it.
func (a *Talos) hasBooted(ctx context.Context, in RestartSilentMachineInput) (bool, error) {
	target := wire.KubeTarget{Ref: in.Machine.Owner.Cluster}
	rec, bundle, err := activities.OpenCluster(ctx, a.Store, target.Ref)
	if err != nil {
		return false, err
	}
	if rec.BootstrapMachine == in.Machine.ID {
		return true, nil
	}
	nodes, err := a.listNodes(ctx, target)
	switch {
	case err != nil && in.Role != cluster.RoleControlPlane:
		return false, err
	case slices.ContainsFunc(nodes, func(n live.KubeNode) bool { return n.Name == in.Node.Name }):
		return true, nil
	}
	return a.answers(ctx, bundle, in.Node.Address)
}

// checkOutsideEtcd fails if the peers know a control plane as a member, which they may need for quorum. Only a peer with a leader lists
// the members. If there is none, all peers must answer: then etcd has no quorum that a restart could cost.
func (a *Talos) checkOutsideEtcd(ctx context.Context, in RestartSilentMachineInput) error {
	if len(in.Peers) == 0 {
		return nil
	}
	_, bundle, err := activities.OpenCluster(ctx, a.Store, in.Machine.Owner.Cluster)
	if err != nil {
		return err
	}
	v, err := etcdact.ReadEtcd(ctx, a.Machines, bundle, in.Peers)
	if err != nil {
		return err
	}
	op := "ask etcd about " + in.Node.Name
	if len(v.Voters) == 0 && v.Unanswered != nil {
		return fault.New(fault.Unavailable, op, "no control plane lists the members, and another one does not answer either: %v", v.Unanswered)
	}
	for _, h := range v.Seen {
		etcdact.NameMembers(h.Members, []wire.UpgradeTarget{{Node: in.Node}})
		if slices.ContainsFunc(h.Members, func(m live.EtcdMember) bool { return m.Name == in.Node.Name }) {
			return fault.New(fault.Unsafe, op, "it is a member, which etcd may need for quorum")
		}
	}
	return nil
}

func (a *Talos) listNodes(ctx context.Context, target wire.KubeTarget) ([]live.KubeNode, error) {
	ctx, cancel := attempt.Within(ctx, attempt.NodeTimeout)
	defer cancel()
	api, err := a.Kube.Open(ctx, target)
	if err != nil {
		return nil, err
	}
	return a.Kube.List(ctx, target, api)
}
