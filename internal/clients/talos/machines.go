package talos

import (
	"context"
	"io"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets"
)

// Machines is the client of the machine API of all nodes. Its methods take the PKI bundle of a cluster and the address of a node,
// as Dial does, and have the errors of Dial, too. Each opens its own connection, because one must not be used after the node has rebooted.
type Machines struct{}

// onNode calls work with a connection to a node.
func onNode(ctx context.Context, bundle secrets.Value, address string, work func(*Node) error) error {
	n, err := Dial(ctx, bundle, address)
	if err != nil {
		return err
	}
	return closeAfter(n, work(n))
}

// askNode is onNode for work with a result.
func askNode[T any](ctx context.Context, bundle secrets.Value, address string, work func(*Node) (T, error)) (out T, err error) {
	err = onNode(ctx, bundle, address, func(n *Node) error {
		out, err = work(n)
		return err
	})
	return out, err
}

// closeAfter ends a connection and keeps the error that matters.
func closeAfter(n *Node, err error) error {
	closeErr := n.Close()
	if err != nil {
		return err
	}
	return closeErr
}

// Probe looks once. A node in maintenance mode is a state, not an error.
// Errors: Unavailable when the node does not answer, Unauthorized when it
// belongs to another cluster.
func (Machines) Probe(ctx context.Context, bundle secrets.Value, address string) (live.NodeProbe, error) {
	n, err := Dial(ctx, bundle, address)
	if fault.Is(err, fault.NotYet) {
		return live.NodeProbe{Maintenance: true}, nil
	} else if err != nil {
		return live.NodeProbe{}, err
	}
	var out live.NodeProbe
	out.Version, err = n.Version(ctx)
	if fault.Is(err, fault.Unavailable) {
		if why := n.refusal(ctx); why != "" {
			err = fault.New(fault.Unauthorized, "dial machine API", "%s refuses our certificate: %s", n.address, why)
		}
	}
	if err == nil {
		var s MachineStatus
		s, err = n.MachineStatus(ctx)
		out.Stage, out.Ready, out.Unmet = s.Stage, s.Ready, s.Unmet
	}
	return out, closeAfter(n, err)
}

// Bootstrap starts a new etcd cluster on a node. If it has one, that is success. See Node.Bootstrap.
func (Machines) Bootstrap(ctx context.Context, bundle secrets.Value, address string) error {
	return onNode(ctx, bundle, address, func(n *Node) error {
		_, err := n.Bootstrap(ctx)
		return err
	})
}

// Complete calls Node.Complete.
func (Machines) Complete(ctx context.Context, bundle secrets.Value, address string, whole func() (secrets.Value, error)) error {
	return onNode(ctx, bundle, address, func(n *Node) error { return n.Complete(ctx, whole) })
}

// Boot calls Node.Boot.
func (Machines) Boot(ctx context.Context, bundle secrets.Value, address string) (live.NodeBoot, error) {
	return askNode(ctx, bundle, address, func(n *Node) (live.NodeBoot, error) { return n.Boot(ctx) })
}

// Pull calls Node.Pull.
func (Machines) Pull(ctx context.Context, bundle secrets.Value, address, image string, space live.ImageSpace, progress func(string)) error {
	return onNode(ctx, bundle, address, func(n *Node) error {
		return n.Pull(ctx, image, space, progress)
	})
}

// Install calls Node.Install.
func (Machines) Install(ctx context.Context, bundle secrets.Value, address, image, bootID string, progress func(string)) (live.Installation, error) {
	return askNode(ctx, bundle, address, func(n *Node) (live.Installation, error) { return n.Install(ctx, image, bootID, progress) })
}

// UpgradeWhole calls Node.UpgradeWhole.
func (Machines) UpgradeWhole(ctx context.Context, bundle secrets.Value, address, image string) error {
	return onNode(ctx, bundle, address, func(n *Node) error { return n.UpgradeWhole(ctx, image) })
}

// Reboot calls Node.Reboot.
func (Machines) Reboot(ctx context.Context, bundle secrets.Value, address string, mode live.RebootMode) error {
	return onNode(ctx, bundle, address, func(n *Node) error { return n.Reboot(ctx, mode) })
}

// Rollback calls Node.Rollback.
func (Machines) Rollback(ctx context.Context, bundle secrets.Value, address string) error {
	return onNode(ctx, bundle, address, func(n *Node) error { return n.Rollback(ctx) })
}

// Shutdown calls Node.Shutdown.
func (Machines) Shutdown(ctx context.Context, bundle secrets.Value, address string) error {
	return onNode(ctx, bundle, address, func(n *Node) error { return n.Shutdown(ctx) })
}

// Apply calls Node.Apply.
func (Machines) Apply(ctx context.Context, bundle secrets.Value, address string, config secrets.Value, staged bool) error {
	return onNode(ctx, bundle, address, func(n *Node) error { return n.Apply(ctx, config, staged) })
}

// Try calls Node.Try.
func (Machines) Try(ctx context.Context, bundle secrets.Value, address string, config secrets.Value, back time.Duration) error {
	return onNode(ctx, bundle, address, func(n *Node) error { return n.Try(ctx, config, back) })
}

// BootstrapManifests calls Node.BootstrapManifests.
func (Machines) BootstrapManifests(ctx context.Context, bundle secrets.Value, address string) (secrets.Value, error) {
	return askNode(ctx, bundle, address, func(n *Node) (secrets.Value, error) { return n.BootstrapManifests(ctx) })
}

// Forfeit calls Node.EtcdForfeit.
func (Machines) Forfeit(ctx context.Context, bundle secrets.Value, address string) error {
	return onNode(ctx, bundle, address, func(n *Node) error { return n.EtcdForfeit(ctx) })
}

// RemoveMember is Node.EtcdRemove, for which a member that is gone already is success.
func (Machines) RemoveMember(ctx context.Context, bundle secrets.Value, address string, id uint64) error {
	return onNode(ctx, bundle, address, func(n *Node) error {
		if err := n.EtcdRemove(ctx, id); !fault.Is(err, fault.NotFound) {
			return err
		}
		return nil
	})
}

// DisarmAlarms calls Node.EtcdDisarm.
func (Machines) DisarmAlarms(ctx context.Context, bundle secrets.Value, address string) error {
	return onNode(ctx, bundle, address, func(n *Node) error { return n.EtcdDisarm(ctx) })
}

// Leave calls Node.EtcdLeave.
func (Machines) Leave(ctx context.Context, bundle secrets.Value, address string) error {
	return onNode(ctx, bundle, address, func(n *Node) error { return n.EtcdLeave(ctx) })
}

// Snapshot calls Node.EtcdSnapshot.
func (Machines) Snapshot(ctx context.Context, bundle secrets.Value, address string, to io.Writer) error {
	return onNode(ctx, bundle, address, func(n *Node) error { return n.EtcdSnapshot(ctx, to) })
}

// Recover calls Node.EtcdRecover.
func (Machines) Recover(ctx context.Context, bundle secrets.Value, address string, from io.Reader) error {
	return onNode(ctx, bundle, address, func(n *Node) error { return n.EtcdRecover(ctx, from) })
}

// EtcdHealth asks one node once. It asks the node's own member only
// and answers below quorum too: Leader is 0 then, and nothing else
// is known, since Talos refuses lists of members and alarms without a leader. A learner has neither list. Errors
// as of Probe; NotYet in maintenance mode; Invalid when another server runs in place of etcd.
func (Machines) EtcdHealth(ctx context.Context, bundle secrets.Value, address string) (live.EtcdHealth, error) {
	return askNode(ctx, bundle, address, func(n *Node) (live.EtcdHealth, error) { return n.EtcdHealth(ctx) })
}

// KubeletSigned calls Node.KubeletSigned.
func (Machines) KubeletSigned(ctx context.Context, bundle secrets.Value, address string) (bool, error) {
	return askNode(ctx, bundle, address, func(n *Node) (bool, error) { return n.KubeletSigned(ctx, bundle) })
}
