package starter

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/ops/report"
	"github.com/ichor-project/ichor/internal/phrase"
)

// usageError is a mistake on the command line or in the configuration.
type usageError struct{ Err error }

func (e usageError) Error() string { return e.Err.Error() }
func (e usageError) Unwrap() error { return e.Err }

// report prints the one message of an error and returns the exit code.
func (ui *terminal) report(err error) int {
	code := exitCode(err)
	if stop, ok := errors.AsType[report.InterruptedError](err); ok && stop.Note != "" {
		fmt.Fprintf(ui.err, "\n%s\n", stop.Note)
	}
	if code == report.ExitOK || code == report.ExitInterrupted {
		return code
	}
	var problems cluster.Problems
	var files badFiles
	several := errors.As(err, &files)
	isSpec := errors.As(err, &problems) && !several
	if ui.isJSON() {
		e := ui.errorDocument(err, code)
		if isSpec {
			what := "the spec"
			if ui.isStrategy {
				what = "the strategy"
			}
			e["error"], e["problems"] = what+" is not valid", problems
		}
		if several {
			e["error"], e["problems"] = "at least one file is not valid", files.located()
		}
		if b, jsonErr := json.Marshal(e); jsonErr == nil {
			fmt.Fprintln(ui.err, string(b))
			return code
		}
	}
	if isSpec {
		files, several = badFiles{{file: ui.specName(), err: problems}}, true
	}
	if several {
		for _, f := range files {
			if !errors.As(f.err, &problems) {
				fmt.Fprintf(ui.err, "ichor: %s: %v\n", f.file, f.err)
				continue
			}
			fmt.Fprintf(ui.err, "ichor: %s is not valid\n", f.file)
			for _, p := range problems {
				fmt.Fprintf(ui.err, "  %s\n", p)
				if clusters := f.affects[p]; len(clusters) > 0 {
					fmt.Fprintf(ui.err, "    affects %s\n", phrase.Printable(phrase.SomeNames(clusters)))
				}
			}
		}
		return code
	}
	fmt.Fprintf(ui.err, "ichor: %s\n", ui.withOwnFile(err.Error()))
	if code == report.ExitUsage {
		fmt.Fprintln(ui.err, "Run ichor --help, or ichor COMMAND --help.")
	}
	return code
}

// exitCode maps an error to the code that scripts see.
func exitCode(err error) int {
	code := report.ExitCode(err)
	if _, usage := errors.AsType[usageError](err); usage && code != report.ExitInterrupted {
		return report.ExitUsage
	}
	if folder, ok := errors.AsType[folderRefused](err); ok && code != report.ExitInterrupted {
		return folder.code
	}
	return code
}

// badFile is a file and what is wrong with it: cluster.Problems, or why it cannot be
// read.
type badFile struct {
	file string
	err  error
	// affects has the clusters that have each problem of a base.
	affects map[cluster.Problem][]string
}

// badFiles is everything that is wrong with several files.
type badFiles []badFile

func (b badFiles) Error() string {
	lines := make([]string, len(b))
	for i, f := range b {
		lines[i] = f.file + ": " + f.err.Error()
	}
	return strings.Join(lines, "\n")
}

// Unwrap lets the exit code be that of the first.
func (b badFiles) Unwrap() error { return b[0].err }

// located are the problems of all files for machines.
func (b badFiles) located() []map[string]any {
	var out []map[string]any
	for _, f := range b {
		var problems cluster.Problems
		if !errors.As(f.err, &problems) {
			problems = cluster.Problems{{Reason: f.err.Error()}}
		}
		for _, p := range problems {
			entry := map[string]any{"file": cmp.Or(p.File, f.file), "field": p.Field, "reason": p.Reason, "line": p.Line}
			if clusters := f.affects[p]; len(clusters) > 0 {
				entry["clusters"] = clusters
			}
			out = append(out, entry)
		}
	}
	return out
}

// folderRefused ends the plan of a folder with the exit code of one of its clusters.
type folderRefused struct {
	clusters []string
	code     int
}

func (e folderRefused) Error() string {
	return fmt.Sprintf("%s cannot be applied: %s; nothing was changed", phrase.Count(len(e.clusters), "spec"), phrase.SomeNames(e.clusters))
}
