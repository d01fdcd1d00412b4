package lives

import (
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/testsuite/advice"
)

// exits runs a command with a spec that no file stands for, and wants an exit code and a text.
func (l *life) exits(code int, text, spec string, args ...string) string {
	l.t.Helper()
	a := l.runWith(spec, args...)
	if a.code != code || !strings.Contains(a.out+a.errOut, text) {
		l.t.Fatalf("ichor %s exits with %d, want %d and %q:\n%s%s", strings.Join(args, " "), a.code, code, text, a.out, a.errOut)
	}
	return a.out + a.errOut
}

func TestPruneFailsForAHeldObject(t *testing.T) {
	afterCreation(t, "a finalizer", file{planes: 1, max: 3}, func(l *life) {
		const held = "    - {name: held, inline: '{apiVersion: v1, kind: ConfigMap, metadata: {name: held, namespace: default, finalizers: [a.io/b]}}'}\n"
		spec := l.file.String()
		plain := strings.Replace(held, ", finalizers: [a.io/b]", "", 1)
		l.exits(0, "", strings.Replace(spec, "  manifests:\n", "  manifests:\n"+plain, 1), "apply", "-f", "-", "--yes")
		person := l.person("plan", "-f", "-")
		person.Types = func(words []string) string {
			return l.exits(0, "deleted: ConfigMap default/held", spec, append(words[1:], "-f", "-", "--yes")...)
		}
		advice.Follow(l.t, person, "its objects stay", remedy.Prune())

		l.exits(0, "", strings.Replace(spec, "  manifests:\n", "  manifests:\n"+held, 1), "apply", "-f", "-", "--yes")
		said := l.exits(1, "wait for their finalizers: ConfigMap default/held", spec, "apply", "-f", "-", "--yes", "--prune")
		if strings.Contains(said, "deleted: ConfigMap") || !strings.Contains(said, "finalizers still hold them") {
			l.t.Fatalf("the result calls it deleted:\n%s", said)
		}
	})
}
