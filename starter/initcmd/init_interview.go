package initcmd

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"

	"github.com/spf13/pflag"

	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
	"github.com/ichor-project/ichor/starter/cli"
)

// interview gets the answers of ichor init: from flags, from a person, or from defaults.
type interview struct {
	flags       *pflag.FlagSet
	in          *bufio.Reader
	out         io.Writer
	interactive bool
	// answers are flags that give the accepted answers again.
	answers []string
}

func newInterview(flags *pflag.FlagSet, in io.Reader, out io.Writer, interactive bool) *interview {
	return &interview{flags: flags, in: bufio.NewReader(in), out: out, interactive: interactive}
}

// initQuestion is one question with its flag.
type initQuestion struct {
	flag, title string
	// options are listed with numbers. Other answers are possible.
	options []initOption
	// fallback is the default; empty if there is none.
	fallback string
	// hint says what to answer, for a question without a default.
	hint string
	// optional lets the end of the input choose the default, so that scripts whose answers end before this question work.
	optional bool
	// accept takes an answer, or says what is wrong with it. It does not quote an answer that may be a secret.
	accept func(answer string) error
}

type initOption struct{ value, detail string }

func initOptions(values []string) []initOption {
	out := make([]initOption, len(values))
	for i, v := range values {
		out[i].value = v
	}
	return out
}

// given returns the value of a flag, with commas in a list, and whether the flag is set.
func (v *interview) given(flag string) (string, bool) {
	f := v.flags.Lookup(flag)
	if list, ok := f.Value.(pflag.SliceValue); ok {
		return strings.Join(list.GetSlice(), ","), f.Changed
	}
	return input.Trim(f.Value.String()), f.Changed
}

// asks reports whether a person will answer the question with this flag.
func (v *interview) asks(flag string) bool { return v.interactive && !v.flags.Changed(flag) }

// ask gets an accepted answer. A person is asked until there is one; a bad flag is a usage error.
func (v *interview) ask(ctx context.Context, q initQuestion) error {
	if !v.asks(q.flag) {
		answer, isSet := v.given(q.flag)
		if !isSet {
			answer = q.fallback
		}
		if answer == "" {
			return cli.UsageError{Err: fmt.Errorf("--%s needs a value%s", q.flag, strings.TrimSuffix(": "+q.hint, ": "))}
		}
		if err := v.take(q, answer); err != nil {
			return cli.UsageError{Err: fmt.Errorf("--%s: %w", q.flag, err)}
		}
		return nil
	}
	return v.repeat(ctx, q, func(line string) error {
		if answer := cmp.Or(q.byNumbers(line), q.fallback); answer != "" {
			return v.take(q, answer)
		}
		return errors.New("enter " + q.hint)
	})
}

// repeat asks a person until a line is accepted.
func (v *interview) repeat(ctx context.Context, q initQuestion, accept func(line string) error) error {
	if err := v.list(q); err != nil {
		return err
	}
	for {
		line, err := v.prompt(ctx, q.flag, q.fallback)
		if q.optional && errors.Is(err, inputEnded{midLine: false}) {
			return accept("")
		}
		if err != nil {
			return err
		}
		q.optional = false // whoever has answered does not want the default
		if err = accept(line); err == nil {
			return nil
		}
		fmt.Fprintf(v.out, "  ✘ %s\n", phrase.Printable(err.Error()))
	}
}

func (v *interview) take(q initQuestion, answer string) error {
	err := q.accept(answer)
	if err == nil {
		v.remember(q.flag, answer)
	}
	return err
}

// remember keeps the last answer to a question.
func (v *interview) remember(flag, answer string) {
	if i := slices.Index(v.answers, "--"+flag); i >= 0 {
		v.answers = slices.Delete(v.answers, i, i+2)
	}
	v.answers = append(v.answers, "--"+flag, strings.ReplaceAll(answer, ", ", ","))
}

func (v *interview) list(q initQuestion) error {
	fmt.Fprintf(v.out, "\n%s\n", q.title)
	w := tabwriter.NewWriter(v.out, 0, 4, 2, ' ', 0)
	for i, o := range q.options {
		fmt.Fprintln(w, strings.TrimSuffix(fmt.Sprintf("%4d\t%s\t%s", i+1, phrase.Printable(o.value), o.detail), "\t"))
	}
	return w.Flush()
}

type inputEnded struct{ midLine bool }

func (inputEnded) Error() string {
	return "the input ended before the last question; no file was written"
}

// prompt reads one line. It returns when the context ends, although a read from a terminal cannot be canceled.
func (v *interview) prompt(ctx context.Context, label, fallback string) (string, error) {
	if fallback != "" {
		label += " [" + phrase.Printable(fallback) + "]"
	}
	fmt.Fprintf(v.out, "%s: ", label)
	type read struct {
		line string
		err  error
	}
	done := make(chan read, 1)
	go func() {
		line, err := v.in.ReadString('\n')
		done <- read{line, err}
	}()
	select {
	case <-ctx.Done():
		return "", ctx.Err()
	case r := <-done:
		if r.err != nil {
			fmt.Fprintln(v.out)
			return "", cli.UsageError{Err: inputEnded{midLine: r.line != ""}}
		}
		return input.Trim(r.line), nil
	}
}

// byNumbers replaces the numbers of options in an answer by their values.
func (q initQuestion) byNumbers(answer string) string {
	if len(q.options) == 0 || slices.ContainsFunc(q.options, func(o initOption) bool { return o.value == answer }) { // names may have spaces, or be numbers
		return answer
	}
	words := cli.AnswerWords(answer)
	for i, word := range words {
		if n, err := strconv.Atoi(word); err == nil && n >= 1 && n <= len(q.options) {
			words[i] = q.options[n-1].value
		}
	}
	return strings.Join(words, ",")
}
