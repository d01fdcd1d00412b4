package starter

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"
	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/connect"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/remedy"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/workflows/api"
)

func newBackup(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "backup NAME",
		Short: "Back up a cluster's Kubernetes objects now",
		Long: `backup stores an encrypted backup of etcd, or of the database of a cluster with kine, and
verifies it.

It also works during an upgrade.

Ichor workers also back up every cluster hourly, unless spec.backup says otherwise.

A manual backup is kept as long as the cluster exists, and then for spec.backup.afterDelete.`,
		Example: `  ichor backup demo`,
		Args:    cobra.ExactArgs(1),
		RunE:    func(cmd *cobra.Command, args []string) error { return a.backUp(cmd.Context(), args[0]) },
	}
}

func (a *app) backUp(ctx context.Context, name string) error {
	if err := validName(name); err != nil {
		return err
	}
	t, _, err := a.store.dialRecord(ctx, name)
	if err != nil {
		return err
	}
	defer t.Close()
	kind, in := api.TypeBackupCluster, any(api.BackupInput{Cluster: name})
	older, err := a.queue.workersLack(ctx, t, kind)
	if err != nil {
		return err
	}
	if older { // older workers store a snapshot beside the cluster's keys
		kind, in = api.TypeSnapshotCluster, api.SnapshotClusterInput{Cluster: name}
	}
	run, err := t.ExecuteWorkflow(ctx, client.StartWorkflowOptions{
		ID: cluster.SnapshotID(name), TaskQueue: a.cfg.TaskQueue, StaticSummary: name + ": backup",
		WorkflowIDConflictPolicy: enumspb.WORKFLOW_ID_CONFLICT_POLICY_USE_EXISTING, // a running backup will do
	}, kind, in)
	if err != nil {
		return connect.CLI.Fault("start "+kind, err)
	}
	var out api.BackupResult
	working := func(ctx context.Context) (api.Progress, error) {
		if why := noWorkers(ctx, t, a.cfg.TaskQueue); why != "" {
			return api.Progress{}, errors.New(why)
		}
		return api.Progress{}, nil
	}
	err = watchRun(ctx, working, run, &out, &quietView{out: a.err}, watched{a.queue, t, run.GetID()})
	switch {
	case err != nil && ctx.Err() != nil:
		fmt.Fprintf(a.err, "\nStopped waiting; the backup is still being stored.\n")
		return interrupted{}
	case err != nil:
		return err
	case a.isJSON():
		return a.printResult(out)
	}
	printMessage(a.out, out.Message)
	return nil
}

func newBackups(a *app) *cobra.Command {
	c := &cobra.Command{
		Use:   "backups NAME",
		Short: "List the backups of a cluster",
		Long: `backups lists a cluster's backups, newest first, with their verification results. It needs
only the store, and also works for deleted clusters.

The text output also names the latest snapshot taken by an upgrade.`,
		Example: `  ichor backups demo`,
		Args:    cobra.ExactArgs(1),
	}
	from := c.Flags().String("from", "", "URL of the backup store, if the cluster's record is lost")
	c.RunE = func(cmd *cobra.Command, args []string) error { return a.listBackups(cmd.Context(), args[0], *from) }
	return c
}

// listedBackups are the backups in the cluster's store, and then those in its previous stores.
func listedBackups(here []cluster.StoredBackup, moved []formerStore) []listedBackup {
	all := []listedBackup{}
	for _, b := range here {
		all = append(all, listedBackup{StoredBackup: b})
	}
	for _, p := range moved {
		for _, b := range p.backups {
			all = append(all, listedBackup{b, p.location})
		}
	}
	return all
}

func (a *app) listBackups(ctx context.Context, name, from string) error {
	st, err := a.store.openStore(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = st.Close() }() // nothing is buffered
	rec, missing := record(ctx, st, name)
	if missing != nil && !fault.Is(missing, fault.NotFound) {
		return missing
	}
	if from != "" {
		rec.Spec.Backup, rec.Recovery = &cluster.Backup{Where: from}, nil
	}
	backups, err := a.store.backupStore(ctx, st, rec)
	if err != nil {
		return err
	}
	if missing != nil {
		c, err := backups.Backups().CopiedCluster(ctx, name, "")
		switch {
		case fault.Is(err, fault.NotFound) && from == "":
			return a.store.withWorkerStore(ctx, nil, st.Location(), missing)
		case err != nil:
			return err
		}
		rec = c.Record
	}
	own, err := backups.Backups().List(ctx, rec.Ref)
	if err != nil {
		return err
	}
	former, err := formerBackups(ctx, backups, rec.Ref)
	if err != nil {
		return err
	}
	moved := a.store.movedBackups(ctx, st, rec)
	if a.isJSON() {
		return a.printJSON(listedBackups(slices.Concat(former, own), moved))
	}
	if len(own) == 0 {
		fmt.Fprintf(a.out, "%s has no backups of cluster %q.", backups.Location(), name)
		if missing == nil && rec.Phase == cluster.PhaseReady {
			fmt.Fprintf(a.out, " Make one with: %s", remedy.Backup(name))
		}
		fmt.Fprintln(a.out)
	} else if err := backupTable(a.out, own); err != nil {
		return err
	}
	printUpgradeSnapshot(ctx, a.out, st, rec.Ref)
	if len(former) > 0 {
		fmt.Fprintf(a.out, "\nBackups of deleted clusters with this name; to use one: %s\n", remedy.RecoverFrom(name, anyKey))
		if err := backupTable(a.out, former); err != nil {
			return err
		}
	}
	return printMoved(a.out, moved)
}

// printUpgradeSnapshot names the newest snapshot that an upgrade has stored. It is no backup, but a restore may choose it.
func printUpgradeSnapshot(ctx context.Context, out io.Writer, st *store.Store, ref cluster.Ref) {
	found, at, err := st.Streams().Newest(ctx, store.InstancePrefix(ref)+snapshotFolder, api.SecondChoice)
	switch {
	case err == nil:
		fmt.Fprintf(out, "\nAn upgrade has stored the snapshot %s. Unless a backup is newer, this restores it: %s\n",
			printable(chosen{Stream: found, at: at}.String()), remedy.RestoreFrom(ref.Name, newestSnapshot))
	case !fault.Is(err, fault.NotFound):
		fmt.Fprintf(out, "\nThe snapshots of upgrades cannot be read: %s\n", printable(err.Error()))
	}
}

// listedBackup is a backup and, if that is not the present one, its store.
type listedBackup struct {
	cluster.StoredBackup
	Store string `json:"store,omitempty"`
}

// formerStore is a store that the spec has named before, and what it still has.
type formerStore struct {
	location string
	backups  []cluster.StoredBackup
	err      error
}

// movedBackups reads the stores that the spec has named before. One that does not answer is part of the answer.
func (a storeAccess) movedBackups(ctx context.Context, st *store.Store, rec cluster.Record) []formerStore {
	var out []formerStore
	for _, where := range rec.FormerBackups {
		f := formerStore{location: st.Location()}
		if where != "" {
			f.location = store.Location(store.Options{URL: where})
		}
		at, err := a.storeAt(ctx, st, where)
		if err == nil {
			f.backups, err = at.Backups().List(ctx, rec.Ref)
		}
		f.err = err
		out = append(out, f)
	}
	return out
}

func printMoved(out io.Writer, all []formerStore) error {
	for _, f := range all {
		switch {
		case f.err != nil:
			fmt.Fprintf(out, "\nThe previous store %s cannot be read: %s\nIts backups do not expire until the workers can read it.\n",
				printable(f.location), printable(f.err.Error()))
		case len(f.backups) > 0:
			fmt.Fprintf(out, "\nIn the previous store %s, until newer ones replace them:\n", printable(f.location))
			if err := backupTable(out, f.backups); err != nil {
				return err
			}
		}
	}
	return nil
}

// formerBackups are those of deleted clusters that had the name before, oldest first.
func formerBackups(ctx context.Context, backups *store.Store, of cluster.Ref) ([]cluster.StoredBackup, error) {
	refs, err := backups.Backups().Clusters(ctx, of.Name)
	if err != nil {
		return nil, err
	}
	var out []cluster.StoredBackup
	for _, ref := range refs {
		if ref == of {
			continue
		}
		list, err := backups.Backups().List(ctx, ref)
		if err != nil {
			return nil, err
		}
		out = append(out, list...)
	}
	slices.SortStableFunc(out, func(a, b cluster.StoredBackup) int { return a.At.Compare(b.At) })
	return out, nil
}

// backupTable writes backups, newest first.
func backupTable(out io.Writer, all []cluster.StoredBackup) error {
	w := tabwriter.NewWriter(out, 0, 4, 2, ' ', 0)
	fmt.Fprintln(w, "TIME\tSIZE\tOBJECTS\tCHECK\tKEY")
	for _, b := range slices.Backward(all) {
		objects := ""
		if b.Proven() {
			objects = fmt.Sprint(b.Proof.Keys)
		}
		fmt.Fprintf(w, "%s\t%d KiB\t%s\t%s\t%s\n", b.At.Local().Format(time.DateTime), (b.Bytes+1023)>>10, objects, printable(checkText(b)), b.Key)
	}
	return w.Flush()
}

// checkText says what is known of a backup.
func checkText(b cluster.StoredBackup) string {
	p, out := b.Proof, "complete"
	switch {
	case p == nil:
		return "not checked yet"
	case p.Damage != "":
		return "damaged: " + p.Damage
	case len(p.Alarms) > 0:
		out += ", with the alarm " + strings.Join(p.Alarms, " and ")
	}
	switch {
	case p.Refused != "":
		return out + ", but failed its restore test: " + p.Refused
	case p.Untested != "":
		return out + ", but not tested: " + p.Untested
	case !p.Started.IsZero():
		return out + ", passed its restore test"
	}
	return out
}
