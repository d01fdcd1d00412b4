package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/contrib/envconfig"

	"github.com/ichor-project/ichor/internal/base/build"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/process/local"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/workflows/api"
)

// localInstallation is the installation of ichor up, as another command uses it.
type localInstallation struct {
	Folder local.Folder
	saved  *local.Config
	warned bool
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
	if address != "" && strings.Replace(address, "localhost:", "127.0.0.1:", 1) != f.State(local.Temporal).Address {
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
	c.Local = &localInstallation{Folder: f, saved: saved}
	c.Store, c.StoreKey, c.CodecKeys = cmp.Or(c.Store, saved.Store), cmp.Or(c.StoreKey, saved.StoreKey), cmp.Or(c.CodecKeys, saved.CodecKeys)
	if c.TaskQueue == api.TaskQueue {
		c.TaskQueue = saved.TaskQueue
	}
}

// SameStore reports whether two URLs name one store.
func SameStore(a, b string) bool {
	return store.Location(store.Options{URL: a}) == store.Location(store.Options{URL: b})
}

// address returns where the local Temporal listens. While it is down, its port may belong to another server.
func (l *localInstallation) address() (string, error) {
	s := l.Folder.State(local.Temporal)
	if !s.Running || s.Address == "" {
		return "", fault.New(fault.Unavailable, "reach Temporal",
			"the local installation is not running. To use your own Temporal, set TEMPORAL_ADDRESS; otherwise start it with: %s", remedy.Up())
	}
	return s.Address, nil
}

// warnIfOutdated says once that the worker has another version than this command or, if the command has a spec, other credentials.
func (l *localInstallation) warnIfOutdated(w io.Writer, hasSpec bool) {
	if l.warned {
		return
	}
	l.warned = true
	if saved := build.Number(l.saved.Version); saved != build.Version() {
		fmt.Fprintf(w, "Warning: the local worker was started by ichor %s, and this is %s. To restart it, run: %s\n",
			saved, build.Version(), remedy.Up())
	}
	if hasSpec {
		WarnOfOtherValues(w, l.saved.Env.Outdated(local.Shell()))
	}
}

// WarnOfUnsaved names the variables of a spec that only this shell has, since the worker's checks of the spec fail without them.
func (l *localInstallation) WarnOfUnsaved(w io.Writer, spec cluster.Spec) {
	if l == nil {
		return
	}
	text, _ := json.Marshal(spec) // texts and numbers always encode
	saved, shell := l.saved.Env, local.Shell()
	told := saved.Outdated(shell) // by warnIfOutdated
	unsaved := saved.Diff(saved.Complete(shell, local.Referenced(string(text))...))
	WarnOfOtherValues(w, slices.DeleteFunc(unsaved, func(name string) bool { return slices.Contains(told, name) }))
}

// WarnOfOtherValues names the variables for which the worker has other values than the shell.
func WarnOfOtherValues(w io.Writer, names []string) {
	if len(names) > 0 {
		fmt.Fprintf(w, "Warning: the local worker does not use this shell's %s. To save them for all clusters, run: %s\n",
			strings.Join(names, ", "), remedy.SaveVariables(names...))
	}
}

// HasClusters reports whether a store has a cluster that is not known to be deleted.
func HasClusters(ctx context.Context, st *store.Store) (bool, error) {
	records, err := st.Records(ctx)
	return slices.ContainsFunc(records, func(r store.Summary) bool { return r.Err != nil || r.Phase != cluster.PhaseDeleted }), err
}

// PassCredentials gives the local worker, if there is one, the variables that a spec needs and that were exported after ichor up. Once
// the store has clusters it only adds variables: another value could select another cloud account, in which their machines seem to be gone.
// It comes before the confirmation, since the worker needs the credentials for the plan.
func (l *localInstallation) PassCredentials(ctx context.Context, w io.Writer, st *store.Store, spec cluster.Spec) error {
	if l == nil || !l.Folder.State(local.Supervisor).Running {
		return nil
	}
	text, err := json.Marshal(spec)
	if err != nil {
		return err
	}
	inUse, err := HasClusters(ctx, st)
	if err != nil {
		return err
	}
	update := local.Env.Complete
	if !inUse {
		update = local.Env.Merge
	}
	shell, names := local.Shell(), local.Referenced(string(text))
	changed := l.saved.Env.Diff(update(l.saved.Env, shell, names...))
	if len(changed) == 0 {
		return nil
	}
	fmt.Fprintf(w, "Saving %s in %s and restarting the local worker. To remove them, run: %s\n",
		strings.Join(changed, ", "), l.Folder.ConfigFile(), remedy.ForgetVariables(changed...))
	_, err = l.Folder.Up(ctx, false, func(previous *local.Config) (*local.Config, error) {
		c := *cmp.Or(previous, l.saved)
		c.Env = update(c.Env, shell, names...)
		l.saved = &c
		return &c, nil
	})
	return err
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
