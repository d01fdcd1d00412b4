package runbook

import (
	"fmt"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/workflows/api"
)

// Advised is a part of a message, with the first remedy that it advises. As an argument of Fail it passes that remedy on.
type Advised struct {
	Text   string
	Remedy remedy.Remedy
}

// Advise formats a part of a message.
func Advise(format string, args ...any) Advised {
	return Advised{Text: fmt.Sprintf(format, args...), Remedy: fault.RemedyAmong(args...)}
}

// Cause is MessageOf for an error that becomes a part of another.
func Cause(err error) Advised { return Advised{Text: MessageOf(err), Remedy: RemedyOf(err)} }

// Reported is Cause for a failure in a report.
func Reported(f *api.Failure) Advised { return Advised{Text: f.Message, Remedy: f.Remedy} }

func (a Advised) Error() string { return a.Text }

// Unwrap lets fault.RemedyOf find the remedy.
func (a Advised) Unwrap() error { return &fault.Error{Remedy: a.Remedy} }

// TemporalOf is the Temporal of a workflow, as far as the workflow knows it.
func TemporalOf(ctx workflow.Context) remedy.Temporal {
	return remedy.Temporal{Namespace: workflow.GetInfo(ctx).Namespace}
}
