package plancmd

import (
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/decode"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/internal/specs/check"
	"github.com/ichor-project/ichor/starter/cli"
)

// StrategyFlags are the strategy file, and flags for its most common fields, which win over the file.
type StrategyFlags struct {
	StrategyFile, unavailable, approve string
	canary, single, replace            bool
	soak, drain                        time.Duration
	budget                             int
	windows, lose                      []string
	changed                            func(flag string) bool
}

// AddStrategyFlags adds the flags to a command.
func (s *StrategyFlags) AddStrategyFlags(c *cobra.Command) {
	f := c.Flags()
	f.StringVar(&s.StrategyFile, "strategy", "", "YAML or JSON file with fields of the rollout strategy; - for standard input")
	f.BoolVar(&s.replace, "replace-strategy", false, "ignore spec.updates, and use only --strategy and the other flags")
	f.StringVar(&s.unavailable, "max-unavailable", "", "number or percentage of a group's nodes to update at once (default 1)")
	f.BoolVar(&s.canary, "canary", false, "update one worker node first")
	f.DurationVar(&s.soak, "soak", 0, "how long the canary node must stay healthy before the rollout continues")
	f.StringVar(&s.approve, "approve", "", "require approval before each \"stage\" or each \"node\"")
	f.BoolVar(&s.single, "single-control-plane", false, "allow Kubernetes API downtime on a cluster with one control plane")
	f.IntVar(&s.budget, "failure-budget", 0, "number of failed nodes to tolerate before the rollout stops")
	f.DurationVar(&s.drain, "drain-timeout", 0, "how long a drain may take before the operation blocks (default 10m)")
	f.StringArrayVar(&s.windows, "window", nil, `maintenance window, such as "sat,sun 22:00 6h Europe/Zurich" or "22:00 6h" (UTC); repeatable`)
	f.StringSliceVar(&s.lose, "lose", nil, cli.LoseUsage)
	s.changed = f.Changed
}

// Strategy returns the spec's strategy with the fields of file and flags, checked for a cluster with this spec. Merged into that
// spec again, it stays the same. All problems are returned at once, as input.Problems.
func (s *StrategyFlags) Strategy(a *cli.App, spec cluster.Spec, recorded func() cluster.Record) (upgradeplan.StrategyOverride, error) {
	out, pos, err := s.read(a)
	var problems input.Problems
	if err != nil && (!errors.As(err, &problems) || len(pos) == 0) {
		return upgradeplan.StrategyOverride{}, err
	}
	written := input.Positions{}
	maps.Copy(written, pos)
	if err := s.applyFlags(&out, written); err != nil {
		return upgradeplan.StrategyOverride{}, err
	}
	var rec cluster.Record
	if len(out.Groups) > 0 {
		rec = recorded()
	}
	merged := upgradeplan.StrategyOverride{Strategy: out, Cleared: upgradeplan.ClearedFields(out, written), Replace: s.replace, Lose: s.lose}
	merged.Strategy = merged.Over(spec, rec)
	names := make([]string, 0, len(spec.NodeGroups))
	for _, g := range spec.NodeGroups {
		names = append(names, g.Name)
	}
	for _, id := range rec.GroupWorkflows { // a group that is being removed has a workflow until it is drained
		if name := path.Base(id); name != cluster.ControlPlaneGroup && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	var found input.Problems
	for _, r := range upgradeplan.CheckStrategy(merged.Strategy, names) {
		found.Add(strings.TrimPrefix(r.Field, "strategy."), "%s", r.Reason)
	}
	found = pos.Locate(found.With(check.Gates("gates", out.Gates)))
	if len(problems) > 0 {
		found = problems.With(found).ByLine()
	}
	return merged, found.Err()
}

func (s *StrategyFlags) read(a *cli.App) (upgradeplan.UpgradeStrategy, input.Positions, error) {
	var out upgradeplan.UpgradeStrategy
	a.SpecFile, a.IsStrategy = "the strategy", true
	if s.StrategyFile == "" {
		return out, nil, nil
	}
	if s.StrategyFile != "-" {
		a.SpecFile = s.StrategyFile
	}
	data, err := a.ReadSpec(s.StrategyFile)
	if err != nil {
		return out, nil, cli.UsageError{Err: err}
	}
	pos, err := decode.Into(data, &out)
	return out, pos, err
}

// applyFlags sets the fields whose flags are given, and adds them to written.
func (s *StrategyFlags) applyFlags(out *upgradeplan.UpgradeStrategy, written input.Positions) error {
	for _, f := range []struct {
		flag, field string
		set         func()
	}{
		{"max-unavailable", "maxUnavailable", func() { out.MaxUnavailable = s.unavailable }},
		{"canary", "canary", func() { out.Canary = s.canary }},
		{"soak", "soak", func() { out.Soak = cluster.Duration(s.soak) }},
		{"approve", "approve", func() { out.Approve = s.approve }},
		{"single-control-plane", "singleControlPlane", func() { out.SingleControlPlane = s.single }},
		{"failure-budget", "failureBudget", func() { out.FailureBudget = s.budget }},
		{"drain-timeout", "drainTimeout", func() { out.DrainTimeout = cluster.Duration(s.drain) }},
	} {
		if s.changed(f.flag) {
			f.set()
			written[f.field] = input.Position{Line: 1}
		}
	}
	if !s.changed("window") {
		return nil
	}
	out.Windows = nil
	for _, text := range s.windows {
		w, err := parseWindow(text)
		if err != nil {
			return err
		}
		out.Windows = append(out.Windows, w)
	}
	return nil
}

// parseWindow reads "sat,sun 22:00 6h Europe/Zurich"; without days it is every day, and without a zone in UTC. The values are checked with
// the strategy.
func parseWindow(text string) (upgradeplan.Window, error) {
	parts := strings.Fields(text)
	var w upgradeplan.Window
	if len(parts) > 2 && !strings.Contains(parts[0], ":") {
		w.Days, parts = strings.Split(strings.ToLower(parts[0]), ","), parts[1:]
	}
	if len(parts) == 3 {
		w.TimeZone, parts = parts[2], parts[:2]
	}
	if len(parts) != 2 {
		return w, cli.UsageError{Err: fmt.Errorf(`--window: %q is not of the form "sat,sun 22:00 6h Europe/Zurich" or "22:00 6h"`, text)}
	}
	length, err := time.ParseDuration(parts[1])
	if err != nil {
		return w, cli.UsageError{Err: fmt.Errorf("--window: %q is not a time span such as 6h", parts[1])}
	}
	w.Start, w.Length = parts[0], cluster.Duration(length)
	return w, nil
}
