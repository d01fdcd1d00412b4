package local

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"runtime"
	"sync"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/process/owner"
)

// The pause before a restart doubles from firstPause to longestPause, and is reset by a process that has run for that long.
const (
	firstPause   = time.Second
	longestPause = 30 * time.Second
)

// digest identifies the program and the settings of a process, so that Up can tell whether a running one is outdated.
// A failed update returns to the supervisor of the older version, so the digests of its children must keep their form.
func (c *Config) digest(p Process) string {
	parts := []any{c.Temporal, c.Port}
	switch p {
	case Temporal:
		if c.TrustsAll() {
			parts = append(parts, owner.TrustVariable)
		}
	case Supervisor:
		parts = []any{fileVersion(c.Ichor), c.Service}
	case Worker:
		parts = []any{fileVersion(c.Worker), c.workerEnv()}
	case Console:
		parts = []any{fileVersion(c.Ichor), c.consoleEnv()}
	}
	return fmt.Sprintf("%x", sha256.Sum256(fmt.Appendf(nil, "%#v", parts)))
}

// matches reports whether a process may keep running with a configuration.
func (s State) matches(c *Config, p Process) bool { return s.Foreground || s.Digest == c.digest(p) }

func fileVersion(name string) string {
	info, err := os.Stat(name)
	if err != nil {
		return name
	}
	return fmt.Sprint(name, info.Size(), info.ModTime().UnixNano())
}

func (c *Config) workerEnv() Env {
	return c.Env.Merge(Env{
		"ICHOR_STORE": c.Store, "ICHOR_STORE_KEY": c.StoreKey, "ICHOR_TASK_QUEUE": c.TaskQueue, CodecKeysVariable: c.CodecKeys,
		secretFilesVariable: c.secretFiles(),
	})
}

// savedConfig is Config for the supervisor, which cannot work without one.
func (f Folder) savedConfig() (*Config, error) {
	c, err := f.Config()
	if err == nil && c == nil {
		err = fault.New(fault.Unavailable, "read "+f.path(configFile), "the file does not exist; run: %s", remedy.Up())
	}
	return c, err
}

// Supervise runs the processes with the saved configuration until ctx ends, and then stops them. Error: Conflict if
// a supervisor is already running.
func (f Folder) Supervise(ctx context.Context) error { return f.supervise(ctx, false) }

func (f Folder) supervise(ctx context.Context, foreground bool) error {
	const op = "start the supervisor"
	c, err := f.savedConfig()
	if err != nil {
		return err
	}
	lock, err := f.lock(Supervisor)
	if errors.Is(err, errLocked) {
		return fault.Wrap(fault.Conflict, op, err)
	}
	if err != nil {
		return fault.Wrap(fault.Unavailable, op, err)
	}
	defer func() { _ = lock.Close() }() // written without a buffer
	out, err := f.openLog(Supervisor)
	if err != nil {
		return fault.Wrap(fault.Unavailable, op, err)
	}
	defer func() { _ = out.Close() }() // written without a buffer
	if err := (State{PID: os.Getpid(), Digest: c.digest(Supervisor), Foreground: foreground, Private: true}).write(lock); err != nil {
		return fault.Wrap(fault.Unavailable, op, err)
	}
	s := supervisor{f, slog.New(slog.NewTextHandler(out, nil))}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go s.rotateLogs(ctx)
	s.keepRunning(ctx, Temporal, s.runTemporal)
	s.log.Info("stopped")
	return nil
}

type supervisor struct {
	Folder
	log *slog.Logger
}

// keepRunning calls run with the current configuration, again and again until ctx ends.
func (s supervisor) keepRunning(ctx context.Context, p Process, run func(context.Context, *Config) error) {
	for pause := firstPause; ; pause = min(2*pause, longestPause) {
		began, saved := time.Now(), fileVersion(s.path(configFile))
		c, err := s.savedConfig()
		if err == nil {
			err = run(ctx, c)
		}
		if ctx.Err() != nil {
			return
		}
		if time.Since(began) > longestPause {
			pause = firstPause
		}
		s.log.Warn("restarting", "process", p, "error", err)
		// Every ichor up saves the configuration, and so ends the pause.
		for until := time.Now().Add(pause); time.Now().Before(until) && fileVersion(s.path(configFile)) == saved; {
			if sleep(ctx, pollInterval) != nil {
				return
			}
		}
	}
}

// runTemporal runs Temporal once. The UI and the others run only while it does.
func (s supervisor) runTemporal(ctx context.Context, c *Config) error {
	if err := s.stopChildren(ctx); err != nil { // those of a killed supervisor
		return err
	}
	server := temporalServer{s.Folder}
	cmd, err := Isolation{s.Folder}.command(c, stepTemporal)
	if err = errors.Join(err, server.prepareDatabase()); err != nil {
		return err
	}
	ui, stopUI, err := s.serveUI(ctx, c)
	if err != nil {
		return err
	}
	defer stopUI()
	state := State{Digest: c.digest(Temporal), Address: s.TemporalAddress(), UI: ui}
	return s.run(ctx, Temporal, cmd, state, func(ctx context.Context) error {
		if err := server.await(ctx, state.Address); err != nil {
			return err
		}
		var console sync.WaitGroup
		console.Go(func() {
			s.keepRunning(ctx, Console, func(ctx context.Context, c *Config) error { return s.runConsole(ctx, c, state) })
		})
		s.keepRunning(ctx, Worker, func(ctx context.Context, c *Config) error { return s.runWorker(ctx, c, state.Address) })
		console.Wait()
		return nil
	})
}

func (s supervisor) runWorker(ctx context.Context, c *Config, address string) error {
	cmd := exec.Command(c.Worker) //nolint:gosec,noctx // the user's own program, which run stops
	if c.Env["ICHOR_METRICS_LISTEN"] == "" {
		cmd.Args = append(cmd.Args, "--metrics-listen=") // the default port is also that of Prometheus
	}
	cmd.Env = append(c.workerEnv().environ(), "TEMPORAL_ADDRESS="+address, "TEMPORAL_CONFIG_FILE="+os.DevNull,
		"ICHOR_LOCAL_CONFIG="+s.ConfigFile(), "ICHOR_LOCAL_KEY="+s.KeyFile())
	return s.run(ctx, Worker, cmd, State{Digest: c.digest(Worker)}, untilExit)
}

func untilExit(ctx context.Context) error {
	<-ctx.Done()
	return nil
}

// run starts a child, calls during with a context that ends when the child exits, and then stops the child and its descendants.
func (s supervisor) run(ctx context.Context, p Process, cmd *exec.Cmd, state State, during func(context.Context) error) error {
	// The kernel signals the child when the thread that started it ends.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	if err := s.start(p, cmd, state); err != nil {
		return err
	}
	s.log.Info("started", "process", p, "pid", cmd.Process.Pid)
	alive, cancel := context.WithCancel(ctx)
	exited := make(chan error, 1)
	go func() {
		exited <- cmd.Wait()
		cancel()
	}()
	err := during(alive)
	if stopErr := s.stop(context.WithoutCancel(ctx), p); stopErr != nil {
		return errors.Join(err, stopErr)
	}
	return errors.Join(<-exited, err)
}

// start starts a child, and hands its lock over to it.
func (f Folder) start(p Process, cmd *exec.Cmd, state State) error {
	lock, err := f.lock(p)
	if err != nil {
		return err
	}
	defer func() { _ = lock.Close() }() // the child has its own descriptor
	out, err := f.openLog(p)
	if err != nil {
		return err
	}
	defer func() { _ = out.Close() }() // as above
	cmd.Dir, cmd.Stdout, cmd.Stderr, cmd.ExtraFiles, cmd.SysProcAttr = string(f), out, out, []*os.File{lock}, cmp.Or(cmd.SysProcAttr, tiedToParent())
	cmd.SysProcAttr.Setpgid = true
	if err := cmd.Start(); err != nil {
		fmt.Fprintln(out, err)
		return errors.Join(err, state.write(lock)) // Up sees a process that has exited
	}
	state.PID = cmd.Process.Pid
	if err := state.write(lock); err != nil {
		return errors.Join(err, cmd.Process.Kill(), cmd.Wait())
	}
	return nil
}
