// Package settings reads the settings of a command. Each is a flag and an environment variable
// (--log-level is ICHOR_LOG_LEVEL), and the flag wins. What the values mean, and which of them
// go together, is the command's to check.
package settings

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"
)

// ErrVersion says that only the version is wanted.
var ErrVersion = errors.New("the version is wanted")

// Set is the settings of one command. A setting is read from its variable when it is defined,
// and from its flag by Parse. The value that it has before is its default.
type Set struct {
	flags    *flag.FlagSet
	getenv   func(string) string
	problems []error
	// Variables are the environment variables of settings for which another command uses the
	// usual one, by the names of the flags.
	Variables map[string]string
}

// New returns an empty set; help goes to out.
func New(command string, getenv func(string) string, out io.Writer) *Set {
	s := &Set{flags: flag.NewFlagSet(command, flag.ContinueOnError), getenv: getenv}
	s.flags.SetOutput(out)
	return s
}

// read sets a value from its environment variable, and returns the explanation of its flag.
func (s *Set) read(name, usage, shown string, set func(string) error) string {
	variable := s.Variables[name]
	if variable == "" {
		variable = "ICHOR_" + strings.ToUpper(strings.ReplaceAll(name, "-", "_"))
	}
	if v := s.getenv(variable); v != "" {
		if err := set(v); err != nil {
			s.problems = append(s.problems, fmt.Errorf("%s: %w", variable, err))
		}
	}
	usage += " [" + variable + "]"
	if shown != "" {
		usage += " (default " + shown + ")"
	}
	return usage
}

func (s *Set) define(name, usage, shown string, set func(string) error) {
	s.flags.Func(name, s.read(name, usage, shown, set), set)
}

// Text takes any text.
func (s *Set) Text(name string, v *string, usage string) {
	s.define(name, usage, *v, func(text string) error { *v = text; return nil })
}

// List takes a comma-separated list. A flag that is given twice adds to it.
func (s *Set) List(name string, v *[]string, usage string) {
	add := func(text string) error {
		for _, part := range Split(text) {
			if !slices.Contains(*v, part) {
				*v = append(*v, part)
			}
		}
		return nil
	}
	given := false
	s.flags.Func(name, s.read(name, usage, "", add), func(text string) error {
		if !given { // the flag replaces the environment's list
			*v, given = nil, true
		}
		return add(text)
	})
}

// Bool takes true or false; the flag alone is true.
func (s *Set) Bool(name string, v *bool, usage string) {
	set := func(text string) error {
		b, err := strconv.ParseBool(text)
		if err != nil {
			return fmt.Errorf("%q is neither true nor false", text)
		}
		*v = b
		return nil
	}
	s.flags.BoolFunc(name, s.read(name, usage, "", set), set)
}

// Duration takes a positive duration.
func (s *Set) Duration(name string, v *time.Duration, usage string) {
	s.define(name, usage, v.String(), positive(v))
}

// DurationOf takes a positive duration, whose default is described by shown.
func (s *Set) DurationOf(name string, v *time.Duration, usage, shown string) {
	s.define(name, usage, shown, positive(v))
}

// DurationOrOff takes a positive duration, or 0 or off for none.
func (s *Set) DurationOrOff(name string, v *time.Duration, usage string) {
	set := positive(v)
	s.define(name, usage, v.String(), func(text string) error {
		if d, err := time.ParseDuration(text); text == "off" || err == nil && d == 0 {
			*v = 0
			return nil
		}
		if err := set(text); err != nil {
			return fmt.Errorf("%w, nor off", err)
		}
		return nil
	})
}

func positive(v *time.Duration) func(string) error {
	return func(text string) error {
		d, err := time.ParseDuration(text)
		if err != nil || d <= 0 {
			return fmt.Errorf("%q is not a positive duration such as 30s", text)
		}
		*v = d
		return nil
	}
}

// Number takes a positive number.
func (s *Set) Number(name string, v *float64, usage string) {
	s.define(name, usage, strconv.FormatFloat(*v, 'g', -1, 64), func(text string) error {
		f, err := strconv.ParseFloat(text, 64)
		if err != nil || !(f > 0) {
			return fmt.Errorf("%q is not a positive number", text)
		}
		*v = f
		return nil
	})
}

// Count takes a whole number that is not below least.
func (s *Set) Count(name string, v *int, least int, usage string) {
	s.define(name, usage, strconv.Itoa(*v), func(text string) error {
		i, err := strconv.Atoi(text)
		if err != nil || i < least {
			return fmt.Errorf("%q is not a whole number from %d", text, least)
		}
		*v = i
		return nil
	})
}

// Parse reads the flags. Its error has every problem, those of the environment among them; it
// is flag.ErrHelp or ErrVersion when only that was asked for.
func (s *Set) Parse(args []string) error {
	version := s.flags.Bool("version", false, "print the version and exit")
	err := s.flags.Parse(args)
	switch {
	case errors.Is(err, flag.ErrHelp):
		return err
	case *version:
		return ErrVersion
	case s.flags.NArg() > 0:
		err = errors.Join(err, fmt.Errorf("%q is not a flag", s.flags.Arg(0)))
	}
	return errors.Join(append(s.problems, err)...)
}

// Split returns the items of a comma-separated list, without spaces around them and without empty ones.
func Split(text string) []string {
	var out []string
	for part := range strings.SplitSeq(text, ",") {
		if part = strings.TrimSpace(part); part != "" {
			out = append(out, part)
		}
	}
	return out
}
