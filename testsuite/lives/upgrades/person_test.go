package upgrades

import (
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/lives"
)

// inTheUI reads the page of a workflow, and sends it the signal that an instruction ends with.
func inTheUI(l *lives.Life, id string) advice.Person {
	return advice.Person{
		Sees: func() string { return l.Page(id) },
		Types: func(words []string) string {
			l.Must(l.Client.SignalWorkflow(l.T.Context(), id, "", words[len(words)-1], nil))
			return ""
		},
		Waits: l.Await,
	}
}
