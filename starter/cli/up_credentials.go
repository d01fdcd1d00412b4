package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/process/local"
	"github.com/ichor-project/ichor/internal/secrets/store"
)

// SpecNeeds returns the variables that a worker needs for a spec, and for the stores with some URLs.
func SpecNeeds(spec cluster.Spec, stores ...string) (n local.Needs) {
	k, _ := catalog.Named(spec.Cloud.Provider) // an unknown cloud has no defaults
	n.Add(spec.Cloud.Provider, spec.WithDefaults(k.Defaults.Credentials, ""))
	n.AddStores(append(stores, spec.Backup.Store())...)
	return n
}

// UsedVariables returns what the store of a local installation needs, with its mirror, clusters and sources, and whether it may have clusters.
func UsedVariables(ctx context.Context, c *local.Config) (n local.Needs, inUse bool) {
	n.AddStores(c.Store, c.StoreKey)
	st, err := store.Open(ctx, store.Options{URL: c.Store, Key: c.StoreKey})
	if err != nil {
		n.Partial = true // also without a store, whose disk may not be mounted
		return n, !errors.Is(err, store.ErrNoStore)
	}
	defer func() { _ = st.Close() }() // nothing is buffered
	read := func(err error) bool {
		n.Partial = n.Partial || err != nil
		return err == nil
	}
	if mirror, err := st.Mirror().Status(ctx); read(err) {
		n.AddStores(mirror.URL)
	}
	sources, err := st.Sources().Names(ctx)
	read(err)
	for _, name := range sources {
		if src, err := st.Sources().Get(ctx, name); read(err) {
			n.Add("", src)
		}
	}
	if groups, err := st.List(ctx, "standalone"); read(err) && len(groups) > 0 {
		n.Partial = true // only their provider has their settings
	}
	all, err := st.Records(ctx)
	read(err)
	for _, s := range all {
		rec, _, err := st.Record(ctx, s.Ref.Name)
		if !read(cmp.Or(s.Err, err)) {
			continue
		}
		n.AddStores(append(rec.Former.Backups, rec.Spec.Backup.Store())...) // backups outlive their cluster
		if rec.Phase.Managed() {
			n.Add(rec.Spec.Cloud.Provider, rec)
		}
		for _, kept := range rec.KeptVolumes() { // a former cluster with that name may have been on another cloud
			n.Add(kept.Cloud.Provider, kept.Cloud)
		}
	}
	return n, err != nil || slices.ContainsFunc(all, mayExist)
}

func mayExist(r store.Summary) bool { return r.Err != nil || r.Phase != cluster.PhaseDeleted }

// HasClusters reports whether a store has a cluster that is not known to be deleted.
func HasClusters(ctx context.Context, st *store.Store) (bool, error) {
	records, err := st.Records(ctx)
	return slices.ContainsFunc(records, mayExist), err
}

// WarnOfUnsaved names the variables of a spec that only this shell has, since the worker's checks of the spec fail without them.
func (l *localInstallation) WarnOfUnsaved(w io.Writer, spec cluster.Spec) {
	l.warnOfUnsaved(w, SpecNeeds(spec))
}

func (l *localInstallation) warnOfUnsaved(w io.Writer, needs local.Needs) {
	if l == nil {
		return
	}
	saved, shell := l.saved.Env, local.Shell()
	told := saved.Outdated(shell) // by warnIfOutdated
	WarnOfOtherValues(w, slices.DeleteFunc(saved.Outdated(shell, needs.In(shell)...), func(name string) bool { return slices.Contains(told, name) }))
}

// WarnOfOtherValues names the variables for which the worker has other values than the shell.
func WarnOfOtherValues(w io.Writer, names []string) {
	if len(names) > 0 {
		fmt.Fprintf(w, "Warning: the local worker does not use this shell's %s. To save them for all clusters, run: %s\n",
			strings.Join(names, ", "), remedy.SaveVariables(names...))
	}
}

// PassCredentials gives the local worker, if there is one, this shell's variables that are needed. Once the store has clusters it replaces no
// value that is in use: another one could select another cloud account, in which their machines seem to be gone.
func (l *localInstallation) PassCredentials(ctx context.Context, w io.Writer, needs local.Needs) error {
	return l.pass(ctx, w, needs, forUse)
}

// PassCredentialsAhead is PassCredentials for a cluster that a later command creates. Until then, ichor up does not remove them.
func (l *localInstallation) PassCredentialsAhead(ctx context.Context, w io.Writer, needs local.Needs) error {
	return l.pass(ctx, w, needs, forLater)
}

// PassCredentialsToPlan is PassCredentials before a confirmation. It does not count as their first use.
func (l *localInstallation) PassCredentialsToPlan(ctx context.Context, w io.Writer, needs local.Needs) error {
	return l.pass(ctx, w, needs, forPlan)
}

// purpose is what credentials are passed for.
type purpose int

const (
	forUse purpose = iota
	forLater
	forPlan
)

// correctable returns the named variables that have another value in the shell, such as a mistyped token, and that nothing uses. An operation
// may have a spec that is not recorded yet.
func (l *localInstallation) correctable(ctx context.Context, used local.Needs, shell local.Env, names []string) []string {
	spare := (&local.Config{Env: l.saved.Env, CodecKeys: l.saved.CodecKeys}).Unused(used)
	spare = slices.DeleteFunc(spare, func(name string) bool { return !slices.Contains(names, name) || shell[name] == l.saved.Env[name] })
	if len(spare) == 0 || !l.isIdle(ctx) {
		return nil
	}
	return spare
}

func (l *localInstallation) pass(ctx context.Context, w io.Writer, needs local.Needs, why purpose) error {
	if l == nil || !l.Folder.State(local.Supervisor).Running {
		return nil
	}
	shell, current := local.Shell(), l.Folder.State(local.Supervisor).Private
	names, firstUse := needs.In(shell), current && why == forUse && slices.ContainsFunc(l.saved.Named, needs.Has)
	if len(l.saved.Env.Outdated(shell, names...)) == 0 && !firstUse {
		return nil
	}
	used, inUse := UsedVariables(ctx, l.saved)
	var corrected []string
	if inUse {
		corrected = l.correctable(ctx, used, shell, names)
	}
	update := func(c local.Config) *local.Config {
		if inUse {
			offered := c.Env.Protect(shell, used, corrected)
			c.Env = c.Env.Replace(offered, corrected...).Complete(offered, names...)
		} else {
			c.Env = c.Env.Merge(shell, names...)
		}
		switch why {
		case forLater:
			c.Name(used, names...)
		case forUse:
			c.Name(needs)
		case forPlan:
		}
		return &c
	}
	switch changed := l.saved.Env.Diff(update(*l.saved).Env); {
	case len(changed) > 0 && !current:
		return fault.New(fault.Conflict, "save "+strings.Join(changed, ", "), "an older version runs, which cannot encrypt them; run: %s", remedy.Up())
	case len(changed) > 0:
		fmt.Fprintf(w, "Saving %s, encrypted, in %s and restarting the local worker. To remove them, run: %s\n",
			strings.Join(changed, ", "), l.Folder.ConfigFile(), remedy.ForgetVariables(changed...))
	case !firstUse:
		return nil
	}
	_, err := l.Folder.Up(ctx, false, func(previous *local.Config) (*local.Config, error) {
		l.saved = update(*cmp.Or(previous, l.saved))
		return l.saved, nil
	})
	return err
}
