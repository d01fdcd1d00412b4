package starter

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/ops/report"
	"github.com/ichor-project/ichor/internal/plan"
	"github.com/ichor-project/ichor/internal/specfile"
)

// filePlan is the plan of one cluster of a folder.
type filePlan struct {
	File string `json:"file"`
	planAnswer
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
func planFolder(ctx context.Context, a *app, folder string, flags *strategyFlags, via planTemporal) error {
	if flags.strategyFile == "-" {
		return usageError{Err: errors.New("--strategy: standard input can be read for one cluster only; give a file")}
	}
	f, err := readFolder(ctx, a, folder, false)
	if err != nil {
		return err
	}
	if len(f.specs) == 0 {
		return usageError{Err: fmt.Errorf("%s has no file with kind: %s; give the folder of the clusters", folder, cluster.Kind)}
	}
	t, done, err := via.reach(ctx, a)
	if via.connected, via.unreached = t, err; err == nil {
		defer done()
	}
	plans := make([]filePlan, len(f.specs))
	err = specfile.Each(ctx, len(plans), func(ctx context.Context, i int) error {
		plans[i] = planFile(ctx, a, f.specs[i], flags, via)
		if usage, ok := errors.AsType[usageError](plans[i].err); ok { // it is the same for all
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
	printNotes(a.err, plans)
	all := groupPlans(plans)
	switch a.cfg.Output {
	case outputJSON:
		err = a.printJSON(all)
	case outputMarkdown:
		err = all.printMarkdown(a.out)
	default:
		err = all.print(a.out)
		f.printUnread(a.out)
	}
	return cmp.Or(err, all.refusal())
}

// planFile plans one cluster with an app of its own, since an app knows one file and is not for concurrent use.
func planFile(ctx context.Context, of *app, s folderSpec, flags *strategyFlags, via planTemporal) filePlan {
	var notes strings.Builder
	a := newApp(of.systems, nil, io.Discard, &notes)
	a.cfg, a.strategyWords = of.cfg, of.strategyWords
	a.temporal.payloads, a.temporal.namespace = of.temporal.payloads, of.temporal.namespace

	p := filePlan{File: s.file}
	strategy, err := flags.strategy(a, s.Cluster.Spec, a.store.recordReader(ctx, s.name()))
	a.specFile, a.isStrategy = s.file, false
	if problems, ok := errors.AsType[cluster.Problems](err); ok {
		err = fmt.Errorf("the strategy is not valid for this cluster: %w", problems)
	}
	if err == nil {
		p.planAnswer, err = planSpec(ctx, a, s.loaded, via)
	}
	if err == nil && p.Exists == cluster.PhaseReady && p.refusal() == nil {
		err = p.askWorker(ctx, a, s.loaded, strategy, via)
	}
	if p.failed = err != nil; p.failed {
		p.planAnswer = planAnswer{Cluster: s.name(), Verdict: "the cluster cannot be planned"}
	}
	if p.err = cmp.Or(err, missingError(p.Lacks), p.refusal()); p.err != nil {
		p.ExitCode, p.Error = exitCode(p.err), a.withOwnFile(p.err.Error())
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
	var e folderRefused
	for _, p := range f.Plans {
		if p.err != nil {
			e.clusters, e.code = append(e.clusters, p.Cluster), min(p.ExitCode, cmp.Or(e.code, p.ExitCode))
		}
	}
	if len(e.clusters) == 0 {
		return nil
	}
	return e
}

// findingsOf returns what the plans say beside their changes.
func findingsOf(plans []filePlan) (problems, drift, warnings, unknown findings) {
	problems, drift, warnings, unknown = findings{}, findings{}, findings{}, findings{}
	for _, p := range plans {
		line := func(to findings, field, text string) { to.add(p.Cluster, plan.Refusal{Field: field, Reason: text}) }
		problems.add(p.Cluster, p.Problems...)
		warnings.add(p.Cluster, p.Warnings...)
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
