package show

import (
	"fmt"
	"io"

	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/workflows/api"
)

// PrintRefused prints the signals that a workflow has refused.
func PrintRefused(out io.Writer, receiver string, refused []api.RefusedSignal) {
	if len(refused) > 0 {
		fmt.Fprintln(out)
	}
	for _, r := range refused {
		fmt.Fprintf(out, "Note: %s\n", phrase.Printable(receiver+r.String()))
	}
}
