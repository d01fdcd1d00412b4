package cli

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

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/service/ops"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/starter/show"
	"github.com/ichor-project/ichor/workflows/api"
)

// View shows a run while it continues.
type View interface {
	// progress is called with every answer of the run.
	progress(p api.Progress)
	// notice shows a line that is not part of the run.
	notice(text string)
	// end is called once; nothing is shown afterwards.
	End()
}

// Follow is followRun for a command that has started a run itself.
func (rc *RunControl) Follow(ctx context.Context, c client.Client, name, kind string, run client.WorkflowRun, result any) error {
	return rc.FollowRun(ctx, rc.Over(c), ops.Run{Cluster: name, Type: kind, RunID: run.GetRunID()}, result)
}

// FollowRun shows a lifecycle run until it ends and reads its result. When ctx ends first, the run
// continues, and the error only says that watching has stopped.
func (rc *RunControl) FollowRun(ctx context.Context, via ops.API, run ops.Run, result any) error {
	return rc.followQuery(ctx, via, ops.OutcomeQuery{Run: run}, result)
}

// FollowChange is followRun for a run that may change a cluster. If it was refused, all reasons are listed.
func (rc *RunControl) FollowChange(ctx context.Context, via ops.API, run ops.Run, result any) error {
	return rc.followQuery(ctx, via, ops.OutcomeQuery{Run: run, Refusals: !rc.UI.IsJSON()}, result)
}

func (rc *RunControl) followQuery(ctx context.Context, via ops.API, q ops.OutcomeQuery, result any) error {
	name := q.Run.Cluster
	v := rc.UI.NewView(name, q.Run.Type)
	refusals, err := rc.Show(ctx, via, q, v, result)
	v.End()
	if err != nil && ctx.Err() != nil {
		fmt.Fprintf(rc.UI.Err, "\nStopped watching; the run continues.\n  watch it again:  %s\n  stop it:         %s\n",
			remedy.Watch(name), remedy.Cancel(name))
		return report.InterruptedError{}
	}
	show.PrintSeveralProblems(rc.UI.Err, refusals)
	return err
}

// Show shows a run in a view until it ends, and reads its result.
func (rc *RunControl) Show(ctx context.Context, via ops.API, q ops.OutcomeQuery, v View, result any) ([]plan.Refusal, error) {
	waiting, stop := context.WithCancel(ctx)
	defer stop()
	var end ops.RunOutcome
	done := make(chan error, 1)
	go func() {
		var err error
		for err == nil && !end.Done {
			end, err = Invoke(waiting, rc.UI, via, ops.GetOutcome, q)
		}
		done <- err
	}()
	err := Watch(ctx, func(ctx context.Context) Answer {
		p, err := Invoke(ctx, rc.UI, via, ops.GetProgress, q.Run)
		if err == nil && p.Progress == nil {
			err = errors.New(p.Unanswered)
		}
		return Answer{Progress: p.Progress, Err: err}
	}, done, v, ObstacleQuery{via, ops.ObstaclesQuery{Run: q.Run}})
	switch {
	case err != nil:
		return nil, err
	case end.Failure != nil || len(end.Result) == 0:
		return end.Refusals, end.Failure.Err()
	}
	return nil, json.Unmarshal(end.Result, result)
}

// obstacleReader says why a run or a node group does not go on.
type obstacleReader interface {
	// Obstacles fails if waiting is useless.
	Obstacles(ctx context.Context) ([]string, error)
	// Silence returns why a query got no answer.
	Silence(ctx context.Context, err error) string
}

// ObstacleQuery is the obstacleReader that asks the API of operations.
type ObstacleQuery struct {
	Via   ops.API
	Query ops.ObstaclesQuery
}

// Obstacles says what keeps the run or the group from going on.
func (h ObstacleQuery) Obstacles(ctx context.Context) ([]string, error) {
	o, err := ops.GetObstacles.Call(ctx, h.Via, h.Query)
	return o.Texts, err
}

// Silence says why a query has no answer.
func (h ObstacleQuery) Silence(ctx context.Context, cause error) string {
	h.Query.Unanswered = cause.Error()
	texts, _ := h.Obstacles(ctx) // the cause will do
	return cmp.Or(strings.Join(texts, "; "), cause.Error())
}

// WatchRun shows a run until it ends, and reads its result.
func WatchRun(
	ctx context.Context, progress func(context.Context) (api.Progress, error), run client.WorkflowRun, result any, v View, w obstacleReader,
) error {
	waiting, stop := context.WithCancel(ctx)
	defer stop()
	done := make(chan error, 1)
	go func() { done <- runs.AwaitOutcome(waiting, run, result) }()
	return report.RunFailure(Watch(ctx, func(ctx context.Context) Answer {
		p, err := progress(ctx)
		if err != nil {
			return Answer{Err: err}
		}
		return Answer{Progress: &p}
	}, done, v, w))
}

// Answer is the progress of a run or a node group, or the error of the query for it.
type Answer struct {
	Progress *api.Progress
	Err      error
	// Last means that there is nothing more to watch. err is the outcome then.
	Last bool
}

// Watch asks for the progress and shows it, until done has the outcome or an answer is the last one.
func Watch(ctx context.Context, ask func(context.Context) Answer, done <-chan error, v View, w obstacleReader) error {
	polling, stop := context.WithCancel(ctx)
	defer stop()
	answers := make(chan Answer)
	go poll(polling, ask, answers)
	var frames <-chan time.Time
	screen, redraws := v.(*screenView)
	if redraws {
		frames = time.Tick(redrawEvery)
	}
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
			if ans := ask(ctx); ans.Progress != nil {
				v.progress(*ans.Progress)
			}
			return err
		case ans := <-answers:
			if ans.Progress != nil {
				answered, warned = time.Now(), false
				v.progress(*ans.Progress)
			}
			if ans.Last {
				return ans.Err
			}
			if ans.Err != nil && time.Since(answered) > runs.NoAnswerAfter && !warned {
				warned = true
				v.notice(w.Silence(ctx, ans.Err))
			}
		case <-frames:
			screen.draw()
		}
	}
}

// poll asks until ctx ends or an answer is the last one.
func poll(ctx context.Context, ask func(context.Context) Answer, answers chan<- Answer) {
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
		if ans.Last {
			return
		}
		timer.Reset(runs.PollEvery)
	}
}
