package starter

import (
	"fmt"
	"io"

	"github.com/ichor-project/ichor/internal/ops"
)

// printProblems prints the problems at the beginning of a report.
func printProblems(out io.Writer, all []ops.Problem) {
	for _, t := range all {
		fmt.Fprintf(out, "✘ %s\n", printable(t.What))
		if t.Do != "" {
			fmt.Fprintf(out, "  → %s\n", printable(string(t.Do)))
		}
	}
	if len(all) > 0 {
		fmt.Fprintln(out)
	}
}
