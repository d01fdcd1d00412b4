package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/process/codec"
	"github.com/ichor-project/ichor/workflows/api"
)

const (
	idleSpeed   = 100
	idleTimeout = time.Hour
	// groupsPerCluster decides how many machines a comparison with the cloud lists: those of the cluster.
	groupsPerCluster = 20
)

// idleness is the worker's use of resources for groups without requests.
type idleness struct {
	groups       int
	memoryBefore int64 // of the worker, without any group
	memory       int64
	processor    time.Duration
	// actions are those of the groups, and shared those of the monitor.
	actions, shared, cloudCalls int
}

// idle measures a worker with many groups of one machine each, whose nodes and machines it reads more often than by default.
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
	// The request rate grows as the intervals shrink.
	defaults := wire.DefaultTiming()
	faster := float64(defaults.Reconcile) / float64(s.idleEvery)
	scaled := func(d time.Duration) string { return time.Duration(float64(d) / faster).String() }
	sys, err := s.begin(ctx, "idle", idleSpeed, map[string]string{
		"ICHOR_RECONCILE_INTERVAL": s.idleEvery.String(), "ICHOR_NODE_INTERVAL": scaled(defaults.Nodes), "ICHOR_HEARTBEAT": scaled(defaults.Heartbeat),
		"ICHOR_REQUEST_RATE": fmt.Sprint(max(requestRate, requestRate*faster)),
	})
	if err != nil {
		return out, err
	}
	defer func() { err = errors.Join(sys.explain(err), sys.end()) }()
	out.groups = s.idle
	if out.memoryBefore, err = memoryOf(sys.worker.PID()); err != nil {
		return out, err
	}
	if err := s.startIdleGroups(ctx, sys); err != nil {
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
	if err := pause(ctx, time.Duration(s.idleRounds)*s.idleEvery); err != nil {
		return out, err
	}
	after, err := processorOf(sys.worker.PID())
	if err != nil {
		return out, err
	}
	spent, err := meter.read(ctx)
	if err != nil {
		return out, err
	}
	if len(spent.requests) == 0 {
		return out, errors.New("no group was compared with the cloud")
	}
	out.processor, out.actions, out.shared, out.cloudCalls = after-before, spent.actions-spent.beats, spent.beats, len(spent.requests)
	out.memory, err = memoryOf(sys.worker.PID())
	return out, err
}

// startIdleGroups starts the groups, and waits until each has compared itself with the cloud once and leaves its reads to the monitor.
func (s settings) startIdleGroups(ctx context.Context, sys *system) error {
	groups := make([]api.GroupInput, s.idle)
	for g := range groups {
		groups[g] = groupInput(fmt.Sprintf("%s-%02d", fleetCluster, g/groupsPerCluster), g, 1)
	}
	return sys.startResting(ctx, groups, s.idleEvery*3/2)
}

// startResting starts groups whose nodes are ready. It waits until the monitor has read all of them, some time after their start.
func (s *system) startResting(ctx context.Context, groups []api.GroupInput, after time.Duration) error {
	nodes, err := serveNodes(s.dir, groups)
	if err != nil {
		return err
	}
	s.undo = append(s.undo, func() error { nodes.Close(); return nil })
	if err := s.startGroups(ctx, groups); err != nil {
		return err
	}
	compared := time.Now().Add(after).Unix()
	payloads, err := codec.DataConverter(nil)
	if err != nil {
		return err
	}
	return until(ctx, 3*time.Second, "the monitor reads all groups", func(ctx context.Context) (bool, error) {
		v, _ := api.DescribeMonitor(ctx, s.temporal, payloads, api.TaskQueue) // it may not have begun
		return len(v.Read) == len(groups) && slices.Min(slices.Collect(maps.Values(v.Read))) >= compared, nil
	})
}

// perHour converts a figure to one hour at the default intervals.
func (s settings) perHour(n float64) float64 {
	return n / float64(s.idleRounds) * float64(time.Hour) / float64(wire.DefaultTiming().Reconcile)
}

func idleText(s settings, host string, o idleness) string {
	t := newTable([]idleness{o}, func(o idleness) string { return fmt.Sprintf("%d groups", o.groups) })
	t.row("Resident memory of the worker", func(o idleness) string { return mebibytes(o.memory) })
	t.row("– with no groups", func(o idleness) string { return mebibytes(o.memoryBefore) })
	t.row("Worker CPU usage (100% is one core)", func(o idleness) string {
		return fmt.Sprintf("%.2f%%", 100*s.perHour(o.processor.Seconds())/time.Hour.Seconds())
	})
	t.row("Temporal actions per group per hour", func(o idleness) string {
		return fmt.Sprintf("%.1f", s.perHour(float64(o.actions))/float64(o.groups))
	})
	t.row("Temporal actions of the node monitor per hour", func(o idleness) string { return fmt.Sprintf("%.0f", s.perHour(float64(o.shared))) })
	t.row("API calls per group per hour", func(o idleness) string {
		return fmt.Sprintf("%.1f", s.perHour(float64(o.cloudCalls))/float64(o.groups))
	})
	return introduction("Idle node groups", fmt.Sprintf("-only idle -idle %d -idle-every %s -idle-rounds %d", s.idle, s.idleEvery, s.idleRounds), host,
		fmt.Sprintf(`By default, the Ichor worker compares each group with the cloud every %s (`+"`--reconcile-interval`"+`). The benchmark uses %s, shortens
`+"`--node-interval` and `--heartbeat`"+` alike, and scales the results to the defaults. A simulator lists the nodes.`,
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
