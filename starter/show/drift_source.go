package show

import (
	"fmt"
	"io"
	"time"

	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/model/gitops"
)

// PrintFollowedDrift prints how a cluster differs from what its source has applied.
func PrintFollowedDrift(out io.Writer, name string, d gitops.FollowedDrift) {
	if len(d.Found)+len(d.Unknown) == 0 && d.Correcting == "" {
		return
	}
	fmt.Fprintf(out, "\n%s, drift on %s:\n", name, d.Read.Local().Format(time.DateTime))
	for _, text := range d.Found {
		fmt.Fprintf(out, "  %s\n", phrase.Printable(text))
	}
	for _, text := range d.Unknown {
		fmt.Fprintf(out, "  unknown: %s\n", phrase.Printable(text))
	}
	switch {
	case d.Correcting != "" && d.Failure != "":
		fmt.Fprintf(out, "  correction is blocked: %s\n", phrase.Printable(d.Failure))
	case d.Correcting != "":
		fmt.Fprintln(out, "  being corrected")
	case d.Failure != "":
		fmt.Fprintf(out, "  not corrected: %s\n", phrase.Printable(d.Failure))
	case d.Tried != "":
		fmt.Fprintln(out, "  a correction had no effect and will not be retried")
	}
}
