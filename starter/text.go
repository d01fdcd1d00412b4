package starter

import (
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/ops/report"
	"github.com/ichor-project/ichor/internal/ops/runs"
)

// Short names for what nearly every command uses.

func validName(name string) error { return runs.ValidName(name) }
func kindOf(err error) fault.Kind { return report.KindOf(err) }

// labelled is a value after its label; empty without a value.
func labelled(label, value string) string { return onlyIf(value != "", label+" "+value) }

func onlyIf(condition bool, text string) string {
	if condition {
		return text
	}
	return ""
}
