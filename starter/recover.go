package starter

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	"go.temporal.io/sdk/temporal"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/workflows/api"
)

func newRecover(a *app) *cobra.Command {
	c := &cobra.Command{
		Use:   "recover NAME",
		Short: "Create a lost cluster again, on new machines, from a backup",
		Long: `recover is for a cluster whose machines are gone, also together with Temporal and all
workers, and for one that was deleted by mistake. It needs the store, its key and the cloud
account. It creates network, endpoint and machines as the recorded spec says, with the former
keys, and restores etcd from a backup. All changes in Kubernetes since the backup are lost.

recover refuses while the machine of a control plane exists; ichor restore is for that. It
deletes nothing: after a failure, run it again to continue. While the node groups still run in
Temporal, they create the machines, and recover takes the steps of ichor restore.

Afterwards only the workers of this Temporal namespace manage the cluster; those of the former
one stop. --take-over does only that, for a cluster that runs: it changes no machine.`,
		Example: `  ichor recover demo
  ichor recover demo --from s3://backups?region=eu-central-1`,
		Args: cobra.ExactArgs(1),
	}
	key := c.Flags().String("backup", newestSnapshot, "store key of a backup, or latest for the newest one that is complete")
	from := c.Flags().String("from", "", "URL of the store of the backups, if it is another one than the record names, or there is no record")
	yes := c.Flags().BoolP("yes", "y", false, "do not ask for confirmation; required where standard input is no terminal")
	takeOver := c.Flags().Bool("take-over", false, "recover nothing, and let this Temporal namespace manage the cluster instead of any other")
	c.MarkFlagsMutuallyExclusive("take-over", "backup")
	c.MarkFlagsMutuallyExclusive("take-over", "from")
	c.RunE = func(cmd *cobra.Command, args []string) error {
		ctx, name := cmd.Context(), args[0]
		if err := validName(name); err != nil {
			return err
		}
		if *takeOver {
			return storeAccess{a}.takeOver(ctx, name, *yes)
		}
		found, rec, err := storeAccess{a}.lostCluster(ctx, name, *key, *from)
		if err != nil {
			return err
		}
		text := fmt.Sprintf("This creates new machines for cluster %q and restores etcd from %s. %s", name, found, found.lost(time.Now()))
		if !*yes {
			if err := a.confirmed("recover cluster "+name, text, name); err != nil {
				return err
			}
		} else {
			fmt.Fprintln(a.err, printable(text))
		}
		t, err := a.dial(ctx)
		if err != nil {
			return err
		}
		defer t.Close()
		if *from == "" && rec.Phase == cluster.PhaseReady && isRunning(ctx, t, groupName{name, cluster.ControlPlaneGroup}) {
			return a.restore(ctx, api.RestoreInput{Cluster: name, OnlyIfGone: true}, found, false) // the groups make the machines
		}
		if err := a.served(ctx, t, api.TypeRecoverCluster); err != nil {
			return err
		}
		run, err := a.start(ctx, t, name, api.TypeRecoverCluster, name+": recover from "+found.Key, "", []temporal.SearchAttributeUpdate{
			api.AttrPhase.ValueSet(string(cluster.PhaseCreating)), api.AttrCloud.ValueSet(rec.Spec.Cloud.Provider),
		}, api.RecoverInput{Cluster: name, Key: found.Key, Where: *from})
		if err != nil {
			return err
		}
		var out api.RecoverResult
		if err := a.follow(ctx, t, name, api.TypeRecoverCluster, run, &out); err != nil {
			return err
		}
		if a.cfg.Output == outputJSON {
			return cmp.Or(a.printResult(out), addonsError(name, out.FailedAddons()))
		}
		fmt.Fprintf(a.out, "\n%s\n", printable(sentence(out.Message)))
		printRefusals(a.out, "Warnings", out.Warnings())
		return addonsError(name, out.FailedAddons())
	}
	return c
}

// lostCluster finds a backup of a cluster, also if the cluster was deleted or its record is lost.
func (a storeAccess) lostCluster(ctx context.Context, name, key, from string) (chosen, cluster.Record, error) {
	st, err := a.openStore(ctx)
	if err != nil {
		return chosen{}, cluster.Record{}, err
	}
	defer func() { _ = st.Close() }() // nothing is buffered
	rec, err := record(ctx, st, name)
	if err != nil && !fault.Is(err, fault.NotFound) {
		return chosen{}, rec, err
	}
	missing := err != nil || rec.Phase == cluster.PhaseDeleted
	restored := rec.BootstrapMachine != ""
	continues := false
	if rec.Recovers() { // continue with the same backup, unless another one is named
		from = cmp.Or(from, rec.Recovery.Where)
		if key == newestSnapshot {
			key, continues = rec.Recovery.Key, true
		}
	}
	uid := ""
	if key != newestSnapshot {
		ref, ok := store.BackupOf(key)
		switch {
		case !ok || ref.Name != name:
			return chosen{}, rec, usageError{errors.New("--backup: is not the key of a backup of this cluster; ichor backups " + name + " lists them")}
		case !missing && ref != rec.Ref:
			return chosen{}, rec,
				fault.New(fault.Conflict, "recover the cluster", "the backup is of a deleted cluster, and another one has its name; delete that "+
					"first, with: ichor delete %s", name)
		}
		uid = ref.UID
	}
	if from != "" {
		rec.Spec.Backup = &cluster.Backup{Where: from}
		rec.Recovery = nil
	}
	backups, err := a.backupStore(ctx, st, rec)
	if err != nil {
		return chosen{}, rec, err
	}
	if missing {
		c, err := backups.CopiedCluster(ctx, name, uid)
		if err != nil {
			return chosen{}, rec, err
		}
		rec = c.Record
	}
	if key != newestSnapshot {
		found, err := named(ctx, backups, key)
		if !continues || restored || !fault.Is(err, fault.Invalid) {
			return found, rec, err
		} // it was found to be damaged before etcd was restored
	}
	found, err := newestOf(ctx, backups, rec)
	return found, rec, err
}
