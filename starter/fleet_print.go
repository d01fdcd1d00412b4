package starter

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/plan"
	"github.com/ichor-project/ichor/internal/remedy"
)

// write prints a fleet. Without all, its length does not grow with the number of clusters.
func (v fleetView) write(out io.Writer, all bool) error {
	printProblems(out, v.Problems)
	fmt.Fprintf(out, "Source %s, with the waves of %s\n", v.Source, printable(v.File))
	if v.Commit.ID != "" {
		fmt.Fprintf(out, "  commit:   %s %q\n", v.Commit.Short(), v.Commit.Subject)
	}
	fmt.Fprintf(out, "  rollout:  %s\n", rolloutText(v.status.Fleet))
	for _, r := range v.Requests {
		fmt.Fprintf(out, "  request:  %s of %s, which no worker has read yet\n", printable(string(r.Action)), localMinute(r.At))
	}
	if len(v.Waves) > 0 {
		fmt.Fprintln(out)
		if err := v.writeWaves(out); err != nil {
			return err
		}
	}
	for _, w := range v.Waves {
		v.writeClusters(out, "Wave "+w.Name, w.Name, all)
	}
	v.writeClusters(out, "Held outside of a fleet rollout", "", all)
	return nil
}

func rolloutText(f cluster.Fleet) string {
	switch {
	case f.Since.IsZero():
		return "none"
	case f.Canary != "":
		return "since " + localMinute(f.Since) + "; the canary is " + f.Canary
	}
	return "since " + localMinute(f.Since)
}

func (v fleetView) writeWaves(out io.Writer) error {
	table := tabwriter.NewWriter(out, 0, 4, 2, ' ', 0)
	fmt.Fprintln(table, "WAVE\tSTATE\tCLUSTERS\tDONE\tPARALLEL\tSOAK LEFT")
	for _, w := range v.Waves {
		state, done, left := string(w.State), "-", "-"
		if w.NeedsApproval && w.State != plan.WaveApproval {
			state += ", needs approval"
		}
		if members := v.names(func(c fleetCluster) bool { return c.Wave == w.Name }); len(members) > 0 {
			done = fmt.Sprintf("%d/%d", len(v.names(func(c fleetCluster) bool { return c.Wave == w.Name && c.Stage == plan.FleetDone })), len(members))
		}
		if w.SoakLeft > 0 {
			left = roughly(w.SoakLeft)
		}
		fmt.Fprintf(table, "%s\t%s\t%d\t%s\t%d\t%s\n", w.Name, state, w.Size, done, w.MaxParallel, left)
	}
	return table.Flush()
}

// stageOrder puts the clusters first that need an operator.
var stageOrder = []plan.FleetStage{plan.FleetFailed, plan.FleetStuck, plan.FleetChanging, plan.FleetSoaking, plan.FleetHeld, plan.FleetSkipped, plan.FleetDone}

// mostLines limits the lines for the clusters of one wave and stage.
const mostLines = 5

func (v fleetView) writeClusters(out io.Writer, title, wave string, all bool) {
	clusters := slices.DeleteFunc(slices.Clone(v.Clusters), func(c fleetCluster) bool { return c.Wave != wave })
	if len(clusters) > 0 {
		fmt.Fprintf(out, "\n%s\n", title)
	}
	for _, stage := range stageOrder {
		lines := alike(slices.DeleteFunc(slices.Clone(clusters), func(c fleetCluster) bool { return c.Stage != stage }), all)
		for i, line := range lines {
			if i == mostLines && !all {
				fmt.Fprintf(out, "  %-8s  and %d more; --all lists them\n", stage, len(slices.Concat(lines[i:]...)))
				break
			}
			fmt.Fprintf(out, "  %-8s  %s\n", stage, printable(lineText(line)))
		}
	}
}

// alike groups the clusters of one stage that differ only in their times. Unhealthy ones come first.
func alike(clusters []fleetCluster, apart bool) (out [][]fleetCluster) {
	var healthy [][]fleetCluster
	for _, c := range clusters {
		into := &healthy
		if c.unhealthy() {
			into = &out
		}
		i := slices.IndexFunc(*into, func(line []fleetCluster) bool { return line[0].Detail == c.Detail && line[0].Released == c.Released })
		if i < 0 || apart {
			i, *into = len(*into), append(*into, nil)
		}
		(*into)[i] = append((*into)[i], c)
	}
	return append(out, healthy...)
}

// lineText describes clusters that are alike, with the longest of their waits.
func lineText(clusters []fleetCluster) string {
	var names, parts []string
	c := clusters[0]
	for _, other := range clusters {
		if names, c.SoakLeft = append(names, other.Name), max(c.SoakLeft, other.SoakLeft); other.Since.Before(c.Since) {
			c.Since = other.Since
		}
	}
	if c.Released {
		parts = append(parts, "released")
	}
	if c.Detail != "" {
		parts = append(parts, c.Detail)
	}
	switch {
	case c.Stage == plan.FleetSoaking:
		parts = append(parts, soakLeftText(c.SoakLeft))
	case c.Stage == plan.FleetHeld && !c.Since.IsZero():
		parts = append(parts, "held since "+localMinute(c.Since))
	}
	return strings.TrimSuffix(someNames(names)+": "+strings.Join(parts, "; "), ": ")
}

func soakLeftText(left cluster.Duration) string {
	if left <= 0 {
		return "until its gates have passed a check"
	}
	return roughly(left) + " left"
}

// roughly is a time span that is rounded up to minutes, or to seconds if it is shorter than one.
func roughly(span cluster.Duration) string {
	d := time.Duration(span)
	if d < time.Minute {
		return (d + time.Second - 1).Truncate(time.Second).String()
	}
	text := strings.TrimSuffix((d + time.Minute - 1).Truncate(time.Minute).String(), "0s")
	return strings.Replace(text, "h0m", "h", 1)
}

// printEqualChanges names every cluster, since people approve what they see.
func printEqualChanges(out io.Writer, groups []equalChanges) {
	for _, g := range groups {
		fmt.Fprintf(out, "%s: %s\n", sentence(count(len(g.Clusters), "cluster")), strings.Join(g.Clusters, ", "))
		g.print(out)
		fmt.Fprintln(out)
	}
}

func (g equalChanges) print(out io.Writer) {
	switch {
	case g.Creates:
		fmt.Fprintln(out, "  new: the source creates the cluster")
	case len(g.Changes) == 0:
		fmt.Fprintln(out, "  no field differs from the record; the source finishes what an earlier change has left")
	}
	printChangedFields(out, g.Changes)
}

// writeFleet adds the waves of a source to the head of its report.
func (v sourceView) writeFleet(out io.Writer, now time.Time) {
	if v.Source.Waves == "" {
		return
	}
	fmt.Fprintf(out, "  waves:    %s\n", printable(v.Source.Waves))
	if f := v.Status.Fleet; !f.Since.IsZero() {
		fmt.Fprintf(out, "  rollout:  %s; see: %s\n", rolloutText(f), remedy.FleetShow(v.Source.Name))
	}
	for _, p := range v.wavesNeed(now) {
		fmt.Fprintf(out, "  problem:  %s\n", printable(p.String()))
	}
}

// wavesNeed returns what the waves of a source need from an operator.
func (v sourceView) wavesNeed(now time.Time) []problem {
	if v.Source.Waves == "" {
		return nil
	}
	return append(fleetProblems(v.Source, v.Status.Fleet), v.fleet(now).waveProblems()...)
}

// printHeld prints why clusters are held. Those with the same message share it.
func printHeld(out io.Writer, clusters []cluster.FollowedCluster) {
	names := map[string][]string{} // by message
	var order []string
	for _, c := range clusters {
		if c.State != cluster.FollowHeld {
			continue
		}
		if names[c.Message] = append(names[c.Message], c.Name); len(names[c.Message]) == 1 {
			order = append(order, c.Message)
		}
	}
	for _, message := range order {
		fmt.Fprintf(out, "\n%s: %s\n", someNames(names[message]), printable(message))
	}
}
