package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/ichor-project/ichor/activities/wire"
)

const (
	idleSpeed   = 100
	idleTimeout = time.Hour
	// groupsPerCluster decides how many machines a comparison with the cloud lists: those of the cluster.
	groupsPerCluster = 20
)

// idleness is the worker's use of resources for groups without requests.
type idleness struct {
	groups              int
	memoryBefore        int64 // of the worker, without any group
	memory              int64
	processor           time.Duration
	attempts            int // of activities: one for each comparison of a group with the cloud
	actions, cloudCalls int
}

// idle measures a worker with many groups of one machine each, which compare themselves with the cloud more often than
// by default.
func idle(ctx context.Context, s settings) (string, error) {
	host := watchHost()
	out, err := s.measureIdle(ctx)
	if err != nil {
		return "", err
	}
	return idleText(s, host(), out), nil
}

func (s settings) measureIdle(ctx context.Context) (out idleness, err error) {
	fmt.Fprintf(os.Stderr, "%d idle groups for %s\n", s.idle, time.Duration(s.idleRounds)*s.idleEvery)
	ctx, cancel := context.WithTimeout(ctx, idleTimeout)
	defer cancel()
	// The request rate grows as the interval shrinks.
	rate := max(requestRate, requestRate*float64(wire.DefaultTiming().Reconcile)/float64(s.idleEvery))
	sys, err := s.begin(ctx, "idle", idleSpeed, map[string]string{
		"ICHOR_RECONCILE_INTERVAL": s.idleEvery.String(), "ICHOR_NODE_INTERVAL": "24h", "ICHOR_REQUEST_RATE": fmt.Sprint(rate),
	})
	if err != nil {
		return out, err
	}
	defer func() { err = errors.Join(sys.explain(err), sys.end()) }()
	out.groups = s.idle
	if out.memoryBefore, err = memoryOf(sys.worker.PID()); err != nil {
		return out, err
	}
	start, err := sys.startMeter(ctx)
	if err != nil {
		return out, err
	}
	home := func(g int) string { return fmt.Sprintf("%s-%02d", fleetCluster, g/groupsPerCluster) }
	if _, err := sys.startFleet(ctx, size{s.idle, 1}, home); err != nil {
		return out, err
	}
	// Each group begins with two activities, which create the template of its nodes.
	err = until(ctx, 3*time.Second, "all groups have begun", func(ctx context.Context) (bool, error) {
		u, err := start.read(ctx)
		return u.attempts >= 2*s.idle, err
	})
	if err != nil {
		return out, err
	}
	meter, err := sys.startMeter(ctx)
	if err != nil {
		return out, err
	}
	before, err := processorOf(sys.worker.PID())
	if err != nil {
		return out, err
	}
	select {
	case <-ctx.Done():
		return out, ctx.Err()
	case <-time.After(time.Duration(s.idleRounds) * s.idleEvery):
	}
	after, err := processorOf(sys.worker.PID())
	if err != nil {
		return out, err
	}
	spent, err := meter.read(ctx)
	if err != nil {
		return out, err
	}
	if spent.attempts == 0 {
		return out, errors.New("no group has compared itself with the cloud")
	}
	out.processor, out.actions, out.attempts, out.cloudCalls = after-before, spent.actions, spent.attempts, len(spent.requests)
	out.memory, err = memoryOf(sys.worker.PID())
	return out, err
}

// perHour converts a figure to one hour at the default interval.
func (o idleness) perHour(n float64) float64 {
	comparisons := float64(o.attempts) / float64(o.groups)
	return n / comparisons * float64(time.Hour) / float64(wire.DefaultTiming().Reconcile)
}

func idleText(s settings, host string, o idleness) string {
	t := newTable([]idleness{o}, func(o idleness) string { return fmt.Sprintf("%d groups", o.groups) })
	t.row("Resident memory of the worker", func(o idleness) string { return mebibytes(o.memory) })
	t.row("– with no groups", func(o idleness) string { return mebibytes(o.memoryBefore) })
	t.row("Worker CPU usage (100% is one core)", func(o idleness) string {
		return fmt.Sprintf("%.2f%%", 100*o.perHour(o.processor.Seconds())/time.Hour.Seconds())
	})
	t.row("Temporal actions per group per hour", func(o idleness) string {
		return fmt.Sprintf("%.1f", o.perHour(float64(o.actions))/float64(o.groups))
	})
	t.row("API calls per group per hour", func(o idleness) string {
		return fmt.Sprintf("%.1f", o.perHour(float64(o.cloudCalls))/float64(o.groups))
	})
	return introduction("Idle node groups", fmt.Sprintf("-only idle -idle %d -idle-every %s -idle-rounds %d", s.idle, s.idleEvery, s.idleRounds), host,
		fmt.Sprintf(`By default, the Ichor worker compares each group with the cloud every %s (`+"`--reconcile-interval`"+`). The benchmark uses %s and scales
the results to that default. The figures exclude node checks, which by default add 60 actions per group per hour (`+"`--node-interval`"+`).`,
			interval(wire.DefaultTiming().Reconcile), interval(s.idleEvery))) + t.String()
}

// interval shows a duration without empty units.
func interval(d time.Duration) string {
	text := d.Round(time.Second).String()
	if rest, ok := strings.CutSuffix(text, "m0s"); ok {
		text = rest + "m"
	}
	if rest, ok := strings.CutSuffix(text, "h0m"); ok {
		text = rest + "h"
	}
	return text
}
