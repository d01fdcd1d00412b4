// Package advice follows remedies as a person does. testsuite/layers requires that each function of internal/base/remedy is an argument of
// Follow or Look in some test, or of a helper with the name follow or look that calls them.
package advice

import (
	"slices"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/base/remedy"
)

// Person has a problem.
type Person struct {
	// Sees returns what Ichor shows of the problem now: the output of a command, an error, a notification.
	Sees func() string
	// Types runs a command, whose first word is the program, or carries out an instruction. It fails the test if that fails, and returns the output.
	Types func(words []string) string
	// Waits lets time pass until done reports true, and fails the test if it never does. It is nil where a remedy works at once.
	Waits func(what string, done func() bool)
}

// Follow requires that Ichor shows a problem with a remedy, types the remedy, and requires that the problem goes.
func Follow(t testing.TB, p Person, problem string, r remedy.Remedy) {
	t.Helper()
	p.advised(t, problem, r)
	p.typesAll(r)
	gone := func() bool { return !strings.Contains(p.Sees(), problem) }
	if p.Waits != nil {
		p.Waits("the problem is gone: "+problem, gone)
	} else if !gone() {
		t.Fatalf("after %s, Ichor still shows %q:\n%s", r, problem, p.Sees())
	}
}

// Look is Follow for a command that changes nothing: its output must name the cause.
func Look(t testing.TB, p Person, problem string, r remedy.Remedy, cause string) {
	t.Helper()
	p.advised(t, problem, r)
	if out := p.typesAll(r); !strings.Contains(out, cause) {
		t.Fatalf("%s does not show %q:\n%s", r, cause, out)
	}
}

// typesAll types the commands that && joins, one after the other.
func (p Person) typesAll(r remedy.Remedy) (out string) {
	words := Words(r)
	for i := slices.Index(words, "&&"); i >= 0; i = slices.Index(words, "&&") {
		out += p.Types(words[:i:i])
		words = words[i+1:]
	}
	return out + p.Types(words)
}

func (p Person) advised(t testing.TB, problem string, r remedy.Remedy) {
	t.Helper()
	var shown string
	both := func() bool {
		shown = p.Sees()
		return strings.Contains(shown, problem) && strings.Contains(shown, string(r))
	}
	if both() {
		return
	}
	if p.Waits == nil {
		t.Fatalf("Ichor does not show %q with the remedy %q:\n%s", problem, r, shown)
	}
	p.Waits("Ichor shows "+problem+" with the remedy "+string(r), both)
}

// Words splits a command as a shell does. Remedies quote with single quotes and backslashes only.
func Words(r remedy.Remedy) (out []string) {
	var word strings.Builder
	quoted, escaped, begun := false, false, false
	for _, c := range string(r) + " " {
		switch {
		case escaped:
			escaped = false
			word.WriteRune(c)
		case c == '\'':
			quoted, begun = !quoted, true
		case c == '\\' && !quoted:
			escaped, begun = true, true
		case c == ' ' && !quoted:
			if begun {
				out = append(out, word.String())
			}
			word.Reset()
			begun = false
		default:
			begun = true
			word.WriteRune(c)
		}
	}
	return out
}
