package cli

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"strings"

	"golang.org/x/term"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/service/ops"
	"github.com/ichor-project/ichor/starter/show"
)

// Terminal has the output of a command, and the questions that it asks.
type Terminal struct {
	In       io.Reader
	Out, Err io.Writer
	Getenv   func(string) string
	// format points to the setting of the output format.
	format *string
	// SpecFile is the file that a command reads; for messages.
	SpecFile string
	// IsStrategy is true if the file is the strategy of an upgrade and no spec.
	IsStrategy bool
	// StrategyWords are the strategy flags that advice repeats; see typedStrategy.
	StrategyWords []string
}

// IsJSON reports whether the output is JSON.
func (ui *Terminal) IsJSON() bool { return *ui.format == OutputJSON }

// PrintJSON prints one document for machines.
func (ui *Terminal) PrintJSON(v any) error {
	enc := json.NewEncoder(ui.Out)
	enc.SetIndent("", "  ")
	enc.SetEscapeHTML(false)
	return enc.Encode(v)
}

// PrintResult is the last line of a stream of JSON.
func (ui *Terminal) PrintResult(v any) error {
	return json.NewEncoder(ui.Out).Encode(map[string]any{"event": "result", "result": v})
}

// PrintOutcome prints the result of an operation as JSON, or else its message.
func (ui *Terminal) PrintOutcome(result any, message string) error {
	if ui.IsJSON() {
		return ui.PrintResult(result)
	}
	fmt.Fprintln(ui.Out)
	show.PrintMessage(ui.Out, message)
	return nil
}

// Started prints that a run has started, for --detach.
func (ui *Terminal) Started(name, runID string) error {
	if ui.IsJSON() {
		return ui.PrintJSON(map[string]string{"cluster": name, "workflowID": cluster.LifecycleID(name), "runID": runID})
	}
	fmt.Fprintf(ui.Out, "Started %s (run %s); watch it with: %s\n", cluster.LifecycleID(name), runID, remedy.Watch(name))
	return nil
}

// Confirmed asks for a name before something is deleted for good. Without a terminal only --yes confirms.
func (ui *Terminal) Confirmed(op, text, name string) error {
	if !ui.IsInteractive() {
		return UsageError{Err: fmt.Errorf("%s: %s Standard input is not a terminal; confirm with --yes", op, text)}
	}
	fmt.Fprint(ui.Err, text+" Type its name to confirm: ")
	line, err := bufio.NewReader(ui.In).ReadString('\n')
	if strings.TrimSpace(line) != name || err != nil {
		return fault.New(fault.Unsafe, op, "not confirmed; nothing was done")
	}
	return nil
}

// IsInteractive reports whether a person can answer questions.
func (ui *Terminal) IsInteractive() bool {
	in, ok := ui.In.(interface{ Fd() uintptr })
	return ok && isTerminal(in)
}

func isTerminal(f interface{ Fd() uintptr }) bool { return term.IsTerminal(int(f.Fd())) }

// asTerminal reports whether w is a screen on which lines can be redrawn.
func asTerminal(w io.Writer) (*os.File, bool) {
	if c, ok := w.(CleanWriter); ok {
		w = c.Writer
	}
	f, ok := w.(*os.File)
	return f, ok && term.IsTerminal(int(f.Fd())) && os.Getenv("TERM") != "dumb"
}

// SpecName names the spec of the command in a message.
func (ui *Terminal) SpecName() string {
	switch ui.SpecFile {
	case "":
		return "the spec"
	case "-":
		return "standard input"
	}
	return ui.SpecFile
}

// PrintReply prints a reply, unless there is an error.
func (ui *Terminal) PrintReply(r ops.Reply, err error) error {
	switch {
	case err != nil:
		return err
	case ui.IsJSON():
		return ui.PrintJSON(r)
	}
	fmt.Fprintf(ui.Out, "%s: %s\n", r.Cluster, phrase.Printable(r.Message))
	return nil
}

// PrintSourceReply prints what a command did, unless there is an error.
func (ui *Terminal) PrintSourceReply(r ops.SourceReply, err error) error {
	switch {
	case err != nil:
		return err
	case ui.IsJSON():
		return ui.PrintJSON(r)
	}
	_, err = fmt.Fprintln(ui.Out, r.Message)
	return err
}
