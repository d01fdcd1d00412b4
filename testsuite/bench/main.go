// Command bench measures the time and the cost that Ichor adds to those of a cluster, and how fast its autoscaler
// provider answers. It starts the real commands with a real Temporal server and devcloud, and prints a report, whose main
// figures docs/reference/benchmarks.md quotes. With -only it measures some sections of the report.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ichor-project/ichor/testsuite/openstack"
	"github.com/ichor-project/ichor/testsuite/stack"
)

func main() { stack.Main("bench", run) }

// settings are the command's flags.
type settings struct {
	only   []string
	runs   int
	bin    string
	keep   string
	prefix string

	shapes []shape
	speed  float64

	sizes []size
	calls int

	burst int

	idle       int
	idleEvery  time.Duration
	idleRounds int

	large []size

	rolls     []int
	window    int
	podStop   time.Duration
	rollSpeed float64

	upgraded []int

	pools, imports, fleets []int

	// project is that of each system in a real OpenStack, or nil.
	project *openstack.ProjectOptions

	peer      peerSettings
	datastore datastoreSettings
}

// shape is the size of a cluster, written as "3+10".
type shape struct{ controlPlanes, workers int }

func (s shape) String() string { return fmt.Sprintf("%d+%d", s.controlPlanes, s.workers) }

func (s shape) nodes() int { return s.controlPlanes + s.workers }

// size is a number of groups and of members in each, written as "20x50".
type size struct{ groups, members int }

func (s size) String() string { return fmt.Sprintf("%dx%d", s.groups, s.members) }

func (s size) nodes() int { return s.groups * s.members }

// pair reads two positive numbers with a separator between them.
func pair(text, separator string) (a, b int, ok bool) {
	before, after, _ := strings.Cut(text, separator)
	a, errA := strconv.Atoi(before)
	b, errB := strconv.Atoi(after)
	return a, b, errA == nil && errB == nil && a > 0 && b > 0
}

func parseShape(text string) (shape, error) {
	c, w, ok := pair(text, "+")
	if !ok {
		return shape{}, fmt.Errorf("%q is not a shape such as 3+10", text)
	}
	return shape{c, w}, nil
}

func parseSize(text string) (size, error) {
	g, m, ok := pair(text, "x")
	if !ok {
		return size{}, fmt.Errorf("%q is not a size such as 20x50", text)
	}
	return size{g, m}, nil
}

func parseCount(text string) (int, error) {
	n, err := strconv.Atoi(text)
	if err != nil || n < 1 {
		return 0, fmt.Errorf("%q is not a positive number", text)
	}
	return n, nil
}

// oneOf accepts the words of a list.
func oneOf(what string, words []string) func(string) (string, error) {
	return func(word string) (string, error) {
		if !slices.Contains(words, word) {
			return "", fmt.Errorf("%q is none of the %s %s", word, what, strings.Join(words, ", "))
		}
		return word, nil
	}
}

// each parses every part of a comma-separated list.
func each[T any](list string, parse func(string) (T, error)) (out []T, err error) {
	for text := range strings.SplitSeq(list, ",") {
		v, err := parse(text)
		if err != nil {
			return nil, err
		}
		out = append(out, v)
	}
	return out, nil
}

func parse(args []string) (s settings, err error) {
	fs := flag.NewFlagSet("bench", flag.ContinueOnError)
	only := fs.String("only", strings.Join(usual(), ","), "sections to measure, comma-separated; also "+peersName+" and "+openStackName)
	shapes := fs.String("shapes", "3+10,3+50", "control planes + workers of the clusters, comma-separated")
	sizes := fs.String("sizes", "20x50,20x250", "groups x machines in each that the provider serves, comma-separated")
	fs.IntVar(&s.runs, "runs", 3, "runs of each provisioning, import and scale-up; the report shows medians")
	fs.Float64Var(&s.speed, "speed", 1, "how many times faster than real time the cloud of provisioning runs")
	fs.StringVar(&s.bin, "bin", "bin", "folder of the commands")
	fs.StringVar(&s.keep, "keep", "", "folder in which state and logs of every run stay; without it they are removed")
	fs.StringVar(&s.prefix, "loopback-prefix", "127.91", "first two octets of the emulated public addresses")
	fs.IntVar(&s.calls, "calls", 2000, "calls of each of the provider's answers")
	fs.IntVar(&s.burst, "burst", 100, "machines of the scale-up")
	fs.IntVar(&s.idle, "idle", 1000, "groups of the idle worker")
	fs.DurationVar(&s.idleEvery, "idle-every", 3*time.Minute, "reconcile interval of the idle groups")
	fs.IntVar(&s.idleRounds, "idle-rounds", 4, "reconcile intervals for which the idle worker is watched; a group makes every fourth comparison itself")
	large := fs.String("large", "2x500", "groups x workers in each of the largest clusters, comma-separated")
	rolls := fs.String("rolls", "100", "workers of the clusters that are upgraded, comma-separated")
	fs.IntVar(&s.window, "window", 10, "maxUnavailable of the upgrades")
	fs.DurationVar(&s.podStop, "pod-stop", 10*time.Second, "how long the pod on each worker of an upgrade takes to terminate")
	fs.Float64Var(&s.rollSpeed, "roll-speed", 4, "how many times faster than real time the cloud of upgrades runs")
	upgraded := fs.String("upgraded", "100,1000", "workers of the clusters that are upgraded in simulated time, comma-separated")
	pools := fs.String("pools", "3,50", "machines of the clusters that are created on a pool, comma-separated")
	imports := fs.String("imports", "20,200", "nodes of the clusters that are imported, comma-separated")
	fleets := fs.String("fleets", "20,200", "clusters of the Git sources, comma-separated")
	s.peer.flags(fs)
	s.datastore.flags(fs)
	if err := fs.Parse(args); err != nil {
		return s, err
	}
	if s.shapes, err = each(*shapes, parseShape); err != nil {
		return s, err
	}
	if s.sizes, err = each(*sizes, parseSize); err != nil {
		return s, err
	}
	if s.large, err = each(*large, parseSize); err != nil {
		return s, err
	}
	for _, counts := range []struct {
		into *[]int
		list string
	}{{&s.rolls, *rolls}, {&s.upgraded, *upgraded}, {&s.pools, *pools}, {&s.imports, *imports}, {&s.fleets, *fleets}} {
		if *counts.into, err = each(counts.list, parseCount); err != nil {
			return s, err
		}
	}
	if s.only, err = each(*only, oneOf("sections", names())); err != nil {
		return s, err
	}
	if s.runs < 1 || s.speed < 1 || s.calls < 1 || s.burst < 1 || s.idle < 1 || s.idleRounds < 1 || s.window < 1 || s.rollSpeed < 1 ||
		s.idleEvery < time.Second {
		return s, errors.New("numbers of runs, calls, machines, groups and rounds, windows and speeds must be at least 1, and idle-every a second")
	}
	s.bin, err = filepath.Abs(s.bin)
	return s, err
}

// errMissed comes with the text of a section whose figure is beyond its bound. The report shows the figure, and the command fails in the end.
var errMissed = errors.New("a bound is missed")

func run(ctx context.Context, args []string) error {
	if slices.Equal(args, []string{stepArgument}) {
		return doStep(ctx)
	}
	s, err := parse(args)
	if err != nil {
		return err
	}
	var missed error
	for _, section := range sections {
		if !slices.Contains(s.only, section.name) {
			continue
		}
		text, err := section.measure(ctx, s)
		if errors.Is(err, errMissed) {
			missed = errors.Join(missed, err)
		} else if err != nil {
			return fmt.Errorf("%s: %w", section.name, err)
		}
		fmt.Print(text)
	}
	return missed
}
