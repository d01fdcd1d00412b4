package starter

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/remedy"
	"github.com/ichor-project/ichor/internal/secrets/store"
)

// sourceView is a source with what it has found.
type sourceView struct {
	Source   cluster.GitSource    `json:"source"`
	Status   cluster.SourceStatus `json:"status"`
	Schedule schedule             `json:"schedule"`
	// Holds are those of the clusters that have some, by name. Only show reads them.
	Holds map[string]clusterHolds `json:"holds,omitempty"`
	// Waits says why the running change of a cluster starts no node, and until when, by name. Only show asks for that.
	Waits map[string]string `json:"waits,omitempty"`
}

func newSourceList(a sourceCommands) *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List sources with their commits and clusters",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx := cmd.Context()
			st, err := a.store.openStore(ctx)
			if err != nil {
				return err
			}
			defer func() { _ = st.Close() }() // nothing is buffered
			names, err := st.Sources().Names(ctx)
			if err != nil {
				return err
			}
			views := []sourceView{}
			for _, name := range names {
				v, err := viewSource(ctx, st, name)
				if fault.Is(err, fault.NotFound) {
					continue // removed in between
				}
				if err != nil {
					return err
				}
				views = append(views, v)
			}
			a.addSchedules(ctx, views)
			if a.isJSON() {
				return a.printJSON(views)
			}
			if len(views) == 0 {
				fmt.Fprintln(a.out, "No sources.")
				return nil
			}
			return printSources(a.out, views)
		},
	}
}

func newSourceShow(a sourceCommands) *cobra.Command {
	return &cobra.Command{
		Use:   "show NAME",
		Short: "Show a source's commit and the state of its clusters",
		Long: `show prints the synced commit and the state of each cluster: waiting, held (by waves),
applying, applied, approval (needs ichor approve), refused, failed, stopped (by a user),
invalid, missing (no file) or deleted.

JSON: source, status, schedule, holds (the pause and the soak of each cluster) and waits (such as
for a maintenance window).`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx := cmd.Context()
			st, err := a.store.openStore(ctx)
			if err != nil {
				return err
			}
			defer func() { _ = st.Close() }() // nothing is buffered
			if _, err := a.named(ctx, st, args[0]); err != nil {
				return err
			}
			v, err := viewSource(ctx, st, args[0])
			if err != nil {
				return err
			}
			v.readHolds(ctx, st)
			a.addWaits(ctx, &v)
			views := []sourceView{v}
			a.addSchedules(ctx, views)
			if a.isJSON() {
				return a.printJSON(views[0])
			}
			return views[0].write(a.out)
		},
	}
}

func viewSource(ctx context.Context, st *store.Store, name string) (v sourceView, err error) {
	if v.Source, err = st.Sources().Get(ctx, name); err == nil {
		v.Status, err = st.Sources().Status(ctx, v.Source)
	}
	return v, err
}

// readHolds reads the pauses and soaks of the clusters. A record that cannot be read has none; the state of its cluster says why.
func (v *sourceView) readHolds(ctx context.Context, st *store.Store) {
	v.Holds = map[string]clusterHolds{}
	for _, c := range v.Status.Clusters {
		rec, _, _ := st.Record(ctx, c.Name)
		if h := holdsOf(rec, time.Now()); h != (clusterHolds{}) {
			v.Holds[c.Name] = h
		}
	}
}

// addWaits asks the running changes what they wait for, as far as Temporal and a worker answer. It leaves a soak to the holds.
func (a sourceCommands) addWaits(ctx context.Context, v *sourceView) {
	running := slices.DeleteFunc(slices.Clone(v.Status.Clusters), func(c cluster.FollowedCluster) bool { return c.State != cluster.FollowApplying })
	if len(running) == 0 {
		return
	}
	t, err := a.temporal.dial(ctx)
	if err != nil {
		return // the schedule has the reason
	}
	defer t.Close()
	v.Waits = map[string]string{}
	for _, c := range running {
		s, err := upgradeOf(ctx, t, c.Name, "")
		if fault.Is(err, fault.Unavailable) {
			return
		}
		soak := v.Holds[c.Name].Soak
		if why := waitReasons(s); len(why) > 0 && (soak == nil || !soak.Until().Equal(s.Until)) {
			v.Waits[c.Name] = strings.Join(why, "; ")
		}
	}
}

// addSchedules reads the schedules, as far as Temporal answers.
func (a sourceCommands) addSchedules(ctx context.Context, views []sourceView) {
	if len(views) == 0 {
		return
	}
	t, err := a.temporal.dial(ctx)
	if err == nil {
		defer t.Close()
	}
	for i := range views {
		if err != nil {
			views[i].Schedule.Unknown = err.Error()
			continue
		}
		views[i].Schedule = a.schedule(ctx, t, views[i].Source.Name)
	}
}

// trouble says why a source does not follow its branch; empty if it does.
func (v sourceView) trouble() string {
	switch s := v.Status; {
	case s.Unreachable != "":
		return fmt.Sprintf("since %s: %s", s.Since.Local().Format(time.DateTime), s.Unreachable)
	case s.Refused != "":
		return s.Refused
	case v.Schedule.Paused:
		return "paused; resume it with: " + string(remedy.ResumeSource(v.Source.Name))
	}
	return v.Schedule.Unknown
}

func printSources(out io.Writer, views []sourceView) error {
	w := tabwriter.NewWriter(out, 0, 4, 2, ' ', 0)
	fmt.Fprintln(w, "NAME\tBRANCH\tCOMMIT\tCLUSTERS\tPROBLEM")
	for _, v := range views {
		trouble := v.trouble()
		if needs := v.wavesNeed(time.Now()); trouble == "" && len(needs) > 0 {
			trouble = needs[0].What
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\n", v.Source.Name, v.Source.Branch, cmp.Or(v.Status.Commit.Short(), "-"), countStates(v.Status.Clusters),
			printable(trouble))
	}
	return w.Flush()
}

// countStates says how many clusters have which state, in the order in which they appear.
func countStates(clusters []cluster.FollowedCluster) string {
	count := map[cluster.FollowState]int{}
	var order []cluster.FollowState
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

func (v sourceView) write(out io.Writer) error {
	src, s := v.Source, v.Status
	fmt.Fprintf(out, "Source %s: branch %s of %s\n", src.Name, src.Branch, printable(src.Repository))
	if src.Folder != "" {
		fmt.Fprintf(out, "  folder:   %s\n", src.Folder)
	}
	if s.Commit.ID != "" {
		fmt.Fprintf(out, "  commit:   %s %q by %s, %s\n", s.Commit.Short(), s.Commit.Subject, printable(s.Commit.Author),
			s.Commit.Time.Local().Format(time.DateTime))
	}
	if !v.Schedule.Checked.IsZero() {
		fmt.Fprintf(out, "  checked:  %s\n", v.Schedule.Checked.Local().Format(time.DateTime))
	}
	if t := v.trouble(); t != "" {
		fmt.Fprintf(out, "  problem:  %s\n", printable(t))
	}
	v.writeFleet(out, time.Now())
	for _, name := range src.Paused {
		fmt.Fprintf(out, "  paused:   %s; resume it with: %s\n", name, remedy.ResumeSourceCluster(src.Name, name))
	}
	if s.Rewritten {
		fmt.Fprintf(out, "  remedy:   if that commit is correct, accept it with: %s\n", remedy.AcceptCommit(src.Name, s.Head))
	}
	for _, w := range s.Warnings {
		fmt.Fprintf(out, "  warning:  %s\n", printable(w))
	}
	if s.Unreported != "" {
		fmt.Fprintf(out, "  webhook:  %s\n", printable(s.Unreported))
	}
	if src.StatusToken != "" {
		printUnwritten(out, s)
	}
	if len(s.Clusters) == 0 {
		fmt.Fprintln(out, "\nNo cluster specs were found.")
		return nil
	}
	fmt.Fprintln(out)
	return v.writeClusters(out)
}

func (v sourceView) writeClusters(out io.Writer) error {
	w := tabwriter.NewWriter(out, 0, 4, 2, ' ', 0)
	row := func(name, wave string, rest ...string) {
		if v.Source.Waves != "" {
			name += "\t" + wave
		}
		fmt.Fprintln(w, name+"\t"+strings.Join(rest, "\t"))
	}
	row("CLUSTER", "WAVE", "STATE", "COMMIT", "FILE")
	for _, c := range v.Status.Clusters {
		row(cmp.Or(c.Name, "-"), cmp.Or(c.Wave, "-"), string(c.State), cmp.Or(cluster.GitCommit{ID: c.Commit}.Short(), "-"), printable(c.File))
	}
	if err := w.Flush(); err != nil {
		return err
	}
	printHeld(out, v.Status.Clusters)
	for _, c := range v.Status.Clusters {
		if c.Message != "" && c.State != cluster.FollowHeld {
			fmt.Fprintf(out, "\n%s: %s\n", cmp.Or(c.Name, printable(c.File)), c.Message)
		}
		if why := v.Waits[c.Name]; why != "" {
			fmt.Fprintf(out, "\n%s: %s\n", c.Name, printable(why))
		}
		v.Holds[c.Name].printOf(out, c.Name)
		if c.ShowsDrift() {
			printFollowedDrift(out, c.Name, c.Drift)
		}
	}
	return nil
}

// printUnwritten says which states the commits do not have, and why. Clusters with one reason share a line.
func printUnwritten(out io.Writer, s cluster.SourceStatus) {
	names := map[string][]string{} // by reason
	var order []string
	add := func(name string, w cluster.WrittenStatus) {
		if w.Problem == "" {
			return
		}
		reason := printable(w.Problem)
		if after := w.Retry.After; !after.IsZero() {
			reason += "; tried again after " + after.Local().Format(time.DateTime)
		}
		if names[reason] == nil {
			order = append(order, reason)
		}
		names[reason] = append(names[reason], printable(name))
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
