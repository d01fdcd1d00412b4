package etcdact

import (
	"context"
	"fmt"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
)

// BootstrapEtcdInput names the recorded node and the other control planes that may run etcd.
type BootstrapEtcdInput struct {
	Ref   cluster.Ref           `json:"ref"`
	Node  cluster.NodeAddress   `json:"node"`
	Peers []cluster.NodeAddress `json:"peers,omitempty"`
}

// BootstrapEtcd starts etcd on the recorded node. A node accepts a bootstrap if it has no data
// itself, so a bootstrap of a second node would start a second etcd cluster. Therefore only
// the recorded node is accepted, which is set by compare-and-swap, and every control plane in
// Peers must report that it runs no etcd. If the node runs etcd already, that is success.
// Errors: Unsafe for another node, and when another control plane runs etcd while this one does
// not; Unavailable while a control plane does not answer.
func (e *Etcd) BootstrapEtcd(ctx context.Context, in BootstrapEtcdInput) error {
	const op = "bootstrap etcd"
	rec, bundle, err := activities.OpenCluster(ctx, e.Store, in.Ref)
	if err != nil {
		return err
	}
	if rec.BootstrapMachine != in.Node.MachineID {
		return fault.New(fault.Unsafe, op, "machine %s is not the recorded bootstrap machine %q", in.Node.MachineID, rec.BootstrapMachine)
	}
	asked := attempt.CalledBefore(ctx)
	return attempt.Poll(ctx, op, e.Timing.Poll, func(ctx context.Context) (bool, string, error) {
		runs, err := e.runs(ctx, bundle, in.Node)
		if err != nil {
			return false, "asking " + in.Node.Name, err
		}
		if runs {
			return true, "etcd runs", nil
		}
		// Each call stops the service, and Talos does not start it again if etcd has just written its first file.
		if time.Since(asked) < e.Timing.Settle() {
			return false, "checking whether an earlier request has started etcd", nil
		}
		if len(in.Peers) > 0 {
			proofs, err := e.noEtcd(ctx, bundle, in)
			if err == nil {
				err = fault.Prove(op, proofs...)
			}
			if err != nil {
				return false, "asking the other control planes", err
			}
		}
		if err := activities.Identify(ctx, e.Machines, bundle, in.Node); err != nil {
			return false, "asking " + in.Node.Name, err
		}
		err = e.Machines.Bootstrap(ctx, bundle, in.Node.Address)
		if fault.Is(err, fault.Unavailable) { // the answer may be lost
			asked = time.Now()
		}
		return err == nil, "bootstrap requested on " + in.Node.Name, err
	})
}

// noEtcd asks the other control planes whether they run etcd.
func (e *Etcd) noEtcd(ctx context.Context, bundle secrets.Value, in BootstrapEtcdInput) ([]fault.Proof, error) {
	var out []fault.Proof
	for _, peer := range in.Peers {
		p := fault.Proof{
			Statement: "no other control plane runs etcd", Source: peer.Name,
			Detail: fmt.Sprintf("%s does not run it; recover by hand instead of bootstrapping again", in.Node.Name),
		}
		runs, err := e.runs(ctx, bundle, peer)
		switch {
		case fault.Is(err, fault.Unavailable, fault.NotYet):
			p.Source = fmt.Sprintf("the machine API of %s (%s:50000)", peer.Name, peer.Address)
			p.Detail = fmt.Sprintf("Check its console, and that this worker can reach port 50000: %v", err)
		case err != nil:
			return nil, err
		case runs:
			p.Answer = fault.No
		default:
			p.Answer = fault.Yes
		}
		out = append(out, p)
	}
	return out, nil
}

// runs reports whether a node runs etcd. Errors: Unavailable while its member has no leader,
// since it may not belong to a working cluster.
func (e *Etcd) runs(ctx context.Context, bundle secrets.Value, node cluster.NodeAddress) (bool, error) {
	h, err := e.Machines.EtcdHealth(ctx, bundle, node.Address)
	if err == nil && h.Running && h.Leader == 0 {
		err = fault.New(fault.Unavailable, "ask "+node.Name+" for etcd", "its member has no leader")
	}
	return h.Running, err
}
