package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"syscall"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/decode"
	"github.com/ichor-project/ichor/internal/process/local"
	"github.com/ichor-project/ichor/testsuite/proc"
)

// journal is what another process needs to clean up after a run and to write its report. It is saved after the confirmation,
// before the first resource is requested, and at each step.
type journal struct {
	// Name is that of the cluster, and begins the uids of the contract suite. It is empty until the run is confirmed.
	Name  string
	Cloud cluster.Cloud
	// Account is the cloud's id of the account, or a digest of the token.
	Account string
	// Version is that of ichor, and To has the versions after the upgrade.
	Version string
	To      versions
	Plan    string
	Steps   []step
}

type versions struct{ Talos, Kubernetes string }

// step is a part of the report. Took is zero until it has ended.
type step struct {
	Name          string
	Began         time.Time
	Took          time.Duration
	Error, Output string
}

// run is one run with its folder, which has the journal, the spec, the store and the installation of ichor up.
type run struct {
	journal
	dir, self string
	// output is what the running step has printed.
	output bytes.Buffer
}

const (
	journalFile = "journal.json"
	specFile    = "cluster.json"
)

// openRun returns the run in a folder, or an empty one.
func openRun(parent string) (r *run, err error) {
	r = &run{dir: filepath.Join(parent, "run")}
	if r.self, err = os.Executable(); err != nil {
		return nil, err
	}
	body, err := os.ReadFile(r.path(journalFile))
	if errors.Is(err, fs.ErrNotExist) {
		return r, os.MkdirAll(r.dir, 0o700)
	}
	if err == nil {
		err = json.Unmarshal(body, &r.journal)
	}
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", r.path(journalFile), err)
	}
	return r, nil
}

func (r *run) path(name string) string { return filepath.Join(r.dir, name) }

func (r *run) storeURL() string { return "file://" + r.path("store") }

// save replaces the journal atomically.
func (r *run) save() error {
	f, err := os.Create(r.path(journalFile + ".tmp"))
	if err != nil {
		return err
	}
	if err := errors.Join(json.NewEncoder(f).Encode(r.journal), f.Sync(), f.Close()); err != nil {
		return err
	}
	return os.Rename(f.Name(), r.path(journalFile))
}

// Write shows output and keeps it for the report. It does not fail if the terminal is gone.
func (r *run) Write(b []byte) (int, error) {
	_, _ = os.Stdout.Write(b)
	return r.output.Write(b)
}

// step runs f for at most limit, and records its time, output and error. A full disk does not keep f from running.
func (r *run) step(ctx context.Context, name string, limit time.Duration, f func(context.Context) error) error {
	fmt.Printf("\n==> %s\n", name)
	r.output.Reset()
	r.Steps = append(r.Steps, step{Name: name, Began: time.Now().UTC()})
	s, unsaved := &r.Steps[len(r.Steps)-1], r.save()
	ctx, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("not done after %s", limit))
	defer cancel()
	err := f(ctx)
	s.Took, s.Output = time.Since(s.Began), withoutSecrets(r.output.String())
	if err != nil {
		s.Error, err = withoutSecrets(err.Error()), fmt.Errorf("%s: %w", name, err)
	}
	return errors.Join(err, unsaved, r.save())
}

// foreign matches the variables that lead to the user's own installation of Ichor, or to those who watch it.
var foreign = regexp.MustCompile(`^(TEMPORAL_|ICHOR_(STORE|OUTPUT|TASK_QUEUE|CODEC_|NOTIFY|METRICS_LISTEN|CUSTOM_RESOURCES))`)

// command runs one of the built programs in the run's folder, in a process group that Ctrl-C does not reach. ichor up
// detaches Temporal and the worker by itself.
func (r *run) command(ctx context.Context, stdout io.Writer, program string, args ...string) error {
	bin := filepath.Dir(r.self)
	cmd := exec.CommandContext(ctx, filepath.Join(bin, program), args...)
	cmd.Env = append(slices.DeleteFunc(os.Environ(), foreign.MatchString),
		"PATH="+filepath.Join(bin, "tools")+":"+os.Getenv("PATH"), "TEMPORAL_CONFIG_FILE="+os.DevNull, "ICHOR_CONFIG="+os.DevNull,
		local.FolderVariable+"="+r.path("local"), "ICHOR_STORE="+r.storeURL())
	cmd.Dir, cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = r.dir, stdout, r, &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	cmd.WaitDelay = time.Minute
	err := proc.Run(cmd)
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return context.Cause(ctx)
	}
	return fmt.Errorf("%s %s: %w", program, args[0], err)
}

func (r *run) ichor(ctx context.Context, args ...string) error {
	return r.command(ctx, r, "ichor", args...)
}

// ichorJSON decodes the output of a command into out, also if it fails.
func (r *run) ichorJSON(ctx context.Context, out any, args ...string) error {
	var stdout bytes.Buffer
	err := r.command(ctx, &stdout, "ichor", append(args, "-o", "json")...)
	if decoding := json.Unmarshal(stdout.Bytes(), out); err == nil {
		return decoding
	}
	return err
}

func (r *run) spec() (cluster.Cluster, error) { return readSpec(r.path(specFile)) }

func readSpec(file string) (cluster.Cluster, error) {
	body, err := os.ReadFile(file)
	if err != nil {
		return cluster.Cluster{}, err
	}
	c, _, err := decode.Cluster(body)
	return c, err
}

// life creates, scales and upgrades the cluster, and ends at the first failure. finish deletes it.
func (r *run) life(ctx context.Context) error {
	for _, s := range []struct {
		name  string
		limit time.Duration
		args  []string
	}{
		{"import the image and create the cluster", 90 * time.Minute, []string{"apply", "-f", specFile, "--yes"}},
		{"scale up", 30 * time.Minute, []string{"scale", r.Name + "/general", "--to", "2", "--wait"}},
		{"scale down", 30 * time.Minute, []string{"scale", r.Name + "/general", "--to", "1", "--wait"}},
		{"upgrade", 90 * time.Minute, []string{"upgrade", r.Name, "--talos", r.To.Talos, "--kubernetes", r.To.Kubernetes, "--single-control-plane", "--yes"}},
	} {
		err := r.step(ctx, s.name, s.limit, func(ctx context.Context) error {
			err := r.ichor(ctx, s.args...)
			if err != nil && !errors.Is(err, errInterrupted) {
				// The deletion removes the evidence.
				ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Minute)
				defer cancel()
				err = errors.Join(err, r.ichor(ctx, "status", r.Name))
				fmt.Fprintf(r, "\nThe end of the worker's log:\n%s\n", proc.Tail(r.path("local/logs/worker.log"), 50))
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}
