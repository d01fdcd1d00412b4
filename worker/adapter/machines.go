package adapter

import (
	"context"
	"io"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/internal/talos"
)

// Machines implements activities.Machines. It opens a connection for each call, because one must
// not be used after the node has rebooted.
type Machines struct{}

var _ activities.Machines = Machines{}

// Probe implements activities.Machines.
func (Machines) Probe(ctx context.Context, bundle secrets.Value, address string) (cluster.NodeProbe, error) {
	return talos.ProbeNode(ctx, talos.DialOptions{Bundle: bundle, Address: address})
}

// Bootstrap implements activities.Machines.
func (Machines) Bootstrap(ctx context.Context, bundle secrets.Value, address string) error {
	return onNode(ctx, bundle, address, func(n *talos.Node) error {
		_, err := n.Bootstrap(ctx)
		return err
	})
}

// onNode calls work with a connection to a node.
func onNode(ctx context.Context, bundle secrets.Value, address string, work func(*talos.Node) error) error {
	n, err := talos.Dial(ctx, talos.DialOptions{Bundle: bundle, Address: address})
	if err != nil {
		return err
	}
	err = work(n)
	if cerr := n.Close(); err == nil {
		err = cerr
	}
	return err
}

// Complete implements activities.Completer.
func (Machines) Complete(ctx context.Context, bundle secrets.Value, address string, whole func() (secrets.Value, error)) error {
	return onNode(ctx, bundle, address, func(n *talos.Node) error { return n.Complete(ctx, whole) })
}

// Facts implements activities.Machines.
func (Machines) Facts(ctx context.Context, bundle secrets.Value, address string) (cluster.NodeFacts, error) {
	return talos.ProbeFacts(ctx, talos.DialOptions{Bundle: bundle, Address: address})
}

// Config implements activities.Machines.
func (Machines) Config(ctx context.Context, bundle secrets.Value, address string) (secrets.Value, error) {
	return talos.ProbeConfig(ctx, talos.DialOptions{Bundle: bundle, Address: address})
}

// Encryption implements activities.Machines.
func (Machines) Encryption(ctx context.Context, bundle secrets.Value, address string) (map[string]bool, error) {
	return talos.ProbeEncryption(ctx, talos.DialOptions{Bundle: bundle, Address: address})
}

// Boot implements activities.Machines.
func (Machines) Boot(ctx context.Context, bundle secrets.Value, address string) (out cluster.NodeBoot, err error) {
	err = onNode(ctx, bundle, address, func(n *talos.Node) error {
		out, err = n.Boot(ctx)
		return err
	})
	return out, err
}

// Pull implements activities.Machines.
func (Machines) Pull(ctx context.Context, bundle secrets.Value, address, image string, space cluster.ImageSpace, progress func(string)) error {
	return onNode(ctx, bundle, address, func(n *talos.Node) error {
		return n.Pull(ctx, image, space, progress)
	})
}

// Install implements activities.Machines.
func (Machines) Install(ctx context.Context, bundle secrets.Value, address, image, bootID string, progress func(string)) (out cluster.Installation, err error) {
	err = onNode(ctx, bundle, address, func(n *talos.Node) error {
		out, err = n.Install(ctx, image, bootID, progress)
		return err
	})
	return out, err
}

// UpgradeWhole implements activities.Machines.
func (Machines) UpgradeWhole(ctx context.Context, bundle secrets.Value, address, image string) error {
	return onNode(ctx, bundle, address, func(n *talos.Node) error { return n.UpgradeWhole(ctx, image) })
}

// Reboot implements activities.Machines.
func (Machines) Reboot(ctx context.Context, bundle secrets.Value, address string, mode cluster.RebootMode) error {
	return onNode(ctx, bundle, address, func(n *talos.Node) error { return n.Reboot(ctx, mode) })
}

// Rollback implements activities.Machines.
func (Machines) Rollback(ctx context.Context, bundle secrets.Value, address string) error {
	return onNode(ctx, bundle, address, func(n *talos.Node) error { return n.Rollback(ctx) })
}

// Shutdown implements activities.Machines.
func (Machines) Shutdown(ctx context.Context, bundle secrets.Value, address string) error {
	return onNode(ctx, bundle, address, func(n *talos.Node) error { return n.Shutdown(ctx) })
}

// Apply implements activities.Machines.
func (Machines) Apply(ctx context.Context, bundle secrets.Value, address string, config secrets.Value, staged bool) error {
	return onNode(ctx, bundle, address, func(n *talos.Node) error { return n.Apply(ctx, config, staged) })
}

// Try implements activities.Machines.
func (Machines) Try(ctx context.Context, bundle secrets.Value, address string, config secrets.Value, back time.Duration) error {
	return onNode(ctx, bundle, address, func(n *talos.Node) error { return n.Try(ctx, config, back) })
}

// BootstrapManifests implements activities.Machines.
func (Machines) BootstrapManifests(ctx context.Context, bundle secrets.Value, address string) (out secrets.Value, err error) {
	err = onNode(ctx, bundle, address, func(n *talos.Node) error {
		out, err = n.BootstrapManifests(ctx)
		return err
	})
	return out, err
}

// EtcdHealth implements activities.Machines.
func (Machines) EtcdHealth(ctx context.Context, bundle secrets.Value, address string) (cluster.EtcdHealth, error) {
	return talos.ProbeEtcdHealth(ctx, talos.DialOptions{Bundle: bundle, Address: address})
}

// CallsFrom implements activities.Machines.
func (Machines) CallsFrom(address string) string { return talos.LocalAddressFor(address) }

// Forfeit implements activities.Machines.
func (Machines) Forfeit(ctx context.Context, bundle secrets.Value, address string) error {
	return onNode(ctx, bundle, address, func(n *talos.Node) error { return n.EtcdForfeit(ctx) })
}

// RemoveMember implements activities.Machines.
func (Machines) RemoveMember(ctx context.Context, bundle secrets.Value, address string, id uint64) error {
	return onNode(ctx, bundle, address, func(n *talos.Node) error {
		if err := n.EtcdRemove(ctx, id); !fault.Is(err, fault.NotFound) {
			return err
		}
		return nil
	})
}

// Leave implements activities.Machines.
func (Machines) Leave(ctx context.Context, bundle secrets.Value, address string) error {
	return onNode(ctx, bundle, address, func(n *talos.Node) error { return n.EtcdLeave(ctx) })
}

// Snapshot implements activities.Machines.
func (Machines) Snapshot(ctx context.Context, bundle secrets.Value, address string, to io.Writer) error {
	return onNode(ctx, bundle, address, func(n *talos.Node) error { return n.EtcdSnapshot(ctx, to) })
}

// Recover implements activities.Machines.
func (Machines) Recover(ctx context.Context, bundle secrets.Value, address string, from io.Reader) error {
	return onNode(ctx, bundle, address, func(n *talos.Node) error { return n.EtcdRecover(ctx, from) })
}
