package lives

import (
	"strings"

	sdkpb "go.temporal.io/api/sdk/v1"
)

// Page returns the details of a run, as the Temporal UI asks for them.
func (l *Life) Page(id string) string {
	l.T.Helper()
	v, err := l.Client.QueryWorkflow(l.T.Context(), id, "", "__temporal_workflow_metadata")
	l.Must(err)
	var metadata sdkpb.WorkflowMetadata
	l.Must(v.Get(&metadata))
	return metadata.GetCurrentDetails()
}

// WantTexts requires that a text has all of some parts.
func (l *Life) WantTexts(what, text string, parts ...string) {
	l.T.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			l.T.Fatalf("%s lacks %q:\n%s", what, part, text)
		}
	}
}

func (l *Life) WantFirstLine(id string, parts ...string) {
	l.T.Helper()
	first, _, _ := strings.Cut(l.Page(id), "\n")
	l.WantTexts("the first line of "+id, first, parts...)
}

// PrintsText wants a text from a command that succeeds, or not.
func (l *Life) PrintsText(want bool, text string, args ...string) {
	l.T.Helper()
	if a := l.Run(args...); a.Code != 0 || strings.Contains(a.Out+a.ErrOut, text) != want {
		l.T.Fatalf("ichor %v exits with %d, and should have %q: %t\n%s%s", args, a.Code, text, want, a.Out, a.ErrOut)
	}
}
