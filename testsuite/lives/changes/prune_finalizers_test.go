package changes

import (
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/lives"
)

func TestPruneFailsForAHeldObject(t *testing.T) {
	lives.AfterCreation(t, "a finalizer", lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		const held = "    - {name: held, inline: '{apiVersion: v1, kind: ConfigMap, metadata: {name: held, namespace: default, finalizers: [a.io/b]}}'}\n"
		spec := l.File.String()
		plain := strings.Replace(held, ", finalizers: [a.io/b]", "", 1)
		l.Exits(0, "", strings.Replace(spec, "  manifests:\n", "  manifests:\n"+plain, 1), "apply", "-f", "-", "--yes")
		person := l.Person("plan", "-f", "-")
		person.Types = func(words []string) string {
			return l.Exits(0, "deleted: ConfigMap default/held", spec, append(words[1:], "-f", "-", "--yes")...)
		}
		advice.Follow(l.T, person, "its objects stay", remedy.Prune())

		l.Exits(0, "", strings.Replace(spec, "  manifests:\n", "  manifests:\n"+held, 1), "apply", "-f", "-", "--yes")
		said := l.Exits(1, "wait for their finalizers: ConfigMap default/held", spec, "apply", "-f", "-", "--yes", "--prune")
		if strings.Contains(said, "deleted: ConfigMap") || !strings.Contains(said, "finalizers still hold them") {
			l.T.Fatalf("the result calls it deleted:\n%s", said)
		}
	})
}
