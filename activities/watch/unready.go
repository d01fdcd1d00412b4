package watch

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/temporalact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan/repairplan"
)

// FindUnreadyInput names a cluster and, if one is under way, the replacement of a node.
type FindUnreadyInput struct {
	Ref cluster.Ref `json:"ref"`
	// Group and Machine are those of the member that is being replaced, and By names the new one.
	Group   string `json:"group,omitempty"`
	Machine string `json:"machine,omitempty"`
	By      string `json:"by,omitempty"`
}

// FindUnreadyResult has the nodes that are not ready.
type FindUnreadyResult struct {
	repairplan.RepairView
	// Ended says why no node is repaired any more: the cluster is being deleted, or another one has its name.
	Ended string `json:"ended,omitempty"`
	// Pool says that the cluster has its machines from one.
	Pool bool `json:"pool,omitempty"`
}

// FindUnreadyNodes returns the nodes of a cluster that have been ready and are not, with everything that speaks against
// their repair. It reads only. Errors: Unavailable when the record or Temporal cannot be read.
func (w *Watch) FindUnreadyNodes(ctx context.Context, in FindUnreadyInput) (FindUnreadyResult, error) {
	defer attempt.Heartbeat(ctx, "reading the state of the nodes")()
	out := FindUnreadyResult{RepairView: repairplan.RepairView{Cluster: in.Ref.Name}}
	rec, _, err := activities.ReadRecord(ctx, w.Kube.Store, in.Ref)
	switch {
	case fault.Is(err, fault.NotFound, fault.Conflict):
		out.Ended = err.Error()
		return out, nil
	case err != nil:
		return out, err
	case rec.Phase != cluster.PhaseReady:
		out.Ended = "the cluster is " + string(rec.Phase)
		return out, nil
	}
	if _, out.Busy, err = w.Runs.Holder(ctx, cluster.LifecycleID(rec.Ref.Name)); err != nil {
		return out, err
	}
	out.Pool = rec.Spec.Cloud.HasPool()
	w.askHolder(ctx, &out.RepairView)
	if in.Machine != "" { // read before the groups, which do not have it any more once it is gone
		out.Replacement = w.replacement(ctx, in)
	}
	states := make([]*activities.GroupState, len(rec.GroupWorkflows))
	err = attempt.Each(rec.GroupWorkflows, func(i int, id string) error {
		s, err := w.States.GroupState(ctx, rec.Ref, groupNameOf(id))
		if err == nil {
			states[i] = &s
		}
		return ctx.Err() // nothing happens to the nodes of a group without an answer
	})
	if err != nil {
		return out, err
	}
	nodes, unseen := w.Kube.NodeObjects(ctx, rec.Ref)
	if unseen == "" && len(nodes) == 0 {
		unseen = "the Kubernetes API lists no nodes"
	}
	planes := planesOf(rec, states)
	if out.Unknown = cmp.Or(unseen, w.apiDoubts(ctx, rec, planes)); out.Unknown != "" {
		return out, ctx.Err()
	}
	for i, id := range rec.GroupWorkflows {
		if states[i] == nil {
			out.Silent = append(out.Silent, groupNameOf(id))
			continue
		}
		out.Groups = append(out.Groups, w.repairGroup(rec, groupNameOf(id), *states[i], nodes, mayHaveGoneBack(rec, planes)))
	}
	if err := w.findVolumes(ctx, rec, out.Groups); err != nil {
		out.Groups, out.Silent, out.Unknown = nil, nil, err.Error()
	}
	return out, ctx.Err()
}

// findVolumes adds the local volumes of the nodes that are not ready, except in groups that may lose them.
func (w *Watch) findVolumes(ctx context.Context, rec cluster.Record, groups []repairplan.RepairGroup) error {
	var nodes []activities.CheckedNode
	var replaced []string
	for _, g := range groups {
		for _, n := range g.NotReady {
			if n.Gone { // and so are its volumes
				continue
			}
			if !g.Reboots {
				replaced = append(replaced, n.Name)
			}
			if !rec.DrainOf(g.Name).DeleteLocalVolumes {
				nodes = append(nodes, activities.CheckedNode{Name: n.Name, Group: g.Name, Silent: true, Joined: true})
			}
		}
	}
	claims, err := w.Kube.Data().LocalVolumes(ctx, wire.KubeTarget{Ref: rec.Ref}, nodes)
	refused, _ := w.Kube.Resets.Refusals(ctx, rec.Ref, replaced) // the request for the replacement checks again
	for _, g := range groups {
		for i, n := range g.NotReady {
			if refused[n.Name] != "" { // it is left to a person, whom ichor replace tells more
				n.Volumes = cmp.Or(n.Volumes, "its machine")
			}
			g.NotReady[i].Volumes = cmp.Or(repairplan.DescribeClaims(claims[n.Name]), n.Volumes)
			g.NotReady[i].Lose = strings.Join(live.LossNames(claims[n.Name]), " ")
		}
	}
	return err
}

// askHolder finds out whether the operation that holds the lock only waits.
func (w *Watch) askHolder(ctx context.Context, v *repairplan.RepairView) {
	if v.Busy == "" || w.OnlyWaits == nil {
		return
	}
	if waits, replaces, spared := w.OnlyWaits(ctx, cluster.LifecycleID(v.Cluster)); waits {
		v.Busy, v.Waiting, v.Replaces, v.Changed = "", v.Busy, replaces, spared
	}
}

// groupNameOf returns the group of a workflow id.
func groupNameOf(id string) string { return id[strings.LastIndex(id, "/")+1:] }

// replacement returns how far a replacement is; nil if that is not known.
func (w *Watch) replacement(ctx context.Context, in FindUnreadyInput) *repairplan.RepairProgress {
	p, err := w.Replacements.Progress(ctx, temporalact.ReplaceInput{Ref: in.Ref, Group: in.Group, Machine: in.Machine, By: in.By})
	if err != nil {
		return nil
	}
	return &repairplan.RepairProgress{Gone: p.Done, By: p.By, Draining: p.Draining, Failed: p.Failed}
}

// repairGroup compares the members of a group that have been ready with the Node objects. lossy says that a missing one may have been
// lost with its volumes.
func (w *Watch) repairGroup(
	rec cluster.Record, name string, state activities.GroupState, nodes map[string]live.KubeNode, lossy bool,
) repairplan.RepairGroup {
	after, on := cluster.RepairAfter(rec.RepairOf(name))
	g := repairplan.RepairGroup{Name: name, ControlPlanes: name == cluster.ControlPlaneGroup, After: cmp.Or(after, w.Timing.Repair), Manual: !on}
	g.Reboots = rec.RepairOf(name) == cluster.RepairReboot
	switch {
	case state.Paused != "":
		g.Held = "is paused"
	case state.Blocked != "":
		g.Held = "is blocked"
	}
	for _, m := range withRecorded(rec, name, state.Members) {
		if !m.IsReady() && !m.Lost || m.Surge || m.Kept {
			continue
		}
		g.Size++
		n, exists := nodes[m.Name]
		if exists && n.Ready {
			continue
		}
		down := repairplan.RepairNode{ID: m.ID, Name: m.Name, Address: m.Address, Private: m.Private, Off: m.Stopped && !m.Lost, Gone: m.Lost}
		down.Starts = down.Off && !catalog.Of(rec.Spec.Cloud).NoPowerControl
		if (m.Survivor && rec.Survivors.Since.IsZero() || lossy && !exists) && !m.Lost && !rec.DrainOf(name).DeleteLocalVolumes {
			down.Volumes = repairplan.UnlistedClaims
		}
		down.Held = heldBecause(rec, n, m.Leased, down.Off)
		g.NotReady = append(g.NotReady, down)
	}
	return g
}

// withRecorded adds to the members of a group the recorded control planes that it is short of: they were lost while it did not run.
func withRecorded(rec cluster.Record, group string, members []activities.GroupMember) []activities.GroupMember {
	if group != cluster.ControlPlaneGroup || len(members) >= len(rec.ControlPlanes) {
		return members
	}
	for _, n := range rec.ControlPlanes {
		if !slices.ContainsFunc(members, func(m activities.GroupMember) bool { return m.ID == n.MachineID }) {
			members = append(members, activities.GroupMember{ID: n.MachineID, Name: n.Name, Phase: "ready", Address: n.Address, Private: n.Private})
		}
	}
	return members
}

// heldBecause returns why repair leaves a node alone, if it does. leased is the workflow that holds its lease.
func heldBecause(rec cluster.Record, n live.KubeNode, leased string, stopped bool) string {
	switch {
	case leased != "" && leased != cluster.RepairID(rec.Ref.Name):
		return leased + " is changing it"
	case hasTaint(n, cluster.AutoscalerTaint):
		return "the Cluster Autoscaler is removing it"
	case n.Cordoned:
		return "it is cordoned, so it may be under manual maintenance"
	case stopped && rec.Pause.Active() && !rec.Pause.OfHalt():
		return "the cluster is paused, so it may have been stopped on purpose"
	}
	return ""
}

func hasTaint(n live.KubeNode, key string) bool {
	for _, t := range n.Taints {
		if t.Key == key {
			return true
		}
	}
	return false
}
