package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"runtime"
	"syscall"
	"time"
)

// exitFormat is the last line of a package's output. go test does not report the code, by which a panic differs from a failed test.
const exitFormat = "runner: exit code %d\n"

// runBinary runs a test binary for go test.
func (t tests) runBinary(ctx context.Context, args []string) error {
	parts, err := split(ctx, t.split, args)
	if err != nil {
		return err
	}
	// All programs of a system inherit the timer slack of this thread. With the usual 50 µs, Go's runtime wakes up far more
	// often, which costs system time.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	_, _, _ = syscall.RawSyscall(syscall.SYS_PRCTL, syscall.PR_SET_TIMERSLACK, uintptr(time.Millisecond), 0) // without it, tests only take longer
	running, held := make([]*exec.Cmd, len(parts)), make([]bytes.Buffer, len(parts))
	for i, part := range parts {
		cmd := command(ctx, part[0], part[1:]...)
		if cmd.Stdout = os.Stdout; i > 0 { // go test gives each line to the test that was named last
			cmd.Stdout, cmd.Stderr = &held[i], &held[i]
		}
		// They also inherit this. It saves 7% of the processor time of a system, for a third more memory.
		cmd.Env = append([]string{"GOGC=300"}, os.Environ()...)
		cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
		if err := cmd.Start(); err != nil {
			return err
		}
		if running[i] = cmd; t.pause > 0 {
			go stall(cmd.Process, t.pause)
		}
	}
	code := 0
	for i, cmd := range running {
		err = errors.Join(err, cmd.Wait())
		if fmt.Print(held[i].String()); cmd.ProcessState == nil {
			return err
		}
		if code == 0 || code == 1 { // a failed test must not hide a panic
			code = cmp.Or(cmd.ProcessState.ExitCode(), code)
		}
	}
	fmt.Printf(exitFormat, code)
	return err
}

// stall stops a process again and again, as a machine does that swaps or shares its cores. The first stops come early,
// since most packages end within a second; later ones take about a third of the time.
func stall(p *os.Process, pause time.Duration) {
	for gap := pause / 16; ; gap = min(2*gap, 4*pause) {
		time.Sleep(rand.N(gap + 1))
		if p.Signal(syscall.SIGSTOP) != nil {
			return // it has ended
		}
		time.Sleep(pause)
		if p.Signal(syscall.SIGCONT) != nil {
			return
		}
	}
}
