package show

import (
	"fmt"
	"io"
	"time"

	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/service/ops/clusterview"
)

// workShown limits the work that is printed; a large group creates many machines at once.
const workShown = 12

// PrintWork prints what is under way.
func PrintWork(out io.Writer, all []clusterview.Work, now time.Time) {
	if len(all) > 0 {
		fmt.Fprintln(out, "\nNow:")
	}
	for _, w := range all[:min(len(all), workShown)] {
		line := w.What
		switch {
		case w.Node != "":
			line = "node " + w.Node + ": " + line
		case w.Group != "":
			line = "group " + w.Group + ": " + line
		}
		if !w.Since.IsZero() {
			line += fmt.Sprintf(", since %s (%s)", w.Since.Local().Format(time.TimeOnly), now.Sub(w.Since).Round(time.Second))
		}
		if !w.Until.IsZero() {
			line += ", at most until " + w.Until.Local().Format(time.TimeOnly)
		}
		fmt.Fprintf(out, "  %s\n", phrase.Printable(line))
		if !w.Seen.IsZero() {
			w.Waits = w.Seen.Local().Format(time.TimeOnly) + " " + w.Waits
		}
		for _, more := range [][2]string{{"", w.Waits}, {"the last attempt failed: ", w.Retried}, {"→ ", string(w.Do)}} {
			if more[1] != "" {
				fmt.Fprintf(out, "    %s%s\n", more[0], phrase.Printable(more[1]))
			}
		}
	}
	if len(all) > workShown {
		fmt.Fprintf(out, "  and %d more, which -o json lists\n", len(all)-workShown)
	}
}
