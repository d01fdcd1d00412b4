// Package localcmd has the commands that run and check an installation: up, down, server, console, store, codec-server and doctor.
package localcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/ichor-project/ichor/internal/base/build"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/process/local"
	"github.com/ichor-project/ichor/internal/process/owner"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/starter/cli"
)

// upCommand is one call of ichor up.
type upCommand struct {
	app    *cli.App
	folder local.Folder
	flags  *pflag.FlagSet

	service, foreground, adoptStore, supervise bool
	port                                       int
	worker, from, step                         string
	env, unset                                 []string
	source                                     local.Source

	// needed are the variables of the shell that the clusters, sources and stores need.
	needed []string
	// former is what the installation needed before this call gave it another store, if it may do that.
	former *local.Needs
}

// NewUp returns the command up.
func NewUp(a *cli.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "up",
		Short: "Start Temporal, a worker, the store and the console on this machine",
		Long: `up starts a Temporal server, an Ichor worker and the console in the background. They serve only
your account, and keep their state in your data folder. Other commands find them automatically.
Temporal needs a network namespace for that. Where there is none, as on macOS, up starts only
with ICHOR_TRUST_ACCOUNTS=true, and every account of the machine can then use it.

Your shell's ICHOR_* settings are saved for the worker. Credentials are saved, encrypted, when a
cluster needs them, and up removes those that none uses.

up uses the temporal CLI in PATH, or downloads a release and verifies its checksum.

Run up again after a reboot or an update of Ichor. It restarts only what has changed, and
operations in progress continue. Once clusters exist, only --env replaces a saved variable.

With --from it asks for the recovery key, or reads it from standard input.`,
		Example: `  ichor up
  ichor up --service
  ichor up --from 's3://example-mirror?region=eu-central-1'`,
		Args: cobra.NoArgs,
	}
	f := c.Flags()
	u := &upCommand{app: a, flags: f}
	f.BoolVar(&u.service, "service", false, "run as a systemd user service that starts at boot; --service=false removes it")
	f.BoolVar(&u.foreground, "foreground", false, "stay in the foreground, for service managers")
	f.BoolVar(&u.adoptStore, "adopt-store", false, "switch stores, or take over the store and the clusters of another installation")
	f.StringVar(&u.from, "from", "", "restore the store from the mirror at this URL, and take over all its clusters and sources")
	f.IntVar(&u.port, "port", 0,
		fmt.Sprintf("base port (default: %d); the console takes the first free one from 500 above it, the UI from 1000", local.DefaultPort))
	f.StringVar(&u.worker, "worker", "", "path of ichor-worker (default: next to ichor, or in PATH)")
	f.StringSliceVar(&u.env, "env", nil, "names of environment variables to save or replace for the worker")
	f.StringSliceVar(&u.unset, "unset", nil, "names of saved environment variables to remove")
	f.StringVar(&u.source.Mirror, "temporal-mirror", "", "download the temporal CLI from this URL instead of "+local.TemporalReleases)
	f.StringVar(&u.source.SHA256, "temporal-sha256", "", "SHA-256 of the mirror's archive, if it is not the official build")
	f.BoolVar(&u.supervise, "supervise", false, "run the saved configuration; the background process and the systemd unit use this")
	f.StringVar(&u.step, local.StepFlag, "", "run a step in Temporal's network namespace")
	f.Lookup("supervise").Hidden, f.Lookup(local.StepFlag).Hidden = true, true
	c.RunE = func(cmd *cobra.Command, _ []string) (err error) {
		if u.folder, err = cli.LocalFolder(); err != nil {
			return err
		}
		if u.supervise {
			return u.folder.Supervise(cmd.Context())
		}
		if u.step != "" {
			return local.Isolation{Folder: u.folder}.Run(cmd.Context(), u.step)
		}
		if err := u.validate(); err != nil {
			return cli.UsageError{Err: err}
		}
		return u.run(cmd.Context())
	}
	return c
}

func (u *upCommand) validate() error {
	if other := u.app.Config.OtherTemporal(u.folder); other != "" {
		return fmt.Errorf("your Temporal settings have %s, so other commands would not use ichor up; "+
			"remove it from the flags, the TEMPORAL_* variables and the configuration files", other)
	}
	if u.flags.Changed("port") && (u.port < 1 || u.port > local.MaxPort) {
		return fmt.Errorf("--port: must be between 1 and %d", local.MaxPort)
	}
	if u.service && u.foreground {
		return errors.New("--service and --foreground cannot be combined")
	}
	shell := local.Shell()
	shell[local.CodecKeysVariable] = u.app.Config.CodecKeys // --env with this name lets a saved codec key go
	for i, name := range u.env {
		if shell[name] == "" { // the text may be NAME=SECRET, so it is not repeated
			return fmt.Errorf("--env: entry %d is not the name of an exported variable that the worker can use; "+
				"run: %s", i+1, remedy.SetVariable("NAME", "VALUE"))
		}
	}
	return u.source.Validate()
}

func (u *upCommand) run(ctx context.Context) error {
	var c *local.Config
	var updated []string
	r, err := u.folder.Up(ctx, u.foreground, func(previous *local.Config) (_ *local.Config, err error) {
		if c, err = u.configure(ctx, previous); err == nil {
			updated = cmp.Or(previous, &local.Config{}).Env.Diff(c.Env)
		}
		return c, err
	})
	if err != nil && ctx.Err() != nil {
		return report.InterruptedError{}
	}
	if err == nil {
		if err := u.removeUnused(ctx, c, &r); err != nil {
			fmt.Fprintf(u.app.Err, "Warning: unused credentials stay saved until the next start: %v\n", err)
		}
		if c.TrustsAll() {
			fmt.Fprintf(u.app.Err, "Warning: %s. To end that, run: %s\n", cli.TrustedAccounts, remedy.ForgetVariables(owner.TrustVariable))
		}
		outdated := c.Env.Outdated(local.Shell(), u.needed...)
		cli.WarnOfOtherValues(u.app.Err, slices.DeleteFunc(outdated, func(name string) bool { return slices.Contains(u.unset, name) }))
		err = cmp.Or(u.print(r, c, u.link(ctx, r, c), updated), u.checkClusters(ctx, c))
	}
	if err == nil {
		err = u.resumeSources(ctx, c)
	}
	if r.Done != nil && err == nil {
		return <-r.Done
	}
	return err
}

// configure returns the configuration to run with. What this call does not set stays as it was.
func (u *upCommand) configure(ctx context.Context, previous *local.Config) (_ *local.Config, err error) {
	c, cfg := *cmp.Or(previous, &local.Config{}), u.app.Config
	c.Version, c.Port, c.TaskQueue = build.Version(), cmp.Or(u.port, c.Port, local.DefaultPort), cfg.TaskQueue
	c.Store, c.StoreKey, c.CodecKeys = cmp.Or(cfg.Store, c.Store), cfg.StoreKey, cmp.Or(cfg.CodecKeys, c.CodecKeys)
	if c.Store == "" {
		if c.Store, err = store.DefaultURL(); err != nil {
			return nil, err
		}
	}
	if u.flags.Changed("service") {
		c.Service = u.service
	}
	if c.Service && u.foreground {
		return nil, cli.UsageError{Err: errors.New("--foreground: Ichor is installed as a systemd service; add --service=false to remove it")}
	}
	if c.Ichor, c.Worker, err = programs(u.worker, c.Worker); err != nil {
		return nil, err
	}
	// Before the steps that stop a running installation.
	if err := (local.Isolation{Folder: u.folder}).Check(&local.Config{Ichor: c.Ichor, Env: u.merge(c.Env, local.Shell())}); err != nil {
		return nil, err
	}
	u.noteFormerNeeds(ctx, previous)
	if err := u.restore(ctx, previous, &c); err != nil {
		return nil, err
	}
	inUse, err := u.checkStore(ctx, previous, &c)
	if err == nil {
		err = u.checkFolder(ctx, &c, inUse)
	}
	if err != nil {
		return nil, err
	}
	u.saveVariables(ctx, &c, inUse && previous != nil)
	c.Temporal, err = u.folder.FindTemporal(ctx, c.Temporal, u.source, u.app.Err)
	return &c, err
}

// programs returns the absolute paths of this program and of the worker. The previous worker comes last, so that an update wins.
func programs(worker, previous string) (ichor, found string, err error) {
	if ichor, err = os.Executable(); err == nil {
		ichor, err = filepath.EvalSymlinks(ichor)
	}
	if err != nil {
		return "", "", err
	}
	if found, err = exec.LookPath(cmp.Or(worker, filepath.Join(filepath.Dir(ichor), "ichor-worker"))); err != nil && worker != "" {
		return "", "", cli.UsageError{Err: fmt.Errorf("--worker: %w", err)}
	}
	for _, other := range []string{"ichor-worker", previous} {
		if err != nil {
			found, err = exec.LookPath(other)
		}
	}
	if err != nil {
		return "", "", fault.New(fault.Unavailable, "find ichor-worker", "it is neither in %s nor in PATH; copy it there from the archive, "+
			"or run: %s", filepath.Dir(ichor), remedy.InstallCommands())
	}
	found, err = filepath.Abs(found)
	return ichor, found, err
}

// checkStore reports whether the store may have clusters. It refuses those of another installation, since two Temporal servers would
// both manage them, another task queue, on which their workflows would not run, and keys that cannot read their data.
func (u *upCommand) checkStore(ctx context.Context, previous, c *local.Config) (inUse bool, err error) {
	const op = "start the local installation"
	o := store.Options{URL: c.Store, Key: c.StoreKey}
	known := previous != nil && cli.SameStore(previous.Store, c.Store)
	if previous != nil && !known && !u.adoptStore {
		return false, fault.New(fault.Conflict, op, "it uses the store %s, and your settings name %s. "+
			"Leave out --store and unset ICHOR_STORE, or switch stores with: %s",
			store.Location(store.Options{URL: previous.Store}), store.Location(o), u.switchStores(ctx, o))
	}
	st, err := store.Open(ctx, o)
	if err == nil {
		inUse, err = cli.HasClusters(ctx, st)
		_ = st.Close() // nothing is buffered
	}
	switch {
	case err == nil, errors.Is(err, store.ErrNoStore):
	case known:
		inUse = true // the worker may have credentials for the store that this shell lacks
	default:
		return false, err
	}
	switch {
	case inUse && !known && !u.adoptStore:
		return true, fault.New(fault.Conflict, op, "the store %s has clusters of another installation. If you run your own Temporal and workers, "+
			"you do not need ichor up. To replace them, stop the workers and run: %s", store.Location(o), remedy.AdoptStore(u.typedFlags("adopt-store")...))
	case inUse && previous != nil && previous.TaskQueue != c.TaskQueue:
		return true, fault.New(fault.Conflict, op, "the task queue cannot change to %s while clusters exist, since their workflows run on %s; "+
			"run: %s", c.TaskQueue, previous.TaskQueue, remedy.KeepTaskQueue(previous.TaskQueue, u.typedFlags("task-queue")...))
	case inUse:
		return true, c.CheckKeys(previous, err, u.env)
	}
	return false, nil
}

// switchStores is the remedy for a call that names another store. The worker would not create it, since Temporal knows the previous one.
func (u *upCommand) switchStores(ctx context.Context, o store.Options) remedy.Remedy {
	adopt := remedy.AdoptStore(u.typedFlags("adopt-store")...)
	st, err := store.Open(ctx, o)
	if errors.Is(err, store.ErrNoStore) {
		return remedy.CreateStore(store.Location(o)) + " && " + adopt
	}
	if err == nil {
		_ = st.Close() // nothing is buffered
	}
	return adopt
}

// typedFlags returns the flags of this call but one, for a command that repeats it. What may contain a credential is a placeholder.
func (u *upCommand) typedFlags(except string) (words []string) {
	u.flags.Visit(func(f *pflag.Flag) {
		value := f.Value.String()
		if list, ok := f.Value.(pflag.SliceValue); ok {
			value = strings.Join(list.GetSlice(), ",")
		}
		if f.Name == "store-key" || strings.Contains(value, "://") && strings.Contains(value, "@") {
			value = "URL"
		}
		if f.Name != except {
			words = append(words, "--"+f.Name+"="+value)
		}
	})
	return words
}

// link returns a link to the console, or warns that there is none.
func (u *upCommand) link(ctx context.Context, r local.Result, c *local.Config) string {
	if r.NoConsole != nil {
		fmt.Fprintf(u.app.Err, "Warning: Ichor runs without the console: %v\n", r.NoConsole)
		return ""
	}
	link, err := consoleLink(ctx, store.Options{URL: c.Store, Key: c.StoreKey}, r.Console)
	if err != nil {
		fmt.Fprintf(u.app.Err, "Warning: there is no link to the console: %v. When this shell can use the store, run: %s\n", err, remedy.OpenConsole())
	}
	return link
}

func (u *upCommand) print(r local.Result, c *local.Config, link string, updated []string) error {
	a, location := u.app, store.Location(store.Options{URL: c.Store})
	if a.IsJSON() {
		return a.PrintJSON(map[string]any{
			"address": r.Temporal.Address, "ui": r.Temporal.UI, "store": location, "logs": u.folder.Logs(),
			"service": c.Service, "wasRunning": r.WasRunning, "restarted": r.Restarted, "console": r.Console, "link": link,
			"variables": c.Env.Diff(nil),
		})
	}
	switch {
	case r.Restarted:
		fmt.Fprintln(a.Out, "Ichor was restarted.")
	case r.WasRunning:
		fmt.Fprintln(a.Out, "Ichor is already running.")
	default:
		fmt.Fprintln(a.Out, "Ichor is running.")
	}
	if link != "" {
		fmt.Fprintf(a.Out, "  Console   %s\n", link)
	}
	fmt.Fprintf(a.Out, "  Temporal  %s\n  UI        %s\n  Store     %s\n  Logs      %s\n", r.Temporal.Address, r.Temporal.UI, location, u.folder.Logs())
	fmt.Fprintf(a.Out, "For temporal and tctl: %s\n", remedy.UseTemporal(r.Temporal.Address))
	if len(updated) > 0 {
		fmt.Fprintf(a.Out, "Updated the worker's environment: %s\n", strings.Join(updated, ", "))
	}
	if u.service {
		fmt.Fprintln(a.Out, "Installed the systemd user unit "+local.Unit+". To run it while you are logged out, type: loginctl enable-linger")
	}
	return nil
}
