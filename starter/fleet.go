package starter

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"time"

	"github.com/spf13/cobra"
	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/remedy"
	"github.com/ichor-project/ichor/internal/secrets/store"
)

// fleetCommands are the commands for the waves of a Git source. fleet_view.go has what they show, and fleet_requests.go what they ask for.
type fleetCommands struct{ sourceCommands }

func newFleet(a *app) *cobra.Command {
	c := &cobra.Command{
		Use:   "fleet",
		Short: "Watch and control a source's rollout in waves",
		Long: `A Git source with waves (ichor source add --waves) rolls a commit out to its clusters in order:
first a canary, then wave by wave, with soak times, health gates and approvals. It halts when
clusters fail.`,
		Args: cobra.NoArgs,
	}
	c.RunE = func(cmd *cobra.Command, _ []string) error { return cmd.Help() }
	f := fleetCommands{sourceCommands{a}}
	c.AddCommand(newFleetShow(f), newFleetPause(f), newFleetResume(f), newFleetApprove(f), newFleetSkip(f), newFleetRelease(f))
	return c
}

func newFleetShow(a fleetCommands) *cobra.Command {
	c := &cobra.Command{
		Use:   "show SOURCE",
		Short: "Show the waves, and why each cluster waits",
		Long: `show prints what needs an operator, the state of each wave, and the clusters of the fleet
rollout. Clusters that are equally far share a line.

A wave is idle (none of its clusters changes), waiting (for an earlier wave), approval,
changing, soaking, held (its remaining clusters cannot begin), halted or done. A cluster is
held, changing, soaking, done, stuck (invalid, refused, stopped, or waiting for approval of
deletions), failed or skipped.

JSON: source, file, commit, since, canary, halt (since, reason, clusters, by), troubles (what,
do), requests (not yet read by a worker), waves (name, state, size, maxParallel, soakLeft,
needsApproval, digest) and clusters (name, wave, stage, state, reason, detail, since,
soakLeft, released, commit, digest).`,
		Args: cobra.ExactArgs(1),
	}
	all := c.Flags().Bool("all", false, "print a line for each cluster")
	c.RunE = func(cmd *cobra.Command, args []string) error {
		ctx := cmd.Context()
		st, err := a.store.openStore(ctx)
		if err != nil {
			return err
		}
		defer func() { _ = st.Close() }() // nothing is buffered
		src, err := a.named(ctx, st, args[0])
		if err != nil {
			return err
		}
		views := []sourceView{{Source: src}}
		if src.Waves != "" {
			a.addSchedules(ctx, views)
		}
		v, err := readFleet(ctx, st, src, views[0].Schedule)
		switch {
		case err != nil:
			return err
		case a.isJSON():
			return a.printJSON(v)
		}
		return v.write(a.out, *all)
	}
	return c
}

// fleetFlags are the flags of the commands that send a request.
type fleetFlags struct {
	timeout     time.Duration
	detach, yes bool
}

// grantTimeout lets a source finish the run in progress, and read its branch once more.
const grantTimeout = 2 * time.Minute

func newFleetFlags(c *cobra.Command) *fleetFlags {
	var f fleetFlags
	c.Flags().DurationVar(&f.timeout, "timeout", grantTimeout, "how long to wait until a worker has read the request")
	c.Flags().BoolVar(&f.detach, "detach", false, "start the operation and return")
	return &f
}

func newFleetPause(a fleetCommands) *cobra.Command {
	c := &cobra.Command{
		Use:   "pause SOURCE",
		Short: "Halt the fleet rollout and pause its running upgrades",
		Long: `pause halts the source as a failing cluster would: no change starts, and running upgrades pause
after their current nodes. The source still reads commits and reports. The halt lasts until
ichor fleet resume.

In contrast, ichor source pause stops reading Git, and lets running changes finish.`,
		Args: cobra.ExactArgs(1),
	}
	flags, reason := newFleetFlags(c), c.Flags().String("reason", "", "reason to record with the request")
	c.RunE = func(cmd *cobra.Command, args []string) error {
		return a.control(cmd.Context(), args[0], *flags, func(fleetView) (fleetOrder, error) { return haltOrder(args[0], currentUser(), *reason), nil })
	}
	return c
}

func newFleetResume(a fleetCommands) *cobra.Command {
	c := &cobra.Command{
		Use:   "resume SOURCE",
		Short: "End a halt, and continue the upgrades that it paused",
		Long: `resume ends a halt, whether a failure or ichor fleet pause caused it, and retries failed clusters.
A cluster that still fails halts the source again, unless you skip it first. Clusters that you
paused with ichor pause stay paused.

To undo ichor source pause, use ichor source resume.`,
		Args: cobra.ExactArgs(1),
	}
	flags := newFleetFlags(c)
	c.RunE = func(cmd *cobra.Command, args []string) error {
		return a.control(cmd.Context(), args[0], *flags, fleetView.resumeOrder)
	}
	return c
}

// waveDigest is the digest of a wave, or as much of it as show prints.
var waveDigest = regexp.MustCompile(`^[0-9a-f]{12,64}$`)

func newFleetApprove(a fleetCommands) *cobra.Command {
	c := &cobra.Command{
		Use:   "approve SOURCE WAVE",
		Short: "Approve the changes of a wave",
		Long: `approve prints the changes of a wave and approves exactly these, also before the wave's turn.
A cluster whose spec changes again needs a new approval. Deletions still need ichor approve.

In a terminal, approve asks for confirmation. To approve what you reviewed earlier, pass the
--digest that ichor fleet show printed.`,
		Args: cobra.ExactArgs(2),
	}
	flags, digest := newFleetFlags(c), c.Flags().String("digest", "", "refuse unless the wave's specs still have this digest; skips confirmation")
	c.Flags().BoolVarP(&flags.yes, "yes", "y", false, "skip confirmation")
	c.RunE = func(cmd *cobra.Command, args []string) error {
		if cmd.Flags().Changed("digest") && !waveDigest.MatchString(*digest) {
			return usageError{errors.New("--digest must be the digest of a wave, or at least its first twelve digits")}
		}
		flags.yes = flags.yes || *digest != "" || !a.isInteractive()
		return a.control(cmd.Context(), args[0], *flags, func(v fleetView) (fleetOrder, error) { return v.approveOrder(args[1], *digest) })
	}
	return c
}

func newFleetSkip(a fleetCommands) *cobra.Command {
	c := &cobra.Command{
		Use:   "skip SOURCE CLUSTER...",
		Short: "Let the fleet rollout continue without a cluster",
		Long: `skip leaves clusters out of the fleet rollout, until their specs change again or you release
them. They no longer hold later waves. skip stops no running change, and ends no halt.`,
		Args: cobra.MinimumNArgs(2),
	}
	flags := newFleetFlags(c)
	c.RunE = func(cmd *cobra.Command, args []string) error {
		return a.control(cmd.Context(), args[0], *flags, func(v fleetView) (fleetOrder, error) { return v.skipOrder(args[1:]) })
	}
	return c
}

func newFleetRelease(a fleetCommands) *cobra.Command {
	c := &cobra.Command{
		Use:   "release SOURCE [CLUSTER...]",
		Short: "Change held clusters now, in an emergency",
		Long: `release prints the changes of held clusters and lets all of them start at once. It ignores the
order of waves, their soak times, gates, approvals and maxParallel, and a halt. A released
cluster that fails causes no halt. The limits in its own spec.updates still apply, and
deletions still need ichor approve.

The printed changes are those of spec fields. To see whether a changed patch reboots or
replaces nodes, run ichor plan.`,
		Example: `  ichor fleet release fleet shop-lpg
  ichor fleet release fleet --all`,
		Args: cobra.MinimumNArgs(1),
	}
	flags, all := newFleetFlags(c), c.Flags().Bool("all", false, "release all held clusters, except skipped ones")
	c.Flags().BoolVarP(&flags.yes, "yes", "y", false, "skip confirmation; required without a terminal")
	c.RunE = func(cmd *cobra.Command, args []string) error {
		if *all == (len(args) > 1) {
			return usageError{errors.New("name the clusters to release, or give --all; one of the two")}
		}
		return a.control(cmd.Context(), args[0], *flags, func(v fleetView) (fleetOrder, error) { return v.releaseOrder(args[1:]) })
	}
	return c
}

// control reads the fleet of a source, lets decide make an order of it, has that confirmed and sends it.
func (a fleetCommands) control(ctx context.Context, source string, flags fleetFlags, decide func(fleetView) (fleetOrder, error)) error {
	if flags.timeout <= 0 {
		return usageError{errors.New("--timeout must be positive")}
	}
	return a.withSource(ctx, source, func(t client.Client, st *store.Store, src cluster.GitSource) error {
		v, err := readFleet(ctx, st, src, a.schedule(ctx, t, source))
		if err != nil {
			return err
		}
		order, err := decide(v)
		if err = cmp.Or(v.refuseWhilePaused(order), err); err != nil {
			return err
		}
		changes, err := changesOf(ctx, st, src, order.changes)
		if err != nil {
			return err
		}
		if err := a.review(order, changes, flags.yes); err != nil {
			return err
		}
		text, err := a.send(ctx, t, st, v, order, flags)
		switch {
		case err != nil:
			return err
		case a.isJSON():
			return a.printJSON(fleetAnswer{source, text, changes})
		}
		return a.done(source, "%s", text)
	})
}

// fleetAnswer is the JSON of the commands that send a request.
type fleetAnswer struct {
	Source  string         `json:"source"`
	Message string         `json:"message"`
	Changes []equalChanges `json:"changes,omitempty"`
}

// review prints the changes that an order allows, and asks its question.
func (a fleetCommands) review(order fleetOrder, changes []equalChanges, yes bool) error {
	asks := order.question != "" && !yes
	if !a.isJSON() {
		printEqualChanges(a.out, changes)
	} else if asks && a.isInteractive() {
		printEqualChanges(a.err, changes)
	}
	if !asks {
		return nil
	}
	return a.confirmed(order.op, order.question, order.answer)
}

// send stores the request of an order, waits for its effect and returns what to tell.
func (a fleetCommands) send(ctx context.Context, t client.Client, st *store.Store, v fleetView, order fleetOrder, flags fleetFlags) (string, error) {
	order.request.At = time.Now().UTC()
	if err := a.request(ctx, t, st, v.source, cluster.SourceRequest{Fleet: order.request}); err != nil {
		return "", err
	}
	switch {
	case v.paused:
		return fmt.Sprintf("Source %s is paused, so running changes continue. The halt begins with its next sync, after: %s",
			v.Source, remedy.ResumeSource(v.Source)), nil
	case flags.detach:
		return fmt.Sprintf("The request is stored for the next sync; check it with: %s", remedy.FleetShow(v.Source)), nil
	}
	after, err := awaitGrant(ctx, t, st, v.source, order.request, flags.timeout)
	if ctx.Err() != nil {
		fmt.Fprintln(a.err, "\nStopped waiting; the request stays stored.")
		return "", interrupted{}
	}
	if errors.Is(err, context.DeadlineExceeded) {
		why := cmp.Or(noWorkers(ctx, t, a.queue.name()), "the source may be reading a commit")
		return "", unanswered{receiver: "source " + v.Source, waited: flags.timeout, why: why, look: remedy.FleetShow(v.Source)}
	}
	if err != nil {
		return "", err
	}
	return order.effect(after)
}
