package ops

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/process/connect"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/internal/service/ops/groupview"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/workflows/api"
)

// ResumeRequest retries all blocked workflows of a cluster, and ends its pause.
type ResumeRequest struct {
	ClusterRequest
	// Flag is one that the command was given, and that only an upgrade or a pause uses. It is refused without one.
	Flag string `json:"flag,omitempty"`
}

func (r *ResumeRequest) subject() Subject { return ofCluster(&r.ClusterRequest) }

// Resumed is what a ResumeRequest has reached.
type Resumed struct {
	// Paused are the groups that stay paused.
	Paused []string `json:"paused"`
	// RequestID is set if an upgrade has answered, with Upgrade.
	RequestID string `json:"requestID,omitempty"`
	// Told is the number of runs that were told to retry.
	Told int `json:"told"`
	// Unpaused says that the recorded pause has ended.
	Unpaused bool   `json:"unpaused,omitempty"`
	Upgrade  string `json:"upgrade,omitempty"`
	report.Warned
}

func (a operator) Resume(ctx context.Context, r ResumeRequest) (out Resumed, err error) {
	if err := r.complete(runs.RequestTimeout); err != nil {
		return out, err
	}
	st, err := runs.StoreOf(ctx, a.in)
	if err != nil {
		return out, err
	}
	rec, err := runs.ReadRecord(ctx, st, r.Cluster)
	if err != nil && !fault.Is(err, fault.NotFound) {
		return out, err
	}
	t, l, err := a.withRun(ctx, r.Cluster, r.Seen)
	if err != nil {
		return out, err
	}
	send := requester{a.queue, &out.Warned}
	if err := tellMisplaced(ctx, send, t, r.Cluster, rec); err != nil {
		return out, err
	}
	upgrading := l != nil && l.Running && l.RunsAs() == api.TypeRollingUpgrade
	if err := checkPauseOfCluster(ctx, r.Seen.Pause, t, r.Cluster, rec, upgrading); err != nil {
		return out, err
	}
	if rec.Pause.Active() {
		upgrading, out.Unpaused, err = endPause(ctx, send, t, st, r.ClusterRequest, l)
	} else if r.Flag != "" && !upgrading {
		err = report.BadRequest{Err: fmt.Errorf("--%s requires CLUSTER/GROUP or a running upgrade", r.Flag)}
	}
	if err == nil {
		err = a.retry(ctx, t, r.ClusterRequest, rec, upgrading, &out)
	}
	return out, err
}

// retry tells the workflows of a cluster to go on. Only an upgrade answers.
func (a operator) retry(ctx context.Context, t client.Client, r ClusterRequest, rec cluster.Record, upgrading bool, out *Resumed) (err error) {
	send := requester{a.queue, &out.Warned}
	if out.Told, out.Paused, err = resumeBlocked(ctx, send, t, r.Cluster, rec, upgrading); err != nil {
		return err
	}
	if upgrading {
		// Last, since a refusal of the upgrade is an error: it is neither paused nor blocked.
		req := api.UpgradeRequest{RequestID: r.ID, Reason: r.Reason, By: a.by}
		answer, err := requestUpgrade(ctx, send, t, r.Cluster, r.Seen.RunID, api.SignalResume, req, r.wait())
		if err != nil {
			return err
		}
		out.Told, out.Upgrade, out.RequestID = out.Told+1, answer.Message, r.ID
	}
	if !out.Unpaused && out.Told == 0 && len(out.Paused) == 0 {
		return fault.New(fault.NotFound, "resume cluster "+r.Cluster, "no operation is running")
	}
	return nil
}

// endPause ends the recorded pause of a cluster while no operation runs. It reports whether an upgrade has the pause instead, which then
// takes the request. While another operation runs, the request is meant for that one, and the pause stays.
func endPause(ctx context.Context, a requester, t client.Client, st *store.Store, r ClusterRequest, l *runs.Lifecycle) (upgrading, ended bool, err error) {
	name := r.Cluster
	if l == nil || !l.Running {
		if err = a.queue.RequireUpdatedWorkers(ctx, t); err == nil {
			ended, err = endRecordedPause(ctx, st, name, r.Seen.Pause)
		}
		if err != nil {
			return false, false, err
		}
		l, _ = runs.DescribeRun(ctx, t, name) // one that has begun meanwhile may have read the pause
	}
	switch {
	case l == nil || !l.Running:
	case l.RunsAs() == api.TypeRollingUpgrade:
		if paused := awaitInherited(ctx, t, name, r.wait()); paused || !ended {
			return true, false, nil
		}
	case !ended:
		a.warned.Tell("Changes stay paused while %s runs; afterwards run again: %s", l.Type, remedy.EndPause(name))
	}
	return false, ended, nil
}

// tellMisplaced names the runs that no signal makes continue. It fails if the operation of the cluster is a mistaken run.
func tellMisplaced(ctx context.Context, a requester, t client.Client, name string, rec cluster.Record) error {
	for _, s := range a.queue.MisplacedRuns(ctx, t, runs.IDsOf(name), append([]string{cluster.LifecycleID(name)}, rec.GroupWorkflows...)...) {
		if s.HasWrongQueue() && s.ID == cluster.LifecycleID(name) {
			return s.Err(fault.Unavailable, "resume cluster "+name)
		}
		a.warned.Tell("%s", phrase.Printable(s.Problem().String()))
	}
	return nil
}

// resumeBlocked tells the workflows of a cluster to retry, except a running upgrade. It returns how many
// there are, and the groups that stay paused.
func resumeBlocked(ctx context.Context, a requester, t client.Client, name string, rec cluster.Record, upgrading bool,
) (told int, paused []string, err error) {
	children, err := blockingWorkflows(ctx, t, name, rec)
	if err != nil {
		return 0, nil, err
	}
	var ids []string
	if !upgrading {
		ids = append(ids, cluster.LifecycleID(name))
	}
	paused = []string{}
	for _, g := range runs.GroupsOf(name, rec) {
		if _, memo, err := groupview.NewGroupReader(a.queue).Memo(ctx, t, g); err == nil && memo.Paused {
			paused = append(paused, g.String())
			continue
		}
		ids = append(ids, g.WorkflowID())
	}
	for _, id := range append(ids, children...) {
		err := t.SignalWorkflow(ctx, id, "", api.SignalResume, nil)
		switch {
		case err == nil:
			told++
		case !runs.Ended(err):
			return told, paused, connect.CLI.Fault("resume "+id, err)
		}
	}
	return told, paused, nil
}

// blockingWorkflows are the workflow ids for which the lifecycle run of a cluster waits: nodes of its upgrade, running
// image imports and releases, and those of other clusters with the same image. Work on a node may outlive an upgrade that was reset.
func blockingWorkflows(ctx context.Context, t client.Client, name string, rec cluster.Record) ([]string, error) {
	var out []string
	d, err := t.DescribeWorkflowExecution(ctx, cluster.LifecycleID(name), "")
	if err != nil && !runs.Ended(err) {
		return nil, connect.CLI.Fault("look for runs of cluster "+name, err)
	}
	for _, child := range d.GetPendingChildren() {
		if kind := child.GetWorkflowTypeName(); kind == api.TypeHoldImage || kind == api.TypeUpgradeNode {
			out = append(out, child.GetWorkflowId())
		}
	}
	imports := rec.Pinned.Image != "" && api.Running(d.GetWorkflowExecutionInfo().GetStatus())
	image := "/" + rec.Pinned.Image + "-" + rec.Spec.Cloud.Zone
	all, err := runs.ListRunning(ctx, t, "WorkflowType IN ('"+api.TypeHoldImage+"', '"+api.TypeUpgradeNode+"')")
	for _, e := range all {
		id := e.GetExecution().GetWorkflowId()
		if (imports && strings.HasSuffix(id, image) || strings.HasPrefix(id, cluster.NodeWorkID(name, ""))) && !slices.Contains(out, id) {
			out = append(out, id)
		}
	}
	return out, connect.CLI.Fault("look for imports of the image, and work on nodes", err)
}
