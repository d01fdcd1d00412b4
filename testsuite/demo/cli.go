package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"time"

	"github.com/ichor-project/ichor/testsuite/proc"
)

// ichor runs the CLI against the system, with its output on the terminal.
func (d daemon) ichor(ctx context.Context, s *system, args ...string) error {
	return d.cli(ctx, s, os.Stdin, os.Stdout, args)
}

// plain runs the CLI with output that is not redrawn, so that other lines can be printed between its own.
func (d daemon) plain(ctx context.Context, s *system, args ...string) error {
	return d.cli(ctx, s, nil, struct{ io.Writer }{os.Stdout}, args)
}

// output runs the CLI and returns its output.
func (d daemon) output(ctx context.Context, s *system, args ...string) ([]byte, error) {
	var out bytes.Buffer
	err := d.cli(ctx, s, nil, &out, args)
	return out.Bytes(), err
}

// link returns a link to the console.
func (d daemon) link(ctx context.Context, s *system, flags ...string) (string, error) {
	out, err := d.output(ctx, s, append([]string{"console"}, flags...)...)
	return string(bytes.TrimSpace(out)), err
}

func (d daemon) cli(ctx context.Context, s *system, stdin io.Reader, stdout io.Writer, args []string) error {
	cmd := exec.CommandContext(ctx, d.bin("ichor"), args...)
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	cmd.WaitDelay = 10 * time.Second
	cmd.Dir, cmd.Env = d.root, s.Env
	cmd.Stdin, cmd.Stdout, cmd.Stderr = stdin, stdout, os.Stderr
	if err := proc.Run(cmd); err != nil {
		return fmt.Errorf("ichor %s: %w", args[0], err)
	}
	return nil
}
