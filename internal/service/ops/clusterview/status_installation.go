package clusterview

import (
	"context"
	"path"
	"slices"

	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
)

// unmanaged returns why an installation does not look after a cluster, of which it lacks some groups. barred says that only a person ends that.
func unmanaged(ctx context.Context, q *runs.TaskQueue, t client.Client, rec cluster.Record, lost []string) (p report.Problem, barred bool, err error) {
	p, owner := WithoutWorkflows(lost), rec.Temporal
	standing := cluster.Undecided
	if owner.ID != "" {
		own, err := q.NamespaceID(ctx, t)
		if err != nil {
			return p, false, err
		}
		if standing = owner.Ownership(own); standing == cluster.Barred {
			p.What, p.Do = owner.Refusal(rec.Ref.Name, own)
			p.What += ", so this installation neither backs it up, nor scales or repairs it"
			return p, true, nil
		}
	}
	if (standing != cluster.Manages || owner.Restart) && slices.Contains(lost, cluster.ControlPlaneGroup) {
		p.What += ". Backups have stopped, too"
	}
	return p, false, nil
}

// queryInstallation finds out why groups do not run.
func queryInstallation(ctx context.Context, q *runs.TaskQueue, t client.Client, s *ClusterStatus) {
	if len(s.lost) == 0 && !s.record.Temporal.Outdated || !s.Phase.Managed() {
		return
	}
	var err error
	if s.unmanaged, s.barred, err = unmanaged(ctx, q, t, s.record, s.lost); err != nil {
		s.Unknown = append(s.Unknown, err.Error())
	}
}

// Unmanaged returns the problem of a cluster that the installation does not look after, or nil. It needs no worker.
func Unmanaged(ctx context.Context, q *runs.TaskQueue, t client.Client, rec cluster.Record) (*report.Problem, error) {
	var lost []string
	for _, g := range runs.GroupsOf(rec.Ref.Name, rec) {
		if !runs.IsRunning(ctx, t, g) {
			lost = append(lost, path.Base(g.WorkflowID()))
		}
	}
	if len(lost) == 0 && !rec.Temporal.Outdated {
		return nil, nil
	}
	p, barred, err := unmanaged(ctx, q, t, rec, lost)
	if err != nil || barred {
		return &p, err
	}
	if isLockedOutWithoutGroups(rec, lost) {
		p.What, p.Do = plan.LockOut(rec)
		return &p, nil
	}
	if l, err := runs.DescribeRun(ctx, t, rec.Ref.Name); err != nil || rec.Phase != cluster.PhaseReady || l != nil && l.Running {
		return nil, err
	}
	return &p, nil
}
