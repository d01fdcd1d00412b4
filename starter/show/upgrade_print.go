package show

import (
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/internal/service/ops/clusterview"
	"github.com/ichor-project/ichor/workflows/api"
)

// PrintUpgradePlan prints the plan of an upgrade. may is false if the upgrade would be refused.
func PrintUpgradePlan(out io.Writer, name string, r api.UpgradeResult, may bool) error {
	p := r.Plan
	fmt.Fprintf(out, "Upgrade of cluster %s", name)
	if from := VersionsText(r.From); from != "" {
		fmt.Fprintf(out, ", which runs %s", from)
	}
	fmt.Fprintln(out)
	if err := printStages(out, p.Stages); err != nil {
		return err
	}
	for i, l := range p.Stages {
		if len(l.Nodes) == 0 {
			continue
		}
		fmt.Fprintf(out, "\nStage %d, nodes in order:\n", i+1)
		w := tabwriter.NewWriter(out, 0, 4, 2, ' ', 0)
		fmt.Fprintln(w, "  #\tNODE\tGROUP\tROLE")
		for j, n := range l.Nodes {
			fmt.Fprintf(w, "  %d\t%s\t%s\t%s\n", j+1, n.Name, n.Group, n.Role)
		}
		if err := w.Flush(); err != nil {
			return err
		}
	}
	printChanges(out, p.Changes)
	if len(p.Unchanged) > 0 {
		fmt.Fprintf(out, "\nUnchanged: %s\n", strings.Join(p.Unchanged, ", "))
	}
	if err := printManifestDiff(out, r); err != nil {
		return err
	}
	PrintRefusals(out, "Problems", p.Refusals)
	PrintRefusals(out, "Warnings", r.Warnings)
	switch {
	case len(p.Refusals) > 0 || !may:
	case len(p.Stages) == 0 && len(p.Changes) > 0:
		fmt.Fprintln(out, "\nNo existing node has to change, and nothing was changed. Run without --dry-run to apply the settings.")
	case len(p.Stages) == 0 && changesObjects(r):
		fmt.Fprintln(out, "\nNo node has to change, and nothing was changed. Run without --dry-run to update the objects.")
	case len(p.Stages) == 0:
		fmt.Fprintln(out, "\nNothing to do.")
	default:
		fmt.Fprintln(out, "\nNothing was changed. Run without --dry-run to start the upgrade.")
	}
	return nil
}

func printStages(out io.Writer, stages []upgradeplan.StagePlan) error {
	if len(stages) == 0 {
		return nil
	}
	fmt.Fprintln(out)
	w := tabwriter.NewWriter(out, 0, 4, 2, ' ', 0)
	fmt.Fprintln(w, "STAGE\tCHANGE\tNODES\tBATCHES\tREASON")
	for i, l := range stages {
		fmt.Fprintf(w, "%d\t%s\t%d\t%d\t%s\n", i+1, l.Text(), len(l.Nodes), l.Batches, phrase.Printable(l.Reason))
	}
	return w.Flush()
}

// printChanges lists settings that an upgrade changes.
func printChanges(out io.Writer, changes []plan.SettingChange) {
	if len(changes) == 0 {
		return
	}
	fmt.Fprintln(out, "\nSettings:")
	for _, c := range changes {
		fmt.Fprintf(out, "  %s\n", phrase.Printable(c.String()))
	}
}

// PrintRefusals lists problems or warnings under a title, if there are any.
func PrintRefusals(out io.Writer, title string, all []plan.Refusal) {
	if len(all) == 0 {
		return
	}
	fmt.Fprintf(out, "\n%s:\n", title)
	for _, r := range plan.Together(all) {
		fmt.Fprintf(out, "  %s\n", phrase.Printable(strings.TrimPrefix(r.Field+": "+r.Reason, ": ")))
	}
}

// PrintSeveralProblems lists the problems of a refused run, whose error has them all on one line.
func PrintSeveralProblems(out io.Writer, all []plan.Refusal) {
	if len(all) > 1 {
		PrintRefusals(out, "Problems", all)
	}
}

// PrintUpgrade prints a running upgrade. Its questions to the operator are among the problems of the cluster.
func PrintUpgrade(out io.Writer, s api.UpgradeStatus, now time.Time) error {
	fmt.Fprintf(out, "\nUpgrade: %s\n", upgradeLine(s))
	if err := printStages(out, s.Plan.Stages); err != nil {
		return err
	}
	PrintNodes(out, api.Progress{Kind: api.TypeRollingUpgrade, Nodes: clusterview.RolloutRows(s.Nodes)}, now)
	for _, text := range clusterview.WaitReasons(s) {
		fmt.Fprintf(out, "\nNo node is started now: %s\n", phrase.Printable(text))
	}
	for _, snap := range s.State.Snapshots {
		fmt.Fprintf(out, "\nSnapshot of etcd: %s (%d bytes)\n", snap.Key, snap.Bytes)
	}
	for _, n := range s.State.Notes {
		fmt.Fprintf(out, "\nNote: %s\n", phrase.Printable(n))
	}
	PrintRefusals(out, "Warnings", s.Warnings)
	return nil
}

// upgradeLine is an upgrade on one line.
func upgradeLine(s api.UpgradeStatus) string {
	if s.Stage == 0 {
		return "nothing was changed yet"
	}
	if s.Stage > len(s.Plan.Stages) { // a change of control planes has no stage
		return "in progress"
	}
	text := fmt.Sprintf("stage %d of %d, %s", s.Stage, len(s.Plan.Stages), s.Plan.Stages[s.Stage-1].Text())
	if count := clusterview.RolloutCount(s.Nodes); count != "" {
		text += ": " + count
	}
	return text
}
