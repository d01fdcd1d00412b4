package starter

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/ops"
	"github.com/ichor-project/ichor/internal/ops/clusterview"
	"github.com/ichor-project/ichor/internal/ops/report"
	"github.com/ichor-project/ichor/internal/ops/runs"
	"github.com/ichor-project/ichor/internal/plan"
	"github.com/ichor-project/ichor/internal/remedy"
	"github.com/ichor-project/ichor/workflows/api"
)

// view shows a run while it continues.
type view interface {
	// progress is called with every answer of the run.
	progress(p api.Progress)
	// notice shows a line that is not part of the run.
	notice(text string)
	// tick is called often, so that elapsed times move.
	tick()
	// end is called once; nothing is shown afterwards.
	End()
}

// follow is followRun for a command that has started a run itself.
func (rc *runControl) follow(ctx context.Context, c client.Client, name, kind string, run client.WorkflowRun, result any) error {
	return rc.followRun(ctx, rc.over(c), ops.Run{Cluster: name, Type: kind, RunID: run.GetRunID()}, result)
}

// followRun shows a lifecycle run until it ends and reads its result. When ctx ends first, the run
// continues, and the error only says that watching has stopped.
func (rc *runControl) followRun(ctx context.Context, via ops.Follower, run ops.Run, result any) error {
	return rc.followQuery(ctx, via, ops.OutcomeQuery{Run: run}, result)
}

// followChange is followRun for a run that may change a cluster. If it was refused, all reasons are listed.
func (rc *runControl) followChange(ctx context.Context, via ops.Follower, run ops.Run, result any) error {
	return rc.followQuery(ctx, via, ops.OutcomeQuery{Run: run, Refusals: !rc.ui.isJSON()}, result)
}

func (rc *runControl) followQuery(ctx context.Context, via ops.Follower, q ops.OutcomeQuery, result any) error {
	name := q.Run.Cluster
	v := rc.ui.newView(name, q.Run.Type)
	refusals, err := rc.show(ctx, via, q, v, result)
	v.End()
	if err != nil && ctx.Err() != nil {
		fmt.Fprintf(rc.ui.err, "\nStopped watching; the run continues.\n  watch it again:  %s\n  stop it:         %s\n",
			remedy.Watch(name), remedy.Cancel(name))
		return report.InterruptedError{}
	}
	printSeveralProblems(rc.ui.err, refusals)
	return err
}

// show shows a run in a view until it ends, and reads its result.
func (rc *runControl) show(ctx context.Context, via ops.Follower, q ops.OutcomeQuery, v view, result any) ([]plan.Refusal, error) {
	waiting, stop := context.WithCancel(ctx)
	defer stop()
	var end ops.RunOutcome
	done := make(chan error, 1)
	go func() {
		var err error
		for err == nil && !end.Done {
			end, err = invoke(waiting, rc.ui, via.Outcome, q)
		}
		done <- err
	}()
	err := watch(ctx, func(ctx context.Context) answer {
		p, err := invoke(ctx, rc.ui, via.Progress, q.Run)
		if err == nil && p.Progress == nil {
			err = errors.New(p.Unanswered)
		}
		return answer{progress: p.Progress, err: err}
	}, done, v, hindered{via, ops.ObstaclesQuery{Run: q.Run}})
	switch {
	case err != nil:
		return nil, err
	case end.Failure != nil || len(end.Result) == 0:
		return end.Refusals, end.Failure.Err()
	}
	return nil, json.Unmarshal(end.Result, result)
}

// hindrances say why a run or a node group does not go on.
type hindrances interface {
	// Obstacles fails if waiting is useless.
	Obstacles(ctx context.Context) ([]string, error)
	// Silence returns why a query got no answer.
	Silence(ctx context.Context, err error) string
}

// hindered asks the operations for hindrances.
type hindered struct {
	via   ops.Follower
	query ops.ObstaclesQuery
}

func (h hindered) Obstacles(ctx context.Context) ([]string, error) {
	o, err := h.via.Obstacles(ctx, h.query)
	return o.Texts, err
}

func (h hindered) Silence(ctx context.Context, cause error) string {
	h.query.Unanswered = cause.Error()
	texts, _ := h.Obstacles(ctx) // the cause will do
	return cmp.Or(strings.Join(texts, "; "), cause.Error())
}

// followQuietly waits for a run that only plans. It shows nothing but why the run is blocked.
func followQuietly(ctx context.Context, a *app, c client.Client, name string, run client.WorkflowRun, result any) error {
	progress := clusterview.ProgressQuery(c, name, api.TypeRollingUpgrade, run.GetRunID())
	err := watchRun(ctx, progress, run, result, &quietView{out: a.err}, a.queue.Watching(c, run.GetID()))
	if err != nil && ctx.Err() != nil {
		fmt.Fprintf(a.err, "\nStopped waiting; the run continues, and changes nothing.\n  watch it:  %s\n", remedy.Watch(name))
		return report.InterruptedError{}
	}
	return err
}

// watchRun shows a run until it ends, and reads its result.
func watchRun(
	ctx context.Context, progress func(context.Context) (api.Progress, error), run client.WorkflowRun, result any, v view, w hindrances,
) error {
	waiting, stop := context.WithCancel(ctx)
	defer stop()
	done := make(chan error, 1)
	go func() { done <- runs.AwaitOutcome(waiting, run, result) }()
	return report.RunFailure(watch(ctx, func(ctx context.Context) answer {
		p, err := progress(ctx)
		if err != nil {
			return answer{err: err}
		}
		return answer{progress: &p}
	}, done, v, w))
}

// answer is the progress of a run or a node group, or the error of the query for it.
type answer struct {
	progress *api.Progress
	err      error
	// last means that there is nothing more to watch. err is the outcome then.
	last bool
}

// watch asks for the progress and shows it, until done has the outcome or an answer is the last one.
func watch(ctx context.Context, ask func(context.Context) answer, done <-chan error, v view, w hindrances) error {
	polling, stop := context.WithCancel(ctx)
	defer stop()
	answers := make(chan answer)
	go poll(polling, ask, answers)
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	answered, warned := time.Now(), false
	check := time.NewTimer(0)
	defer check.Stop()
	var told []string
	for {
		select {
		case <-check.C:
			now, err := w.Obstacles(ctx)
			if err != nil {
				return err
			}
			if !slices.Equal(now, told) && len(now) > 0 {
				v.notice(strings.Join(now, "; "))
			}
			told = now
			check.Reset(runs.NoAnswerAfter)
		case <-ctx.Done():
			return ctx.Err()
		case err := <-done:
			// The steps between the last answer and the end.
			if ans := ask(ctx); ans.progress != nil {
				v.progress(*ans.progress)
			}
			return err
		case ans := <-answers:
			if ans.progress != nil {
				answered, warned = time.Now(), false
				v.progress(*ans.progress)
			}
			if ans.last {
				return ans.err
			}
			if ans.err != nil && time.Since(answered) > runs.NoAnswerAfter && !warned {
				warned = true
				v.notice(w.Silence(ctx, ans.err))
			}
		case <-tick.C:
			v.tick()
		}
	}
}

// poll asks until ctx ends or an answer is the last one.
func poll(ctx context.Context, ask func(context.Context) answer, answers chan<- answer) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
		}
		ans := ask(ctx)
		select {
		case answers <- ans:
		case <-ctx.Done():
			return
		}
		if ans.last {
			return
		}
		timer.Reset(runs.PollEvery)
	}
}
