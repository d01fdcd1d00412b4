package starter

import (
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/ops"
)

// Short names for what nearly every command uses.

func validName(name string) error { return ops.ValidName(name) }
func kindOf(err error) fault.Kind { return ops.KindOf(err) }

// labelled is a value after its label; empty without a value.
func labelled(label, value string) string { return onlyIf(value != "", label+" "+value) }

func onlyIf(condition bool, text string) string {
	if condition {
		return text
	}
	return ""
}
