package plancmd

import (
	"cmp"
	"fmt"
	"io"
	"strings"

	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/preview"
)

// printMarkdown prints a plan as a comment for a pull request, with what a reviewer must not miss first.
func (p Plan) printMarkdown(out io.Writer) error {
	var (
		head     = &commentPart{open: true}
		refused  = &commentPart{title: "Refused", open: true}
		lacks    = &commentPart{title: "Account", open: true}
		disrupts = &commentPart{title: "Deleted, replaced or rebooted", open: true}
		changes  = &commentPart{title: "Changes"}
		configs  = &commentPart{title: "Machine configs", language: "diff"}
		objects  = &commentPart{title: "Kubernetes objects", language: "diff"}
		drifted  = &commentPart{title: "Drift"}
		needs    = &commentPart{title: "Addons"}
		warnings = &commentPart{title: "Warnings"}
	)
	head.line("%s", phrase.Sentence(p.Verdict))
	p.printHead(head)
	p.printUnknown(head)
	for _, c := range p.Changes {
		part := cmp.Or(map[plan.Effect]*commentPart{
			plan.EffectRefused: refused, plan.EffectDelete: disrupts, plan.EffectReplace: disrupts, plan.EffectReboot: disrupts,
		}[c.Effect], changes)
		part.line("%s", changeText(c.SettingChange))
		part.line("  → %s", preview.EffectText(c))
	}
	for _, r := range live.RefusedConfigs(p.Configs) {
		refused.line("%s", strings.TrimPrefix(r.Field+": "+r.Reason, ": "))
	}
	for _, r := range p.Problems {
		refused.line("%s", strings.TrimPrefix(r.Field+": "+r.Reason, ": "))
	}
	for _, s := range p.Stages {
		if part := map[bool]*commentPart{true: disrupts, false: changes}[s.Drains() || len(s.Rebooted()) > 0]; len(s.Nodes) > 0 {
			part.line("%s", stageNodesText(s))
		}
	}
	for _, d := range p.Drift {
		if d.Reboots && len(p.Stages) == 0 { // stages know what the new spec needs
			disrupts.line("%s", d.String())
		}
	}
	printDrift(drifted, p.Drift)
	p.diffConfigs(configs, disrupts)
	p.diffObjects(objects, disrupts)
	printNeeds(needs, p)
	for _, w := range p.Warnings {
		warnings.line("%s", strings.TrimPrefix(w.Field+": "+w.Reason, ": "))
	}
	if err := cmp.Or(p.printUnready(changes), printLacks(lacks, p.Lacks)); err != nil {
		return err
	}
	summary := p.summary(disrupts.text.Len() > 0)
	_, err := io.WriteString(out, comment(summary, head, refused, lacks, disrupts, changes, configs, objects, drifted, needs, warnings))
	return err
}

// summary is the first line of a comment.
func (p Plan) summary(disrupts bool) string {
	var text string
	switch {
	case p.Refusal() != nil:
		text = "refused"
	case MissingError(p.Lacks) != nil:
		text = "the account lacks what the cluster needs"
	case len(p.Create) > 0:
		text = "creates the cluster with " + phrase.Count(p.Wanted.Spec.Machines(), "machine")
	case p.Exists != cluster.PhaseReady && len(p.Changes) == 0:
		text = "the cluster is not ready for a change"
	case disrupts:
		text = phrase.Count(len(p.Changes), "changed field") + "; deletes, replaces or reboots"
	case len(p.Changes)+len(p.Configs)+len(p.Addons) > 0:
		text = phrase.Count(len(p.Changes), "changed field")
	case len(p.Unknown) > 0:
		text = "no changed field; the cluster was not compared in full"
	case len(p.Drift) > 0:
		text = "no changed field"
	default:
		text = "no changes"
	}
	if len(p.Drift) > 0 {
		text += "; drift: " + phrase.Count(len(p.Drift), "difference")
	}
	if len(p.Warnings) > 0 {
		text += "; " + phrase.Count(len(p.Warnings), "warning")
	}
	return fmt.Sprintf("### Plan for `%.100s`: %s", strings.ReplaceAll(phrase.Printable(p.Cluster), "`", "'"), text)
}

// diffConfigs adds the changed paths of machine configs to diff, and the groups that they replace or reboot to disrupts.
func (p Plan) diffConfigs(diff, disrupts *commentPart) {
	for _, g := range p.Configs {
		title, disruptive := preview.ConfigTitle(g, p.Wanted.Spec.Updates)
		if disruptive {
			disrupts.line("%s", title)
		}
		diff.line("@@ %s @@", title)
		for _, c := range g.Changes {
			diff.line("  %s (%s)", c.Path, preview.ConfigEffect(g, c))
			if c.From != "" {
				diff.line("-   %s", c.From)
			}
			if c.To != "" {
				diff.line("+   %s", c.To)
			}
		}
	}
}

// diffObjects adds the objects of manifests, of addons and of former manifests to diff, and the numbers of the deleted ones to disrupts.
func (p Plan) diffObjects(diff, disrupts *commentPart) {
	if len(p.Removed) > 0 {
		disrupts.line("%s: %d", removedTitle, len(p.Removed))
		diff.line("@@ %s @@", removedTitle)
	}
	for _, o := range p.Removed {
		diff.line("- %s", o)
	}
	diffList(diff, "Objects of manifests", p.Objects)
	if deleted := diffList(diff, p.addonsTitle(), p.Addons); deleted > 0 {
		disrupts.line("Objects of addons that are deleted: %d", deleted)
	}
}

// diffList adds objects to diff, and returns how many of them are deleted.
func diffList(diff *commentPart, title string, objects []live.ObjectChange) (deleted int) {
	if len(objects) > 0 {
		diff.line("@@ %s @@", title)
	}
	for _, o := range objects {
		sign := map[string]string{live.ChangeCreated: "+", live.ChangeChanged: "!", live.ChangeDeleted: "-"}[o.Change]
		diff.line("%1s %s: %s", sign, o.String(), addonChange(o))
		for _, field := range o.Fields {
			diff.line("    %s", field)
		}
		if o.Change == live.ChangeDeleted {
			deleted++
		}
	}
	return deleted
}
