package pages

import (
	"cmp"
	"slices"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/preview"
	"github.com/ichor-project/ichor/internal/service/ops"
	"github.com/ichor-project/ichor/internal/service/ops/clusterview"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
)

// Change is the page of what a source changes in a cluster. Deletions are approved there.
type Change struct {
	Frame
	Change ops.Change
	Status clusterview.ClusterStatus
	// Followed is the source, if that could be read.
	Followed Followed
	// Versions are those of the nodes during a change, unless VersionsUnread says why they are not known.
	Versions       []live.NodeReport
	VersionsUnread string
	// ReadsDiffs says that the person may see what changes inside documents.
	ReadsDiffs bool
}

// Wave is the page on which a wave is approved.
type Wave struct {
	Frame
	Source, Wave string
	// Repository is the source's.
	Repository string
	Commit     gitops.GitCommit
	Preview    ops.FleetPreview
}

type changeView struct {
	ops.Change
	Badge      badge
	Trouble    string
	Rows       []changeRow
	Approve    *form
	Buttons    buttons
	Question   string
	Run        string
	Documents  []documentDiff
	ReadsDiffs bool
	// Left is nil unless a change has begun and not finished.
	Left *leftView
}

// leftView is what a change has yet to do. The record has the wanted spec from its first node on.
type leftView struct {
	Problems []problem
	Texts    []string
	Nodes    []versionRow
	Unread   string
}

type versionRow struct {
	Name, Link     string
	Talos, Kubelet version
}

func (p Change) left(v *view) *leftView {
	s := p.Status
	out := &leftView{Texts: p.Change.Left(s), Unread: p.VersionsUnread}
	if out.Texts == nil {
		return nil
	}
	v.running = map[string]*runs.Lifecycle{s.Cluster.Name: s.Lifecycle}
	out.Problems = v.problems(slices.DeleteFunc(slices.Clone(s.Problems), func(one report.Problem) bool { return !one.WaitsForPerson() }))
	for _, n := range p.Versions {
		out.Nodes = append(out.Nodes, versionRow{n.Name, NodePath(s.Cluster.Name, n.Name), versionOf(n.Talos, s.Talos), versionOf(n.Kubelet, s.Kubernetes)})
	}
	return out
}

type waveView struct {
	Wave
	Groups   []equalView
	Approve  form
	Question string
}

type equalView struct {
	ops.EqualChanges
	Rows []changeRow
}

type changeRow struct {
	plan.SettingChange
	Badge  badge
	Effect string
}

// effects are in the order of what people must read first.
var effects = []struct {
	effect plan.Effect
	badge  badge
}{
	{plan.EffectDelete, badge{toneBad, "Deletes"}},
	{plan.EffectRefused, badge{toneBad, "Refused"}},
	{plan.EffectReplace, badge{toneWarn, "Replaces"}},
	{plan.EffectReboot, badge{toneWarn, "Reboots"}},
	{plan.EffectCreate, badge{toneIdle, "Creates"}},
	{plan.EffectConfig, badge{toneIdle, "Configures"}},
	{plan.EffectNow, badge{toneIdle, "Applies"}},
	{plan.EffectNewMachines, badge{toneIdle, "Applies later"}},
	{plan.EffectNone, badge{toneIdle, "No effect"}},
}

func changeRows(all []plan.FieldChange) (out []changeRow) {
	rank, badges := map[plan.Effect]int{}, map[plan.Effect]badge{}
	for i, e := range effects {
		rank[e.effect], badges[e.effect] = i, e.badge
	}
	sorted := slices.Clone(all)
	slices.SortStableFunc(sorted, func(a, b plan.FieldChange) int { return cmp.Compare(rank[a.Effect], rank[b.Effect]) })
	for _, c := range sorted {
		out = append(out, changeRow{c.SettingChange, cmp.Or(badges[c.Effect], badge{toneUnknown, string(c.Effect)}), preview.EffectText(c)})
	}
	return out
}

func (p Change) view() *view {
	c := p.Change
	v := &view{Frame: p.Frame, template: "change", Title: "Change of " + c.Cluster.Name, Section: "fleet", Live: true}
	b := changeView{Change: c, Rows: changeRows(c.Changes), Run: v.RunURL(cluster.LifecycleID(c.Cluster.Name), "")}
	b.Badge, b.Trouble = p.Followed.synced(v, c.State, p.Status.Owner != nil && p.Status.Owner.Paused), p.Followed.View.Trouble()
	if i := slices.IndexFunc(c.Actions, func(a report.Action) bool { return a.Kind == report.ActionApproveDeletions }); i >= 0 {
		f := v.form(c.Actions[i])
		f.Confirm = c.Cluster.Name
		b.Approve, b.Question = &f, digest(f.SeenJSON)
	} else {
		b.Buttons = v.buttons(c.Actions...)
	}
	b.Left, b.Documents, b.ReadsDiffs = p.left(v), diffsOf(c.Diffs), p.ReadsDiffs
	v.Body = b
	return v
}

func (p Wave) view() *view {
	v := &view{Frame: p.Frame, template: "wave", Title: "Wave " + p.Wave, Section: "sources", Live: true}
	b := waveView{Wave: p, Approve: v.form(report.Action{Kind: report.ActionFleetApprove, Source: p.Source, Wave: p.Wave, Seen: p.Preview.Seen})}
	b.Question = digest(b.Approve.SeenJSON)
	for _, g := range p.Preview.Changes {
		b.Groups = append(b.Groups, equalView{g, changeRows(g.Changes)})
	}
	v.Body = b
	return v
}
