// Command runner runs go test, shows its progress, and prints the wall and processor time of each package:
//
//	runner [-name NAME] [-v] -- [FLAG OF GO TEST…] PACKAGE…
//
// Unlike go test, it fails if a test is skipped or if no test runs. It uses the standard library alone, so that it
// compiles in a second.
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
	"syscall"
	"time"
)

func main() {
	name := flag.String("name", "tests", "one word for these tests in the output")
	verbose := flag.Bool("v", false, "print the output of tests that pass, too")
	timed := flag.Bool("timed", false, "run the arguments as a command and print its times; go test calls this")
	flag.Parse()
	// Ctrl-C reaches go test too, which ends first.
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	var err error
	if *timed {
		err = runTimed(ctx, flag.Args())
	} else {
		err = runTests(ctx, newReport(os.Stdout, *name, *verbose), flag.Args())
	}
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func runTests(ctx context.Context, r *report, args []string) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	cmd := command(ctx, append([]string{"go", "test", "-json", "-count=1", "-exec", fmt.Sprintf("'%s' -timed --", self)}, args...))
	events, out := io.Pipe()
	cmd.Stdout = out
	go func() { _ = out.CloseWithError(cmd.Run()) }() // always nil
	return errors.Join(r.read(events), r.verdict())
}

// runTimed runs a test binary. Its processor time includes that of all processes that it has waited for.
func runTimed(ctx context.Context, args []string) error {
	cmd := command(ctx, args)
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	began := time.Now()
	err := cmd.Run()
	if s := cmd.ProcessState; s != nil {
		fmt.Printf(timesFormat, time.Since(began).Seconds(), (s.UserTime() + s.SystemTime()).Seconds())
	}
	return err
}

func command(ctx context.Context, args []string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	cmd.WaitDelay = time.Minute
	return cmd
}
