package sourcecmd

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/internal/service/ops"
	"github.com/ichor-project/ichor/internal/service/ops/sourceview"
	"github.com/ichor-project/ichor/starter/plancmd"
	"github.com/ichor-project/ichor/starter/show"
)

// printFleet prints a fleet. Without all, its length does not grow with the number of clusters.
func printFleet(out io.Writer, v sourceview.FleetView, all bool) error {
	show.PrintProblems(out, v.Problems)
	fmt.Fprintf(out, "Source %s, with the waves of %s\n", v.Source, phrase.Printable(v.File))
	if v.Commit.ID != "" {
		fmt.Fprintf(out, "  commit:   %s %q\n", v.Commit.Short(), v.Commit.Subject)
	}
	fmt.Fprintf(out, "  rollout:  %s\n", rolloutText(gitops.Fleet{Since: v.Since, Canary: v.Canary}))
	for _, r := range v.Requests {
		fmt.Fprintf(out, "  request:  %s of %s, which no worker has read yet\n", phrase.Printable(string(r.Action)), sourceview.LocalMinute(r.At))
	}
	if len(v.Waves) > 0 {
		fmt.Fprintln(out)
		if err := printWaves(out, v); err != nil {
			return err
		}
	}
	for _, w := range v.Waves {
		printWaveClusters(out, v, "Wave "+w.Name, w.Name, all)
	}
	printWaveClusters(out, v, "Held outside of a fleet rollout", "", all)
	return nil
}

func rolloutText(f gitops.Fleet) string {
	switch {
	case f.Since.IsZero():
		return "none"
	case f.Canary != "":
		return "since " + sourceview.LocalMinute(f.Since) + "; the canary is " + f.Canary
	}
	return "since " + sourceview.LocalMinute(f.Since)
}

func printWaves(out io.Writer, v sourceview.FleetView) error {
	table := tabwriter.NewWriter(out, 0, 4, 2, ' ', 0)
	fmt.Fprintln(table, "WAVE\tSTATE\tCLUSTERS\tDONE\tPARALLEL\tSOAK LEFT")
	for _, w := range v.Waves {
		state, done, left := string(w.State), "-", "-"
		if w.NeedsApproval && w.State != gitops.WaveApproval {
			state += ", needs approval"
		}
		if members := v.Names(func(c sourceview.FleetCluster) bool { return c.Wave == w.Name }); len(members) > 0 {
			done = fmt.Sprintf("%d/%d", len(v.Names(func(c sourceview.FleetCluster) bool { return c.Wave == w.Name && c.Stage == gitops.FleetDone })),
				len(members))
		}
		if w.SoakLeft > 0 {
			left = sourceview.RoundedDuration(w.SoakLeft)
		}
		fmt.Fprintf(table, "%s\t%s\t%d\t%s\t%d\t%s\n", w.Name, state, w.Size, done, w.MaxParallel, left)
	}
	return table.Flush()
}

// stageOrder puts the clusters first that need an operator.
var stageOrder = []gitops.FleetStage{
	gitops.FleetFailed, gitops.FleetStuck, gitops.FleetChanging, gitops.FleetSoaking, gitops.FleetHeld, gitops.FleetSkipped, gitops.FleetDone,
}

// mostLines limits the lines for the clusters of one wave and stage.
const mostLines = 5

func printWaveClusters(out io.Writer, v sourceview.FleetView, title, wave string, all bool) {
	clusters := slices.DeleteFunc(slices.Clone(v.Clusters), func(c sourceview.FleetCluster) bool { return c.Wave != wave })
	if len(clusters) > 0 {
		fmt.Fprintf(out, "\n%s\n", title)
	}
	for _, stage := range stageOrder {
		lines := alike(slices.DeleteFunc(slices.Clone(clusters), func(c sourceview.FleetCluster) bool { return c.Stage != stage }), all)
		for i, line := range lines {
			if i == mostLines && !all {
				fmt.Fprintf(out, "  %-8s  and %d more; --all lists them\n", stage, len(slices.Concat(lines[i:]...)))
				break
			}
			fmt.Fprintf(out, "  %-8s  %s\n", stage, phrase.Printable(lineText(line)))
		}
	}
}

// alike groups the clusters of one stage that differ only in their times. Unhealthy ones come first.
func alike(clusters []sourceview.FleetCluster, apart bool) (out [][]sourceview.FleetCluster) {
	var healthy [][]sourceview.FleetCluster
	for _, c := range clusters {
		into := &healthy
		if c.Unhealthy() {
			into = &out
		}
		i := slices.IndexFunc(*into, func(line []sourceview.FleetCluster) bool {
			return line[0].Detail == c.Detail && line[0].Expedited == c.Expedited
		})
		if i < 0 || apart {
			i, *into = len(*into), append(*into, nil)
		}
		(*into)[i] = append((*into)[i], c)
	}
	return append(out, healthy...)
}

// lineText describes clusters that are alike, with the longest of their waits.
func lineText(clusters []sourceview.FleetCluster) string {
	var names, parts []string
	c := clusters[0]
	for _, other := range clusters {
		if names, c.SoakLeft = append(names, other.Name), max(c.SoakLeft, other.SoakLeft); other.Since.Before(c.Since) {
			c.Since = other.Since
		}
	}
	if c.Expedited {
		parts = append(parts, "expedited")
	}
	if c.Detail != "" {
		parts = append(parts, c.Detail)
	}
	switch {
	case c.Stage == gitops.FleetSoaking:
		parts = append(parts, sourceview.SoakLeftText(c.SoakLeft))
	case c.Stage == gitops.FleetHeld && !c.Since.IsZero():
		parts = append(parts, "held since "+sourceview.LocalMinute(c.Since))
	}
	return strings.TrimSuffix(phrase.SomeNames(names)+": "+strings.Join(parts, "; "), ": ")
}

// printEqualChanges names every cluster, since people approve what they see.
func printEqualChanges(out io.Writer, groups []ops.EqualChanges) {
	for _, g := range groups {
		fmt.Fprintf(out, "%s: %s\n", phrase.Sentence(phrase.Count(len(g.Clusters), "cluster")), strings.Join(g.Clusters, ", "))
		printEqualChange(out, g)
		fmt.Fprintln(out)
	}
}

func printEqualChange(out io.Writer, g ops.EqualChanges) {
	switch {
	case g.Creates:
		fmt.Fprintln(out, "  new: the source creates the cluster")
	case len(g.Changes) == 0:
		fmt.Fprintln(out, "  no field differs from the record; the source finishes what an earlier change has left")
	}
	plancmd.PrintChangedFields(out, g.Changes)
	for _, text := range g.Configs {
		fmt.Fprintf(out, "  %s\n", phrase.Printable(text))
	}
}

// printSourceWaves adds the waves of a source to the head of its report.
func printSourceWaves(out io.Writer, v sourceview.SourceView, now time.Time) {
	if v.Source.Waves == "" {
		return
	}
	fmt.Fprintf(out, "  waves:    %s\n", phrase.Printable(v.Source.Waves))
	if f := v.Status.Fleet; !f.Since.IsZero() {
		fmt.Fprintf(out, "  rollout:  %s; see: %s\n", rolloutText(f), remedy.FleetShow(v.Source.Name))
	}
	for _, p := range v.WavesNeed(now) {
		fmt.Fprintf(out, "  problem:  %s\n", phrase.Printable(p.String()))
	}
}

// printHeld prints why clusters are held. Those with the same message share it.
func printHeld(out io.Writer, clusters []gitops.FollowedCluster) {
	names := map[string][]string{} // by message
	var order []string
	for _, c := range clusters {
		if c.State != gitops.FollowHeld {
			continue
		}
		if names[c.Message] = append(names[c.Message], c.Name); len(names[c.Message]) == 1 {
			order = append(order, c.Message)
		}
	}
	for _, message := range order {
		fmt.Fprintf(out, "\n%s: %s\n", phrase.SomeNames(names[message]), phrase.Printable(message))
	}
}
