package plancmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/specs/specfile"
	"github.com/ichor-project/ichor/starter/cli"
	"github.com/ichor-project/ichor/starter/speccmd"
)

// filePlan is the plan of one cluster of a folder.
type filePlan struct {
	File string `json:"file"`
	Plan
	// ExitCode and Error are those with which the plan of this file alone would end.
	ExitCode int    `json:"exitCode"`
	Error    string `json:"error,omitempty"`

	err error
	// failed says that there is no plan.
	failed bool
	// notes are what planning has written to standard error.
	notes string
}

// planFolder plans all clusters of a folder, some at the same time. One that cannot be planned does not end the others.
func planFolder(ctx context.Context, a *cli.App, folder string, flags *StrategyFlags, via Via) error {
	if flags.StrategyFile == "-" {
		return cli.UsageError{Err: errors.New("--strategy: standard input can be read for one cluster only; give a file")}
	}
	f, err := speccmd.ReadFolder(ctx, a, folder, false)
	if err != nil {
		return err
	}
	if len(f.Specs) == 0 {
		return cli.UsageError{Err: fmt.Errorf("%s has no file with kind: %s; give the folder of the clusters", folder, cluster.Kind)}
	}
	t, done, err := via.reach(ctx, a)
	if via.Connected, via.unreached = t, err; err == nil {
		defer done()
	}
	plans := make([]filePlan, len(f.Specs))
	err = specfile.Each(ctx, len(plans), func(ctx context.Context, i int) error {
		plans[i] = planFile(ctx, a, f.Specs[i], flags, via)
		if usage, ok := errors.AsType[cli.UsageError](plans[i].err); ok { // it is the same for all
			return usage
		}
		return nil
	})
	if ctx.Err() != nil {
		return report.InterruptedError{}
	}
	if err != nil {
		return err
	}
	printNotes(a.Err, plans)
	all := groupPlans(plans)
	switch a.Config.Output {
	case cli.OutputJSON:
		err = a.PrintJSON(all)
	case cli.OutputMarkdown:
		err = all.printMarkdown(a.Out)
	default:
		err = all.print(a.Out)
		f.PrintUnread(a.Out)
	}
	return cmp.Or(err, all.refusal())
}

// planFile plans one cluster with an app of its own, since an app knows one file and is not for concurrent use.
func planFile(ctx context.Context, of *cli.App, s speccmd.FolderSpec, flags *StrategyFlags, via Via) filePlan {
	var notes strings.Builder
	a := cli.NewApp(of.Systems, nil, io.Discard, &notes)
	a.Config, a.StrategyWords = of.Config, of.StrategyWords
	a.Temporal.Payloads, a.Temporal.Namespace = of.Temporal.Payloads, of.Temporal.Namespace

	p := filePlan{File: s.File}
	strategy, err := flags.Strategy(a, s.Cluster.Spec, a.Store.RecordReader(ctx, s.Name()))
	a.SpecFile, a.IsStrategy = s.File, false
	if problems, ok := errors.AsType[input.Problems](err); ok {
		err = fmt.Errorf("the strategy is not valid for this cluster: %w", problems)
	}
	if err == nil {
		p.Plan, err = PlanSpec(ctx, a, s.Loaded, via)
	}
	if err == nil && p.Exists == cluster.PhaseReady && p.Refusal() == nil {
		err = p.askWorker(ctx, a, s.Loaded, strategy, via)
	}
	if p.failed = err != nil; p.failed {
		p.Plan = Plan{Cluster: s.Name(), Verdict: "the cluster cannot be planned"}
	}
	if p.err = cmp.Or(err, MissingError(p.Lacks), p.Refusal()); p.err != nil {
		p.ExitCode, p.Error = cli.ExitCode(p.err), a.WithOwnFile(p.err.Error())
	}
	p.notes = notes.String()
	return p
}

// printNotes prints each line that the plans have written to standard error once.
func printNotes(out io.Writer, plans []filePlan) {
	seen := map[string]bool{}
	for _, p := range plans {
		for line := range strings.Lines(p.notes) {
			if !seen[line] {
				seen[line] = true
				fmt.Fprint(out, line)
			}
		}
	}
}

// refusal returns the error of the clusters whose specs apply would refuse, or that could not be planned; nil if there are none.
func (f folderPlan) refusal() error {
	var e cli.FolderRefused
	for _, p := range f.Plans {
		if p.err != nil {
			e.Clusters, e.Code = append(e.Clusters, p.Cluster), min(p.ExitCode, cmp.Or(e.Code, p.ExitCode))
		}
	}
	if len(e.Clusters) == 0 {
		return nil
	}
	return e
}

// findingsOf returns what the plans say beside their changes.
func findingsOf(plans []filePlan) (problems, drift, warnings, unknown speccmd.Findings) {
	problems, drift, warnings, unknown = speccmd.Findings{}, speccmd.Findings{}, speccmd.Findings{}, speccmd.Findings{}
	for _, p := range plans {
		line := func(to speccmd.Findings, field, text string) {
			to.Add(p.Cluster, plan.Refusal{Field: field, Reason: text})
		}
		problems.Add(p.Cluster, p.Problems...)
		warnings.Add(p.Cluster, p.Warnings...)
		if p.failed || p.refused != nil && len(p.Problems) == 0 {
			line(problems, "", p.Error)
		}
		for _, l := range p.Lacks {
			to := problems
			if l.Later {
				to = warnings
			}
			line(to, l.Field, strings.TrimSuffix(l.Problem+" → "+string(l.Remedy), " → "))
		}
		for _, d := range p.Drift {
			line(drift, "", d.String())
		}
		var rest strings.Builder
		p.printRunning(&rest)
		for _, text := range append([]string{p.notAskedText(), strings.TrimSpace(rest.String())}, p.Unknown...) {
			if text != "" {
				line(unknown, "", text)
			}
		}
	}
	return problems, drift, warnings, unknown
}
