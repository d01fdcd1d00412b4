package starter

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/service/ops"
	"github.com/ichor-project/ichor/internal/service/ops/backupfind"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/starter/cli"
	"github.com/ichor-project/ichor/starter/show"
	"github.com/ichor-project/ichor/workflows/api"
)

func newBackup(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:        "backup NAME",
		SuggestFor: []string{"snapshot"},
		Short:      "Back up a cluster's Kubernetes objects now",
		Long: `backup stores an encrypted backup of etcd, or of the database of a cluster with kine, and
verifies it.

It also works during an upgrade.

Ichor workers also back up every cluster hourly, unless spec.backup says otherwise.

A manual backup is kept as long as the cluster exists, and then for spec.backup.afterDelete.`,
		Example: `  ichor backup demo`,
		Args:    cobra.ExactArgs(1),
		RunE:    func(cmd *cobra.Command, args []string) error { return backUp(cmd.Context(), a, args[0]) },
	}
}

func backUp(ctx context.Context, a *cli.App, name string) error {
	via := a.Runs.Operations()
	started, err := cli.Invoke(ctx, a.Terminal, via, ops.Backup, ops.ClusterRequest{Cluster: name})
	if err != nil {
		return err
	}
	var out api.BackupResult
	_, err = a.Runs.Show(ctx, via, ops.OutcomeQuery{Run: started.Run}, &cli.QuietView{Out: a.Err}, &out)
	switch {
	case err != nil && ctx.Err() != nil:
		fmt.Fprintf(a.Err, "\nStopped waiting; the backup is still being stored.\n")
		return report.InterruptedError{}
	case err != nil:
		return err
	case a.IsJSON():
		return a.PrintResult(out)
	}
	show.PrintMessage(a.Out, out.Message)
	return nil
}

func newBackups(a *cli.App) *cobra.Command {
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
	c.RunE = func(cmd *cobra.Command, args []string) error { return listBackups(cmd.Context(), a, args[0], *from) }
	return c
}

// listedBackups are the backups in the cluster's store, and then those in its previous stores.
func listedBackups(here []cluster.StoredBackup, moved []backupfind.FormerStore) []listedBackup {
	all := []listedBackup{}
	for _, b := range here {
		all = append(all, listedBackup{StoredBackup: b})
	}
	for _, p := range moved {
		for _, b := range p.Backups {
			all = append(all, listedBackup{StoredBackup: b, Store: p.Location})
		}
	}
	return all
}

func listBackups(ctx context.Context, a *cli.App, name, from string) error {
	l, err := cli.Invoke(ctx, a.Terminal, a.Runs.Operations(), ops.ListBackups, ops.BackupsQuery{Cluster: name, From: from})
	switch {
	case err != nil:
		return err
	case a.IsJSON():
		return a.PrintJSON(listedBackups(slices.Concat(l.Former, l.Own), l.Moved))
	}
	if len(l.Own) == 0 {
		fmt.Fprintf(a.Out, "%s has no backups of cluster %q.", l.Store, name)
		if l.Ready {
			fmt.Fprintf(a.Out, " Make one with: %s", remedy.Backup(name))
		}
		fmt.Fprintln(a.Out)
	} else if err := backupTable(a.Out, l.Own); err != nil {
		return err
	}
	if l.Snapshot != "" {
		fmt.Fprintf(a.Out, "\nAn upgrade has stored the snapshot %s. Unless a backup is newer, this restores it: %s\n",
			phrase.Printable(l.Snapshot), remedy.RestoreFrom(name, backupfind.NewestSnapshot))
	}
	if l.SnapshotUnread != "" {
		fmt.Fprintf(a.Out, "\nThe snapshots of upgrades cannot be read: %s\n", phrase.Printable(l.SnapshotUnread))
	}
	if len(l.Former) > 0 {
		fmt.Fprintf(a.Out, "\nBackups of deleted clusters with this name; to use one: %s\n", remedy.RecoverFrom(name, backupfind.AnyKey))
		if err := backupTable(a.Out, l.Former); err != nil {
			return err
		}
	}
	return printMoved(a.Out, l.Moved)
}

// listedBackup is a backup and, if that is not the present one, its store.
type listedBackup struct {
	cluster.StoredBackup
	Store string `json:"store,omitempty"`
}

func printMoved(out io.Writer, all []backupfind.FormerStore) error {
	for _, f := range all {
		switch {
		case f.Unread != "":
			fmt.Fprintf(out, "\nThe previous store %s cannot be read: %s\nIts backups do not expire until the workers can read it.\n",
				phrase.Printable(f.Location), phrase.Printable(f.Unread))
		case len(f.Backups) > 0:
			fmt.Fprintf(out, "\nIn the previous store %s, until newer ones replace them:\n", phrase.Printable(f.Location))
			if err := backupTable(out, f.Backups); err != nil {
				return err
			}
		}
	}
	return nil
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
		fmt.Fprintf(w, "%s\t%d KiB\t%s\t%s\t%s\n", b.At.Local().Format(time.DateTime), (b.Bytes+1023)>>10, objects, phrase.Printable(checkText(b)), b.Key)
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
		return out + "; restore test skipped: " + p.Untested
	case !p.Started.IsZero():
		return out + ", passed its restore test"
	}
	return out
}
