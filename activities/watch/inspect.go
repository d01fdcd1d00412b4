package watch

import (
	"context"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/cloudact"
	"github.com/ichor-project/ichor/activities/reach"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// InspectGroupInput has the state of a node group as its workflow knows it.
type InspectGroupInput struct {
	Cloud cluster.Cloud   `json:"cloud"`
	Owner cloud.Owner     `json:"owner"`
	Kube  wire.KubeTarget `json:"kube"`
	// Known are the members with a machine, sorted by id. Only ID, CloudID, Name and
	// NodeReady are used, and the addresses if they are set.
	Known []wire.MemberFact `json:"known"`
	// Account is the first account of an owner without a record, if known.
	Account string `json:"account,omitempty"`
	Models  Models `json:"models,omitzero"`
}

// InspectGroupResult lists the differences from the known state.
type InspectGroupResult struct {
	// Missing are ids of members whose machine is proven absent: it is not in a complete list,
	// and reading it returns NotFound.
	Missing []string `json:"missing,omitempty"`
	// Stopped are ids of members whose machine is not running.
	Stopped []string `json:"stopped,omitempty"`
	// Reported are the members of whose machines the cloud has more to say. Those that are not stopped are judged by their nodes.
	Reported []ReportedState `json:"reported,omitempty"`
	// NotReady are ids of members that were ready and whose node is not ready or absent.
	NotReady []string `json:"notReady,omitempty"`
	// Moved are the members whose addresses differ from the known ones.
	Moved []cluster.NodeAddress `json:"moved,omitempty"`
	// Unseen is the reason why the nodes could not be read; NotReady is empty then.
	Unseen string `json:"unseen,omitempty"`
	// Duplicates are machines with a member's id that are not its machine. EnsureMachine
	// without Create deletes them; DeleteMachine with the member's id would delete its own
	// machine, too.
	Duplicates []cloud.MachineRef `json:"duplicates,omitempty"`
	// Unknown are machines with the group's tags and an id that no known member has.
	Unknown []cloud.Machine `json:"unknown,omitempty"`
	// Observed are the smallest resources of the group's ready nodes.
	Observed *Observed `json:"observed,omitempty"`
}

// ReportedState is the state of a member's machine, with the cloud's own words for it.
type ReportedState struct {
	ID    string             `json:"id"`
	State cloud.MachineState `json:"state"`
	Note  string             `json:"note"`
}

// Agrees reports whether the machines and their nodes were read, and are as known.
func (r InspectGroupResult) Agrees() bool {
	return r.Unseen == "" && len(r.Missing)+len(r.Stopped)+len(r.Reported)+len(r.NotReady)+len(r.Moved)+len(r.Duplicates)+len(r.Unknown) == 0
}

// InspectGroup compares the known members of a node group with the cloud and with Kubernetes,
// once. It changes nothing but what ReconcilePool and cloud.Retagger do, and the recorded addresses of control planes.
// When the Kubernetes API cannot be read, the result has the reason
// and the differences from the cloud. Errors: those of the cloud; Unauthorized when machines are
// missing and the account may be another one than the cluster's.
func (w *Watch) InspectGroup(ctx context.Context, in InspectGroupInput) (InspectGroupResult, error) {
	defer attempt.Heartbeat(ctx, "comparing the group with the cloud")()
	return w.inspect(ctx, in)
}

func (w *Watch) inspect(ctx context.Context, in InspectGroupInput) (InspectGroupResult, error) {
	var out InspectGroupResult
	p, account, err := w.Clouds.Open(ctx, in.Cloud)
	if err != nil {
		return out, err
	}
	if owner := in.Owner; p.Capabilities().Pool {
		if owner.Group == cluster.ControlPlaneGroup {
			owner.Group = "" // for the machines of groups that are gone
		}
		w.Kube.ReconcilePool(ctx, p, owner)
	}
	machines, err := p.ListMachines(ctx, in.Owner)
	if err != nil {
		return out, err
	}
	running := make([]wire.MemberFact, 0, len(in.Known))
	for _, f := range in.Known {
		at := slices.IndexFunc(machines, func(m cloud.Machine) bool { return m.Ref.ID == f.ID && m.Ref.Cloud == f.CloudID })
		if at < 0 {
			gone, _, err := absent(ctx, p, in.Owner, f)
			if err != nil {
				return InspectGroupResult{}, err
			}
			if gone {
				out.Missing = append(out.Missing, f.ID)
			}
			continue
		}
		known := cluster.NodeAddress{MachineID: f.ID, Name: f.Name, Address: f.Public, Private: f.Private}
		out.Moved = append(out.Moved, cloud.Moved([]cluster.NodeAddress{known}, machines[at:at+1])...)
		if out.noteState(machines[at]) {
			f.ProviderID, f.State = machines[at].ProviderID, machines[at].State
			running = append(running, f)
		}
	}
	if len(out.Missing) > 0 {
		if err := (activities.Accounts{Store: w.Kube.Store, Known: in.Account}).Prove(ctx, in.Owner.Cluster, p, account); err != nil {
			return InspectGroupResult{}, err
		}
	}
	if in.Owner.Group == cluster.ControlPlaneGroup {
		if err := reach.RecordMoved(ctx, w.Kube.Store, in.Owner.Cluster, out.Moved); err != nil {
			return InspectGroupResult{}, err
		}
	}
	out.Duplicates, out.Unknown = unmatched(machines, in.Known, out.Missing)
	if out.NotReady, out.Observed, err = w.checkNodes(ctx, in.Kube, running, in.Models); err != nil {
		out.Unseen = err.Error()
	}
	if r, ok := p.(cloud.Retagger); ok {
		ctx, cancel := context.WithTimeout(ctx, attempt.FactsTimeout) // the next comparison goes on
		defer cancel()
		r.Retag(ctx, in.Owner)
	}
	return out, nil
}

// noteState adds the state of a member's machine, and reports whether that may run.
func (r *InspectGroupResult) noteState(m cloud.Machine) (mayRun bool) {
	switch m.State {
	case cloud.MachineRunning:
		return true
	case cloud.MachineCreating: // the next comparison decides
	case cloud.MachineStopped, cloud.MachineDeleting:
		if r.Stopped = append(r.Stopped, m.Ref.ID); m.Note != "" {
			r.Reported = append(r.Reported, ReportedState{m.Ref.ID, cloud.MachineStopped, m.Note})
		}
	case cloud.MachineFailed, cloud.MachineUnknown:
		r.Reported = append(r.Reported, ReportedState{m.Ref.ID, m.State, m.Reported()})
		return true
	}
	return false
}

// unmatched returns the machines of the group that are no known member's machine. A machine with
// the id of a member whose own machine is gone is no duplicate, since it may be the remaining one.
func unmatched(machines []cloud.Machine, known []wire.MemberFact, missing []string) (duplicates []cloud.MachineRef, unknown []cloud.Machine) {
	for _, m := range machines {
		at := slices.IndexFunc(known, func(f wire.MemberFact) bool { return f.ID == m.Ref.ID })
		switch {
		case at < 0:
			unknown = append(unknown, m)
		case known[at].CloudID == m.Ref.Cloud, slices.Contains(missing, m.Ref.ID):
		default:
			duplicates = append(duplicates, m.Ref)
		}
	}
	slices.SortFunc(duplicates, func(a, b cloud.MachineRef) int { return strings.Compare(a.ID+a.Cloud, b.ID+b.Cloud) })
	return duplicates, unknown
}

// checkNodes returns which members were ready and are not, and the smallest resources of the nodes
// that are.
func (w *Watch) checkNodes(
	ctx context.Context, target wire.KubeTarget, facts []wire.MemberFact, models Models,
) (notReady []string, observed *Observed, err error) {
	if target.None || len(facts) == 0 {
		for _, f := range facts {
			if f.State == cloud.MachineFailed { // no node says that it works
				notReady = append(notReady, f.ID)
			}
		}
		return notReady, nil, nil
	}
	api, err := w.Kube.Open(ctx, target)
	if err != nil {
		return nil, nil, err
	}
	nodes, err := w.listNodes(ctx, target, api, facts)
	if err != nil {
		return nil, nil, err
	}
	for _, f := range facts {
		ready := false
		at := slices.IndexFunc(nodes, func(n live.KubeNode) bool { return n.Name == f.Name })
		if at >= 0 {
			ready, _ = joined(nodes[at], f.ProviderID)
		}
		if ready {
			observed = models.least(observed, f.ID, nodes[at])
		} else if f.NodeReady {
			notReady = append(notReady, f.ID)
		}
	}
	return notReady, observed, nil
}

// least returns the smaller of o and the resources of a member's node, for each resource. A node that is no model,
// or has not reported its resources, is ignored. GPUs are left out, since their device plugin reports them
// late.
func (m Models) least(o *Observed, member string, n live.KubeNode) *Observed {
	flavor := n.Labels[cloudact.FlavorLabel] // the group does not know that of an adopted or resized machine
	other := slices.Contains(m.Except, member) || m.Flavor != "" && flavor != "" && flavor != m.Flavor
	if other || n.Capacity.MemoryBytes == 0 || n.Allocatable.MemoryBytes == 0 {
		return o
	}
	if o == nil {
		o = &Observed{Capacity: n.Capacity, Allocatable: n.Allocatable}
	}
	return &Observed{Capacity: leastOf(o.Capacity, n.Capacity), Allocatable: leastOf(o.Allocatable, n.Allocatable), SizeDigest: m.SizeDigest}
}

func leastOf(a, b cluster.NodeResources) cluster.NodeResources {
	return cluster.NodeResources{
		MilliCPU: min(a.MilliCPU, b.MilliCPU), MemoryBytes: min(a.MemoryBytes, b.MemoryBytes),
		StorageBytes: min(a.StorageBytes, b.StorageBytes), Pods: min(a.Pods, b.Pods),
	}
}
