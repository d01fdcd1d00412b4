package sourcecmd

import (
	"context"
	"errors"
	"regexp"
	"time"

	"github.com/spf13/cobra"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/internal/service/ops"
	"github.com/ichor-project/ichor/starter/cli"
)

// NewFleet returns the command fleet.
func NewFleet(a *cli.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "fleet",
		Short: "Watch and control a source's rollout in waves",
		Long: `A Git source with waves (ichor source add --waves) rolls a commit out to its clusters in order:
first a canary, then wave by wave, with soak times, health gates and approvals. It halts when
clusters fail.`,
		Args: cobra.NoArgs,
	}
	c.RunE = func(cmd *cobra.Command, _ []string) error { return cmd.Help() }
	c.AddCommand(newFleetShow(a), newFleetPause(a), newFleetResume(a), newFleetApprove(a), newFleetSkip(a), newFleetExpedite(a))
	return c
}

func newFleetShow(a *cli.App) *cobra.Command {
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
soakLeft, released (true if expedited), commit, digest, failure).`,
		Args: cobra.ExactArgs(1),
	}
	all := c.Flags().Bool("all", false, "print a line for each cluster")
	c.RunE = func(cmd *cobra.Command, args []string) error {
		v, err := cli.Invoke(cmd.Context(), a.Terminal, a.Runs.Operations(), ops.GetFleet, ops.SourceQuery{Source: args[0]})
		switch {
		case err != nil:
			return err
		case a.IsJSON():
			return a.PrintJSON(v)
		}
		return printFleet(a.Out, v, *all)
	}
	return c
}

// fleetFlags are the flags of the commands that send a request.
type fleetFlags struct {
	timeout     time.Duration
	detach, yes bool
}

func newFleetFlags(c *cobra.Command) *fleetFlags {
	var f fleetFlags
	c.Flags().DurationVar(&f.timeout, "timeout", ops.GrantTimeout, "how long to wait until a worker has read the request")
	c.Flags().BoolVar(&f.detach, "detach", false, "start the operation and return")
	return &f
}

func newFleetPause(a *cli.App) *cobra.Command {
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
		return flags.control(cmd.Context(), a, ops.FleetRequest{Request: ops.Request{Reason: *reason}, Source: args[0], Action: gitops.FleetPause})
	}
	return c
}

func newFleetResume(a *cli.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "resume SOURCE",
		Short: "End a halt, and continue the upgrades that it paused",
		Long: `resume ends a halt, whether a failure or ichor fleet pause caused it, and retries failed clusters.
A cluster that still fails halts the source again, unless you skip it first. Clusters that you
paused with ichor pause stay paused. So do skipped ones, and those whose change a commit has
reverted for all held clusters.

To undo ichor source pause, use ichor source resume.`,
		Args: cobra.ExactArgs(1),
	}
	flags := newFleetFlags(c)
	c.RunE = func(cmd *cobra.Command, args []string) error {
		return flags.control(cmd.Context(), a, ops.FleetRequest{Source: args[0], Action: gitops.FleetResume})
	}
	return c
}

// waveDigest is the digest of a wave, or as much of it as show prints.
var waveDigest = regexp.MustCompile(`^[0-9a-f]{12,64}$`)

func newFleetApprove(a *cli.App) *cobra.Command {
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
			return cli.UsageError{Err: errors.New("--digest must be the digest of a wave, or at least its first twelve digits")}
		}
		flags.yes = flags.yes || *digest != "" || !a.IsInteractive()
		r := ops.FleetRequest{Source: args[0], Action: gitops.FleetApprove, Wave: args[1]}
		r.Seen.Digest = *digest
		return flags.control(cmd.Context(), a, r)
	}
	return c
}

func newFleetSkip(a *cli.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "skip SOURCE CLUSTER...",
		Short: "Let the fleet rollout continue without a cluster",
		Long: `skip leaves clusters out of the fleet rollout, until their specs change again or you expedite
them. They no longer hold later waves. skip stops no running change, and ends no halt. A change
that a halt has paused stays paused.`,
		Args: cobra.MinimumNArgs(2),
	}
	flags := newFleetFlags(c)
	c.RunE = func(cmd *cobra.Command, args []string) error {
		return flags.control(cmd.Context(), a, ops.FleetRequest{Source: args[0], Action: gitops.FleetSkip, Clusters: args[1:]})
	}
	return c
}

func newFleetExpedite(a *cli.App) *cobra.Command {
	c := &cobra.Command{
		Use:        "expedite SOURCE [CLUSTER...]",
		SuggestFor: []string{"release"},
		Short:      "Change held clusters now, in an emergency",
		Long: `expedite prints the changes of held clusters and lets all of them start at once. It ignores the
order of waves, their soak times, gates, approvals and maxParallel, and a halt. An expedited
cluster that fails causes no halt. The limits in its own spec.updates still apply, and
deletions still need ichor approve.

The printed changes are those of spec fields. To see whether a changed patch reboots or
replaces nodes, run ichor plan.`,
		Example: `  ichor fleet expedite fleet shop-lpg
  ichor fleet expedite fleet --all`,
		Args: cobra.MinimumNArgs(1),
	}
	flags, all := newFleetFlags(c), c.Flags().Bool("all", false, "expedite all held clusters, except skipped ones")
	c.Flags().BoolVarP(&flags.yes, "yes", "y", false, "skip confirmation; required without a terminal")
	c.RunE = func(cmd *cobra.Command, args []string) error {
		if *all == (len(args) > 1) {
			return cli.UsageError{Err: errors.New("name the clusters to expedite, or give --all; one of the two")}
		}
		return flags.control(cmd.Context(), a, ops.FleetRequest{Source: args[0], Action: gitops.FleetExpedite, Clusters: args[1:], All: *all})
	}
	return c
}

// control prints the changes that a request allows, has it confirmed, and sends it for exactly these.
func (f *fleetFlags) control(ctx context.Context, a *cli.App, r ops.FleetRequest) error {
	if f.timeout <= 0 {
		return cli.UsageError{Err: errors.New("--timeout must be positive")}
	}
	r.Timeout, r.Detach = cluster.Duration(f.timeout), f.detach
	via := a.Runs.Operations()
	p, err := cli.Invoke(ctx, a.Terminal, via, ops.DescribeFleetRequest, r)
	if err != nil {
		return err
	}
	asks := p.Question != "" && !f.yes
	if !a.IsJSON() {
		printEqualChanges(a.Out, p.Changes)
	} else if asks && a.IsInteractive() {
		printEqualChanges(a.Err, p.Changes)
	}
	if asks {
		if err := a.Confirmed(p.Operation, p.Question, p.Answer); err != nil {
			return err
		}
	}
	r.Seen = p.Seen
	out, err := cli.Invoke(ctx, a.Terminal, via, ops.SendFleetRequest, r)
	if err != nil || !a.IsJSON() {
		return a.PrintSourceReply(ops.SourceReply{Message: out.Message}, err)
	}
	return a.PrintJSON(out)
}
