package clusterview

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/process/connect"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/internal/service/ops/groupview"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/workflows/api"
)

// readAll adds all that problems are found in, except the source. The status, the list and the console's first page share it. The backups are
// read beside the rest, so that they take no more time.
func (s *ClusterStatus) readAll(ctx context.Context, q *runs.TaskQueue, t client.Client, st *store.Store, foreign []string) {
	backups := stateOf(s.Cluster.Name, s.record)
	var reading sync.WaitGroup
	reading.Go(func() {
		backups.readBackups(ctx, q.Installation, st, backups.record)
		backups.queryBackups(ctx, t, q.Installation.Payloads())
	})
	s.query(ctx, q, t, st, foreign)
	queryInstallation(ctx, q, t, s)
	s.queryUnmet(ctx, q, t)
	s.QueryWork(ctx, t, q.Installation.Payloads())
	s.readTypos(ctx, q, st)
	reading.Wait()
	s.Backup, s.BackupAttempts, s.loss, s.Unknown = backups.Backup, backups.BackupAttempts, backups.loss, append(s.Unknown, backups.Unknown...)
}

// readStore is readAll while Temporal is away.
func (s *ClusterStatus) readStore(ctx context.Context, q *runs.TaskQueue, st *store.Store, away error) {
	s.Unknown, s.unasked = append(s.Unknown, away.Error()), true
	s.readBackups(ctx, q.Installation, st, s.record)
	s.readTypos(ctx, q, st)
}

// query adds the last operation and the groups. foreign are workflow ids of runs on other task queues, of any cluster.
func (s *ClusterStatus) query(ctx context.Context, q *runs.TaskQueue, t client.Client, st *store.Store, foreign []string) {
	name := s.Cluster.Name
	l, err := runs.DescribeRun(ctx, t, name)
	if err != nil {
		s.Unknown, s.unasked = append(s.Unknown, err.Error()), true
		return
	}
	unlocked := l == nil || !l.Running
	if unlocked && l != nil {
		readRecordAfter(ctx, st, *l, s)
		if err := l.ReadEnd(ctx, t, name); err != nil {
			s.Unknown = append(s.Unknown, err.Error())
		}
	}
	s.Lifecycle, s.unlocked = l, unlocked
	groups := s.record.GroupWorkflows
	if !s.Phase.Managed() {
		groups = nil // they have ended
	}
	foreign = slices.DeleteFunc(slices.Clone(foreign), func(id string) bool {
		return runs.ClusterOfID(id) != name && (unlocked || !strings.HasPrefix(id, "image/"))
	})
	s.misplaced = q.MisplacedOf(ctx, t, slices.Concat(foreign, groups, []string{cluster.LifecycleID(name)}))
	groups = slices.DeleteFunc(slices.Clone(groups), s.misplaced.Has)
	// The cluster may have its workers on another task queue than that of this command.
	servedThere := l != nil && l.Queue != q.Name() && !runs.IsIdle(ctx, t, l.Queue)
	if !servedThere {
		s.Workers = runs.NoWorkers(ctx, t, q.Name())
	}
	if s.Workers != "" {
		s.unasked = true
		s.addMemos(ctx, q, t, groups)
		queryNodeWork(ctx, t, s)
		return
	}
	if l != nil && (servedThere || l.Queue == q.Name()) && !l.ChangedNothing && !l.Older && (l.Running || !s.brief) &&
		!s.misplaced.Has(cluster.LifecycleID(name)) {
		s.queryRun(ctx, t, *l)
	}
	s.queryGroups(ctx, q, t, groups)
	s.addRepairs(ctx, t)
	s.querySteps(ctx, t)
	queryNodeWork(ctx, t, s)
}

// recentEnd is for how long the end of a run may be later than the read of its record: a list takes some time, and clocks differ.
const recentEnd = 10 * time.Minute

// readRecordAfter reads the record again, since a run may have changed it and ended after the first read. A brief state trusts the clocks.
func readRecordAfter(ctx context.Context, st *store.Store, l runs.Lifecycle, s *ClusterStatus) {
	if s.brief && time.Since(l.Ended) > recentEnd {
		return
	}
	if rec, _, err := st.Record(ctx, s.Cluster.Name); err == nil {
		now := stateOf(s.Cluster.Name, rec)
		now.Owner, now.Unknown, now.brief, now.cli = s.Owner, s.Unknown, s.brief, s.cli
		*s = now
	}
}

// queryRun adds the progress of the last run, and the status of a running upgrade.
func (s *ClusterStatus) queryRun(ctx context.Context, t client.Client, l runs.Lifecycle) {
	p, err := runs.ProgressOf(ctx, t, s.Cluster.Name, l.RunID)
	if err == nil {
		s.Progress = &p
		if s.Phase == "" { // the run has not written its record yet
			s.Cluster, s.Phase, s.unlocked = p.Cluster, p.Phase, false
		}
	} else {
		s.Unknown = append(s.Unknown, err.Error())
	}
	if l.RunsAs() != api.TypeRollingUpgrade || !l.Running || p.Kind == api.TypeApplyCluster { // which has not begun its upgrade yet
		return
	}
	u, err := runs.UpgradeOf(ctx, t, s.Cluster.Name, "")
	if err != nil {
		s.Unknown = append(s.Unknown, err.Error())
		return
	}
	s.Upgrade = &u
}

// queryGroups adds the groups with these workflow ids.
func (s *ClusterStatus) queryGroups(ctx context.Context, q *runs.TaskQueue, t client.Client, ids []string) {
	groups := make([]api.GroupStatus, len(ids))
	errs, unlisted := make([]error, len(ids)), make([]int, len(ids))
	var wg sync.WaitGroup
	for i, id := range ids {
		wg.Go(func() {
			if s.brief {
				if g, n, ok := s.restingGroup(ctx, q, t, id); ok {
					groups[i], unlisted[i] = g, n
					return
				}
			}
			groups[i], errs[i] = runs.GroupOf(ctx, t, id)
			groupview.AddLastRead(ctx, &q.Monitors, t, q.Installation.Payloads(), s.cli, id, &groups[i])
			if g := groups[i]; errs[i] != nil || g.Group != cluster.ControlPlaneGroup || len(g.Members) > 0 {
				return
			}
			// A group writes its memo once the cloud has listed its machines. Only an answer after that counts.
			if _, _, err := groupview.NewGroupReader(q).Memo(ctx, t, runs.GroupName{Cluster: s.Cluster.Name, Group: cluster.ControlPlaneGroup}); err == nil {
				groups[i], errs[i] = runs.GroupOf(ctx, t, id)
				s.listed = true
			}
		})
	}
	wg.Wait()
	for i, err := range errs {
		switch {
		case err == nil:
			s.Groups, s.unlisted = append(s.Groups, groups[i]), s.unlisted+unlisted[i]
		case runs.Ended(err):
			s.addLost(ids[i])
		default:
			s.Unknown = append(s.Unknown, fmt.Sprintf("group %s: %v", ids[i], connect.Message(err)))
		}
	}
}

func (s *ClusterStatus) addLost(id string) {
	s.Unknown = append(s.Unknown, fmt.Sprintf("group %s: Temporal has no such workflow", id))
	s.lost = append(s.lost, path.Base(id))
}

// addMemos adds the saved targets of the groups, for times without a worker. A memo counts nodes as ready that once were.
func (s *ClusterStatus) addMemos(ctx context.Context, q *runs.TaskQueue, t client.Client, ids []string) {
	for _, g := range runs.GroupsOf(s.Cluster.Name, cluster.Record{GroupWorkflows: ids}) {
		if !runs.IsRunning(ctx, t, g) {
			s.addLost(g.WorkflowID())
		} else if v, err := groupview.NewGroupReader(q).GroupFromMemo(ctx, t, g); err == nil {
			s.Unknown = append(s.Unknown, fmt.Sprintf("group %s: the state of its nodes; its last saved target is %d", g.Group, v.Target))
		}
	}
}
