// Command runner runs go test by the rules of CI, and ends with a line of counts:
//
//	runner [-name NAME] [-v] [-reruns FOLDER -systems 'PACKAGE…'] -- [FLAG OF GO TEST…] PACKAGE…
//	runner -reruns FOLDER
//	runner -soak ROUNDS [-seed N] [-pause DURATION] [-since COMMIT] -- [FLAG OF GO TEST…] PACKAGE…
//
// Unlike go test, it fails if a test is skipped or if no test runs. Packages are written as ./folder. With
// -reruns, failed tests of whole systems are noted in the folder, and the second form runs them once more (rerun.go).
// The third form looks for tests that depend on chance or on the clock (soak.go).
//
// It uses the standard library alone, so that it compiles in a second.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"strings"
	"syscall"
	"time"
)

func main() {
	var (
		t tests
		s soak
		r reruns
	)
	flag.StringVar(&t.Name, "name", "tests", "one word for these tests in the output")
	flag.BoolVar(&t.verbose, "v", false, "print the output of tests that pass, too")
	flag.StringVar(&r.dir, "reruns", "", "the `folder` for failed tests of whole systems, which run once more")
	flag.StringVar(&r.systems, "systems", "", "the `packages` with whole systems")
	flag.IntVar(&s.rounds, "soak", 0, "run the tests so many `times` under load, each with a new seed")
	flag.Uint64Var(&s.seed, "seed", 0, "the seed of every round of -soak")
	flag.StringVar(&s.since, "since", "", "soak only the packages that the changes since this `commit` concern")
	flag.DurationVar(&t.pause, "pause", 0, "stop each test binary for so long, every few seconds")
	wrap := flag.Bool("exec", false, "run the arguments as a command and print its exit code; go test calls this")
	flag.Parse()
	t.Env = os.Environ()
	for _, arg := range flag.Args() {
		if strings.HasPrefix(arg, "./") {
			t.Packages = append(t.Packages, arg)
		} else {
			t.Flags = append(t.Flags, arg)
		}
	}
	// Ctrl-C reaches go test too, which ends first.
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	var err error
	switch {
	case *wrap:
		err = t.runBinary(ctx, flag.Args())
	case s.rounds > 0:
		err = s.run(ctx, t)
	case r.dir == "":
		err = t.run(ctx).err()
	case flag.NArg() == 0:
		err = r.run(ctx)
	default:
		err = r.note(t, t.run(ctx))
	}
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// tests is one call of go test. The exported fields are kept for a rerun.
type tests struct {
	Name                 string
	Env, Flags, Packages []string

	verbose bool
	pause   time.Duration
}

func (t tests) run(ctx context.Context) result {
	self, err := os.Executable()
	if err != nil {
		return result{faults: []error{err}}
	}
	cmd := command(ctx, "go", "test", "-json", "-count=1", "-exec", fmt.Sprintf("'%s' -exec -pause %s --", self, t.pause))
	cmd.Args = append(append(cmd.Args, t.Flags...), t.Packages...)
	events, out := io.Pipe()
	cmd.Env, cmd.Stdout = t.Env, out
	go func() { _ = out.CloseWithError(cmd.Run()) }() // always nil
	r := newReport(os.Stdout, t.Name, t.verbose)
	err = r.read(events)
	res := r.end()
	// Exit code 1 is what go test says about failed tests, too.
	var exit *exec.ExitError
	if testsFailed := errors.As(err, &exit) && exit.ExitCode() == 1 && len(res.failures) > 0 && ctx.Err() == nil; err != nil && !testsFailed {
		res.faults = append(res.faults, err)
	}
	return res
}

func command(ctx context.Context, program string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Stderr = os.Stderr
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	cmd.WaitDelay = time.Minute
	return cmd
}

// lines runs a program and returns the lines of its output.
func lines(ctx context.Context, program string, args ...string) ([]string, error) {
	out, err := command(ctx, program, args...).Output()
	if err != nil {
		return nil, fmt.Errorf("%s %s: %w", program, args[0], err)
	}
	return strings.FieldsFunc(string(out), func(r rune) bool { return r == '\n' }), nil
}
