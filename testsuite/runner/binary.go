package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"runtime"
	"syscall"
	"time"
)

// exitFormat is the last line of a package's output. go test does not report the code, by which a panic differs from a failed test.
const exitFormat = "runner: exit code %d\n"

// runBinary runs a test binary for go test.
func (t tests) runBinary(ctx context.Context, args []string) error {
	// All programs of a system inherit the timer slack of this thread. With the usual 50 µs, Go's runtime wakes up far more
	// often, which costs system time.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	_, _, _ = syscall.RawSyscall(syscall.SYS_PRCTL, syscall.PR_SET_TIMERSLACK, uintptr(time.Millisecond), 0) // without it, tests only take longer
	cmd := command(ctx, args[0], args[1:]...)
	cmd.Stdout = os.Stdout
	// They also inherit this. It saves 7% of the processor time of a system, for a third more memory.
	cmd.Env = append([]string{"GOGC=300"}, os.Environ()...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		return err
	}
	if t.pause > 0 {
		go stall(cmd.Process, t.pause)
	}
	err := cmd.Wait()
	if cmd.ProcessState != nil {
		fmt.Printf(exitFormat, cmd.ProcessState.ExitCode())
	}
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
