package cloud

import (
	"context"
	"net/netip"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
)

// Pool is implemented by providers whose machines exist before they are requested (Capabilities.Pool). EnsureMachine takes one, without user
// data, and returns it under its own name as MachineCreating. DeleteMachine gives it back. A machine that does not answer counts as gone after
// a while, and stays in ListMachines as MachineUnreturned.
type Pool interface {
	// InstallMachine takes the next step towards MachineRunning, and returns what it waits for. That is empty when nothing is left to do, also for
	// a machine that is being deleted. Errors: NotFound.
	InstallMachine(ctx context.Context, req InstallRequest) (waits string, err error)
	// Reconcile follows the owner's machines to the addresses that their nodes report, by name, and resets unreturned ones that answer.
	// It returns the names of those that it has reset.
	Reconcile(ctx context.Context, owner Owner, addresses map[string]string) (reset []string, err error)
}

// Target is what a machine of a pool has to run, and where.
type Target struct {
	// Pinned has the contract, the version, the schematic and the installer of its group.
	Pinned cluster.Pinned
	// Subnet is the cluster's network.
	Subnet netip.Prefix
}

// InstallRequest names a machine that was taken.
type InstallRequest struct {
	Ref    MachineRef
	Target Target
	// Record stores the facts about the machine's node. It is called before the first Config.
	Record func(ctx context.Context, name string, node cluster.NodeRecord) error
	// Config renders its config. With held, the node joins neither Kubernetes nor etcd.
	Config func(ctx context.Context, name string, held bool) (secrets.Value, error)
}
