package lives

import (
	"context"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.temporal.io/sdk/client"
	sdk "go.temporal.io/sdk/worker"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

// downgrade kills the worker, and leaves the runs of a release without markers: the groups, of which batch is paused, and perhaps an upgrade.
func (l *life) downgrade(upgrading bool) {
	synctest.Wait()
	l.worker.Kill()
	older := l.temporal.StartWorker(l.options, func(c client.Client, _ context.Context) sdk.Worker {
		w := sdk.New(c, api.TaskQueue, sdk.Options{DeadlockDetectionTimeout: time.Hour, LocalActivityWorkerOnly: true})
		for _, kind := range []string{api.TypeScaleNodeGroup, api.TypeRollingUpgrade} {
			w.RegisterWorkflowWithOptions(func(ctx workflow.Context) error {
				paused := workflow.GetInfo(ctx).WorkflowExecution.ID == cluster.GroupID(demo, batch)
				if err := workflow.UpsertMemo(ctx, map[string]any{api.MemoState: api.GroupMemo{Paused: paused}}); err != nil {
					return err
				}
				return workflow.Await(ctx, func() bool { return false })
			}, workflow.RegisterOptions{Name: kind})
		}
		return w
	})
	start := func(id, kind string) {
		_, err := l.client.ExecuteWorkflow(l.t.Context(), client.StartWorkflowOptions{ID: id, TaskQueue: api.TaskQueue}, kind)
		l.must(err)
	}
	for _, id := range l.record().GroupWorkflows {
		l.must(l.client.TerminateWorkflow(l.t.Context(), id, "", "an older one takes its place"))
		start(id, api.TypeScaleNodeGroup)
	}
	if upgrading {
		start(cluster.LifecycleID(demo), api.TypeRollingUpgrade)
	}
	synctest.Wait()
	older.Kill()
	l.forecast = nil
}

func TestRunsOfOlderReleases(t *testing.T) {
	const repairIsOff = "repair is off, since"
	f := file{planes: 1, max: 3, batch: true}
	afterCreation(t, "two workers heal the groups, and repair waits for an apply", f, func(l *life) {
		l.ichor("scale", demo+"/"+workers, "--to", "3", "--wait")
		since, node := len(l.world.Events()), l.names(workers)[0]
		l.downgrade(false)
		l.startWorker()
		l.startWorker()
		time.Sleep(healing)
		if l.wantManaged(); l.workerGroup().Target != 3 || l.isPaused(workers) || !l.isPaused(batch) {
			l.t.Fatalf("the groups have changed:\n%s", l.run("status", demo).out)
		}
		l.dies(node, l.world.Kill)
		time.Sleep(2 * time.Hour)
		l.wantNoneOf(since, world.Created, world.Deleted, world.Rebooted)
		l.says(repairIsOff, "status", demo)

		l.ichor("replace", demo, node)
		advice.Follow(l.t, answersYes(l.person("status", demo)), repairIsOff, remedy.ApplyEdited(remedy.File))
		node = l.names(workers)[0]
		l.dies(node, l.world.Kill)
		l.await("it is repaired", func() bool { return !l.exists(node) })
	})

	afterCreation(t, "an operation holds up its cluster until a person ends it", f, func(l *life) {
		since, lock := len(l.world.Events()), cluster.LifecycleID(demo)
		l.downgrade(true)
		runs := len(l.temporal.Runs())
		l.startWorker()
		time.Sleep(2 * time.Hour)
		for _, r := range l.temporal.Runs()[runs:] {
			if r.ID == lock || slices.Contains(l.record().GroupWorkflows, r.ID) {
				l.t.Fatalf("%s was started", r.ID)
			}
		}
		way := remedy.Terminate(remedy.Temporal{}, lock)
		for _, command := range []string{"apply -f - --yes", "cancel demo", "pause demo", "resume demo", "delete demo --yes"} {
			if a := l.run(strings.Fields(command)...); a.code == 0 || !strings.Contains(a.out+a.errOut, string(way)) {
				l.t.Fatalf("ichor %s exits with %d:\n%s%s", command, a.code, a.out, a.errOut)
			}
		}
		p := l.person("status", demo)
		p.Types = func(words []string) string {
			l.must(l.client.TerminateWorkflow(l.t.Context(), words[slices.Index(words, "--workflow-id")+1], "", "as advised"))
			return ""
		}
		advice.Follow(l.t, p, api.OlderRunText, way)
		time.Sleep(healing)
		if l.wantManaged(); strings.Contains(p.Sees(), "ask for progress") {
			l.t.Fatalf("the ended operation is queried:\n%s", p.Sees())
		}
		advice.Follow(l.t, answersYes(l.person("status", demo)), repairIsOff, remedy.ApplyEdited(remedy.File))
		l.wantNoneOf(since, world.Created, world.Deleted)
	})
}
