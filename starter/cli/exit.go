package cli

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
	"github.com/ichor-project/ichor/internal/service/ops/report"
)

// UsageError is a mistake on the command line or in the configuration.
type UsageError struct{ Err error }

func (e UsageError) Error() string { return e.Err.Error() }
func (e UsageError) Unwrap() error { return e.Err }

// Report prints the one message of an error and returns the exit code.
func (ui *Terminal) Report(err error) int {
	code := ExitCode(err)
	if stop, ok := errors.AsType[report.InterruptedError](err); ok && stop.Note != "" {
		fmt.Fprintf(ui.Err, "\n%s\n", stop.Note)
	}
	if code == report.ExitOK || code == report.ExitInterrupted {
		return code
	}
	var problems input.Problems
	var files BadFiles
	several := errors.As(err, &files)
	isSpec := errors.As(err, &problems) && !several
	if ui.IsJSON() {
		e := ui.errorDocument(err, code)
		if isSpec {
			what := "the spec"
			if ui.IsStrategy {
				what = "the strategy"
			}
			e["error"], e["problems"] = what+" is not valid", problems
		}
		if several {
			e["error"], e["problems"] = "at least one file is not valid", files.located()
		}
		if b, jsonErr := json.Marshal(e); jsonErr == nil {
			fmt.Fprintln(ui.Err, string(b))
			return code
		}
	}
	if isSpec {
		files, several = BadFiles{{File: ui.SpecName(), Err: problems}}, true
	}
	if several {
		for _, f := range files {
			if !errors.As(f.Err, &problems) {
				fmt.Fprintf(ui.Err, "ichor: %s: %v\n", f.File, f.Err)
				continue
			}
			fmt.Fprintf(ui.Err, "ichor: %s is not valid\n", f.File)
			for _, p := range problems {
				fmt.Fprintf(ui.Err, "  %s\n", p)
				if clusters := f.Affects[p]; len(clusters) > 0 {
					fmt.Fprintf(ui.Err, "    affects %s\n", phrase.Printable(phrase.SomeNames(clusters)))
				}
			}
		}
		return code
	}
	fmt.Fprintf(ui.Err, "ichor: %s\n", ui.WithOwnFile(err.Error()))
	if code == report.ExitUsage {
		fmt.Fprintln(ui.Err, "Run ichor --help, or ichor COMMAND --help.")
	}
	return code
}

// ExitCode maps an error to the code that scripts see.
func ExitCode(err error) int {
	code := report.ExitCode(err)
	if _, usage := errors.AsType[UsageError](err); usage && code != report.ExitInterrupted {
		return report.ExitUsage
	}
	if folder, ok := errors.AsType[FolderRefused](err); ok && code != report.ExitInterrupted {
		return folder.Code
	}
	return code
}

// BadFile is a file and what is wrong with it: input.Problems, or why it cannot be
// read.
type BadFile struct {
	File string
	Err  error
	// Affects has the clusters that have each problem of a base.
	Affects map[input.Problem][]string
}

// BadFiles is everything that is wrong with several files.
type BadFiles []BadFile

// InFile names the file of problems that are not those of a spec. Other errors stay as they are.
func InFile(path string, err error) error {
	if problems, are := errors.AsType[input.Problems](err); are {
		return BadFiles{{File: path, Err: problems}}
	}
	return err
}

func (b BadFiles) Error() string {
	lines := make([]string, len(b))
	for i, f := range b {
		lines[i] = f.File + ": " + f.Err.Error()
	}
	return strings.Join(lines, "\n")
}

// Unwrap lets the exit code be that of the first.
func (b BadFiles) Unwrap() error { return b[0].Err }

// located are the problems of all files for machines.
func (b BadFiles) located() []map[string]any {
	var out []map[string]any
	for _, f := range b {
		var problems input.Problems
		if !errors.As(f.Err, &problems) {
			problems = input.Problems{{Reason: f.Err.Error()}}
		}
		for _, p := range problems {
			entry := map[string]any{"file": cmp.Or(p.File, f.File), "field": p.Field, "reason": p.Reason, "line": p.Line}
			if clusters := f.Affects[p]; len(clusters) > 0 {
				entry["clusters"] = clusters
			}
			out = append(out, entry)
		}
	}
	return out
}

// FolderRefused ends the plan of a folder with the exit code of one of its clusters.
type FolderRefused struct {
	Clusters []string
	Code     int
}

func (e FolderRefused) Error() string {
	return fmt.Sprintf("%s cannot be applied: %s; nothing was changed", phrase.Count(len(e.Clusters), "spec"), phrase.SomeNames(e.Clusters))
}
