package plancmd

import (
	"fmt"
	"io"
	"slices"
	"text/tabwriter"

	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/driftplan"
	"github.com/ichor-project/ichor/internal/model/preview"
	"github.com/ichor-project/ichor/starter/show"
)

// ReplacesMachines reports whether a plan replaces machines, for a changed field or since an earlier change has left them.
func (p Plan) ReplacesMachines() bool {
	lacks := func(d driftplan.Difference) bool { return d.Replaces }
	return slices.ContainsFunc(p.Drift, lacks) || p.Replaces()
}

// printConfigs lists the changed paths of the machine config of each group, and then why some are refused.
func printConfigs(out io.Writer, groups []live.GroupConfig, updates *cluster.UpgradeStrategy) error {
	w := tabwriter.NewWriter(out, 0, 4, 2, ' ', 0)
	for _, g := range groups {
		title, _ := preview.ConfigTitle(g, updates)
		fmt.Fprintf(w, "\n%s\n", title)
		for _, c := range g.Changes {
			text := changeText(plan.SettingChange{Field: c.Path, From: c.From, To: c.To})
			if c.From == c.To {
				text = c.Path + " changes " + c.To
			}
			fmt.Fprintf(w, "  %s\t%s\n", preview.ConfigEffect(g, c), phrase.Printable(text))
		}
	}
	if err := w.Flush(); err != nil {
		return err
	}
	var refusals []plan.Refusal
	for _, r := range live.RefusedConfigs(groups) {
		refusals = append(refusals, plan.Refusal{Field: r.Field, Reason: r.Reason})
	}
	show.PrintRefusals(out, "Refused", refusals)
	return nil
}

// PrintChangedConfigs ends the result of an apply with the paths that it has changed in machine configs.
func PrintChangedConfigs(out io.Writer, groups []live.GroupConfig) {
	for _, g := range groups {
		var paths []string
		for _, c := range g.Changes {
			paths = append(paths, c.Path)
		}
		if len(paths) > 0 {
			fmt.Fprintf(out, "  config:  %s: %s\n", preview.NodesText(g), phrase.Printable(phrase.SomeNames(paths)))
		}
	}
}
