package recovery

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
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

// downgrade kills the worker, and leaves the runs of a release without markers: the groups, of which batch is paused, and perhaps an upgrade.
func downgrade(l *lives.Life, upgrading bool) {
	synctest.Wait()
	l.Worker.Kill()
	older := l.Temporal.StartWorker(l.Options, func(c client.Client, _ context.Context) sdk.Worker {
		w := sdk.New(c, api.TaskQueue, sdk.Options{DeadlockDetectionTimeout: time.Hour, LocalActivityWorkerOnly: true})
		for _, kind := range []string{api.TypeScaleNodeGroup, api.TypeRollingUpgrade} {
			w.RegisterWorkflowWithOptions(func(ctx workflow.Context) error {
				paused := workflow.GetInfo(ctx).WorkflowExecution.ID == cluster.GroupID(lives.Demo, lives.Batch)
				if err := workflow.UpsertMemo(ctx, map[string]any{api.MemoState: api.GroupMemo{Paused: paused}}); err != nil {
					return err
				}
				return workflow.Await(ctx, func() bool { return false })
			}, workflow.RegisterOptions{Name: kind})
		}
		return w
	})
	start := func(id, kind string) {
		_, err := l.Client.ExecuteWorkflow(l.T.Context(), client.StartWorkflowOptions{ID: id, TaskQueue: api.TaskQueue}, kind)
		l.Must(err)
	}
	for _, id := range l.Record().GroupWorkflows {
		l.Must(l.Client.TerminateWorkflow(l.T.Context(), id, "", "an older one takes its place"))
		start(id, api.TypeScaleNodeGroup)
	}
	if upgrading {
		start(cluster.LifecycleID(lives.Demo), api.TypeRollingUpgrade)
	}
	time.Sleep(time.Second)
	older.Kill()
	l.Forecast = nil
}

func TestRunsOfOlderReleases(t *testing.T) {
	const repairIsOff = "repair is off, since"
	f := lives.File{Planes: 1, Max: 3, Batch: true}
	lives.AfterCreation(t, "two workers heal the groups, and repair waits for an apply", f, func(l *lives.Life) {
		l.Ichor("scale", lives.Demo+"/"+lives.Workers, "--to", "3", "--wait")
		since, node := len(l.World.Events()), l.Names(lives.Workers)[0]
		downgrade(l, false)
		l.StartWorker()
		l.StartWorker()
		time.Sleep(lives.Healing)
		if l.WantManaged(); l.WorkerGroup().Target != 3 || l.IsPaused(lives.Workers) || !l.IsPaused(lives.Batch) {
			l.T.Fatalf("the groups have changed:\n%s", l.Run("status", lives.Demo).Out)
		}
		l.Dies(node, l.World.Kill)
		time.Sleep(2 * time.Hour)
		l.WantNoneOf(since, world.Created, world.Deleted, world.Rebooted)
		l.Says(repairIsOff, "status", lives.Demo)

		l.Ichor("replace", lives.Demo, node)
		advice.Follow(l.T, lives.AnswersYes(l.Person("status", lives.Demo)), repairIsOff, remedy.ApplyEdited(remedy.File))
		node = l.Names(lives.Workers)[0]
		l.Dies(node, l.World.Kill)
		l.Await("it is repaired", func() bool { return !l.Exists(node) })
	})

	lives.AfterCreation(t, "a node that died before the update stays, also if workers are killed while they heal", f, func(l *lives.Life) {
		l.Ichor("scale", lives.Demo+"/"+lives.Workers, "--to", "3", "--wait")
		node := l.Names(lives.Workers)[0]
		downgrade(l, false)
		l.Dies(node, l.World.Kill)
		since := len(l.World.Events())
		for _, lasts := range []time.Duration{time.Millisecond, time.Second, time.Minute} {
			l.StartWorker()
			time.Sleep(lasts)
			l.Worker.Kill()
		}
		l.StartWorker()
		time.Sleep(2 * time.Hour)
		if l.WantManaged(); l.WorkerGroup().Target != 3 || !l.IsPaused(lives.Batch) {
			l.T.Fatalf("the groups have changed:\n%s", l.Run("status", lives.Demo).Out)
		}
		l.WantNoneOf(since, world.Created, world.Deleted, world.Rebooted)
		l.Ichor("replace", lives.Demo, node)
		advice.Follow(l.T, lives.AnswersYes(l.Person("status", lives.Demo)), repairIsOff, remedy.ApplyEdited(remedy.File))
	})

	lives.AfterCreation(t, "an operation holds up its cluster until a person ends it", f, func(l *lives.Life) {
		since, lock := len(l.World.Events()), cluster.LifecycleID(lives.Demo)
		downgrade(l, true)
		runs := len(l.Temporal.Runs())
		l.StartWorker()
		time.Sleep(2 * time.Hour)
		for _, r := range l.Temporal.Runs()[runs:] {
			if r.ID == lock || slices.Contains(l.Record().GroupWorkflows, r.ID) {
				l.T.Fatalf("%s was started", r.ID)
			}
		}
		way := remedy.Terminate(remedy.Temporal{}, lock)
		for _, command := range []string{"apply -f - --yes", "cancel demo", "pause demo", "resume demo", "delete demo --yes"} {
			if a := l.Run(strings.Fields(command)...); a.Code == 0 || !strings.Contains(a.Out+a.ErrOut, string(way)) {
				l.T.Fatalf("ichor %s exits with %d:\n%s%s", command, a.Code, a.Out, a.ErrOut)
			}
		}
		p := l.Person("status", lives.Demo)
		p.Types = func(words []string) string {
			l.Must(l.Client.TerminateWorkflow(l.T.Context(), words[slices.Index(words, "--workflow-id")+1], "", "as advised"))
			return ""
		}
		advice.Follow(l.T, p, api.OlderRunText, way)
		time.Sleep(lives.Healing)
		if l.WantManaged(); strings.Contains(p.Sees(), "ask for progress") {
			l.T.Fatalf("the ended operation is queried:\n%s", p.Sees())
		}
		advice.Follow(l.T, lives.AnswersYes(l.Person("status", lives.Demo)), repairIsOff, remedy.ApplyEdited(remedy.File))
		l.WantNoneOf(since, world.Created, world.Deleted)
	})
}
