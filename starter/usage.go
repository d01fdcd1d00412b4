package starter

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/ichor-project/ichor/internal/base/build"
	"github.com/ichor-project/ichor/internal/model/cluster/decode"
	"github.com/ichor-project/ichor/starter/cli"
)

// explainCalls makes the errors of wrong calls say what to type. args are those of the call.
func explainCalls(root *cobra.Command, args []string) {
	root.AddCommand(newVersion())
	root.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		depth := strings.Count(cmd.CommandPath(), " ")
		if words := wordsOf(root, args); cmd.HasAvailableSubCommands() && len(words) > depth {
			err = unknownCommand(cmd, words[depth]) // the flags are those of what was meant
		}
		var unknown *pflag.NotExistError
		if errors.As(err, &unknown) {
			known := map[string]bool{}
			cmd.Flags().VisitAll(func(f *pflag.Flag) { known[f.Name] = true })
			if meant := decode.Closest(unknown.GetSpecifiedName(), known); meant != "" {
				err = fmt.Errorf("%w; did you mean --%s?", err, meant)
			}
		}
		return cli.UsageError{Err: err}
	})
	explainArgs(root)
}

func explainArgs(c *cobra.Command) {
	c.SuggestionsMinimumDistance = 2
	for _, name := range []string{"file", "strategy"} {
		if f := c.Flags().Lookup(name); f != nil {
			f.Value = &once{Value: f.Value}
		}
	}
	if check := c.Args; check != nil {
		c.Args = func(cmd *cobra.Command, args []string) error {
			if err := check(cmd, args); err != nil {
				return cli.UsageError{Err: wrongArgs(cmd, args, err)}
			}
			return nil
		}
	}
	for _, sub := range c.Commands() {
		explainArgs(sub)
	}
}

// once is a flag that names one file. kubectl takes several; here all but the last would be ignored.
type once struct {
	pflag.Value
	given bool
}

func (o *once) Set(s string) error {
	if o.given {
		return errors.New("it is given twice, but ichor reads one file; run ichor once for each")
	}
	o.given = true
	return o.Value.Set(s)
}

// wrongArgs returns an error that names missing or extra arguments.
func wrongArgs(cmd *cobra.Command, args []string, err error) error {
	wanted := placeholders(cmd)
	switch {
	case cmd.HasAvailableSubCommands() && len(args) > 0:
		return unknownCommand(cmd, args[0])
	case len(wanted) == 0 && len(args) > 0 && cmd.Flags().Lookup("file") != nil:
		return fmt.Errorf("give the file with -f: %s -f %s", cmd.CommandPath(), args[0])
	case len(args) < len(wanted):
		what := map[string]string{
			"NODE": "node", "FILE": "file", "CLUSTER/GROUP": "node group", "MACHINE": "machine", "ADDRESS...": "machines", "NAME=FINGERPRINT...": "machines",
			"SOURCE": "source", "WAVE": "wave",
		}[wanted[len(args)]]
		if what == "" {
			what = "cluster"
		}
		return fmt.Errorf("which %s? %s %s", what, cmd.CommandPath(), strings.Join(wanted, " "))
	case len(wanted) > 0:
		return fmt.Errorf("%w; type: %s %s", err, cmd.CommandPath(), strings.Join(wanted, " "))
	}
	return err
}

// placeholders are the arguments that a command needs, as its usage names them.
func placeholders(cmd *cobra.Command) []string {
	use, _, _ := strings.Cut(cmd.Use, " |") // without alternatives
	var out []string
	for _, word := range strings.Fields(use)[1:] {
		if strings.HasPrefix(word, "-") || strings.HasPrefix(word, "[") {
			break
		}
		out = append(out, word)
	}
	return out
}

func unknownCommand(cmd *cobra.Command, word string) error {
	text := fmt.Sprintf("unknown command %q for %q", word, cmd.CommandPath())
	if near := cmd.SuggestionsFor(word); len(near) > 0 {
		text += "; did you mean " + strings.Join(near, " or ") + "?"
	}
	return errors.New(text)
}

// wordsOf are the arguments that are neither flags nor values of flags that all commands
// have.
func wordsOf(root *cobra.Command, args []string) []string {
	var out []string
	for i := 0; i < len(args); i++ {
		name, isFlag := strings.CutPrefix(args[i], "-")
		if !isFlag {
			out = append(out, args[i])
			continue
		}
		name = strings.TrimPrefix(name, "-")
		f := root.PersistentFlags().Lookup(name)
		if f == nil && len(name) == 1 {
			f = root.PersistentFlags().ShorthandLookup(name)
		}
		if f != nil && f.NoOptDefVal == "" {
			i++
		}
	}
	return out
}

// dashed is a flag whose dash a word processor or a web page has changed.
var dashed = regexp.MustCompile(`^([\x{2010}-\x{2015}\x{2212}])-?([A-Za-z][-a-z]*)(=.*)?$`)

// wrongDash returns an error for such a flag. Values of flags may look like one.
func wrongDash(args []string) error {
	for i, arg := range args {
		m := dashed.FindStringSubmatch(arg)
		if m == nil || i > 0 && strings.HasPrefix(args[i-1], "-") {
			continue
		}
		flag := "--" + m[2]
		if len(m[2]) == 1 {
			flag = "-" + m[2]
		}
		return cli.UsageError{Err: fmt.Errorf("%s begins with the character U+%04X instead of a hyphen; write %s", arg, []rune(m[1])[0], flag)}
	}
	return nil
}

// outputOf returns the output format of a call that has other mistakes.
func outputOf(args []string, getenv func(string) string) string {
	var c cli.Config
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	flags.ParseErrorsAllowlist.UnknownFlags = true
	flags.Usage = func() {}
	resolve := c.AddFlags(flags)
	// The mistakes of the call are reported already.
	_ = flags.Parse(args)
	_ = resolve(getenv)
	return c.Output
}

func newVersion() *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "Print the version of ichor",
		Args:  cobra.NoArgs,
		// A configuration that cannot be read is no reason to hide the version.
		PersistentPreRun: func(*cobra.Command, []string) {},
		Run:              func(cmd *cobra.Command, _ []string) { cmd.Println("ichor version " + build.Version()) },
	}
}
