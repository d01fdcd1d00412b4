package sourcecmd

import (
	"cmp"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/internal/model/health"
	"github.com/ichor-project/ichor/internal/service/ops"
	"github.com/ichor-project/ichor/internal/service/ops/sourceview"
	"github.com/ichor-project/ichor/starter/cli"
	"github.com/ichor-project/ichor/starter/show"
)

func newSourceList(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List sources with their commits and clusters",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			listed, err := cli.Invoke(cmd.Context(), a.Terminal, a.Runs.Operations(), ops.ListSources, ops.SourcesQuery{})
			if err != nil {
				return err
			}
			views := listed.Sources
			if a.IsJSON() {
				return a.PrintJSON(views)
			}
			if len(views) == 0 {
				fmt.Fprintln(a.Out, "No sources.")
				return nil
			}
			return printSources(a.Out, views)
		},
	}
}

func newSourceShow(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "show NAME",
		Short: "Show a source's commit and the state of its clusters",
		Long: `show prints the synced commit and the state of each cluster: waiting, held (by waves),
applying, applied, approval (needs ichor approve), refused, failed, stopped (by a user),
invalid, missing (no file) or deleted.

JSON: source, status, schedule, conditions, holds (the pause and the soak of each cluster) and
waits (such as for a maintenance window).`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			v, err := cli.Invoke(cmd.Context(), a.Terminal, a.Runs.Operations(), ops.GetSource, ops.SourceQuery{Source: args[0]})
			if err != nil {
				return err
			}
			if a.IsJSON() {
				return a.PrintJSON(v)
			}
			return printSource(a.Out, v)
		},
	}
}

func printSources(out io.Writer, views []sourceview.SourceView) error {
	w := tabwriter.NewWriter(out, 0, 4, 2, ' ', 0)
	fmt.Fprintln(w, "NAME\tBRANCH\tCOMMIT\tCLUSTERS\tSTATE\tPROBLEM")
	for _, v := range views {
		trouble := v.Trouble()
		if needs := append(v.WavesNeed(time.Now()), v.FileProblems()...); trouble == "" && len(needs) > 0 {
			trouble = needs[0].What
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\t%s\n", v.Source.Name, v.Source.Branch, cmp.Or(v.Status.Commit.Short(), "-"), countStates(v.Status.Clusters),
			v.State, phrase.Printable(trouble))
	}
	return w.Flush()
}

// countStates says how many clusters have which state, in the order in which they appear.
func countStates(clusters []gitops.FollowedCluster) string {
	count := map[gitops.FollowState]int{}
	var order []gitops.FollowState
	for _, c := range clusters {
		if count[c.State]++; count[c.State] == 1 {
			order = append(order, c.State)
		}
	}
	var parts []string
	for _, s := range order {
		parts = append(parts, fmt.Sprintf("%d %s", count[s], s))
	}
	return cmp.Or(strings.Join(parts, ", "), "none")
}

func printSource(out io.Writer, v sourceview.SourceView) error {
	src, s := v.Source, v.Status
	fmt.Fprintf(out, "Source %s: branch %s of %s\n", src.Name, src.Branch, phrase.Printable(src.Repository))
	if src.Folder != "" {
		fmt.Fprintf(out, "  folder:   %s\n", src.Folder)
	}
	if s.Commit.ID != "" {
		fmt.Fprintf(out, "  commit:   %s %q by %s, %s\n", s.Commit.Short(), s.Commit.Subject, phrase.Printable(s.Commit.Author),
			s.Commit.Time.Local().Format(time.DateTime))
	}
	if !v.Schedule.Checked.IsZero() {
		fmt.Fprintf(out, "  checked:  %s\n", v.Schedule.Checked.Local().Format(time.DateTime))
	}
	if t := v.Trouble(); t != "" {
		fmt.Fprintf(out, "  problem:  %s\n", phrase.Printable(t))
	}
	printSourceWaves(out, v, time.Now())
	for _, name := range src.Paused {
		fmt.Fprintf(out, "  paused:   %s; resume it with: %s\n", name, remedy.ResumeSourceCluster(src.Name, name))
	}
	if refused := v.Conditions.Failing(health.CommitAccepted); len(refused) > 0 && refused[0].Remedy != "" {
		fmt.Fprintf(out, "  remedy:   %s\n", refused[0].Remedy)
	}
	for _, w := range s.Warnings {
		fmt.Fprintf(out, "  warning:  %s\n", phrase.Printable(w))
	}
	if s.Unreported != "" {
		fmt.Fprintf(out, "  webhook:  %s\n", phrase.Printable(s.Unreported))
	}
	if src.StatusToken != "" {
		printUnwritten(out, s)
	}
	if len(s.Clusters) == 0 {
		fmt.Fprintln(out, "\nNo cluster specs were found.")
		return nil
	}
	fmt.Fprintln(out)
	return printSourceClusters(out, v)
}

func printSourceClusters(out io.Writer, v sourceview.SourceView) error {
	w := tabwriter.NewWriter(out, 0, 4, 2, ' ', 0)
	row := func(name, wave string, rest ...string) {
		if v.Source.Waves != "" {
			name += "\t" + wave
		}
		fmt.Fprintln(w, name+"\t"+strings.Join(rest, "\t"))
	}
	row("CLUSTER", "WAVE", "STATE", "COMMIT", "FILE")
	for _, c := range v.Status.Clusters {
		row(cmp.Or(c.Name, "-"), cmp.Or(c.Wave, "-"), string(c.State), cmp.Or(gitops.GitCommit{ID: c.CommitOfState()}.Short(), "-"), phrase.Printable(c.File))
	}
	if err := w.Flush(); err != nil {
		return err
	}
	printHeld(out, v.Status.Clusters)
	for _, c := range v.Status.Clusters {
		if c.Message != "" && c.State != gitops.FollowHeld {
			fmt.Fprintf(out, "\n%s: %s\n", cmp.Or(c.Name, phrase.Printable(c.File)), c.Message)
		}
		if why := v.Waits[c.Name]; why != "" {
			fmt.Fprintf(out, "\n%s: %s\n", c.Name, phrase.Printable(why))
		}
		show.PrintHolds(out, v.Holds[c.Name], c.Name)
		if c.ShowsDrift() {
			show.PrintFollowedDrift(out, c.Name, c.Drift)
		}
	}
	return nil
}

// printUnwritten says which states the commits do not have, and why. Clusters with one reason share a line.
func printUnwritten(out io.Writer, s gitops.SourceStatus) {
	names := map[string][]string{} // by reason
	var order []string
	add := func(name string, w gitops.WrittenStatus) {
		if w.Problem == "" {
			return
		}
		reason := phrase.Printable(w.Problem)
		if after := w.Retry.After; !after.IsZero() {
			reason += "; tried again after " + after.Local().Format(time.DateTime)
		}
		if names[reason] == nil {
			order = append(order, reason)
		}
		names[reason] = append(names[reason], phrase.Printable(name))
	}
	for _, c := range s.Clusters {
		add(cmp.Or(c.Name, c.File), c.Written)
	}
	for _, w := range s.Ending {
		add(w.Last.Context, w)
	}
	for _, reason := range order {
		fmt.Fprintf(out, "  statuses: %s: %s\n", strings.Join(names[reason], ", "), reason)
	}
}
