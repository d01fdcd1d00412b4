// Command record runs Ichor on loopback, has its workflows end in every possible way, and
// writes their histories for the replay test. It also records what a release stores.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/testsuite/proc"
	"github.com/ichor-project/ichor/testsuite/replay"
	"github.com/ichor-project/ichor/testsuite/stack"
)

const speed = 40

// historyLimit makes only the group that is scaled continue as new.
const historyLimit = "400"

func main() { stack.Main("record", record) }

func record(ctx context.Context, args []string) error {
	flags := flag.NewFlagSet("record", flag.ContinueOnError)
	out := flags.String("out", "testsuite/replay/histories/release3-upgrade", "where the histories go, below the repository's root")
	what := flags.String("what", "upgrade", "which scenarios: one of "+strings.Join(whats, ", ")+"; life has all others")
	prefix := flags.String("loopback-prefix", "127.98", "first two octets of the emulated public addresses")
	programs := flags.String("programs", "", "where ichor and ichor-worker are, below the repository's root; empty for bin")
	if err := flags.Parse(args); err != nil {
		return err
	}
	if *what == whatBadDays || *what == whatStored {
		if os.Getenv(inNamespace) == "" {
			return recordInNamespace(args)
		}
		if err := proc.RaiseLoopback(); err != nil {
			return err
		}
	}
	if *what == whatStored {
		return recordStored(ctx, *programs, *out)
	}
	return run(ctx, *what, *out, *prefix, *programs)
}

func run(ctx context.Context, what, out, prefix, programs string) (err error) {
	if !slices.Contains(whats, what) {
		return fmt.Errorf("-what %s: is none of %v", what, whats)
	}
	home, root, bin, err := stack.Suite()
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "ichor-record-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	reference, keys := home.Credentials(func(what string) string { return replay.PlantedSecrets[what] })
	settings := stack.Scaled(speed)
	maps.Copy(settings, keys)
	hook := startHook()
	defer hook.Close()
	maps.Copy(settings, map[string]string{
		"CANARY_ENV": replay.PlantedSecrets["a secret from the environment"], "ICHOR_GROUP_HISTORY": historyLimit, hookURL: hook.URL,
	})
	maps.Copy(settings, scenarioSettings[what])
	s, err := stack.Start(ctx, stack.Options{Bin: bin, Dir: dir, Speed: speed, LoopbackPrefix: prefix, UIPort: -1, Settings: settings})
	defer func() { err = errors.Join(err, s.Close()) }()
	if err != nil {
		return err
	}
	if err := home.Accept(ctx, s, settings); err != nil {
		return err
	}
	if programs != "" {
		s.Use(filepath.Join(root, programs))
	}
	worker, err := s.StartWorker(ctx)
	if err != nil {
		return err
	}
	c, err := s.Dial(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	r := &recorder{runner: &runner{Stack: s, temporal: c, home: home, reference: reference, root: root, dir: dir, prefix: prefix, worker: worker}}
	r.released = programs != ""
	for _, scenario := range r.scenarios(what) {
		if err := scenario(ctx); err != nil {
			return fmt.Errorf("%w\n%s", err, s.Tail(20))
		}
	}
	return r.write(ctx, filepath.Join(root, out))
}

// scenarios returns the scenarios of a choice.
func (r *recorder) scenarios(what string) []func(context.Context) error {
	return map[string][]func(context.Context) error{
		"upgrade":    {r.upgrade},
		"apply":      {r.apply},
		"drift":      {r.drift},
		"source":     {r.source},
		"running":    {r.running},
		"backups":    {r.backups},
		"notices":    {r.notices},
		whatNodes:    {r.nodes},
		whatUpdate:   {r.update},
		whatLeave:    {r.leave, r.moveIn},
		whatPool:     {r.pool},
		whatLaunches: {r.launches},
		whatBadDays:  {r.rollback, r.badDays},
		"repair":     {r.repair},
		"rotate":     {r.rotate},
		"addons":     {r.addons},
		"life":       {r.life, r.rollback, r.cancel, r.keep, r.refusals, r.scale},
	}[what]
}

var whats = []string{
	"addons", "apply", "drift", "upgrade", "repair", "rotate", "life", "running", "backups", "source", "notices", whatNodes,
	whatUpdate, whatLeave, whatPool, whatLaunches, whatBadDays, whatStored,
}

// scenarioSettings are the worker's settings that only one scenario has.
var scenarioSettings = map[string]map[string]string{
	// Short times for repairs, and an end for RepairNodes.
	whatNodes:   {"ICHOR_NODE_INTERVAL": "4s", "ICHOR_REPAIR_AFTER": "8s", "ICHOR_DRAIN_DEADLINE": "10s"},
	whatBadDays: {"ICHOR_NODE_INTERVAL": "4s", "ICHOR_REPAIR_AFTER": "8s", "ICHOR_DRAIN_DEADLINE": "10s", "ICHOR_GROUP_HISTORY": "5000"},
	// All requests in one run.
	whatPool:     {"ICHOR_GROUP_HISTORY": "5000"},
	whatLaunches: {"ICHOR_GROUP_HISTORY": "5000"},
	// Only the new worker wakes an idle group.
	whatUpdate: {"ICHOR_RECONCILE_INTERVAL": "off"},
}

// recorder runs the scenarios and collects the runs to write.
type recorder struct {
	*runner
	keeps []kept
}

// kept is a run and the name of its file.
type kept struct{ file, id, run string }

// keepRun adds the latest run of a workflow to the runs to write.
func (r *recorder) keepRun(ctx context.Context, file, id string) error {
	d, err := r.temporal.DescribeWorkflowExecution(ctx, id, "")
	if err != nil {
		return fmt.Errorf("find %s: %w", id, err)
	}
	r.keeps = append(r.keeps, kept{file, id, d.GetWorkflowExecutionInfo().GetExecution().GetRunId()})
	return nil
}
