package starter

import (
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/ops"
)

// Short names for what nearly every command uses.

func printable(text string) string      { return ops.Printable(text) }
func count(n int, what string) string   { return ops.Count(n, what) }
func sentence(s string) string          { return ops.Sentence(s) }
func someNames(names []string) string   { return ops.SomeNames(names) }
func nonEmpty(texts ...string) []string { return ops.NonEmpty(texts...) }
func distinct(names []string) []string  { return ops.Distinct(names) }
func short(digest string) string        { return ops.Short(digest) }
func validName(name string) error       { return ops.ValidName(name) }
func kindOf(err error) fault.Kind       { return ops.KindOf(err) }

// labelled is a value after its label; empty without a value.
func labelled(label, value string) string { return onlyIf(value != "", label+" "+value) }

func onlyIf(condition bool, text string) string {
	if condition {
		return text
	}
	return ""
}
