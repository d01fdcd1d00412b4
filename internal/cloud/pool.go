package cloud

import (
	"context"
	"net/netip"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets"
)

// Pool is implemented by providers whose machines exist before they are requested (Capabilities.Pool). EnsureMachine takes one, without user
// data, and returns it under its own name as MachineCreating. DeleteMachine gives it back. A machine that does not answer counts as gone after
// a while, and only Reconcile still names it.
type Pool interface {
	// InstallMachine takes the next step towards MachineRunning, and returns what it waits for. That is empty when nothing is left to do, also for
	// a machine that is being deleted or gone. Errors: Invalid when Talos refuses the config or the installer, or the config needs a link
	// that the machine lacks.
	InstallMachine(ctx context.Context, req InstallRequest) (waits string, err error)
	// Reconcile follows the owner's machines to the addresses that their nodes report, by name, and takes the next step for those
	// whose deletion has begun. The result is complete only without an error. drain is nil where no pods count.
	Reconcile(ctx context.Context, owner Owner, addresses map[string]string, drain Drainer) (Reconciled, error)
	// CheckResets reads some members of a cluster, and returns what their reset would do. One that does not answer has no verdict, since it is
	// not reset either. DeleteMachine and Reconcile make the same check, and leave a machine dirty that fails it.
	CheckResets(ctx context.Context, of cluster.Ref, q ResetQuery) ([]cluster.ResetVerdict, error)
	// Faults reads the members of a cluster with some names. Each that answers has a key in the result, also if it has no fault.
	Faults(ctx context.Context, of cluster.Ref, nodes []string) (map[string][]live.MachineFault, error)
	// Claims returns what Recover needs of the owner's machines.
	Claims(ctx context.Context, owner Owner) ([]cluster.Claim, error)
	// Recover adds those of some copied claims that are lost, and frees the owner's members that are seen in maintenance mode. It sends
	// nothing to a machine. Safe to repeat.
	Recover(ctx context.Context, owner Owner, copied []cluster.Claim) error
}

// ResetQuery selects machines of a cluster.
type ResetQuery struct {
	// Nodes are names or machine ids. Groups stand for all their nodes.
	Nodes  []string `json:"nodes,omitempty"`
	Groups []string `json:"groups,omitempty"`
	// Deletion selects all machines, also dirty ones, for the deletion of the cluster.
	Deletion bool `json:"deletion,omitempty"`
}

// Drainer is asked before the reset of a machine that has counted as gone, and may have joined its cluster again. It returns why the reset
// has to wait, empty if it need not.
type Drainer func(ctx context.Context, m Machine) (waits string)

// Reconciled has the deleted machines that may still have the secrets of their cluster.
type Reconciled struct {
	// Releasing are about to be free. NotReset count as gone: they were silent for too long.
	Releasing, NotReset []Machine
	// Reset are the dirty ones that this call has asked to reset, so that their Nodes may go. One that is releasing is not drained again, and
	// needs the cordon of its Node if it outlasts a reset.
	Reset []Machine
}

// Target is what a machine of a pool has to run, and where.
type Target struct {
	Group string
	// Pinned has the contract, the version, the schematic and the installer of its group.
	Pinned cluster.Pinned
	// Subnet is the cluster's network, and Admins are its spec.network.adminCIDRs.
	Subnet netip.Prefix
	Admins []string
}

// InstallRequest names a machine that was taken.
type InstallRequest struct {
	Ref    MachineRef
	Target Target
	// AfterControlPlane holds its config back until a control plane answers with the certificate of the cluster.
	AfterControlPlane bool
	// Record stores the facts about the machine's node. It is called before the first Config.
	Record func(ctx context.Context, name string, node cluster.NodeRecord) error
	// Config renders its config. With held, the node joins neither Kubernetes nor etcd.
	Config func(ctx context.Context, name string, held bool) (secrets.Value, error)
	// MissingLink returns why a machine with some links must not get a config, empty if it may. mayRename says that it gets another system.
	MissingLink func(config secrets.Value, subnet netip.Prefix, links []live.Link, mayRename bool) (string, error)
}
