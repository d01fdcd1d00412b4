package ops

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/service/ops/groupview"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/workflows/api"
)

// NodeQuery names a node of a cluster.
type NodeQuery struct {
	Cluster string `json:"cluster"`
	Node    string `json:"node"`
}

func (r *NodeQuery) subject() Subject { return Subject{Cluster: r.Cluster} }

// NodeView is what Talos and Kubernetes say of a node now.
type NodeView struct {
	Cluster cluster.Ref `json:"cluster"`
	Name    string      `json:"name"`
	Group   string      `json:"group"`
	Address string      `json:"address,omitempty"`
	// Machine and Object are nil if they could not be read, and Unknown says why.
	Machine *live.MachineReport `json:"talos,omitempty"`
	Object  *live.NodeReport    `json:"kubernetes,omitempty"`
	Unknown []string            `json:"unknown,omitempty"`
	report.Warned
}

func (a reader) Node(ctx context.Context, r NodeQuery) (NodeView, error) {
	n, err := a.findNode(ctx, r)
	if err != nil {
		return NodeView{}, err
	}
	out := NodeView{Cluster: n.ref, Name: n.Name, Group: n.Group, Address: n.Address}
	machineErr := n.unreachable()
	var asking sync.WaitGroup
	if machineErr == nil {
		asking.Go(func() {
			var machine live.MachineReport
			if machine, machineErr = n.all.Machine(ctx, n.Address); machine.Version != "" { // a part may be missing
				out.Machine = &machine
			}
		})
	}
	object, err := n.all.Object(ctx, n.Name)
	if object.Name != "" { // only its events may be missing
		out.Object = &object
	}
	if asking.Wait(); machineErr != nil {
		out.Unknown = append(out.Unknown, "from Talos: "+machineErr.Error())
	}
	if fault.Is(err, fault.NotFound) {
		out.Unknown = append(out.Unknown, "from Kubernetes: the node has not registered")
	} else if err != nil {
		out.Unknown = append(out.Unknown, "from Kubernetes: "+err.Error())
	}
	return out, nil
}

// NodeVersions returns what the kubelets of a cluster have last reported.
func (s *Service) NodeVersions(ctx context.Context, name string) ([]live.NodeReport, error) {
	_, rec, err := runs.RecordOf(ctx, s.queue.Installation, name)
	if err != nil {
		return nil, err
	}
	all, err := s.queue.Installation.Nodes(ctx, rec)
	if err != nil {
		return nil, err
	}
	return all.Versions(ctx)
}

type foundNode struct {
	api.MemberStatus
	ref cluster.Ref
	all runs.Nodes
}

func (n foundNode) unreachable() error {
	if n.Address == "" {
		return fault.New(fault.NotYet, "reach node "+n.Name, "its machine has no address; see: %s", remedy.Status(n.ref.Name))
	}
	return nil
}

// keepMembers is how long the addresses of nodes are used again. Whoever follows a log asks every few seconds.
const keepMembers = 5 * time.Second

// findNode takes addresses only from the record and the groups, so a request cannot choose what is dialed. Control planes need no Temporal.
func (a reader) findNode(ctx context.Context, r NodeQuery) (foundNode, error) {
	_, rec, err := runs.RecordOf(ctx, a.in, r.Cluster)
	if err != nil {
		return foundNode{}, err
	}
	var members []api.MemberStatus
	for _, n := range rec.ControlPlanes {
		members = append(members, api.MemberStatus{Name: n.Name, Group: cluster.ControlPlaneGroup, Address: n.Address})
	}
	find := func() int {
		return slices.IndexFunc(members, func(m api.MemberStatus) bool { return m.Name == r.Node && r.Node != "" })
	}
	if find() < 0 {
		key := fmt.Sprint(rec.Ref.UID, time.Now().Truncate(keepMembers).Unix())
		members, err = a.queue.Members.Of(r.Cluster, key, func() ([]api.MemberStatus, error) { return a.members(ctx, rec) })
	}
	if find() < 0 {
		return foundNode{}, cmp.Or[error](err, fault.New(fault.NotFound, "find node "+fault.Clip(phrase.Printable(r.Node), 80),
			"cluster %s has no such node; see: %s", r.Cluster, remedy.Status(r.Cluster)))
	}
	all, err := a.in.Nodes(ctx, rec)
	return foundNode{members[find()], rec.Ref, all}, err
}

// members returns those of the groups that answer, and an error if another does not.
func (a reader) members(ctx context.Context, rec cluster.Record) (out []api.MemberStatus, err error) {
	t, err := a.in.Temporal(ctx)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, runs.QueryTimeout)
	defer cancel()
	for _, g := range groupview.NewGroupReader(a.queue).QueryGroups(ctx, t, runs.GroupsOf(rec.Ref.Name, rec)) {
		if g.Stale != "" {
			err = fault.New(fault.Unavailable, "find the nodes of group "+g.Name, "%s", g.Stale)
		}
		for _, m := range g.Members {
			m.Group = g.Group
			out = append(out, m.MemberStatus)
		}
	}
	return out, err
}
