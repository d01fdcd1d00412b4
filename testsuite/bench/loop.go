package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	pb "github.com/ichor-project/ichor/internal/externalgrpc"
)

// baseline is the released commit with whose provider the loop is compared. make bench builds it.
const baseline = "31e08832"

// loopSize is the fleet of the comparison.
var loopSize = size{groups: 20, members: 50}

// Calls in one loop of the autoscaler 1.36.1 while all nodes are candidates for removal, as a recording server counted them.
const (
	callsPerUnmanaged = 7 // NodeGroupForNode
	callsPerGroup     = 3 // NodeGroupTargetSize
	callsPerNode      = 4 // NodeGroupGetOptions
	// unmanaged is how many nodes have no group: three control planes.
	unmanaged = 3
)

// loopPart is some calls of one kind.
type loopPart struct {
	calls int
	call  func(c *caller, i int) error
}

// loopParts are the calls of one loop of the autoscaler.
func loopParts(z size) []loopPart {
	return []loopPart{
		{1, (*caller).refresh},
		{1, func(c *caller, _ int) error {
			_, err := c.provider.NodeGroups(c.ctx, &pb.NodeGroupsRequest{})
			return err
		}},
		{z.nodes(), func(c *caller, i int) error { return c.belongs(c.node(i), c.id(i)) }},
		{callsPerUnmanaged * unmanaged, func(c *caller, i int) error { return c.belongs(unmanagedNode(i%unmanaged), "") }},
		{callsPerGroup * z.groups, (*caller).targetSize},
		{callsPerNode * z.nodes(), (*caller).options},
	}
}

// loop makes the calls of one loop, one after another.
func (c *caller) loop() (time.Duration, error) {
	began := time.Now()
	for _, part := range loopParts(c.size) {
		for i := range part.calls {
			if err := part.call(c, i); err != nil {
				return 0, err
			}
		}
	}
	return time.Since(began), nil
}

// contender is one of the compared providers.
type contender struct {
	*caller
	// took has the time of each loop, and processor the provider's processor time in all of them.
	took      []time.Duration
	processor time.Duration
	// refreshes has the time of each Refresh without a change.
	refreshes []time.Duration
}

// refreshesPerRound is how many calls of Refresh each provider gets beside a loop.
const refreshesPerRound = 5

// measureRefresh adds one Refresh.
func (c *contender) measureRefresh() error {
	began := time.Now()
	err := c.refresh(0)
	c.refreshes = append(c.refreshes, time.Since(began))
	return err
}

// measure adds one loop.
func (c *contender) measure() error {
	pid := c.provider.process.PID()
	before, errBefore := processorOf(pid)
	took, err := c.loop()
	after, errAfter := processorOf(pid)
	c.took, c.processor = append(c.took, took), c.processor+after-before
	return errors.Join(errBefore, err, errAfter)
}

// loop compares the current provider with the released one. Both serve the same groups at the same time.
func loop(ctx context.Context, s settings) (text string, err error) {
	released := filepath.Join(s.bin, "released", baseline)
	if _, err := os.Stat(filepath.Join(released, "ichor-grpcprovider")); err != nil {
		return "", fmt.Errorf("%w; make bench ONLY=loop builds it", err)
	}
	ctx, cancel := context.WithTimeout(ctx, providerTimeout)
	defer cancel()
	sys, err := s.begin(ctx, "loop", providerSpeed, nil)
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(sys.explain(err), sys.end()) }()
	f, err := sys.startFleet(ctx, loopSize, func(int) string { return fleetCluster })
	if err != nil {
		return "", err
	}
	var both [2]contender
	for i, bin := range []string{s.bin, released} {
		if both[i].caller, err = sys.serveFleet(ctx, f, bin); err != nil {
			return "", err
		}
		if _, err := both[i].loop(); err != nil { // warms it up
			return "", err
		}
	}
	host := watchHost()
	for round := range s.loops {
		// They take turns to begin, so that a change of the machine's speed favours neither.
		if err := errors.Join(both[round%2].measure(), both[1-round%2].measure()); err != nil {
			return "", err
		}
	}
	for i := range s.loops * refreshesPerRound {
		if err := errors.Join(both[i%2].measureRefresh(), both[1-i%2].measureRefresh()); err != nil {
			return "", err
		}
	}
	return loopText(host(), both[0], both[1]), nil
}

func loopText(host string, current, released contender) string {
	calls, rounds := 0, len(current.took)
	for _, part := range loopParts(loopSize) {
		calls += part.calls
	}
	ratios := make([]float64, rounds)
	for i := range ratios {
		ratios[i] = float64(current.took[i]) / float64(released.took[i])
	}
	return introduction("One loop of the Cluster Autoscaler", fmt.Sprintf("-only loop -loops %d", rounds), host, fmt.Sprintf(
		"For %d nodes in %d groups, one loop makes %d calls in sequence over mutual TLS. Each round runs this loop against the current and the released\n"+
			"`ichor-grpcprovider`. The bold ratio is the median of the per-round ratios. "+
			"[Answers to the Cluster Autoscaler](#answers-to-the-cluster-autoscaler)\nhas the duration of a loop.",
		loopSize.nodes(), loopSize.groups, calls)) +
		"| What | Current, relative to the baseline release |\n|---|---|\n" +
		fmt.Sprintf("| **One loop** | **%.2f** |\n", median(ratios)) +
		fmt.Sprintf("| `ichor-grpcprovider` CPU time per loop | %.2f |\n", float64(current.processor)/float64(released.processor)) +
		fmt.Sprintf("| `Refresh` without a change, median | %.2f (%s against %s) |\n\n",
			float64(median(current.refreshes))/float64(median(released.refreshes)), short(median(current.refreshes)), short(median(released.refreshes)))
}
