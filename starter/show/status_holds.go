package show

import (
	"fmt"
	"io"

	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/service/ops/sourceview"
)

// PrintHolds prints both with the name of their cluster.
func PrintHolds(out io.Writer, h sourceview.Holds, name string) {
	for _, p := range h.PauseProblem(name) {
		fmt.Fprintf(out, "\n%s: %s\n", name, phrase.Printable(p.String()))
	}
	if h.Soak != nil {
		fmt.Fprintf(out, "\n%s: %s\n", name, phrase.Printable(h.SoakText()))
	}
}
