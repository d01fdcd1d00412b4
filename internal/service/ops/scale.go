package ops

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/process/connect"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/workflows/api"
)

// GroupRequest is a request for a node group, CLUSTER/GROUP.
type GroupRequest struct {
	Request
	Group string `json:"group"`
}

func (r *GroupRequest) subject() Subject { return ofGroup(r.Group, &r.Request) }

// ScaleRequest has exactly one of To, By and Delete.
type ScaleRequest struct {
	GroupRequest
	To *int `json:"to,omitempty"`
	By int  `json:"by,omitempty"`
	// Delete has names of nodes, provider IDs or machine ids.
	Delete []string `json:"delete,omitzero"`
	// Force skips the drain.
	Force bool `json:"force,omitempty"`
	// Lose names the local volumes of the nodes in Delete that may be lost.
	Lose []string `json:"lose,omitempty"`
}

func (r *ScaleRequest) subject() Subject {
	to := ""
	if r.To != nil {
		to = fmt.Sprint("to ", *r.To)
	}
	return ofGroup(r.Group, &r.Request, to, Part("by", r.By), Part("delete", strings.Join(r.Delete, " ")), partIf("force", r.Force),
		Part("lose", strings.Join(r.Lose, " ")))
}

// GroupReply is the answer of a node group.
type GroupReply struct {
	api.ScaleResult
	report.Warned
}

// Operation is the name of the request at the group; empty unless it asks for exactly one thing.
func (r ScaleRequest) Operation() string {
	return map[[3]bool]string{
		{true, false, false}: api.SignalSetTarget, {false, true, false}: api.SignalIncreaseSize, {false, false, true}: api.SignalDeleteNodes,
	}[[3]bool{r.To != nil, r.By != 0, r.Delete != nil}]
}

func (a operator) Scale(ctx context.Context, r ScaleRequest) (GroupReply, error) {
	var wrong string
	switch {
	case r.To != nil && *r.To < 0:
		wrong = "--to must not be negative"
	case r.By < 0:
		wrong = "--by only adds machines"
	case slices.ContainsFunc(r.Delete, func(n string) bool { return strings.TrimSpace(n) == "" }):
		wrong = "--delete names an empty node"
	case r.Operation() == "":
		wrong = "give exactly one of --to, --by and --delete"
	case r.Force && r.By != 0:
		wrong = "--force cannot be combined with --by, which deletes nothing"
	case len(r.Lose) > 0 && r.Delete == nil:
		wrong = "--lose needs --delete, which names the nodes"
	default:
		req := api.ScaleRequest{Target: r.To, Delta: r.By, Nodes: r.Delete, Force: r.Force, Lose: r.Lose}
		if r.To != nil && r.Seen.Target != nil && *r.To >= *r.Seen.Target { // the group may grow beyond that size after checkGroup
			req.Drain = &cluster.DrainRequest{DeleteLocalVolumes: new(false)}
		}
		return a.askGroup(ctx, r.GroupRequest, r.Operation(), req)
	}
	return GroupReply{}, report.BadRequest{Err: errors.New(wrong)}
}

func (a operator) PauseGroup(ctx context.Context, r GroupRequest) (GroupReply, error) {
	return a.askGroup(ctx, r, api.SignalPause, api.ScaleRequest{})
}

func (a operator) ResumeGroup(ctx context.Context, r GroupRequest) (GroupReply, error) {
	return a.askGroup(ctx, r, api.SignalResume, api.ScaleRequest{})
}

// askGroup completes a request, sends it to a group and waits for the answer.
func (a operator) askGroup(ctx context.Context, r GroupRequest, op string, req api.ScaleRequest) (out GroupReply, err error) {
	g, err := runs.ParseGroup(r.Group)
	if err = cmp.Or(err, r.complete(runs.RequestTimeout)); err != nil {
		return out, err
	}
	if err := a.checkUID(ctx, g.Cluster, r.Seen); err != nil {
		return out, err
	}
	req.RequestID, req.Origin, req.Reason, req.By = r.ID, api.OriginPerson, r.Reason, a.by
	if req.Cluster, err = groupOwner(a.meant(ctx, g.Cluster, &out.Warned), req.Nodes); err != nil {
		return out, err
	}
	if r.Seen.UID != "" {
		req.Cluster = cluster.Ref{Name: g.Cluster, UID: r.Seen.UID}
	}
	t, err := a.in.Temporal(ctx)
	if err != nil {
		return out, err
	}
	if err := checkGroup(ctx, t, g, r.Request); err != nil {
		return out, err
	}
	out.ScaleResult, err = requester{a.queue, &out.Warned}.request(ctx, t, g, op, req, r.wait())
	if err == nil && out.Accepted && req.Cluster.UID != "" && (op == api.SignalPause || op == api.SignalResume) {
		a.recordPause(ctx, t, g, req, op == api.SignalPause, &out.Warned)
	}
	return out, err
}

// recordPause stores the pause of a group, or its end, for the day on which Temporal loses it. A worker would, but up to a minute later.
func (a operator) recordPause(ctx context.Context, t client.Client, g runs.GroupName, req api.ScaleRequest, paused bool, w *report.Warned) {
	var pause *cluster.Pause
	if paused {
		pause = &cluster.Pause{Since: time.Now().UTC(), Reason: req.Reason, By: req.By}
	}
	st, err := runs.StoreOf(ctx, a.in)
	if err == nil {
		err = a.queue.RequireUpdatedWorkers(ctx, t)
	}
	if err == nil {
		_, _, err = st.ChangeRecord(ctx, req.Cluster, func(rec *cluster.Record) { rec.Temporal.SetPaused(g.WorkflowID(), pause) })
	}
	if err != nil {
		w.Fail("the store does not know of it yet: %v", err)
	}
}

// checkGroup refuses a request if the group's target or pause is not the one that was seen. A repetition passes, since it gets the first answer.
// The group does not check this again, so a change in the moment between the query and the request is not noticed.
func checkGroup(ctx context.Context, t client.Client, g runs.GroupName, r Request) error {
	if r.Seen.Target == nil && r.Seen.Pause == nil {
		return nil
	}
	s, err := runs.GroupOf(ctx, t, g.WorkflowID())
	switch {
	case runs.Ended(err):
		return g.NotRunning()
	case err != nil:
		return connect.CLI.Fault("ask group "+g.String(), err)
	}
	for _, answered := range s.Requests {
		if answered.RequestID == r.ID {
			return nil
		}
	}
	if r.Seen.Target != nil && s.Target != *r.Seen.Target {
		return changedMeanwhile(g.Cluster, "the target of group %s has changed from %d to %d", g.Group, *r.Seen.Target, s.Target)
	}
	return checkSeenPause(r.Seen.Pause, g.Cluster, s.Paused)
}

// groupOwner returns the cluster with its uid in the store, so that the request cannot reach a group of another
// cluster with the same name. Without a record, as for clusters that Ichor did not create, and with a store that
// cannot be read, the request is sent without the uid. Errors: Conflict for a released cluster, and if one of the nodes to delete
// has the name of an earlier one, since the request may be a repetition.
func groupOwner(rec cluster.Record, nodes []string) (cluster.Ref, error) {
	if rec.Phase == cluster.PhaseDeleted {
		return cluster.Ref{}, nil
	}
	for _, node := range nodes {
		if n := rec.Nodes[path.Base(node)]; n.Reused { // its provider ID ends with its name
			return rec.Ref, cmp.Or[error](runs.RefuseReleased(rec), fault.New(fault.Conflict, "delete "+node,
				"an earlier node had this name, too; nothing was deleted. To delete the latest one, pass its machine id: --delete %s", n.MachineID))
		}
	}
	return rec.Ref, runs.RefuseReleased(rec)
}
