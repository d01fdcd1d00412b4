package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/contrib/envconfig"

	"github.com/ichor-project/ichor/internal/base/build"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/process/local"
	"github.com/ichor-project/ichor/internal/process/owner"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/workflows/api"
)

// localInstallation is the installation of ichor up, as another command uses it.
type localInstallation struct {
	Folder local.Folder
	saved  *local.Config
	warned bool
	// settings are those of the command.
	settings *Config
}

// LocalFolder returns the folder of ichor up.
func LocalFolder() (local.Folder, error) {
	if dir := os.Getenv(local.FolderVariable); dir != "" {
		dir, err := filepath.Abs(dir)
		return local.Folder(dir), err
	}
	dir, err := store.DataFolder()
	return local.Folder(filepath.Join(dir, "local")), err
}

// OtherTemporal returns the setting that selects another Temporal than that of ichor up, or nothing.
func (c *Config) OtherTemporal(f local.Folder) string {
	p, err := envconfig.LoadClientConfigProfile(envconfig.LoadClientConfigProfileOptions{ConfigFileProfile: c.Profile})
	if err != nil {
		return "a profile that cannot be read"
	}
	address := cmp.Or(c.Address, p.Address)
	if address != "" && address != f.TemporalAddress() {
		return "the address " + address
	}
	if namespace := cmp.Or(c.Namespace, p.Namespace, client.DefaultNamespace); namespace != client.DefaultNamespace {
		return "the namespace " + namespace
	}
	return ""
}

// findLocal completes the settings with those of ichor up, unless they select another Temporal or another store.
func (c *Config) findLocal() error {
	f, err := LocalFolder()
	if err != nil || c.OtherTemporal(f) != "" {
		return nil //nolint:nilerr // without a home folder there is no local installation
	}
	saved, err := f.Config()
	if err != nil || saved == nil || c.Store != "" && !SameStore(c.Store, saved.Store) {
		return err
	}
	c.UseLocal(f, saved)
	return nil
}

// UseLocal completes the settings with those of ichor up.
func (c *Config) UseLocal(f local.Folder, saved *local.Config) {
	c.Local = &localInstallation{Folder: f, saved: saved, settings: c}
	c.Store, c.StoreKey, c.CodecKeys = cmp.Or(c.Store, saved.Store), cmp.Or(c.StoreKey, saved.StoreKey), cmp.Or(c.CodecKeys, saved.CodecKeys)
	if c.TaskQueue == api.TaskQueue {
		c.TaskQueue = saved.TaskQueue
	}
}

// SameStore reports whether two URLs name one store.
func SameStore(a, b string) bool {
	return store.Location(store.Options{URL: a}) == store.Location(store.Options{URL: b})
}

// address returns where the local Temporal listens. It fails while that is down.
func (l *localInstallation) address() (string, error) {
	s := l.Folder.State(local.Temporal)
	if !s.Running || s.Address == "" {
		return "", fault.New(fault.Unavailable, "reach Temporal",
			"the local installation is not running. To use your own Temporal, set TEMPORAL_ADDRESS; otherwise start it with: %s", remedy.Up())
	}
	return s.Address, nil
}

// TrustedAccounts says what TrustsAll means.
const TrustedAccounts = owner.TrustVariable + " is set, so every account of this machine can delete your clusters and read their credentials"

// TrustsAll reports whether there is an installation, and every account of the machine can use it.
func (l *localInstallation) TrustsAll() bool { return l != nil && l.saved.TrustsAll() }

// isIdle reports whether Temporal is known to run no operation.
func (l *localInstallation) isIdle(ctx context.Context) bool {
	settings := *l.settings
	settings.Local = &localInstallation{Folder: l.Folder, warned: true}
	t, err := (&Connection{cfg: &settings, ui: &Terminal{Err: io.Discard}}).Dial(ctx)
	if err != nil {
		return false
	}
	defer t.Close()
	ctx, cancel := context.WithTimeout(ctx, runs.QueryTimeout)
	defer cancel()
	running, err := runs.ListRunning(ctx, t, api.AttrKind.GetName()+" = 'lifecycle'")
	return err == nil && len(running) == 0
}

// warnIfOutdated says once that the worker has another version than this command or, if the command has a spec, other credentials.
func (l *localInstallation) warnIfOutdated(w io.Writer, hasSpec bool) {
	if l.warned {
		return
	}
	l.warned = true
	if saved := l.saved.Version; saved != build.Version() {
		fmt.Fprintf(w, "Warning: the local worker was started by ichor %s, and this is %s. To restart it, run: %s\n",
			saved, build.Version(), remedy.Up())
	}
	if hasSpec {
		WarnOfOtherValues(w, l.saved.Env.Outdated(local.Shell()))
	}
}

// startHint says how to get a Temporal server, after none was reached.
func (c *Config) startHint() remedy.Remedy {
	if f, err := LocalFolder(); err == nil && c.OtherTemporal(f) != "" {
		return "Check that Temporal is running there, or remove that setting and run Ichor on this machine with: " + remedy.Up()
	}
	return "To run Ichor on this machine, type: " + remedy.Up()
}

// StartWorker is the command that starts a worker on a task queue. The location of its store may be empty.
func (c *Config) StartWorker(location, queue string) remedy.Remedy {
	if c.Local != nil && c.Local.saved.TaskQueue == queue {
		return remedy.Up()
	}
	return remedy.StartWorker(location, queue)
}

// TemporalCLI returns the settings of this command that the temporal CLI does not find by itself.
func (c *Config) TemporalCLI() remedy.Temporal {
	at := remedy.Temporal{Address: c.Address, Namespace: c.Namespace, Profile: c.Profile}
	if c.Local != nil {
		at.Address = c.Local.Folder.State(local.Temporal).Address
	}
	return at
}
