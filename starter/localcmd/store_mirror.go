package localcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/internal/service/ops/clusterview"
	"github.com/ichor-project/ichor/starter/cli"
)

// withStore returns the body of a command that works on the store.
func withStore(a *cli.App, do func(ctx context.Context, st *store.Store, args []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		st, err := a.Store.OpenStore(cmd.Context())
		if err != nil {
			return err
		}
		defer func() { _ = st.Close() }() // nothing is buffered
		return do(cmd.Context(), st, args)
	}
}

func newStoreMirror(a *cli.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "mirror [URL]",
		Short: "Keep a copy of the store and its backups off this machine",
		Long: `mirror checks a bucket or a directory on another disk, and copies the store there, encrypted.
Workers then update the copy every minute. Without URL, it checks and updates the present mirror.

A store in a bucket needs no mirror. A previous mirror is left as it is.

JSON: needed, declined, url and copied.`,
		Example: `  ichor store mirror 's3://example-mirror?region=eu-central-1'`,
		Args:    cobra.MaximumNArgs(1),
	}
	decline := c.Flags().Bool("decline", false, "keep no mirror, and stop the reminder")
	c.RunE = withStore(a, func(ctx context.Context, st *store.Store, args []string) error {
		m, err := st.Mirror().Status(ctx)
		switch {
		case err != nil:
		case len(args) > 0 && (*decline || args[0] == ""):
			err = cli.UsageError{Err: errors.New("give either a URL or --decline")}
		case len(args) > 0:
			err = cli.SetMirror(ctx, a, st, args[0])
		case *decline && m.Needed:
			err = cli.DeclineMirror(ctx, a, st)
		case m.URL != "":
			err = cli.SetMirror(ctx, a, st, m.URL)
		case m.Missing():
			err = fault.New(fault.NotFound, "check the mirror", "the store has none; set one with: %s", remedy.SetMirror())
		}
		if err == nil {
			m, err = st.Mirror().Status(ctx)
		}
		switch {
		case err != nil:
			return err
		case a.IsJSON():
			return a.PrintJSON(m)
		}
		_, err = fmt.Fprintln(a.Out, "The store "+mirrorText(m)+".")
		return err
	})
	return c
}

func mirrorText(m store.MirrorStatus) string {
	switch {
	case !m.Needed:
		return "is off this machine, and needs no mirror"
	case m.URL == "":
		return "has no mirror, as you chose"
	}
	return "is mirrored to " + m.URL + ", up to " + m.Copied.Local().Format(time.DateTime)
}

func newStoreKey(a *cli.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "key",
		Short: "Show the recovery key, which opens the mirror and all backups",
		Long: `key shows the store's key on the terminal, and asks whether you have saved it. Whoever has the
key and the mirror is an administrator of every cluster.

Without a terminal it prints the key only with --write, so that no log gets it.`,
		Args: cobra.NoArgs,
	}
	write := c.Flags().String("write", "", "write the key to a new file that only you can read, or with - to standard output")
	saved := c.Flags().Bool("saved", false, "record that you have saved the key")
	decline := c.Flags().Bool("decline", false, "do without a saved key, and stop the reminder")
	c.MarkFlagsMutuallyExclusive("saved", "decline")
	c.RunE = withStore(a, func(ctx context.Context, st *store.Store, _ []string) error {
		if *write != "" {
			if err := cli.RevealKey(ctx, a, st, func(key string) error { return writeKey(a, *write, key) }); err != nil {
				return err
			}
		}
		switch {
		case *saved:
			return store.RecoveryKeyOf(st).Settle(ctx, store.KeySaved)
		case *decline:
			return store.RecoveryKeyOf(st).Settle(ctx, store.KeyDeclined)
		case *write != "":
			fmt.Fprintf(a.Err, "When the key is safe off this machine, run: %s\n", remedy.ConfirmKey())
			return nil
		case !a.HasScreen():
			return cli.UsageError{Err: errors.New("the key is only shown on a terminal; write it to a file with --write FILE")}
		}
		return cli.HaveKeySaved(ctx, a, st)
	})
	return c
}

func writeKey(a *cli.App, name, key string) error {
	if name == "-" {
		_, err := fmt.Fprintln(a.Out, key)
		return err
	}
	f, err := os.OpenFile(name, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return cli.UsageError{Err: fmt.Errorf("--write: %w", err)}
	}
	_, err = fmt.Fprintln(f, key)
	return cmp.Or(err, f.Close())
}

// loss checks that the clusters of the store would outlast its machine. Before the first one nothing can be lost, and its creation asks.
func (e *doctor) loss(ctx context.Context, st *store.Store) {
	const name = "loss of the machine"
	if all, _ := records(ctx, st); len(all) == 0 {
		return
	}
	problems, err := clusterview.LossProblems(ctx, st, time.Now())
	for _, p := range problems {
		e.problem(name, p.What, p.Do)
	}
	m, unread := st.Mirror().Status(ctx)
	switch err = cmp.Or(err, unread); {
	case err != nil:
		e.unknown(name, err.Error())
	case len(problems) > 0:
	case m.Failure != "":
		e.problem(name, "the last copy to the mirror has failed: "+m.Failure, remedy.SyncMirror())
	default:
		e.ok(name, "the store %s", mirrorText(m))
	}
}
