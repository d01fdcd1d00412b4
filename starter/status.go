package starter

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/repairplan"
	"github.com/ichor-project/ichor/internal/service/ops"
	"github.com/ichor-project/ichor/internal/service/ops/clusterview"
	"github.com/ichor-project/ichor/internal/service/ops/groupview"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/starter/changecmd"
	"github.com/ichor-project/ichor/starter/cli"
	"github.com/ichor-project/ichor/starter/machinecmd"
	"github.com/ichor-project/ichor/starter/show"
	"github.com/ichor-project/ichor/workflows/api"
)

func newStatus(a *cli.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "status NAME",
		Short: "Show a cluster's problems, operation and nodes",
		Long: `status shows a cluster's problems with their remedies, its running operation and its nodes.
If Temporal is unreachable, it shows the last recorded state and lists what is unknown.

Scripts should check the JSON field "health" (ok, problem or unknown), because "phase" is
only the last recorded phase.

--drift compares machines, network, versions, machine configs, labels, taints, manifests and
Secrets with the record. It exits with 1 if something differs or is unreachable. Drift in
Secrets, manifests and addons does not affect the exit code.

Workers read the nodes every --node-interval (a setting of ichor-worker), and each group
shows the age of its last read. Nodes are unknown if they cannot be read, or if the last
read is older than --reconcile-interval plus five node intervals (20 minutes by default).
Stopped or missing machines are detected within --reconcile-interval, or about a minute
after their node becomes NotReady.

JSON: state (the word that the console shows; lifecycle has one, too), troubles (what, do,
node, group), changing (set while nodes may lack the recorded versions; oldest has theirs),
owner (the source; its fleet is the cluster's entry in ichor fleet
show), groups (read is the time of the last read, silent is set while nodes are unreachable),
and doing (what, node, group, since, until, waits, seen, retried, do).
pause and soak are set while they hold up changes, and nodeWork
while a node is still being changed by an operation that has ended. With kine, the group cp
has database: address, fault (unreachable, refused, unusable, unwritable or blocked), error,
wentBack and notServing (control planes whose API server does not work). With sqlite,
database has replica: generation, fault (unreadable, behind or closed), error and since.
keptVolumes (id, name, stays) are those that deleted clusters with this name have left.

JSON with --drift: cluster, want, nodes (each with differs), drifted, differences (where,
what, remedy, correctable), unknown and running.`,
		Args: cobra.ExactArgs(1),
	}
	drift := c.Flags().Bool("drift", false, "compare the cluster with what Ichor last applied")
	c.RunE = func(cmd *cobra.Command, args []string) error {
		if *drift {
			return showDrift(cmd.Context(), a, args[0])
		}
		return printState(cmd.Context(), a, args[0])
	}
	return c
}

func printState(ctx context.Context, a *cli.App, name string) error {
	s, err := cli.Invoke(ctx, a.Terminal, a.Runs.Operations(), ops.GetStatus, ops.ClusterQuery{Cluster: name})
	if err != nil {
		return err
	}
	if a.IsJSON() {
		return a.PrintJSON(s)
	}
	return printStatus(a.Out, s, time.Now())
}

// printStatusNotes prints what the last run has left, and what else is good to know.
func printStatusNotes(out io.Writer, s clusterview.ClusterStatus) {
	if p := s.Progress; p != nil {
		if len(p.Remaining) > 0 {
			fmt.Fprintf(out, "\nResources that the failed run left (remove them with: %s):\n", remedy.FinishDeletion(s.Cluster.Name))
			for _, r := range p.Remaining {
				fmt.Fprintf(out, "  %s\n", phrase.Printable(r))
			}
		}
		for _, n := range p.Notes {
			fmt.Fprintf(out, "\nNote: %s\n", phrase.Printable(n))
		}
	}
	if len(s.KeptVolumes) > 0 {
		fmt.Fprintln(out)
		show.PrintStaying(out, s.KeptVolumes)
	}
	show.PrintNotes(out, s.Notes)
	if len(s.Survivors) > 0 {
		fmt.Fprintf(out, "\nNote: %s\n", phrase.Printable(repairplan.SurvivorsAdvice(s.Cluster.Name, s.Survivors)))
	}
	if o := s.Owner; o != nil && o.Rollout != nil && o.Rollout.Note != "" {
		fmt.Fprintf(out, "\nNote: %s\n", phrase.Printable(o.Rollout.Note))
	}
	if s.Soak != nil && s.Upgrade == nil {
		fmt.Fprintf(out, "\nNote: %s\n", phrase.Printable(s.SoakText()))
	}
	if l := s.Lifecycle; l != nil && l.ChangedNothing {
		fmt.Fprintf(out, "\nNote: the last run has changed nothing: %s\n", phrase.Printable(l.Failure))
	}
}

func printStatus(out io.Writer, s clusterview.ClusterStatus, now time.Time) error {
	show.PrintProblems(out, s.Problems)
	if err := printRecord(out, s); err != nil {
		return err
	}
	show.PrintWork(out, s.Doing, now)
	for _, g := range s.Groups {
		text := fmt.Sprintf("Group %s: %s", g.Group, groupview.CountMembers(groupview.AsKnown(g, now)).Describe(g.Target))
		if g.Max > 0 {
			text += fmt.Sprintf(" (min %d, max %d)", g.Min, g.Max)
		}
		fmt.Fprintf(out, "\n%s", phrase.Printable(text+clusterview.ReadAgo(g, now)))
	}
	if len(s.Groups) > 0 {
		fmt.Fprintln(out)
	}
	show.PrintReplica(out, groupview.ControlPlanesIn(s.Groups), now)
	show.PrintNodes(out, api.Progress{Nodes: s.Nodes}, now)
	if s.Upgrade != nil {
		if err := show.PrintUpgrade(out, *s.Upgrade, now); err != nil {
			return err
		}
	}
	printStatusNotes(out, s)
	for _, g := range s.Groups {
		show.PrintRefused(out, "group "+g.Group+": ", g.Refused)
	}
	for _, r := range s.Refused {
		show.PrintRefused(out, r.Workflow+": ", r.Signals)
	}
	if len(s.Unknown) > 0 {
		fmt.Fprintln(out, "\nUnknown:")
	}
	for _, u := range s.Unknown {
		fmt.Fprintf(out, "  %s\n", phrase.Printable(u))
	}
	return nil
}

// printRecord prints the record of a cluster and its last runs.
func printRecord(out io.Writer, s clusterview.ClusterStatus) error {
	w := tabwriter.NewWriter(out, 0, 4, 2, ' ', 0)
	row := func(key, format string, args ...any) {
		fmt.Fprintf(w, "%s\t%s\n", key, phrase.Printable(fmt.Sprintf(format, args...)))
	}
	if s.Cluster.UID == "" {
		row("Cluster", "%s", s.Cluster.Name)
		row("Phase", "not recorded yet")
	} else {
		row("Cluster", "%s (uid %s)", s.Cluster.Name, s.Cluster.UID)
		phase := s.PhaseText
		if s.Upgrade != nil {
			phase += ", " + string(cluster.PhaseUpgrading)
		}
		row("Phase", "%s", phase)
		row("State", "%s", s.State)
	}
	if len(s.Labels) > 0 {
		row("Labels", "%s", show.LabelsText(s.Labels))
	}
	if s.Owner != nil {
		row("Source", "%s", s.Owner)
	}
	if s.Cloud.Provider != "" {
		row("Cloud", "%s", machinecmd.PlaceOf(s.Cloud))
	}
	if s.Talos != "" {
		talos, kubernetes := s.Changing.Describe(s.Talos, s.Kubernetes)
		row("Versions", "Talos %s (config contract %s), Kubernetes %s", talos, s.Contract, kubernetes)
	}
	if a := s.VersionsAhead; a != (cluster.Components{}) {
		since := ""
		if !s.AheadSince.IsZero() {
			since = ", since " + s.AheadSince.Local().Format(time.DateTime)
		}
		row("Ahead", "new control planes get API server %s, controller manager %s, scheduler %s%s",
			cmp.Or(a.APIServer, s.Kubernetes), cmp.Or(a.ControllerManager, s.Kubernetes), cmp.Or(a.Scheduler, s.Kubernetes), since)
	}
	if s.Endpoint != "" {
		row("Endpoint", "%s", s.Endpoint)
	}
	printRoles(row, s)
	if !s.Created.IsZero() {
		row("Created", "%s, record of %s", s.Created.Local().Format(time.DateTime), s.Updated.Local().Format(time.DateTime))
	}
	printLastRun(row, s)
	if s.Backup != nil {
		row("Last backup", "%s", s.Backup)
	}
	for _, a := range s.BackupAttempts {
		row("Backup", "%s", phrase.Printable(strings.TrimPrefix(a.String(), "the backup ")))
	}
	if s.LastUpgrade != "" {
		row("Last upgrade", "%s", phrase.Printable(s.LastUpgrade))
	}
	if len(s.Nodes) == 0 && s.Phase != cluster.PhaseDeleted {
		for _, n := range s.ControlPlanes {
			row("Control plane", "%s, machine API at %s", n.Name, n.Address)
		}
	}
	return w.Flush()
}

func printLastRun(row func(title, format string, args ...any), s clusterview.ClusterStatus) {
	l := s.Lifecycle
	if l == nil {
		return
	}
	status := l.Status
	if l.Running && l.State != report.Running {
		status += " (" + string(l.State) + ")"
	}
	row("Last run", "%s, %s, since %s (run %s)", l.Type, status, l.Started.Local().Format(time.DateTime), l.RunID)
	if l.Origin != nil {
		row("Spec", "%s", changecmd.OriginText(*l.Origin))
	}
}

func printRoles(row func(title, format string, args ...any), s clusterview.ClusterStatus) {
	if s.Issuer != "" {
		row("OIDC issuer", "%s", s.Issuer)
	}
	for _, r := range s.Roles {
		row("Role", "%s: %s", cmp.Or(r.Addon, r.Namespace+"/"+r.Name), r.Role)
	}
}
