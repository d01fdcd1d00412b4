// Package sourcecmd has the commands for Git sources and their waves.
package sourcecmd

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/internal/people/audit"
	"github.com/ichor-project/ichor/internal/process/local"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/internal/service/ops"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/internal/service/ops/sourceview"
	"github.com/ichor-project/ichor/starter/cli"
)

// NewSource returns the command source.
func NewSource(a *cli.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "source",
		Short: "Sync clusters from a Git repository",
		Long: `A source is a folder of cluster specs on a Git branch. Workers poll it, and create or update
each cluster to match its file. Removing a file does not delete its cluster.`,
		Args: cobra.NoArgs,
	}
	c.RunE = func(cmd *cobra.Command, _ []string) error { return cmd.Help() }
	c.AddCommand(newSourceAdd(a), newSourceList(a), newSourceShow(a), newSourcePause(a), newSourceResume(a), newSourceRemove(a))
	return c
}

// sourceFlags are the flags of ichor source add.
type sourceFlags struct {
	gitops.GitSource
	knownHosts, signers string // files
	every               time.Duration
	yes                 bool
}

func newSourceAdd(a *cli.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "add NAME",
		Short: "Add a Git source, or change its settings",
		Long: `add starts syncing from a Git branch. For an existing source, it changes only the given
settings.

Pass secrets as references, which Ichor workers resolve: env:NAME, file:/path,
kube:namespace/name#key or store:secrets/name.`,
		Example: `  ichor source add fleet --repository https://github.com/example/fleet --folder clusters \
    --login env:FLEET_TOKEN --allow env:CLOUDSCALE_API_TOKEN
  ichor source add fleet --adopt demo,staging
  ichor source add fleet --waves waves.yaml`,
		Args: cobra.ExactArgs(1),
	}
	var f sourceFlags
	flags := c.Flags()
	flags.StringVar(&f.Repository, "repository", "", "HTTPS or SSH URL of the repository")
	flags.StringVar(&f.Branch, "branch", "main", "branch to sync from")
	flags.StringVar(&f.Folder, "folder", "", "folder with the specs, searched recursively (default: the whole repository)")
	flags.StringVar(&f.Waves, "waves", "", "file in the repository that orders changes of several clusters in waves; empty for none")
	flags.StringVar(&f.Login, "login", "", "reference to a token or private SSH key")
	flags.StringVar(&f.knownHosts, "known-hosts", "", "file with the SSH server's keys, from ssh-keyscan")
	flags.StringVar(&f.signers, "signers", "", "file with OpenPGP or SSH public keys; only commits signed by them are synced")
	flags.StringSliceVar(&f.References, "allow", nil, "secret references that specs may use, and pool:CIDR for machines; an entry ending in / is a prefix")
	flags.StringSliceVar(&f.URLs, "allow-url", nil, "URL prefixes that specs may use for documents and health gates")
	flags.StringSliceVar(&f.Adopt, "adopt", nil, "existing clusters that the source may take over")
	flags.BoolVar(&f.Removals, "allow-removals", false, "delete node groups, machines and objects removed from Git, without approval")
	flags.StringVar(&f.Drift, "drift", gitops.DriftTell, "\"tell\" reports drift; \"correct\" also makes corrections that need no approval")
	flags.StringVar(&f.Webhook, "webhook", "", "reference to a URL to which changes are posted as JSON")
	flags.StringVar(&f.StatusToken, "status-token", "", "reference to a token for writing commit statuses")
	flags.StringVar(&f.StatusAPI, "status-api", "", "commit status API URL of a self-hosted Git server")
	flags.DurationVar(&f.every, "every", ops.FollowEvery, "polling interval")
	flags.BoolVarP(&f.yes, "yes", "y", false, "skip confirmation when removing waves that hold clusters")
	c.RunE = func(cmd *cobra.Command, args []string) error {
		f.Name = args[0]
		return addSource(cmd.Context(), a, f, flags.Changed)
	}
	return c
}

// addSource stores a source and its schedule. Without a schedule it is not followed yet, and the same command completes it.
func addSource(ctx context.Context, a *cli.App, f sourceFlags, changed func(flag string) bool) error {
	if changed("every") && f.every < ops.LeastEvery {
		return cli.UsageError{Err: fmt.Errorf("--every must be at least %s", ops.LeastEvery)}
	}
	src := gitops.GitSource{Name: f.Name, Branch: f.Branch}
	st, err := a.Store.OpenStoreToWrite(ctx)
	if _, none := errors.AsType[cli.NoStoreError](err); none { // so the source is new, and its flags can be checked without Temporal
		return cmp.Or(f.settings(&src, changed), err)
	}
	if err != nil {
		return err
	}
	defer func() { _ = st.Close() }() // nothing is buffered
	if src, err = storedOrNew(ctx, st, src); err != nil {
		return err
	}
	was := src
	if err := f.settings(&src, changed); err != nil {
		return err
	}
	if src.AdoptFrom, err = adoptFrom(ctx, st, src, was.Adopt); err != nil {
		return err
	}
	var needs local.Needs
	needs.Add("", src)
	if err := a.Config.Local.PassCredentials(ctx, a.Err, needs); err != nil {
		return err
	}
	t, err := a.Temporal.Dial(ctx)
	if err != nil {
		return err
	}
	defer t.Close()
	if err := a.Queue.RequireUpdatedWorkers(ctx, t); err != nil {
		return err
	}
	every := f.every
	if !changed("every") {
		every = 0
	}
	if err := changeWaves(ctx, a, t, st, was, src, every, f.yes); err != nil {
		return err
	}
	if was.Repository == "" && !f.yes { // a new source creates clusters
		if err := cli.PrepareForLoss(ctx, a, st); err != nil {
			return err
		}
	}
	entry := audit.Entry{Action: cli.ActionAddSource, Source: src.Name, Detail: "branch " + src.Branch + " of " + src.Repository}
	if err := a.Store.Trail.Do(ctx, entry, func() error {
		if err := st.Sources().Put(ctx, src); err != nil {
			return err
		}
		// The new settings may allow what was refused.
		if err := st.Sources().AddRequest(ctx, src, gitops.SourceRequest{Recheck: true}); err != nil {
			return err
		}
		return ops.EnsureSchedule(ctx, a.Queue.Name(), t, st, src, every)
	}); err != nil {
		return err
	}
	if runs.IsIdle(ctx, t, a.Queue.Name()) {
		fmt.Fprintln(a.Err, "No worker is running; syncing starts once ichor-worker runs.")
	}
	if a.IsJSON() {
		return a.PrintJSON(src)
	}
	fmt.Fprintf(a.Out, "Source %s syncs from branch %s of %s; check it with: %s\n", src.Name, src.Branch, src.Repository, remedy.ShowSource(src.Name))
	return nil
}

// storedOrNew returns the stored source with the name of src, or else src with a UID. An invalid name is left to the check of the settings.
func storedOrNew(ctx context.Context, st *store.Store, src gitops.GitSource) (gitops.GitSource, error) {
	if problems := src.Validate(); problems.Has("name") {
		return src, nil
	}
	stored, err := st.Sources().Get(ctx, src.Name)
	if fault.Is(err, fault.NotFound) {
		src.UID = rand.Text()
		return src, nil
	}
	return stored, err
}

// changeWaves refuses waves that the workers would watch too seldom, and asks before the removal of waves lets held changes
// begin. every is zero if the schedule keeps its interval.
func changeWaves(ctx context.Context, a *cli.App, t client.Client, st *store.Store, was, src gitops.GitSource, every time.Duration, yes bool) error {
	if src.Waves != "" && cmp.Or(every, time.Duration(sourceview.ReadSchedule(ctx, t, src.Name).Every)) > ops.FollowEvery {
		return cli.UsageError{Err: errors.New("--every must be at most 1m for a source with waves, since each poll also checks their gates")}
	}
	if src.Waves != "" || was.Waves == "" || yes {
		return nil
	}
	v, err := sourceview.ReadFleet(ctx, st, was, sourceview.Schedule{})
	held := v.Names(func(c sourceview.FleetCluster) bool { return c.State == gitops.FollowHeld })
	if err != nil || len(held) == 0 && !v.Halt.Active() {
		return err
	}
	return a.Confirmed("remove the waves of source "+src.Name, fmt.Sprintf("This ends any halt of source %q, and starts the changes of %s at once.",
		src.Name, phrase.Count(len(held), "held cluster")), src.Name)
}

// settings changes the settings whose flags are given, and checks all of them.
func (f sourceFlags) settings(src *gitops.GitSource, changed func(flag string) bool) error {
	for flag, set := range map[string]func(){
		"repository":     func() { src.Repository = f.Repository },
		"branch":         func() { src.Branch = f.Branch },
		"folder":         func() { src.Folder = strings.Trim(strings.TrimPrefix(f.Folder, "./"), "/") },
		"waves":          func() { src.Waves = strings.TrimPrefix(strings.TrimPrefix(f.Waves, "./"), "/") },
		"login":          func() { src.Login = f.Login },
		"webhook":        func() { src.Webhook = f.Webhook },
		"status-token":   func() { src.StatusToken = f.StatusToken },
		"status-api":     func() { src.StatusAPI = f.StatusAPI },
		"drift":          func() { src.Drift = f.Drift },
		"allow":          func() { src.References = given(f.References) },
		"allow-url":      func() { src.URLs = given(f.URLs) },
		"adopt":          func() { src.Adopt = given(f.Adopt) },
		"allow-removals": func() { src.Removals = f.Removals },
	} {
		if changed(flag) {
			set()
		}
	}
	if src.Folder == "." {
		src.Folder = ""
	}
	for _, file := range []struct {
		flag, name string
		into       *string
	}{{"known-hosts", f.knownHosts, &src.KnownHosts}, {"signers", f.signers, &src.Signers}} {
		if !changed(file.flag) {
			continue
		}
		text, err := readKeys(file.name)
		if err != nil {
			return cli.UsageError{Err: fmt.Errorf("--%s: %w", file.flag, err)}
		}
		*file.into = text
	}
	problems := src.Validate()
	for _, r := range []struct{ flag, ref string }{{"login", src.Login}, {"webhook", src.Webhook}, {"status-token", src.StatusToken}} {
		if err := secrets.Ref(r.ref).Validate(); err != nil && r.ref != "" {
			problems.Add(r.flag, "%v", err)
		}
	}
	for _, ref := range src.References {
		if !allowable(ref) {
			problems.Add("allow", "has an entry that is not a reference (its value is not repeated here); use env:NAME, file:/path, kube:namespace/name#key "+
				"or store:secrets/name, or a prefix that ends with a slash; for the machines of a pool, a range such as pool:192.168.1.0/24")
		}
	}
	if len(problems) == 0 {
		return nil
	}
	var lines []string
	for _, p := range problems {
		if p.Field == "name" {
			lines = append(lines, "the name of the source "+p.Reason)
			continue
		}
		lines = append(lines, "--"+p.Field+" "+p.Reason)
	}
	return cli.UsageError{Err: errors.New(strings.Join(lines, "\n  "))}
}

// given removes empty entries, so that an empty flag empties a list.
func given(list []string) []string {
	var out []string
	for _, s := range list {
		if s = strings.TrimSpace(s); s != "" {
			out = append(out, s)
		}
	}
	return out
}

// allowable reports whether a text is a reference, or the beginning of one up to a slash.
func allowable(ref string) bool {
	r := secrets.Ref(ref)
	if _, isRange := cluster.AllowedRange(ref); isRange || r.Scheme() == "chain" {
		return true // the machines of a pool, or the worker's own identity in the cloud
	}
	beginning := strings.HasSuffix(ref, "/") && r.Path() != "" && (r.Scheme() == "file" || r.Scheme() == "kube" || r.Scheme() == "store")
	return beginning || r.Validate() == nil
}

// readKeys reads a file with public keys. An empty name removes them.
func readKeys(name string) (string, error) {
	if name == "" {
		return "", nil
	}
	data, err := os.ReadFile(name)
	switch {
	case err != nil:
		return "", err
	case strings.Contains(string(data), "PRIVATE KEY"):
		return "", errors.New("the file has a private key; give the public one")
	case strings.TrimSpace(string(data)) == "":
		return "", errors.New("the file is empty")
	}
	return string(data), nil
}

// adoptFrom returns from whom a source may take the clusters of its list. Those that were listed before are not asked for again:
// the flag repeats the whole list, also to add one name.
func adoptFrom(ctx context.Context, st *store.Store, src gitops.GitSource, listed []string) (map[string]string, error) {
	out := map[string]string{}
	for _, name := range src.Adopt {
		if slices.Contains(listed, name) {
			out[name] = src.AdoptFrom[name]
			continue
		}
		rec, _, err := st.Record(ctx, name)
		if err != nil && !fault.Is(err, fault.NotFound) {
			return nil, fmt.Errorf("--adopt %q: %w", name, err)
		}
		out[name] = rec.OwnershipID()
	}
	return out, nil
}
