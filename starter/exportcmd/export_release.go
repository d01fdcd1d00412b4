package exportcmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"text/tabwriter"

	"go.temporal.io/sdk/temporal"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/people/audit"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/starter/cli"
	"github.com/ichor-project/ichor/starter/show"
	"github.com/ichor-project/ichor/workflows/api"
)

// afterRelease is what a source does after a release.
const afterRelease = "It leaves an unmanaged cluster alone; remove the cluster's spec there."

// releaseCluster exports a cluster, unless folder is nil, and then releases it. Since its groups may scale until they stop, the files are
// written once more after that.
func releaseCluster(ctx context.Context, a *cli.App, name string, folder *ExportFolder, o exportOptions) error {
	rec, err := confirmRelease(ctx, a, name, o.yes)
	if err != nil {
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
	result := exportResult{Cluster: rec.Ref}
	if folder != nil {
		if result, err = exportCluster(ctx, a, name, folder, o.ttl); err != nil {
			return err
		}
		fmt.Fprintf(a.Err, "The export is in %s.\n", phrase.Printable(folder.Path))
	}
	run, err := a.Runs.Start(ctx, t, name, api.TypeReleaseCluster, name+": unmanage", "",
		[]temporal.SearchAttributeUpdate{api.AttrPhase.ValueSet(string(rec.Phase))}, api.ReleaseInput{Name: name, UID: rec.Ref.UID})
	if err != nil {
		return err
	}
	var released api.ReleaseResult
	if err := a.Runs.Follow(ctx, t, name, api.TypeReleaseCluster, run, &released); err != nil {
		return err
	}
	if folder != nil {
		if result, err = exportCluster(ctx, a, name, folder, o.ttl); err != nil {
			return fmt.Errorf("the cluster is unmanaged, but its export could not be updated; export it again to another folder: %w", err)
		}
	}
	if result.Release = &released; a.IsJSON() {
		return a.PrintResult(result)
	}
	if err := printReleased(a.Out, released, rec.Spec); err != nil || folder == nil {
		return err
	}
	fmt.Fprintln(a.Out)
	return printExport(a, result)
}

// confirmRelease returns the record of a cluster that may be released. It does not ask again for a release that is recorded.
func confirmRelease(ctx context.Context, a *cli.App, name string, yes bool) (cluster.Record, error) {
	st, rec, err := a.Store.OpenAnyRecord(ctx, name)
	if err != nil {
		return rec, err
	}
	_ = st.Close() // nothing is buffered
	if why := rec.Unreleasable(); why != "" {
		return rec, fault.New(fault.Conflict, "stop managing cluster "+name, "%s", why)
	}
	a.Store.TellOwner(ctx, name, afterRelease)
	if yes || rec.Phase == cluster.PhaseReleased {
		return rec, nil
	}
	text := fmt.Sprintf("Ichor stops managing cluster %q for good: no scaling, repair, backups or upgrades. Nothing is deleted.", name)
	if rec.Spec.HasDatabase() {
		text += " A cluster with kine cannot be imported again."
	}
	return rec, a.Confirmed("stop managing cluster "+name, text, name)
}

// printReleased lists what a released cluster has, and what it has lost.
func printReleased(out io.Writer, r api.ReleaseResult, spec cluster.Spec) error {
	fmt.Fprintln(out)
	show.PrintMessage(out, r.Message)
	if spec.Cloud.HasPool() {
		fmt.Fprintln(out, "\nThese keep running and have no claims; remove them from the pools of other clusters:")
	} else {
		fmt.Fprintln(out, "\nThese stay, and are yours to pay for and to delete:")
	}
	w := tabwriter.NewWriter(out, 0, 4, 2, ' ', 0)
	for _, n := range r.Nodes {
		fmt.Fprintf(w, "  machine\t%s\t%s\n", phrase.Printable(n.Name), phrase.Printable(n.CloudID))
	}
	for _, o := range r.Resources {
		fmt.Fprintf(w, "  %s\t%s\t%s\n", phrase.Printable(o.Kind), phrase.Printable(o.Name), phrase.Printable(o.ID))
	}
	if err := w.Flush(); err != nil {
		return err
	}
	fmt.Fprintln(out, "\nThe Cluster Autoscaler has lost its provider, and no more backups are taken. Existing backups stay.")
	if spec.HasDatabase() {
		fmt.Fprintln(out, show.ObjectsStay(spec)+" Back that up yourself: Talos' etcd snapshots hold no objects.")
	}
	for _, n := range r.Notes {
		fmt.Fprintf(out, "Note: %s\n", phrase.Printable(n))
	}
	return nil
}

// ForgetCluster removes a released cluster from the store, apart from its backups. The record goes last, and its newest version last of all, so
// that a repeated command finishes the work.
func ForgetCluster(ctx context.Context, a *cli.App, name string, yes bool) error {
	st, rec, err := a.Store.OpenAnyRecord(ctx, name)
	if err != nil {
		return err
	}
	defer func() { _ = st.Close() }() // nothing is buffered
	op := "forget cluster " + name
	switch {
	case rec.Phase != cluster.PhaseReleased:
		return fault.New(fault.Conflict, op, "it is in the phase %s, and --forget is only for unmanaged clusters; nothing was changed", rec.Phase)
	case !rec.Released.Finished:
		return fault.New(fault.Conflict, op, "Ichor has not finished handing it over; first run: %s", remedy.FinishRelease(name))
	case !yes:
		text := fmt.Sprintf("This removes the keys of cluster %q from the store, so it can no longer be exported. The cluster keeps running.", name)
		if err := a.Confirmed(op, text, name); err != nil {
			return err
		}
		if now, err := runs.ReadRecord(ctx, st, name); err != nil || now.Ref != rec.Ref { // the question may have been open for long
			return cmp.Or[error](err, fault.New(fault.Conflict, op, "another cluster has its name now; nothing was changed"))
		}
	}
	if err := a.Store.Trail.Do(ctx, audit.Entry{Action: cli.ActionForget, Cluster: name}, func() error {
		for _, prefix := range []string{store.InstancePrefix(rec.Ref), cluster.BodyPrefix(name), store.ClusterPrefix(name)} {
			if err := st.DeletePrefix(ctx, prefix); err != nil {
				return err
			}
		}
		return nil
	}); err != nil {
		return err
	}
	message := fmt.Sprintf("cluster %q is forgotten, and its name is free; its machines and backups stay", name)
	if a.IsJSON() {
		return a.PrintResult(api.DeleteResult{Cluster: rec.Ref, Message: message})
	}
	show.PrintMessage(a.Out, message)
	return nil
}
