package starter

import (
	"context"
	"fmt"
	"time"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/remedy"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/workflows/api"
)

// pauseCluster pauses the running change or rotation of a cluster. Without one it records the pause, which the next one inherits.
func (a upgradeCommands) pauseCluster(ctx context.Context, name string, flags requestFlags) error {
	if err := validName(name); err != nil {
		return err
	}
	if err := flags.complete(); err != nil {
		return err
	}
	t, l, err := a.temporal.dialRun(ctx, name)
	if err != nil {
		return err
	}
	defer t.Close()
	if decidesPause(l) {
		if err := a.sendUpgradeRequest(ctx, name, api.SignalPause, "", flags); kindOf(err) != fault.NotFound {
			return err
		}
	}
	st, err := a.store.openStore(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = st.Close() }() // nothing is buffered
	if err := recordPause(ctx, st, name, cluster.Pause{Since: time.Now().UTC(), Reason: flags.reason, By: currentUser()}); err != nil {
		return err
	}
	// One that has begun meanwhile may have read the record before.
	if l, err = describe(ctx, t, name); err == nil && l != nil && l.Running && l.runsAs() == api.TypeApplyCluster {
		awaitInherited(ctx, t, name, flags.timeout) // until then it is not known to be a change
		l, err = describe(ctx, t, name)
	}
	if err != nil {
		return err
	}
	text := fmt.Sprintf("paused: the next change or rotation starts paused, until: %s", remedy.EndPause(name))
	if decidesPause(l) { // it refuses the request if it has inherited the pause
		if err := a.sendUpgradeRequest(ctx, name, api.SignalPause, "", flags); kindOf(err) != fault.NotFound && kindOf(err) != fault.Conflict {
			return err
		}
	} else if l != nil && l.Running && l.runsAs() != api.TypeApplyCluster { // a change that no worker has begun inherits it
		text = l.Type + " cannot be paused and continues; changes are " + text
	}
	if a.isJSON() {
		return a.printJSON(map[string]string{"cluster": name, "requestID": flags.id, "message": text})
	}
	fmt.Fprintf(a.out, "%s: %s\n", name, printable(text))
	return nil
}

// decidesPause reports whether a request for a pause goes to a run: a change or a rotation takes it, and a creation refuses it.
func decidesPause(l *lifecycle) bool {
	if l == nil || !l.Running {
		return false
	}
	return l.runsAs() == api.TypeRollingUpgrade || l.Type == api.TypeRotateSecrets || l.runsAs() == api.TypeProvisionCluster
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
