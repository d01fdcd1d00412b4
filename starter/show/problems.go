package show

import (
	"fmt"
	"io"

	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/service/ops/report"
)

// PrintProblems prints the problems at the beginning of a report.
func PrintProblems(out io.Writer, all []report.Problem) {
	for _, t := range all {
		fmt.Fprintf(out, "✘ %s\n", phrase.Printable(t.What))
		if t.Do != "" {
			fmt.Fprintf(out, "  → %s\n", phrase.Printable(string(t.Do)))
		}
	}
	if len(all) > 0 {
		fmt.Fprintln(out)
	}
}

// PrintNotes prints what is wrong, and stops nothing.
func PrintNotes(out io.Writer, all []report.Problem) {
	for _, p := range all {
		fmt.Fprintf(out, "\nNote: %s\n", phrase.Printable(p.String()))
	}
}
