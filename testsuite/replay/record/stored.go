package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/ichor-project/ichor/testsuite/postgres"
	"github.com/ichor-project/ichor/testsuite/proc"
	"github.com/ichor-project/ichor/testsuite/replay"
	"github.com/ichor-project/ichor/testsuite/seaweedfs"
	"github.com/ichor-project/ichor/testsuite/stack"
)

// whatStored records what a release stores, instead of histories.
const whatStored = "stored"

// installation runs the programs of a release.
type installation struct {
	*recorder
	programs, bin, out string
	// schema is that of the release's specs.
	schema string
	// env has the values of the references in specs.
	env map[string]string
	// postgres and s3 are nil if the release cannot use them.
	postgres *postgres.Server
	s3       *seaweedfs.Server
	undo     []func() error
}

// recordStored uses each feature of a release that stores something, and writes the fixture that testsuite/replay/stored/README.md describes.
// It needs namespaces for the network and the host's name.
func recordStored(ctx context.Context, programs, out string) (err error) {
	home, root, bin, err := stack.Suite()
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "ichor-record-")
	if err != nil {
		return err
	}
	in := &installation{
		recorder: &recorder{runner: &runner{home: home, root: root, dir: dir, released: true}},
		programs: filepath.Join(root, programs), bin: bin, out: filepath.Join(root, out), env: map[string]string{},
	}
	defer func() {
		if err != nil && in.Stack != nil {
			err = fmt.Errorf("%w\n%s", err, in.Tail(20))
		}
		for i := range in.undo {
			err = errors.Join(err, in.undo[len(in.undo)-1-i]())
		}
		err = errors.Join(err, os.RemoveAll(dir))
	}()
	if err := errors.Join(
		syscall.Sethostname([]byte("host")), os.Chmod(dir, 0o711), os.RemoveAll(in.out),
		os.Mkdir(filepath.Join(dir, "postgres"), 0o750), os.Mkdir(filepath.Join(dir, "s3"), 0o750),
		os.Symlink(filepath.Join(in.out, "specs"), filepath.Join(dir, "specs")), // so that nothing names the folder of the repository
	); err != nil {
		return err
	}
	return all(ctx,
		in.startDatastores, in.start,
		in.with("token", in.running("token", "create", "pipeline", "--role", "operator", "--clusters", shop)),
		together(
			func(ctx context.Context) error { return all(ctx, in.createShop, in.with("apply", in.changeShop)) },
			in.with("source", in.follow), in.with("machines", in.createHome), in.createEdge, in.with("up", in.keepLocal),
		),
		in.with("backup", in.backUp),
		in.keepConfigs, in.keepDatastores, in.keepCloud, in.keepStore, in.keepTemporal,
	)
}

// together runs steps side by side, until one fails.
func together(steps ...func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		ctx, fail := context.WithCancelCause(ctx)
		defer fail(nil)
		var running sync.WaitGroup
		for _, step := range steps {
			running.Go(func() {
				if err := step(ctx); err != nil {
					fail(err)
				}
			})
		}
		running.Wait()
		return context.Cause(ctx)
	}
}

// startDatastores starts the servers of the datastores that the release has.
func (in *installation) startDatastores(ctx context.Context) (err error) {
	if in.schema, err = in.alone(ctx, "spec", "schema"); err != nil {
		return err
	}
	if in.knows("kine") {
		if in.postgres, err = postgres.New(ctx, filepath.Join(in.dir, "postgres"), postgres.Options{Durable: true}); err != nil {
			return err
		}
		in.undo = append(in.undo, in.postgres.Stop)
		url, err := in.postgres.CreateDatabase(ctx, home, "password")
		ca, unread := os.ReadFile(in.postgres.CAFile)
		if err := errors.Join(err, unread); err != nil {
			return err
		}
		in.env["HOME_URL"], in.env["HOME_CA"] = url, string(ca)
	}
	if !in.knows("sqlite") {
		return nil
	}
	if in.s3, err = seaweedfs.New(ctx, filepath.Join(in.bin, "tools", "weed"), filepath.Join(in.dir, "s3"), "password"); err != nil {
		return err
	}
	in.undo = append(in.undo, in.s3.Stop)
	gateway, err := in.s3.Gateway("127.0.0.1")
	if err != nil {
		return err
	}
	in.undo = append(in.undo, gateway.Close)
	in.env["EDGE_URL"], in.env["EDGE_CA"] = gateway.URL(seaweedfs.Writer, edge), string(gateway.CA)
	return nil
}

// start runs a system with the release's worker, whose control planes have the release's ichor-kine.
func (in *installation) start(ctx context.Context) (err error) {
	tools := filepath.Join(in.dir, "tools")
	current, _ := filepath.Glob(filepath.Join(in.bin, "tools", "kube-*")) // the pattern is right
	err = os.Mkdir(tools, 0o750)
	for _, program := range append(current, filepath.Join(in.bin, "tools", "kine"), filepath.Join(in.programs, "ichor-kine")) {
		err = errors.Join(err, os.Symlink(program, filepath.Join(tools, filepath.Base(program))))
	}
	if err != nil {
		return err
	}
	for _, name := range []string{shop, followed, edge} {
		in.env[tokenOf(name)] = "token-of-" + name
	}
	in.env["CANARY_ENV"] = replay.PlantedSecrets["a secret from the environment"]
	settings := stack.Scaled(speed)
	maps.Copy(settings, in.env)
	in.Stack, err = stack.Start(ctx, stack.Options{
		Bin: in.bin, Dir: in.dir, Speed: speed, LoopbackPrefix: replay.StoredPrefix, UIPort: -1, Settings: settings, CloudArgs: []string{"--tools", tools},
	})
	if in.undo = append(in.undo, in.Close); err != nil {
		return err
	}
	if err := in.Cloud(ctx, http.MethodPut, "_devcloud/limits", map[string]bool{"any_tag_keys": true}, nil); err != nil { // 0.1.0 needs it
		return err
	}
	if in.temporal, err = in.Dial(ctx); err != nil {
		return err
	}
	in.undo = append(in.undo, func() error { in.temporal.Close(); return nil })
	in.Use(in.programs)
	var ready func(context.Context) error
	if in.worker, ready, err = in.LaunchWorker(); err != nil { // StartWorker would write into the store
		return err
	}
	return in.worker.WaitReady(ctx, 50*time.Millisecond, ready)
}

// knows reports whether the release's specs have a field or a value.
func (in *installation) knows(word string) bool { return strings.Contains(in.schema, `"`+word+`"`) }

// has reports whether the release has a command.
func (in *installation) has(ctx context.Context, command string) bool {
	help, err := in.alone(ctx, command, "--help")
	return err == nil && strings.Contains(help, "ichor "+command)
}

// with leaves a step out unless the release has a command.
func (in *installation) with(command string, step func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		if !in.has(ctx, command) {
			fmt.Println("the release has no ichor", command)
			return nil
		}
		return step(ctx)
	}
}

func (in *installation) running(args ...string) func(context.Context) error {
	return func(ctx context.Context) error { return in.ichor(ctx, codeOK, args...) }
}

// alone runs the release's command line outside the system, and returns its output.
func (in *installation) alone(ctx context.Context, args ...string) (string, error) {
	return output(ctx, []string{
		"HOME=" + filepath.Join(in.dir, "person"), "PATH=" + filepath.Join(in.bin, "tools"), "CLOUDSCALE_API_TOKEN=" + stack.Token,
	}, filepath.Join(in.programs, "ichor"), args...)
}

func output(ctx context.Context, env []string, program string, args ...string) (string, error) {
	var out strings.Builder
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Env, cmd.Stdout, cmd.Stderr = env, &out, &out
	if err := proc.Run(cmd); err != nil {
		return "", fmt.Errorf("%s %v: %w\n%s", filepath.Base(program), args, err, &out)
	}
	return out.String(), nil
}
