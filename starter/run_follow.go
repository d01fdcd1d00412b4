package starter

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/remedy"
	"github.com/ichor-project/ichor/workflows/api"
)

const (
	// pollEvery is how often a run is asked for its progress. A query costs the
	// worker about 2 ms and writes no history.
	pollEvery = 500 * time.Millisecond
	// noAnswerAfter is the time without an answer after which a notice is shown.
	noAnswerAfter = 10 * time.Second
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
	end()
}

// follow shows a lifecycle run until it ends and reads its result. When ctx ends first, the run
// continues, and the error only says that watching has stopped.
func (rc *runControl) follow(ctx context.Context, c client.Client, name, kind string, run client.WorkflowRun, result any) error {
	v := rc.ui.newView(name, kind)
	err := watchRun(ctx, question(c, name, kind, run.GetRunID()), run, result, v, watched{rc.queue, c, run.GetID()})
	v.end()
	if err != nil && ctx.Err() != nil {
		fmt.Fprintf(rc.ui.err, "\nStopped watching; the run continues.\n  watch it again:  %s\n  stop it:         %s\n",
			remedy.Watch(name), remedy.Cancel(name))
		return interrupted{}
	}
	return err
}

// followQuietly waits for a run that only plans. It shows nothing but why the run is blocked.
func (a upgradeCommands) followQuietly(ctx context.Context, c client.Client, name string, run client.WorkflowRun, result any) error {
	err := watchRun(ctx, question(c, name, api.TypeRollingUpgrade, run.GetRunID()), run, result, &quietView{out: a.err}, watched{a.queue, c, run.GetID()})
	if err != nil && ctx.Err() != nil {
		fmt.Fprintf(a.err, "\nStopped waiting; the run continues, and changes nothing.\n  watch it:  %s\n", remedy.Watch(name))
		return interrupted{}
	}
	return err
}

// question returns the query for the progress of a run.
func question(c client.Client, name, kind, runID string) func(context.Context) (api.Progress, error) {
	if kind == api.TypeRollingUpgrade || kind == api.TypeApplyCluster {
		// It may continue in a new run, which is the latest under the lock.
		return func(ctx context.Context) (api.Progress, error) { return upgradeProgress(ctx, c, name) }
	}
	if kind == api.TypeRotateSecrets { // it may continue in a new run, too
		runID = ""
	}
	return func(ctx context.Context) (api.Progress, error) {
		p, err := progressOf(ctx, c, name, runID)
		p.Nodes = displayPhases(p.Nodes)
		return p, err
	}
}

// watchRun shows a run until it ends, and reads its result.
func watchRun(
	ctx context.Context, progress func(context.Context) (api.Progress, error), run client.WorkflowRun, result any, v view, w watched,
) error {
	waiting, stop := context.WithCancel(ctx)
	defer stop()
	done := make(chan error, 1)
	go func() { done <- outcome(waiting, run, result) }()
	return runFailure(watch(ctx, func(ctx context.Context) answer {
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
func watch(ctx context.Context, ask func(context.Context) answer, done <-chan error, v view, w watched) error {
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
			now, err := w.obstacles(ctx)
			if err != nil {
				return err
			}
			if !slices.Equal(now, told) && len(now) > 0 {
				v.notice(strings.Join(now, "; "))
			}
			told = now
			check.Reset(noAnswerAfter)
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
			if ans.err != nil && time.Since(answered) > noAnswerAfter && !warned {
				warned = true
				v.notice(w.silence(ctx, ans.err))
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
		timer.Reset(pollEvery)
	}
}
