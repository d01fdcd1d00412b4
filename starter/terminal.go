package starter

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"strings"

	"golang.org/x/term"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/ops"
	"github.com/ichor-project/ichor/internal/phrase"
	"github.com/ichor-project/ichor/internal/remedy"
)

// terminal has the output of a command, and the questions that it asks.
type terminal struct {
	in       io.Reader
	out, err io.Writer
	getenv   func(string) string
	// format points to the setting of the output format.
	format *string
	// specFile is the file that a command reads; for messages.
	specFile string
	// isStrategy is true if the file is the strategy of an upgrade and no spec.
	isStrategy bool
	// strategyWords are the strategy flags that advice repeats; see typedStrategy.
	strategyWords []string
}

func (ui *terminal) isJSON() bool { return *ui.format == outputJSON }

// printJSON prints one document for machines.
func (ui *terminal) printJSON(v any) error {
	enc := json.NewEncoder(ui.out)
	enc.SetIndent("", "  ")
	enc.SetEscapeHTML(false)
	return enc.Encode(v)
}

// printResult is the last line of a stream of JSON.
func (ui *terminal) printResult(v any) error {
	return json.NewEncoder(ui.out).Encode(map[string]any{"event": "result", "result": v})
}

func (ui *terminal) started(name, runID string) error {
	if ui.isJSON() {
		return ui.printJSON(map[string]string{"cluster": name, "workflowID": cluster.LifecycleID(name), "runID": runID})
	}
	fmt.Fprintf(ui.out, "Started %s (run %s); watch it with: %s\n", cluster.LifecycleID(name), runID, remedy.Watch(name))
	return nil
}

// confirmed asks for a name before something is deleted for good. Without a terminal only --yes confirms.
func (ui *terminal) confirmed(op, text, name string) error {
	if !ui.isInteractive() {
		return usageError{Err: fmt.Errorf("%s: %s Standard input is not a terminal; confirm with --yes", op, text)}
	}
	fmt.Fprint(ui.err, text+" Type its name to confirm: ")
	line, err := bufio.NewReader(ui.in).ReadString('\n')
	if strings.TrimSpace(line) != name || err != nil {
		return fault.New(fault.Unsafe, op, "not confirmed; nothing was done")
	}
	return nil
}

// isInteractive reports whether a person can answer questions.
func (ui *terminal) isInteractive() bool {
	in, ok := ui.in.(interface{ Fd() uintptr })
	return ok && isTerminal(in)
}

func isTerminal(f interface{ Fd() uintptr }) bool { return term.IsTerminal(int(f.Fd())) }

// asTerminal reports whether w is a screen on which lines can be redrawn.
func asTerminal(w io.Writer) (*os.File, bool) {
	if c, ok := w.(cleanWriter); ok {
		w = c.Writer
	}
	f, ok := w.(*os.File)
	return f, ok && term.IsTerminal(int(f.Fd())) && os.Getenv("TERM") != "dumb"
}

func (ui *terminal) specName() string {
	switch ui.specFile {
	case "":
		return "the spec"
	case "-":
		return "standard input"
	}
	return ui.specFile
}

// printReply prints a reply, unless there is an error.
func (ui *terminal) printReply(r ops.Reply, err error) error {
	switch {
	case err != nil:
		return err
	case ui.isJSON():
		return ui.printJSON(r)
	}
	fmt.Fprintf(ui.out, "%s: %s\n", r.Cluster, phrase.Printable(r.Message))
	return nil
}

// printSourceReply prints what a command did, unless there is an error.
func (ui *terminal) printSourceReply(r ops.SourceReply, err error) error {
	switch {
	case err != nil:
		return err
	case ui.isJSON():
		return ui.printJSON(r)
	}
	_, err = fmt.Fprintln(ui.out, r.Message)
	return err
}
