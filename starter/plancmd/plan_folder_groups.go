package plancmd

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/internal/model/preview"
	"github.com/ichor-project/ichor/starter/machinecmd"
)

// folderPlan is what ichor plan prints for a folder.
type folderPlan struct {
	// Groups are sorted by size, the largest first.
	Groups []*planGroup `json:"groups"`
	Plans  []filePlan   `json:"plans"`
}

// planGroup is the clusters with equal changes.
type planGroup struct {
	Clusters []string `json:"clusters"`
	Summary  string   `json:"summary"`
	// Changes have the machines of all clusters, and the notes on which they agree.
	Changes []plan.FieldChange `json:"changes,omitempty"`

	// first is the plan of the first cluster, without the names of its nodes.
	first Plan
	// disrupts says that something is deleted, replaced or rebooted, and refused that apply would refuse.
	disrupts, refused bool
}

// groupPlans groups clusters whose plans differ at most in their nodes, their drift and their warnings.
func groupPlans(plans []filePlan) folderPlan {
	out, groups := folderPlan{Plans: plans}, map[string]*planGroup{}
	for _, p := range plans {
		own := groupAlone(p)
		key := own.key()
		g := groups[key]
		if g == nil {
			groups[key], out.Groups = own, append(out.Groups, own)
			continue
		}
		g.Clusters, g.disrupts = append(g.Clusters, p.Cluster), g.disrupts || own.disrupts
		for i, c := range own.Changes {
			g.Changes[i] = joinChanges(g.Changes[i], c)
		}
	}
	slices.SortStableFunc(out.Groups, func(a, b *planGroup) int { return len(b.Clusters) - len(a.Clusters) })
	return out
}

// groupAlone returns the group of one cluster.
func groupAlone(p filePlan) *planGroup {
	g := &planGroup{Clusters: []string{p.Cluster}, Changes: slices.Clone(p.Changes), first: p.Plan, refused: p.err != nil}
	g.first.Configs = slices.Clone(p.Configs)
	for i, c := range g.first.Configs {
		if c.Replaces.Any() {
			g.first.Configs[i].Replaces = &live.Replacement{For: c.Replaces.For}
		}
	}
	g.disrupts = len(p.Removed) > 0 || slices.ContainsFunc(p.Changes, func(c plan.FieldChange) bool {
		return c.Effect == plan.EffectDelete || c.Effect == plan.EffectReplace || c.Effect == plan.EffectReboot
	}) || slices.ContainsFunc(p.Configs, func(c live.GroupConfig) bool {
		_, disrupts := preview.ConfigTitle(c, p.Wanted.Spec.Updates)
		return disrupts
	}) || slices.ContainsFunc(p.Stages, func(s upgradeplan.StagePlan) bool { return s.Drains() || len(s.Rebooted()) > 0 }) ||
		slices.ContainsFunc(p.Addons, func(o live.ObjectChange) bool { return o.Change == live.ChangeDeleted })
	switch {
	case p.failed:
		g.Summary = "cannot be planned"
	case g.refused:
		g.Summary = "refused"
	case len(p.Create) > 0 && p.Exists == "":
		g.Summary = fmt.Sprintf("created on %s, with %s", machinecmd.PlaceOf(p.Wanted.Spec.Cloud), phrase.Count(p.Wanted.Spec.Machines(), "machine"))
	case p.Exists != cluster.PhaseReady:
		g.Summary = p.Verdict
	case len(p.Changes)+len(p.Configs)+len(p.Addons) > 0:
		g.Summary = phrase.Count(len(p.Changes), "changed field")
	case len(p.Stages) > 0:
		g.Summary = "no changed field, but nodes lack the spec"
	default:
		g.Summary = "no changes"
	}
	return g
}

// digests are how plans name documents and the values of addons.
var digests = regexp.MustCompile(`\b[0-9a-f]{12}\b`)

// key is equal for equal changes. Documents count by what they do, in configs and objects: their digests also depend on the names of
// clusters, and on patches that do not change.
func (g *planGroup) key() string {
	parts := []any{g.Summary, g.first.Objects, g.first.Addons, g.first.Removed}
	for _, c := range g.Changes {
		parts = append(parts, c.Field, c.Effect, c.WithNodes, withoutDigests(c))
	}
	for _, c := range g.first.Configs {
		title, _ := preview.ConfigTitle(c, g.first.Wanted.Spec.Updates)
		parts = append(parts, title, c.Changes)
	}
	text, _ := json.Marshal(parts) // texts and numbers always encode
	return string(text)
}

// withoutDigests returns the values of a change, or for documents what is left of them.
func withoutDigests(c plan.FieldChange) plan.SettingChange {
	switch {
	case strings.HasSuffix(c.Field, ".patches"):
		c.From, c.To = "…", "…"
	case strings.HasPrefix(c.Field, "spec.addons["):
		c.From, c.To = digests.ReplaceAllString(c.From, "…"), digests.ReplaceAllString(c.To, "…")
	}
	return c.SettingChange
}

// joinChanges returns an equal change of two clusters as one.
func joinChanges(a, b plan.FieldChange) plan.FieldChange {
	if a.SettingChange != b.SettingChange {
		a.SettingChange = withoutDigests(a)
	}
	if a.Note != b.Note {
		a.Note = ""
	}
	if a.Machines != nil && b.Machines != nil {
		a.Machines = new(*a.Machines + *b.Machines)
	} else {
		a.Machines = nil
	}
	return a
}

// print names all clusters, since no other line does.
func (g *planGroup) print(out io.Writer) error {
	fmt.Fprintf(out, "\n== %s: %s\n%s\n", phrase.Count(len(g.Clusters), "cluster"), phrase.Printable(g.Summary), strings.Join(g.Clusters, ", "))
	printFieldChanges(out, g.Changes)
	err := printConfigs(out, g.first.Configs, g.first.Wanted.Spec.Updates)
	printObjectChanges(out, "Objects of manifests", g.first.Objects)
	printObjectChanges(out, g.first.addonsTitle(), g.first.Addons)
	printRemoved(out, g.first.Removed)
	return err
}

// totals counts the clusters by what happens to them.
func (f folderPlan) totals() string {
	var created, changed, same, refused int
	for _, p := range f.Plans {
		switch {
		case p.err != nil:
			refused++
		case len(p.Create) > 0:
			created++
		case p.Exists != cluster.PhaseReady || len(p.Changes)+len(p.Configs)+len(p.Addons)+len(p.Stages) > 0:
			changed++
		default:
			same++
		}
	}
	return fmt.Sprintf("%s: %d to create, %d to change, %d unchanged, %d refused or not planned",
		phrase.Count(len(f.Plans), "cluster"), created, changed, same, refused)
}

func (f folderPlan) print(out io.Writer) error {
	fmt.Fprintln(out, f.totals())
	for _, g := range f.Groups {
		if err := g.print(out); err != nil {
			return err
		}
	}
	problems, drift, warnings, unknown := findingsOf(f.Plans)
	problems.Print(out, "== Problems")
	drift.Print(out, "== Drift")
	warnings.Print(out, "== Warnings")
	unknown.Print(out, "== Unknown")
	return nil
}

// printMarkdown prints a comment for a pull request, with what a reviewer must not miss first.
func (f folderPlan) printMarkdown(out io.Writer) error {
	var (
		refused  = &commentPart{title: "Refused", open: true}
		disrupts = &commentPart{title: "Deleted, replaced or rebooted", open: true}
		others   = &commentPart{title: "Other clusters"}
		drifted  = &commentPart{title: "Drift"}
		warned   = &commentPart{title: "Warnings"}
		unsure   = &commentPart{title: "Unknown"}
		err      error
	)
	problems, drift, warnings, unknown := findingsOf(f.Plans)
	problems.Print(refused, "")
	drift.Print(drifted, "")
	warnings.Print(warned, "")
	unknown.Print(unsure, "")
	for _, g := range f.Groups {
		part := others
		if g.refused {
			part = refused
		} else if g.disrupts {
			part = disrupts
		}
		err = cmp.Or(err, g.print(part))
	}
	if err == nil {
		_, err = io.WriteString(out, comment("### Plan for "+f.totals(), refused, disrupts, others, drifted, warned, unsure))
	}
	return err
}
