package nodegroup

import (
	"slices"
	"time"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/health"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// announcement publishes what people should know about the group.
type announcement struct {
	*group
	publishing bool
}

// publish publishes the notices of the group if there are others than before. The loop does not wait for that. A run that ends
// meanwhile leaves it to the next one.
func (a *announcement) publish(ctx workflow.Context) {
	if a.publishing {
		return
	}
	var now []cluster.Notice
	if hasProblem(a.group) || !a.state.Conditions.AllTrue() { // the status of a large group is not made for nothing
		now = api.GroupNotices(a.status(), a.state.Notices, workflow.Now(ctx))
	}
	var ids []string
	for _, n := range now {
		ids = append(ids, n.ID)
	}
	slices.Sort(ids)
	same, stopped := slices.Equal(ids, slices.Sorted(slices.Values(a.state.Notices))), a.state.Backups
	news := (stopped != nil) != a.state.BackupNoticeSent
	if same && !news || !runbook.Announces(ctx) {
		return
	}
	a.publishing = true
	workflow.GoNamed(ctx, "notices", func(ctx workflow.Context) {
		taken := same || runbook.Announce(ctx, a.update(now))
		if taken {
			a.state.Notices = ids
		}
		if news {
			if runbook.Announce(ctx, a.backupsUpdate(stopped)) {
				a.state.BackupNoticeSent = stopped != nil
			} else {
				taken = false
			}
		}
		if !taken {
			_ = runbook.AwaitRepublishing(ctx) // the loop publishes what is true then
		}
		a.publishing, a.dirty = false, true
	})
}

// noteConditions records when the conditions of the group change. The status of a large group is not made while nothing can be wrong.
func (a *announcement) noteConditions(now time.Time) {
	s := &a.state
	if a.in.Role == cluster.RoleWorker && len(s.Conditions) > 0 && s.Conditions.AllTrue() && !hasProblem(a.group) && len(s.Unknown) == 0 &&
		s.Same(health.Observations{Opened: s.Opened}) {
		return
	}
	s.Conditions = health.OfGroup(a.status().Observed(s.Notices, now)).ByType().Following(s.Conditions, now)
}

// backupsUpdate tells that the cluster is not backed up any more, or that it is again. It has the subject of BackupCluster, which
// may have told the same.
func (a *announcement) backupsUpdate(stopped *cluster.StoppedBackups) plan.NoticesUpdate {
	u := plan.NoticesUpdate{Cluster: a.in.Cluster.Name, Subject: api.SubjectBackups, Keeps: api.NoticeBackupsRefused}
	if stopped != nil {
		u.Notices = []cluster.Notice{api.BackupsNotice(remedy.Temporal{}, u.Cluster, *stopped)}
	}
	return u
}

// end publishes that nothing more is wrong with a group that is deleted, unless people know that.
func (a *announcement) end(ctx workflow.Context) error {
	if err := workflow.Await(ctx, func() bool { return !a.publishing }); err != nil {
		return err
	}
	if len(a.state.Notices) > 0 {
		runbook.Announce(ctx, a.update(nil))
	}
	return nil
}

func (a *announcement) update(notices []cluster.Notice) plan.NoticesUpdate {
	return plan.NoticesUpdate{Cluster: a.in.Cluster.Name, Subject: "group " + a.in.Group, Notices: notices, Receivers: a.state.Receivers}
}

// hasProblem reports whether a group has something to watch closely. A condition that it lacks still gets its alert.
func hasProblem(g *group) bool {
	return g.Blocked != "" || g.state.Backoff != nil || !g.state.Silent.IsZero() || len(g.state.Etcd)+len(g.state.Leaderless)+len(g.state.Faults) > 0 ||
		len(g.waits.Causes())+len(g.state.Notices) > 0 || hasDatabaseProblem(g) || g.state.LockedOut ||
		!g.state.Database.WentBack.IsZero() || !g.state.Database.CAExpires.IsZero() || len(g.state.Database.Risks) > 0 ||
		slices.ContainsFunc(g.state.Members, func(m *api.Member) bool {
			return m.Phase == api.MemberFailed || !m.NotReady.IsZero() || m.CloudNote != ""
		})
}
