package machinecmd

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/people/audit"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/starter/cli"
)

func newMachinesForget(a *cli.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "forget MACHINE",
		Short: "Free a dirty machine without resetting it",
		Long: `forget frees a dirty machine that will not come back, so that nothing waits for its reset.
The machine keeps the secrets of its cluster until you wipe its system disk. MACHINE is a
name or a MAC address. A machine that a cluster still uses is refused.

For a free machine, forget drops its fingerprint and a reservation for a reinstallation, and
lets the setting erase in its entry overwrite the disk once more.

JSON: name, mac and was (the state before).`,
		Args: cobra.ExactArgs(1),
	}
	yes := c.Flags().BoolP("yes", "y", false, "skip confirmation; required without a terminal")
	c.RunE = func(cmd *cobra.Command, args []string) error {
		ctx, op := cmd.Context(), "forget machine "+args[0]
		st, err := a.Store.OpenStore(ctx)
		if err != nil {
			return err
		}
		defer func() { _ = st.Close() }() // nothing is buffered
		seen, err := claimNamed(ctx, st, op, args[0])
		if err == nil {
			err = refuseInUse(ctx, st, op, seen)
		}
		if err == nil && !seen.Free() && !*yes {
			err = a.Confirmed(op, fmt.Sprintf("This frees machine %q without a reset. %s", seen.Name, keptSecrets(seen)), seen.Name)
		}
		if err == nil {
			detail := fmt.Sprintf("%s (%s), %s", seen.Name, seen.MAC, seen.State)
			entry := audit.Entry{Action: cli.ActionForgetMachine, Cluster: seen.Use.Cluster.Name, Detail: detail}
			err = a.Store.Trail.Do(ctx, entry, func() error {
				return ChangeClaim(ctx, st.Claims(), seen.MAC, func(c cluster.Claim) (cluster.Claim, error) { return Forgotten(op, seen, c, time.Now()) })
			})
		}
		switch {
		case err != nil:
			return err
		case a.IsJSON():
			return a.PrintJSON(map[string]any{"name": seen.Name, "mac": seen.MAC, "was": seen.State})
		case seen.Free():
			fmt.Fprintf(a.Out, "Machine %s has no fingerprint now, and its setting erase can overwrite the disk once more.\n", seen.Name)
		default:
			fmt.Fprintf(a.Out, "Machine %s is free, and was not reset. %s\n", seen.Name, keptSecrets(seen))
		}
		return nil
	}
	return c
}

func keptSecrets(c cluster.Claim) string {
	return fmt.Sprintf("It keeps the secrets of cluster %q until you wipe its system disk. "+
		"If you cannot, and the cluster still exists, rotate the cluster's CAs and keys.", c.Use.Cluster.Name)
}

// claimNamed returns the only claim with a name or a MAC address.
func claimNamed(ctx context.Context, st *store.Store, op, word string) (cluster.Claim, error) {
	found, err := st.Claims().All(ctx)
	if err != nil {
		return cluster.Claim{}, err
	}
	mac, _ := net.ParseMAC(word) // it is empty for a name, and no claim has that
	found = slices.DeleteFunc(found, func(c cluster.Claim) bool { return c.Name != word && c.MAC != mac.String() })
	switch len(found) {
	case 0:
		return cluster.Claim{}, fault.New(fault.NotFound, op, "the store %s has no such machine", st.Location())
	case 1:
		return found[0], nil
	}
	choices := make([]string, len(found))
	for i, c := range found {
		choices[i] = fmt.Sprintf("%s (%s)", c.MAC, c.State)
	}
	return cluster.Claim{}, cli.UsageError{Err: fmt.Errorf("%d machines are named %s; give the MAC address instead: %s",
		len(found), word, strings.Join(choices, " or "))}
}

// refuseInUse refuses a machine that a group has, unless the store shows that its cluster is gone. A missing record does not show that.
func refuseInUse(ctx context.Context, st *store.Store, op string, c cluster.Claim) error {
	if c.Free() || c.State == cluster.ClaimDirty {
		return nil
	}
	owner := c.Use.Cluster
	rec, _, err := st.Record(ctx, owner.Name)
	switch {
	case err == nil && (rec.Phase == cluster.PhaseDeleted || rec.Ref.UID != owner.UID):
		return nil
	case err != nil && !fault.Is(err, fault.NotFound):
		return err
	}
	return fault.New(fault.Conflict, op,
		"group %s of cluster %q has it (state %s); replace the node, scale the group down or delete the cluster, and wait until it is free or dirty",
		c.Use.Group, owner.Name, c.State)
}

// Forgotten returns the claim to write. The decision was about seen, and does not hold for another state or use of the machine.
func Forgotten(op string, seen, c cluster.Claim, now time.Time) (cluster.Claim, error) {
	switch {
	case c.State != seen.State || c.Use.Cluster != seen.Use.Cluster || c.Use.MachineID != seen.Use.MachineID:
		return c, fault.New(fault.Conflict, op, "it has changed meanwhile, and its state is now %s; nothing was done", c.State)
	case c.Free():
		c.Erased, c.Trusted, c.TrustedAt, c.Reserved = "", "", time.Time{}, cluster.Reservation{}
		return c, nil
	case !c.Use.Sent.IsZero(): // its data disks may have data of that cluster
		c.LastCluster = c.Use.Cluster.Name
	}
	return c.Freed(now), nil
}
