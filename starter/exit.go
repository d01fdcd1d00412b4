package starter

import (
	"encoding/json"
	"errors"
	"fmt"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/ops/report"
	"github.com/ichor-project/ichor/internal/phrase"
)

// The exit codes, under short names.
const (
	exitOK          = report.ExitOK
	exitFailed      = report.ExitFailed
	exitUsage       = report.ExitUsage
	exitInvalid     = report.ExitInvalid
	exitConflict    = report.ExitConflict
	exitNotFound    = report.ExitNotFound
	exitUnavailable = report.ExitUnavailable
	exitUnanswered  = report.ExitUnanswered
	exitInterrupted = report.ExitInterrupted
)

// usageError is a mistake on the command line or in the configuration.
type usageError struct{ error }

func (e usageError) Unwrap() error { return e.error }

// report prints the one message of an error and returns the exit code.
func (ui *terminal) report(err error) int {
	code := exitCode(err)
	if stop, ok := errors.AsType[report.InterruptedError](err); ok && stop.Note != "" {
		fmt.Fprintf(ui.err, "\n%s\n", stop.Note)
	}
	if code == exitOK || code == exitInterrupted {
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
	if code == exitUsage {
		fmt.Fprintln(ui.err, "Run ichor --help, or ichor COMMAND --help.")
	}
	return code
}

// exitCode maps an error to the code that scripts see.
func exitCode(err error) int {
	code := report.ExitCode(err)
	if _, usage := errors.AsType[usageError](err); usage && code != exitInterrupted {
		return exitUsage
	}
	if folder, ok := errors.AsType[folderRefused](err); ok && code != exitInterrupted {
		return folder.code
	}
	return code
}
