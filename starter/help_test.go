package starter

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/testsuite/fixture/opstest"
)

func commandTree() *cobra.Command {
	root := newRoot(quietApp())
	explainCalls(root, nil)
	return root
}

func TestHelpGroupsEveryCommand(t *testing.T) {
	help, _ := ichor(t, report.ExitOK, "--help")
	for _, c := range commandTree().Commands() {
		want := 1
		if c.Hidden {
			want = 0
		}
		if got := strings.Count(help, "\n  "+c.Name()+" "); got != want {
			t.Errorf("ichor --help lists %s %d times, want %d; see commandGroups", c.Name(), got, want)
		}
	}
	opstest.WantText(t, help, "\nGet started:\n", "--store ")
}

func TestRemovedCommandsNameTheirSuccessors(t *testing.T) {
	for call, want := range map[string]string{"snapshot demo": "backup", "diff-clouds a b": "compare", "fleet release fleet --all": "expedite"} {
		_, errOut := ichor(t, report.ExitUsage, strings.Fields(call)...)
		opstest.WantText(t, errOut, "unknown command", "did you mean "+want+"?")
	}
}

const (
	referencePage = "../docs/reference/cli.md"
	// generatedBelow ends the handwritten head of the page.
	generatedBelow = "<!-- The rest is generated: go test ./starter -run TestReferenceIsCurrent -update -->\n"
)

func TestReferenceIsCurrent(t *testing.T) {
	page, err := os.ReadFile(referencePage)
	if err != nil {
		t.Fatal(err)
	}
	head, _, found := strings.Cut(string(page), generatedBelow)
	if !found {
		t.Fatalf("%s lacks the line %q", referencePage, generatedBelow)
	}
	want := head + generatedBelow + referenceOf(commandTree())
	if *opstest.Update {
		if err := os.WriteFile(referencePage, []byte(want), 0o600); err != nil {
			t.Fatal(err)
		}
	} else if string(page) != want {
		t.Errorf("%s is stale; run: go test ./starter -run TestReferenceIsCurrent -update", referencePage)
	}
}

// referenceOf describes all commands in Markdown. Flags that three or more commands share are described once.
func referenceOf(root *cobra.Command) string {
	uses := map[string]int{}
	var shared []string
	for _, c := range runnable(root) {
		for _, f := range visibleFlags(c.LocalNonPersistentFlags()) {
			if uses[flagLine(f)]++; uses[flagLine(f)] == 3 {
				shared = append(shared, flagLine(f))
			}
		}
	}
	var out strings.Builder
	out.WriteString("\n## Settings of every command\n\n")
	for _, f := range visibleFlags(root.PersistentFlags()) {
		out.WriteString(flagLine(f))
	}
	slices.Sort(shared)
	out.WriteString("\n## Shared flags\n\n" + strings.Join(shared, ""))
	for _, g := range commandGroups {
		fmt.Fprintf(&out, "\n## %s\n", g.title)
		for _, top := range g.commands(root) {
			for _, c := range runnable(top) {
				out.WriteString(commandSection(c, shared))
			}
		}
	}
	return out.String()
}

// runnable returns a command, or all commands below it if it only groups them.
func runnable(c *cobra.Command) []*cobra.Command {
	if !c.HasSubCommands() {
		return []*cobra.Command{c}
	}
	var out []*cobra.Command
	for _, sub := range c.Commands() {
		out = append(out, runnable(sub)...)
	}
	return out
}

// commandSection has a command's summary and its flags. The rest is left to --help.
func commandSection(c *cobra.Command, shared []string) string {
	if c.Hidden {
		return ""
	}
	text := fmt.Sprintf("\n### `%s %s`\n\n%s.\n", c.Parent().CommandPath(), c.Use, markCode(c.Short))
	var own, others []string
	for _, f := range visibleFlags(c.LocalNonPersistentFlags()) {
		switch {
		case !slices.Contains(shared, flagLine(f)):
			own = append(own, flagLine(f))
		case f.Shorthand == "" || !strings.Contains(c.Use, "-"+f.Shorthand+" "):
			others = append(others, "`--"+f.Name+"`")
		}
	}
	if len(others) > 0 {
		own = append(own, "- Shared: "+strings.Join(others, ", ")+"\n")
	}
	if len(own) > 0 {
		text += "\n" + strings.Join(own, "")
	}
	return text
}

func visibleFlags(set *pflag.FlagSet) []*pflag.Flag {
	var out []*pflag.Flag
	set.VisitAll(func(f *pflag.Flag) {
		if !f.Hidden {
			out = append(out, f)
		}
	})
	return out
}

func flagLine(f *pflag.Flag) string {
	line := "- `--" + f.Name + "`"
	if f.Shorthand != "" {
		line += ", `-" + f.Shorthand + "`"
	}
	line += ": " + markCode(f.Usage)
	if !slices.Contains([]string{"", "false", "0", "0s", "[]"}, f.DefValue) {
		line += " (default `" + strings.Trim(f.DefValue, "[]") + "`)"
	}
	return line + "\n"
}

var flagOrVariable = regexp.MustCompile(`(?m)(^|[ (\[])(--[a-z][a-z-]*|[A-Z]+_[A-Z_]+|spec\.[a-zA-Z]+)`)

// markCode marks flags, variables and fields in a help text as code.
func markCode(text string) string { return flagOrVariable.ReplaceAllString(text, "$1`$2`") }
