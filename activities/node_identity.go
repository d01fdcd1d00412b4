package activities

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets"
)

// Addresses can move between machines, and all nodes of a cluster accept the same certificates. So only its host name says which
// node answers. Every config of Ichor sets it, also the first document alone.

// ReadFacts reads the state of one node, and never returns that of another. A machine in maintenance mode has no name, and takes no
// call with a certificate of the cluster. Errors: Unavailable, with the reason Unidentified, when the node at the address has another
// name or none yet; those of Machines.Facts.
func ReadFacts(ctx context.Context, m Machines, bundle secrets.Value, t wire.UpgradeTarget) (live.NodeFacts, error) {
	ctx, cancel := attempt.Within(ctx, attempt.FactsTimeout)
	defer cancel()
	f, err := m.Facts(ctx, bundle, t.Node.Address)
	if err != nil || f.Stage == StageMaintenance || f.Hostname == t.Node.Name {
		return f, err
	}
	return live.NodeFacts{}, Unidentified(t.Node, f.Hostname)
}

// Identify returns nil when a node may be changed through its address, for callers that need no facts. Errors: those of ReadFacts.
func Identify(ctx context.Context, m Machines, bundle secrets.Value, node cluster.NodeAddress) error {
	_, err := ReadFacts(ctx, m, bundle, wire.UpgradeTarget{Node: node})
	return err
}

// generatedHostname begins the name that Talos gives a node until its config has set one.
const generatedHostname = "talos-"

// Unidentified is Unavailable, since the node that is meant has not answered: whether it runs is as unknown as after silence.
func Unidentified(want cluster.NodeAddress, hostname string) error {
	op := "identify " + want.Name
	err := fault.New(fault.Unavailable, op, "%s answers at %s, the address of %s; check the address reservations of both machines",
		hostname, want.Address, want.Name)
	// People name machines and clusters after Talos, too.
	if hostname == "" || strings.HasPrefix(hostname, generatedHostname) && !strings.HasPrefix(want.Name, generatedHostname) {
		err = fault.New(fault.Unavailable, op, "the node at %s does not have its host name yet (%q)", want.Address, hostname)
	}
	err.Reason = fault.Unidentified
	return err
}

// ControlPlanes converts the control planes of a record.
func ControlPlanes(nodes []cluster.NodeAddress) []wire.UpgradeTarget {
	out := make([]wire.UpgradeTarget, len(nodes))
	for i, n := range nodes {
		out[i] = wire.UpgradeTarget{Node: n, Group: cluster.ControlPlaneGroup, Role: cluster.RoleControlPlane}
	}
	return out
}

// NodeNames returns the names of targets, sorted.
func NodeNames(targets []wire.UpgradeTarget) []string {
	out := make([]string, 0, len(targets))
	for _, t := range targets {
		out = append(out, t.Node.Name)
	}
	slices.Sort(out)
	return out
}

// StageMaintenance is the stage, as Talos names it, of a node that waits for a config.
const StageMaintenance = "maintenance"

// TagOf returns the tag of an image, or the argument if it has none.
func TagOf(image string) string { return cmp.Or(cluster.ImageTag(image), image) }
