package ops

import (
	"context"
	"fmt"
	"time"

	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/workflows/api"
)

// Pause pauses the running change or rotation of a cluster. Without one it records the pause, which the next one inherits.
func (a operator) Pause(ctx context.Context, r ClusterRequest) (out Reply, err error) {
	if err := r.check(); err != nil {
		return out, err
	}
	t, l, err := a.withRun(ctx, r.Cluster, r.Seen)
	if err != nil {
		return out, err
	}
	if decidesPause(l) {
		if err := a.sendUpgradeRequest(ctx, api.SignalPause, NodeRequest{ClusterRequest: r}, &out); report.KindOf(err) != fault.NotFound {
			return out, err
		}
		if err := checkSeenRun(r.Seen, r.Cluster, nil); err != nil {
			return out, err
		}
	}
	st, err := runs.StoreOf(ctx, a.in)
	if err == nil {
		err = a.queue.RequireUpdatedWorkers(ctx, t)
	}
	if err != nil {
		return out, err
	}
	if err := recordPause(ctx, st, r.Cluster, cluster.Pause{Since: time.Now().UTC(), Reason: r.Reason, By: a.by}); err != nil {
		return out, err
	}
	err = a.passPause(ctx, t, r, &out)
	return out, err
}

// passPause tells a run of a pause that was just recorded: one that has begun meanwhile may have read the record before.
func (a operator) passPause(ctx context.Context, t client.Client, r ClusterRequest, out *Reply) error {
	name := r.Cluster
	l, err := runs.DescribeRun(ctx, t, name)
	if err == nil && l != nil && l.Running && l.RunsAs() == api.TypeApplyCluster {
		awaitInherited(ctx, t, name, r.wait()) // until then it is not known to be a change
		l, err = runs.DescribeRun(ctx, t, name)
	}
	if err != nil {
		return err
	}
	text := fmt.Sprintf("paused: the next change or rotation starts paused, until: %s", remedy.EndPause(name))
	if decidesPause(l) { // it refuses the request if it has inherited the pause
		r.Seen = report.Seen{}
		err := a.sendUpgradeRequest(ctx, api.SignalPause, NodeRequest{ClusterRequest: r}, out)
		if report.KindOf(err) != fault.NotFound && report.KindOf(err) != fault.Conflict {
			return err
		}
	} else if l != nil && l.Running && l.RunsAs() != api.TypeApplyCluster { // a change that no worker has begun inherits it
		text = l.Type + " cannot be paused and continues; changes are " + text
	}
	out.Cluster, out.RequestID, out.Message = name, r.ID, text
	return nil
}

// decidesPause reports whether a request for a pause goes to a run: a change or a rotation takes it, and a creation refuses it.
func decidesPause(l *runs.Lifecycle) bool {
	if l == nil || !l.Running {
		return false
	}
	return l.RunsAs() == api.TypeRollingUpgrade || l.Type == api.TypeRotateSecrets || l.RunsAs() == api.TypeProvisionCluster
}

// recordPause adds a pause to the record of a ready cluster, unless a person has paused it. It follows the last one, whatever the clocks say.
func recordPause(ctx context.Context, st *store.Store, name string, pause cluster.Pause) error {
	for attempt := 1; ; attempt++ {
		rec, rev, err := st.Record(ctx, name)
		switch {
		case err != nil:
			return err
		case rec.Phase == cluster.PhaseDeleted:
			return fault.New(fault.NotFound, "pause cluster "+name, "it is deleted")
		case rec.Phase != cluster.PhaseReady:
			return fault.New(fault.Conflict, "pause cluster "+name, "it is %s, and only the changes of a ready cluster can be paused", rec.Phase)
		case rec.Pause.Active() && !rec.Pause.OfHalt():
			return nil
		case !pause.Follows(rec.Pause):
			pause.Since = rec.Pause.Since.Add(time.Nanosecond)
		}
		rec.Pause, rec.UpdatedAt = pause, rec.UpdatedAt.Add(time.Nanosecond) // the time orders a record and its copies
		if _, err = st.PutRecord(ctx, rec, rev); !fault.Is(err, fault.Conflict) || attempt == maxRecordWrites {
			return err
		}
	}
}

// endRecordedPause ends a pause that no running upgrade has. It reports whether there was one.
func endRecordedPause(ctx context.Context, st *store.Store, name string, seen *report.SeenPause) (bool, error) {
	for attempt := 1; ; attempt++ {
		rec, rev, err := st.Record(ctx, name)
		if err != nil || !rec.Pause.Active() {
			return false, err
		}
		if err := checkPauseOfRecord(seen, name, rec); err != nil {
			return false, err
		}
		rec.Pause.Ended, rec.UpdatedAt = true, rec.UpdatedAt.Add(time.Nanosecond) // the time orders a record and its copies
		if _, err = st.PutRecord(ctx, rec, rev); !fault.Is(err, fault.Conflict) || attempt == maxRecordWrites {
			return err == nil, err
		}
	}
}

// maxRecordWrites limits the attempts to write a record that workers write, too.
const maxRecordWrites = 8

// awaitInherited waits until a change that has just begun has read the record, and reports whether it is paused. The request that follows
// reports errors.
func awaitInherited(ctx context.Context, t client.Client, name string, wait time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	for {
		if s, err := runs.UpgradeOf(ctx, t, name, ""); err == nil && (s.Paused || s.Cluster.UID != "") {
			return s.Paused
		}
		if l, err := runs.DescribeRun(ctx, t, name); err != nil || l == nil || !l.Running || !runs.Sleep(ctx, runs.PollEvery) {
			return false
		}
	}
}
