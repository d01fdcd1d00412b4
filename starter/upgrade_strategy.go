package starter

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/plan"
)

// strategyFlags are the strategy file, and flags for its most common fields, which win over the file.
type strategyFlags struct {
	strategyFile, unavailable, approve string
	canary, single                     bool
	soak, drain                        time.Duration
	budget                             int
	windows                            []string
	changed                            func(flag string) bool
}

func (s *strategyFlags) add(c *cobra.Command) {
	f := c.Flags()
	f.StringVar(&s.strategyFile, "strategy", "", "YAML or JSON file with the rollout strategy; - for standard input")
	f.StringVar(&s.unavailable, "max-unavailable", "", "number or percentage of a group's nodes to update at once (default 1)")
	f.BoolVar(&s.canary, "canary", false, "update one worker node first")
	f.DurationVar(&s.soak, "soak", 0, "how long the canary node must stay healthy before the rollout continues")
	f.StringVar(&s.approve, "approve", "", "require approval before each \"stage\" or each \"node\"")
	f.BoolVar(&s.single, "single-control-plane", false, "allow Kubernetes API downtime on a cluster with one control plane")
	f.IntVar(&s.budget, "failure-budget", 0, "number of failed nodes to tolerate before the rollout stops")
	f.DurationVar(&s.drain, "drain-timeout", 0, "how long a drain may take before the operation blocks (default 10m)")
	f.StringArrayVar(&s.windows, "window", nil, `maintenance window in UTC, such as "sat,sun 22:00 6h" or "22:00 6h"; repeatable`)
	s.changed = f.Changed
}

// strategy returns the strategy of file and flags, checked for a cluster with this spec. Without a file it begins with
// that of the spec. All problems are returned at once, as cluster.Problems.
func (s *strategyFlags) strategy(a *app, spec cluster.Spec, recorded func() []string) (plan.UpgradeStrategy, error) {
	out, pos, err := s.read(a)
	if s.strategyFile == "" {
		out = plan.StrategyOf(out, spec)
	}
	var problems cluster.Problems
	if err != nil && (!errors.As(err, &problems) || len(pos) == 0) {
		return out, err
	}
	if err := s.applyFlags(&out); err != nil {
		return out, err
	}
	if spec.Updates != nil && out.IsZero() {
		out.MaxUnavailable = "1" // without any field it would be the spec's again
	}
	names := make([]string, 0, len(spec.NodeGroups))
	for _, g := range spec.NodeGroups {
		names = append(names, g.Name)
	}
	if len(out.Groups) > 0 { // a group that is being removed has a workflow until it is drained
		for _, id := range recorded() {
			if name := path.Base(id); name != cluster.ControlPlaneGroup && !slices.Contains(names, name) {
				names = append(names, name)
			}
		}
	}
	var found cluster.Problems
	plan.AcceptStage(&out)
	for _, r := range plan.CheckStrategy(out, names) {
		found.Add(strings.TrimPrefix(r.Field, "strategy."), "%s", r.Reason)
	}
	found = pos.Locate(found)
	if len(problems) > 0 {
		found = problems.With(found).ByLine()
	}
	return out, found.Err()
}

func (s *strategyFlags) read(a *app) (plan.UpgradeStrategy, cluster.Positions, error) {
	var out plan.UpgradeStrategy
	a.specFile, a.isStrategy = "the strategy", true
	if s.strategyFile == "" {
		return out, nil, nil
	}
	if s.strategyFile != "-" {
		a.specFile = s.strategyFile
	}
	data, err := a.readSpec(s.strategyFile)
	if err != nil {
		return out, nil, usageError{err}
	}
	pos, err := cluster.DecodeInto(data, &out)
	return out, pos, err
}

func (s *strategyFlags) applyFlags(out *plan.UpgradeStrategy) error {
	for flag, set := range map[string]func(){
		"max-unavailable":      func() { out.MaxUnavailable = s.unavailable },
		"canary":               func() { out.Canary = s.canary },
		"soak":                 func() { out.Soak = cluster.Duration(s.soak) },
		"approve":              func() { out.Approve = s.approve },
		"single-control-plane": func() { out.SingleControlPlane = s.single },
		"failure-budget":       func() { out.FailureBudget = s.budget },
		"drain-timeout":        func() { out.DrainTimeout = cluster.Duration(s.drain) },
	} {
		if s.changed(flag) {
			set()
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

// parseWindow reads "sat,sun 22:00 6h"; without days it is every day. The values are checked with the strategy.
func parseWindow(text string) (plan.Window, error) {
	parts := strings.Fields(text)
	var w plan.Window
	if len(parts) == 3 {
		w.Days, parts = strings.Split(strings.ToLower(parts[0]), ","), parts[1:]
	}
	if len(parts) != 2 {
		return w, usageError{fmt.Errorf(`--window: %q is not of the form "sat,sun 22:00 6h" or "22:00 6h"`, text)}
	}
	length, err := time.ParseDuration(parts[1])
	if err != nil {
		return w, usageError{fmt.Errorf("--window: %q is not a time span such as 6h", parts[1])}
	}
	w.Start, w.Length = parts[0], cluster.Duration(length)
	return w, nil
}
