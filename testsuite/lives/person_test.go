package lives

import (
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/testsuite/advice"
)

// person reads the output of a command, and types commands of ichor. The newest file stands for FILE.
func (l *life) person(reads ...string) advice.Person {
	return advice.Person{
		Sees: func() string {
			a := l.run(reads...)
			return a.out + a.errOut
		},
		Types: func(words []string) string {
			l.t.Helper()
			if i := slices.Index(words, remedy.File); i >= 0 {
				words[i] = "-"
			}
			a := l.tell(words[1:]...)
			if words[0] != "ichor" || a.code != 0 {
				l.t.Fatalf("%s exits with %d:\n%s%s", strings.Join(words, " "), a.code, a.out, a.errOut)
			}
			return a.out + a.errOut
		},
		Waits: l.await,
	}
}

// follow types the remedy that ichor status shows for a problem, and waits until it no longer shows the problem.
func (l *life) follow(problem string, r remedy.Remedy) {
	l.t.Helper()
	advice.Follow(l.t, l.person("status", demo), problem, r)
}

// inTheUI reads the page of a workflow, and sends it the signal that an instruction ends with.
func (l *life) inTheUI(id string) advice.Person {
	return advice.Person{
		Sees: func() string { return l.page(id) },
		Types: func(words []string) string {
			l.must(l.client.SignalWorkflow(l.t.Context(), id, "", words[len(words)-1], nil))
			return ""
		},
		Waits: l.await,
	}
}
