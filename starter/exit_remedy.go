package starter

import (
	"errors"
	"fmt"
	"strings"

	"go.temporal.io/sdk/temporal"

	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/remedy"
)

// storedRemedy reads the remedy of a workflow's error; see fault.Details. Errors of older workers and of other programs have none.
func storedRemedy(err *temporal.ApplicationError) remedy.Remedy {
	var reason fault.Reason
	var r remedy.Remedy
	if !err.HasDetails() || err.Details(&reason, &r) != nil {
		return ""
	}
	return r
}

// withOwnFile puts the command's spec file and strategy flags into advice to apply a spec, since workers know neither.
func (ui *console) withOwnFile(text string) string {
	if ui.specFile == "" || ui.specFile == "-" || ui.isStrategy {
		return text
	}
	return strings.ReplaceAll(text, string(remedy.ApplyEdited(remedy.File)), string(remedy.ApplyEdited(ui.specFile, ui.strategyWords...)))
}

// errorDocument is an error in JSON.
func (ui *console) errorDocument(err error, code int) map[string]any {
	e := map[string]any{"error": ui.withOwnFile(strings.TrimSpace(err.Error())), "exitCode": code}
	if k := kindOf(err); k != "" {
		e["kind"] = k
	}
	r := fault.RemedyOf(err)
	if ended, ok := errors.AsType[*runError](err); ok {
		r = ended.Remedy
	}
	if r != "" {
		e["remedy"] = ui.withOwnFile(string(r))
	}
	if open, ok := errors.AsType[unanswered](err); ok && open.requestID != "" {
		e["requestID"] = open.requestID
	}
	return e
}

// failRun is fault.New for an operation that has ended without success: its remedy is the first among the arguments.
func failRun(kind fault.Kind, format string, args ...any) *runError {
	return &runError{Kind: kind, Message: fmt.Sprintf(format, args...), Remedy: fault.RemedyAmong(args...)}
}
