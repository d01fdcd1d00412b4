package machinecmd

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
	"github.com/ichor-project/ichor/internal/model/plan/poolplan"
	"github.com/ichor-project/ichor/internal/people/audit"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/starter/cli"
)

func newMachinesTrust(a *cli.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "trust NAME=FINGERPRINT... -f FILE",
		Short: "Store the fingerprint that a machine's console shows",
		Long: `trust stores the fingerprint of a machine in maintenance mode. For the next 12 hours, Ichor
sends the machine a config only if its certificate has that fingerprint. A machine with a
public address needs one, unless its pool sets trustNetwork.

Read the fingerprint on the machine's console, in the line "server certificate issued". It
changes with every boot. One that was read over the network proves nothing.

JSON: a list of name, mac, fingerprint and until.`,
		Args: cobra.MinimumNArgs(1),
	}
	file := poolFileFlag(c)
	c.RunE = func(cmd *cobra.Command, args []string) error {
		ctx := cmd.Context()
		pool, err := loadPool(ctx, a, *file)
		if err != nil {
			return err
		}
		trusted, err := trustMachines(ctx, a.Store, pool, args)
		if err != nil {
			return err
		}
		if a.IsJSON() {
			return a.PrintJSON(trusted)
		}
		for _, t := range trusted {
			fmt.Fprintf(a.Out, "Stored the fingerprint of %s, until %s.\n", t.Name, t.Until.Local().Format(time.DateTime))
		}
		return nil
	}
	return c
}

// trustedMachine is a machine with the fingerprint that a person has read on its console.
type trustedMachine struct {
	Name        string    `json:"name"`
	MAC         string    `json:"mac"`
	Fingerprint string    `json:"fingerprint"`
	Until       time.Time `json:"until"`
}

// parseFingerprints reads pairs NAME=FINGERPRINT. A fingerprint is the SHA-256 of a public key in base64, as Talos prints it.
func parseFingerprints(pool cluster.Pool, pairs []string, now time.Time) ([]trustedMachine, error) {
	var out []trustedMachine
	for _, pair := range pairs {
		name, text, _ := strings.Cut(pair, "=")
		entry, listed := pool.Named(name)
		sum, err := base64.StdEncoding.DecodeString(input.Trim(text))
		switch {
		case !listed:
			return nil, fmt.Errorf("the pool has no machine %q; write NAME=FINGERPRINT with the name of an entry", name)
		case err != nil || len(sum) != sha256.Size:
			return nil, fmt.Errorf("the fingerprint of %s must have 44 characters of base64 and end with =, as on its console", name)
		case slices.ContainsFunc(out, func(t trustedMachine) bool { return t.Name == name }):
			return nil, fmt.Errorf("%s is given twice", name)
		}
		out = append(out, trustedMachine{name, entry.Identity().MAC, base64.StdEncoding.EncodeToString(sum), now.Add(poolplan.FingerprintLife)})
	}
	return out, nil
}

// trustMachines stores fingerprints, and none if a pair is not valid. It is safe to repeat.
func trustMachines(ctx context.Context, a cli.StoreAccess, pool cluster.Pool, pairs []string) ([]trustedMachine, error) {
	now := time.Now().UTC()
	trusted, err := parseFingerprints(pool, pairs, now)
	if err != nil {
		return nil, cli.UsageError{Err: err}
	}
	st, err := a.OpenStoreToWrite(ctx)
	if err != nil {
		return nil, err
	}
	defer func() { _ = st.Close() }() // nothing is buffered
	entry := audit.Entry{Action: cli.ActionTrustMachines, Detail: strings.Join(pairs, ", ")}
	return trusted, a.Trail.Do(ctx, entry, func() error { return storeFingerprints(ctx, st.Claims(), pool, trusted, now) })
}

func storeFingerprints(ctx context.Context, claims *store.Claims, pool cluster.Pool, trusted []trustedMachine, now time.Time) error {
	for _, t := range trusted {
		entry, _ := pool.Named(t.Name) // it is listed
		if err := ChangeClaim(ctx, claims, t.MAC, func(c cluster.Claim) (cluster.Claim, error) {
			if c.Revision == 0 {
				c = cluster.Claim{Identity: entry.Identity(), Name: entry.Name}.Freed(now)
			}
			c.Trusted, c.TrustedAt = t.Fingerprint, now
			return c, nil
		}); err != nil {
			return err
		}
	}
	return nil
}

// TrustFor stores the fingerprints of ichor apply, if there are any.
func TrustFor(ctx context.Context, a cli.StoreAccess, l cli.Loaded, pairs []string) error {
	if len(pairs) == 0 {
		return nil
	}
	pool, err := poolOf(ctx, a, l)
	if err == nil {
		_, err = trustMachines(ctx, a, pool, pairs)
	}
	if err != nil {
		return fmt.Errorf("--fingerprint: %w", err)
	}
	return nil
}

// claimAttempts is how often a claim is read and written again while others write it, too.
const claimAttempts = 10

// ChangeClaim writes what change makes of the latest claim of a MAC address, which is zero if there is none. An error of change ends it.
func ChangeClaim(ctx context.Context, claims *store.Claims, mac string, change func(cluster.Claim) (cluster.Claim, error)) error {
	for attempt := 1; ; attempt++ {
		all, err := claims.All(ctx)
		if err != nil {
			return err
		}
		var claim cluster.Claim
		if i := slices.IndexFunc(all, func(c cluster.Claim) bool { return c.MAC == mac }); i >= 0 {
			claim = all[i]
		}
		if claim, err = change(claim); err != nil {
			return err
		}
		if _, err = claims.Put(ctx, claim); !fault.Is(err, fault.Conflict) || attempt == claimAttempts {
			return err
		}
	}
}
