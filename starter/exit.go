package starter

import (
	"encoding/json"
	"errors"
	"fmt"

	"go.temporal.io/api/serviceerror"
	"go.temporal.io/sdk/temporal"
	"google.golang.org/grpc/codes"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/connect"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/remedy"
)

// Exit codes. They are part of the command line's contract: docs/reference/cli.md.
const (
	exitOK          = 0
	exitFailed      = 1   // the operation ended in failure, or something unexpected
	exitUsage       = 2   // flags, arguments or configuration
	exitInvalid     = 3   // the spec or the request is wrong
	exitConflict    = 4   // another run holds the lock, the cluster exists differently, or what was asked is refused now
	exitNotFound    = 5   // there is no such cluster or group
	exitUnavailable = 6   // Temporal, the store or the credentials cannot be used
	exitUnanswered  = 7   // a request got no answer in time; it may be applied yet
	exitInterrupted = 130 // interrupted; what was started goes on
)

// usageError is a mistake on the command line or in the configuration.
type usageError struct{ error }

func (e usageError) Unwrap() error { return e.error }

// interrupted ends a command after Ctrl-C. The message about it is printed before.
type interrupted struct{}

func (interrupted) Error() string { return "interrupted" }

// runError is a workflow that ended without success.
type runError struct {
	Kind     fault.Kind
	Message  string
	Canceled bool
	// Remedy is the first remedy that Message advises, if it advises one.
	Remedy remedy.Remedy
}

func (e *runError) Error() string {
	switch {
	case e.Canceled:
		return "canceled: " + e.Message
	case e.Kind == "":
		return e.Message
	}
	return fmt.Sprintf("%s (%s)", e.Message, e.Kind)
}

// runFailure reads the error of a finished workflow.
func runFailure(err error) error {
	if err == nil {
		return nil
	}
	var canceled *temporal.CanceledError
	if errors.As(err, &canceled) {
		e := &runError{Canceled: true, Message: "the run was canceled"}
		var text string
		if canceled.HasDetails() && canceled.Details(&text) == nil && text != "" {
			e.Message = text
		}
		return e
	}
	if temporal.IsTerminatedError(err) {
		return &runError{Message: "the run was terminated, so nothing was rolled back"}
	}
	var app *temporal.ApplicationError
	if errors.As(err, &app) {
		return &runError{Kind: fault.Kind(app.Type()), Message: app.Message(), Remedy: storedRemedy(app)}
	}
	if temporal.IsTimeoutError(err) {
		return &runError{Message: "the run timed out, so nothing was rolled back"}
	}
	return err
}

// exitCode maps an error to the code that scripts see.
func exitCode(err error) int {
	var usage usageError
	var stop interrupted
	var ended *runError
	var problems cluster.Problems
	var open unanswered
	var folder folderRefused
	switch {
	case err == nil:
		return exitOK
	case errors.As(err, &stop):
		return exitInterrupted
	case errors.As(err, &usage):
		return exitUsage
	case errors.As(err, &folder):
		return folder.code
	case errors.As(err, &open):
		return exitUnanswered
	case errors.As(err, &problems):
		return exitInvalid
	case errors.As(err, &ended):
		return codeOf(ended.Kind, exitFailed)
	}
	var unavailable *serviceerror.Unavailable
	var denied *serviceerror.PermissionDenied
	var namespace *serviceerror.NamespaceNotFound
	if errors.As(err, &unavailable) || errors.As(err, &denied) || errors.As(err, &namespace) {
		return exitUnavailable
	}
	if fault.Is(err, fault.Invalid) {
		return exitUsage // not the spec: a setting, such as the store's URL
	}
	if code := connect.Code(err); code == codes.DeadlineExceeded || code == codes.ResourceExhausted || code == codes.Unauthenticated {
		return codeOf(kindOf(err), exitUnavailable)
	}
	return codeOf(fault.KindOf(err), exitFailed)
}

func codeOf(k fault.Kind, other int) int {
	switch k {
	case fault.Invalid:
		return exitInvalid
	case fault.Conflict, fault.Unsafe:
		return exitConflict
	case fault.NotFound:
		return exitNotFound
	case fault.Unavailable, fault.Unauthorized:
		return exitUnavailable
	default:
		return other
	}
}

// report prints the one message of an error and returns the exit code.
func (ui *console) report(err error) int {
	code := exitCode(err)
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
					fmt.Fprintf(ui.err, "    affects %s\n", printable(someNames(clusters)))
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

func kindOf(err error) fault.Kind {
	var ended *runError
	if errors.As(err, &ended) {
		return ended.Kind
	}
	var f *fault.Error
	if errors.As(err, &f) {
		return f.Kind
	}
	return ""
}
