package pages

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/testsuite/proc"
)

// Reader is a person with a shell, whose exported variables last from one command to the next.
type Reader struct {
	// Dir is the working directory.
	Dir string
	// Env is the environment of the next command.
	Env []string
	// Local has pairs of a text in the page and what it is here, such as an address.
	Local [][2]string
	// Instead has the commands that the shell cannot run, each with a function that returns its output.
	Instead map[string]func() string
	// After has commands after which a person would wait for something, each with a function that does.
	After map[string]func()
	// Update makes Follow write differing output into the page, instead of returning an error for it.
	Update bool
	// Logf gets each command with its whole output.
	Logf func(format string, args ...any)
}

// Follow carries out the steps of a page. It returns all differences, but stops at a step that fails.
func (r *Reader) Follow(ctx context.Context, page string) error {
	body, err := os.ReadFile(page)
	if err != nil {
		return err
	}
	lines := strings.Split(string(body), "\n")
	steps, err := parse(lines)
	if err != nil {
		return fmt.Errorf("%s:%w", page, err)
	}
	for _, command := range slices.Concat(slices.Collect(maps.Keys(r.Instead)), slices.Collect(maps.Keys(r.After))) {
		if !slices.ContainsFunc(steps, func(s step) bool { return s.subject == command }) {
			return fmt.Errorf("%s lacks the command %q, which its test knows", page, command)
		}
	}
	var errs []error
	grown := 0
	for _, s := range steps {
		printed, err := r.do(ctx, s)
		if err != nil {
			return errors.Join(append(errs, fmt.Errorf("%s:%d: %s: %w", page, s.first, s.subject, err))...)
		}
		if printed = settled(s.shown, printed); matches(s.shown, printed) {
			continue
		}
		fresh := refreshed(s.shown, printed)
		if !r.Update {
			errs = append(errs, fmt.Errorf("%s:%d: %s: the page shows\n%s\n\nbut should show\n%s",
				page, s.first, s.subject, strings.Join(s.shown, "\n"), strings.Join(fresh, "\n")))
			continue
		}
		lines = slices.Concat(lines[:s.first+grown], fresh, lines[s.first+grown+len(s.shown):])
		grown += len(fresh) - len(s.shown)
		errs = append(errs, os.WriteFile(page, []byte(strings.Join(lines, "\n")), 0o644))
	}
	return errors.Join(errs...)
}

// do carries out a step, and returns the lines that the page should show for it.
func (r *Reader) do(ctx context.Context, s step) ([]string, error) {
	if s.language == console {
		out, err := r.run(ctx, s.subject)
		return r.inPage(out), err
	}
	text, err := r.here(strings.Join(s.shown, "\n"))
	if err != nil {
		return nil, err
	}
	path := filepath.Join(r.Dir, s.subject)
	body, err := os.ReadFile(path)
	switch {
	case s.language == file && errors.Is(err, fs.ErrNotExist):
		return s.shown, os.WriteFile(path, []byte(text+"\n"), 0o644)
	case s.language == file || err != nil:
		return r.inPage(string(body)), err
	}
	if text, err = edited(string(body), strings.Split(text, "\n")); err != nil {
		return nil, err
	}
	return s.shown, os.WriteFile(path, []byte(text), 0o644)
}

func (r *Reader) run(ctx context.Context, command string) (out string, err error) {
	began := time.Now()
	if instead := r.Instead[command]; instead != nil {
		out = instead()
	} else if out, err = r.shell(ctx, command); err != nil {
		return "", fmt.Errorf("%w\n%s", err, out)
	}
	r.Logf("$ %s   (%s)\n%s", command, time.Since(began).Round(time.Second), out)
	if after := r.After[command]; after != nil {
		after()
	}
	return out, nil
}

// shell returns the standard output and error of a command, and keeps its environment.
func (r *Reader) shell(ctx context.Context, command string) (string, error) {
	command, err := r.here(command)
	if err != nil {
		return "", err
	}
	var out, env bytes.Buffer
	cmd := exec.CommandContext(ctx, "bash", "-o", "pipefail", "-c", "{\n"+command+"\n} >&2 || exit\nenv -0")
	cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr, cmd.WaitDelay = r.Dir, r.Env, &env, &out, time.Minute
	if err := proc.Run(cmd); err != nil {
		return out.String(), err
	}
	r.Env = strings.Split(strings.TrimSuffix(env.String(), "\x00"), "\x00")
	return out.String(), nil
}

var host = regexp.MustCompile(`\b\d+\.\d+\.\d+\.\d+\b|\b(https?|s3|ssh)://[^/\s]+`)

// here translates a text of the page. It refuses one that would lead a command to another machine.
func (r *Reader) here(text string) (string, error) {
	for _, pair := range r.Local {
		text = strings.ReplaceAll(text, pair[0], pair[1])
	}
	for _, found := range host.FindAllString(text, -1) {
		if !strings.HasPrefix(strings.TrimPrefix(found, "http://"), "127.") {
			return "", fmt.Errorf("the test has no loopback address for %s", found)
		}
	}
	return text, nil
}

// inPage translates a text for the page, and splits it into lines.
func (r *Reader) inPage(text string) []string {
	for _, pair := range r.Local {
		text = strings.ReplaceAll(text, pair[1], pair[0])
	}
	var lines []string
	for line := range strings.Lines(strings.Trim(text, "\n")) {
		lines = append(lines, strings.TrimRight(line, " \n"))
	}
	return lines
}
