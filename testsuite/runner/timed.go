package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"runtime"
	"syscall"
	"time"

	"github.com/ichor-project/ichor/testsuite/cputime"
)

// timesFormat is the last line of a package's output.
const timesFormat = "runner: %f s wall, %f s processor, exit code %d\n"

// runTimed runs a test binary. Its processor time includes that of all processes that it has waited for.
func runTimed(ctx context.Context, pause time.Duration, args []string) error {
	cmd := command(ctx, args[0], args[1:]...)
	cmd.Stdout = os.Stdout
	// All programs of a system inherit this. It saves 7% of the processor time of a system, for a third more memory.
	cmd.Env = append([]string{"GOGC=300"}, os.Environ()...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	// They also inherit the timer slack of this thread. With the usual 50 µs, Go's runtime wakes up far more
	// often, which costs system time.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	_, _, _ = syscall.RawSyscall(syscall.SYS_PRCTL, syscall.PR_SET_TIMERSLACK, uintptr(time.Millisecond), 0) // without it, tests only take longer
	began := time.Now()
	if err := cmd.Start(); err != nil {
		return err
	}
	if pause > 0 {
		go stall(cmd.Process, pause)
	}
	err := cmd.Wait()
	if s := cmd.ProcessState; s != nil {
		fmt.Printf(timesFormat, time.Since(began).Seconds(), cputime.Seconds(s), s.ExitCode())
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
