//go:build systems

package realcluster

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/ichor-project/ichor/testsuite/proc"
)

// command is a run of ichor.
type command struct {
	done chan struct{}
	err  error  // set before done is closed
	text string // its output, likewise
}

// begin starts ichor, and shows its lines as they come. It is ended with an error when its operation begins to wait
// for an operator.
func (c *cluster) begin(args ...string) *command {
	c.logf("$ ichor %s", strings.Join(args, " "))
	ctx, cancel := context.WithCancelCause(c.t.Context())
	cmd := exec.CommandContext(ctx, c.stack.Program("ichor"), args...)
	output, input := io.Pipe()
	cmd.Env, cmd.Dir, cmd.Stdout, cmd.Stderr = c.stack.Env(), c.dir, input, input
	run := &command{done: make(chan struct{})}
	c.t.Cleanup(func() { <-run.done })
	go func() { input.CloseWithError(proc.Run(cmd)) }()
	go func() {
		defer close(run.done)
		defer cancel(nil)
		lines := bufio.NewScanner(output)
		for lines.Scan() {
			run.text += lines.Text() + "\n"
			c.logf("  %s", lines.Text())
			if strings.Contains(lines.Text(), "blocked: ") {
				cancel(errors.New(lines.Text()))
			}
		}
		if err := errors.Join(context.Cause(ctx), lines.Err()); err != nil {
			run.err = fmt.Errorf("ichor %s: %w", args[0], err)
		}
	}()
	return run
}

func (r *command) wait() error {
	<-r.done
	return r.err
}

// runs returns an error if the command has ended.
func (r *command) runs() error {
	select {
	case <-r.done:
		return errors.Join(errors.New("the command has ended too early"), r.err)
	default:
		return nil
	}
}

// ichor runs a command that must succeed, and returns its output.
func (c *cluster) ichor(args ...string) string {
	c.t.Helper()
	for {
		run := c.begin(args...)
		c.supervise(run)
		if err := run.wait(); err == nil || !c.hold(err) {
			return run.text
		}
	}
}

// supervise returns when a command has ended. The command goes on while the test is held for trouble that the watch has seen.
func (c *cluster) supervise(run *command) {
	c.t.Helper()
	for {
		select {
		case <-run.done:
			return
		case <-time.After(lookEvery):
			if err := c.watch.trouble(); err != nil {
				c.hold(err)
			}
		}
	}
}

// hold ends the test with the error of a command or a wait. With ICHOR_TEST_HOLD it keeps the machines running instead, until a
// file says how to go on. It then restarts the worker, which may have been built again, and reports whether to repeat what has failed.
func (c *cluster) hold(failure error) (repeat bool) {
	c.t.Helper()
	c.watch.explain()
	if os.Getenv("ICHOR_TEST_HOLD") == "" || c.worker == nil {
		c.t.Fatal(failure)
	}
	c.must(os.WriteFile(filepath.Join(c.dir, "env"), []byte(strings.Join(c.stack.Env(), "\n")+"\n"), 0o600))
	c.logf("held after: %v", failure)
	c.logf("to look around: cd %s && nsenter --net --target %d env $(cat env) %s status %s", c.dir, os.Getpid(), c.stack.Program("ichor"), name)
	c.must(c.until("the test may go on", patience, func() error { return nil }, func(context.Context) error {
		if repeat = os.Remove(filepath.Join(c.dir, "repeat")) == nil; repeat || os.Remove(filepath.Join(c.dir, "next")) == nil {
			return nil
		}
		return errors.New("create the file repeat or next in that folder")
	}))
	if !repeat {
		c.t.Error(failure)
	}
	c.must(c.worker.Stop())
	c.startWorker()
	return repeat
}
