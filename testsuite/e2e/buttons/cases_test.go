//go:build systems

package buttons

import (
	"slices"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/workflows/api"
)

// cases presses buttons where a history is most out of date, in the life of two clusters with the same name.
func (w *world) cases() {
	w.ready()
	w.wantWell()
	creation, firstGroup := w.latest(lifecycleID), w.latest(groupID)
	w.step("a creation is reset and cancelled", func() { w.resetAndCancel(creation) })

	w.Edit(func(s *cluster.Spec) { s.Talos.Version = e2e.NewTalos })
	w.ichor("upgrade", name, "--talos", e2e.NewTalos)
	w.step("a creation is reset after an upgrade", func() { w.resetCreation(creation) })
	w.step("a group is started with its first input", func() { w.startOldGroup(firstGroup) })
	w.step("a group with old requests is reset", w.resetGroup)

	w.gone()
	deletion := w.latest(lifecycleID)
	w.step("a creation is started on a wrong task queue", func() { w.createAstray(creation) })

	w.ready()
	w.step("a creation of a former cluster is reset", func() { w.resetCreation(creation) })
	w.step("a deletion of a former cluster is reset and started", func() {
		w.unchanged(func() {
			w.wantConflict(w.reset(deletion, w.laterTask(deletion)))
			w.wantConflict(w.startAfter(deletion, api.TaskQueue))
		})
	})
	w.gone()
	w.wantWell()
}

// unchanged requires that the cloud has the same resources afterwards, and has had no other machine.
func (w *world) unchanged(do func()) {
	w.T.Helper()
	ids := func() (all []string) {
		for _, r := range w.Account().Resources {
			all = append(all, r.Kind+" "+r.ID)
		}
		return all
	}
	lives, before := w.lives(), ids()
	do()
	w.settle()
	w.wantWell()
	w.wantMachines(lives, 0, nil)
	if now := ids(); !slices.Equal(now, before) {
		w.T.Errorf("the cloud had %v, and has %v", before, now)
	}
}

func (w *world) wantConflict(r run) {
	w.T.Helper()
	if kind := w.wantFailure(r); kind != fault.Conflict {
		w.T.Errorf("%s has failed as %q, want a conflict", r.id, kind)
	}
}

// resetAndCancel must not roll back a cluster that is ready. No worker runs until both requests are there.
func (w *world) resetAndCancel(creation run) {
	w.unchanged(func() {
		w.StopWorker()
		next := w.reset(creation, w.taskAfter(creation, "BootstrapEtcd"))
		w.must(w.cancel(next))
		w.startWorker()
		w.wantConflict(next)
		w.correct(w.wantTrue(true, false), nil)
	})
}

// resetGroup must not apply old requests again. Afterwards the group makes machines with new names.
func (w *world) resetGroup() {
	w.scale("1")
	w.scale("2")
	old, before := w.latest(groupID), w.lives()
	for _, task := range []int64{w.firstTask(old), w.laterTask(old)} {
		w.unchanged(func() { w.awaitEnd(w.reset(old, task)) })
	}
	w.scale("3")
	w.wantMachines(before, 1, nil)
}

// resetCreation must create no image and no network.
func (w *world) resetCreation(creation run) {
	w.unchanged(func() {
		w.wantConflict(w.reset(creation, w.taskAfter(creation, "FreezeVersions")))
		w.correct(w.wantTrue(true, false), nil)
	})
}

// startOldGroup starts a group with the image from before the upgrade. Its next machine must have that of the record.
func (w *world) startOldGroup(first run) {
	w.unchanged(func() {
		w.must(w.terminate(w.latest(groupID)))
		w.wantNamed("the group was terminated", group)
		w.startAfter(first, api.TaskQueue)
	})
	w.scale("2")
	w.WantVersions(name, e2e.NewTalos, e2e.OldKubernetes)
	w.correct(w.wantTrue(true, false), nil)
}

// createAstray holds the lock of the cluster with a run that no worker begins.
func (w *world) createAstray(creation run) {
	stray := w.startAfter(creation, wrongQueue)
	w.Ichor(e2e.Conflict, []string{wrongQueue}, "provision", "-f", w.Path)
	w.endAstray(stray)
	w.WantEmpty()
}
