package pages

import (
	"cmp"
	"maps"
	"net/url"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/labels"

	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/outdated"
	"github.com/ichor-project/ichor/internal/service/ops"
	"github.com/ichor-project/ichor/internal/service/ops/clusterview"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/workflows/api"
)

// Fleet is the first page: what waits for a person, and all clusters.
type Fleet struct {
	Frame
	Clusters []clusterview.ListedCluster
	Sources  []Followed
	// Name is a part of the names to show, Selector one of labels, and Show the key of a tile.
	Name, Selector, Show string
}

type fleetView struct {
	Name, Selector, Show, BadSelector string
	Total                             int
	Waiting, Failing                  problemList
	Tiles                             []tile
	Rows                              []clusterRow
}

// problemList shows its first problems, and the others on request.
type problemList struct {
	Count       int
	First, More []problem
}

func listOf(all []problem) problemList {
	shown := min(len(all), waitingShown)
	return problemList{len(all), all[:shown], all[shown:]}
}

// tile counts the clusters in a state, and filters by it.
type tile struct {
	Key, Label, Link string
	Tone             tone
	Count            int
	Chosen           bool
}

// clusterRow embeds nothing, since a template searches anew for each promoted field that it reads.
type clusterRow struct {
	Name, Provider, Zone            string
	Talos, Kubernetes               string
	Nodes, Ready                    int
	LastBackup                      Moment
	Health, Waits                   badge
	Note                            string
	More                            []report.Problem
	Faults                          []string
	Attempts                        []attemptRow
	Tags                            []label
	TalosNote, KubernetesNote       badge
	Operation, Step, Run, NoBackups string
}

type label struct{ Key, Value, Link string }

func labelsOf(all map[string]string) (out []label) {
	for _, key := range slices.Sorted(maps.Keys(all)) {
		out = append(out, label{key, all[key], "/?labels=" + url.QueryEscape(key+"="+all[key])})
	}
	return out
}

// waitingShown keeps the clusters in sight when one commit waits in many of them.
const waitingShown = 6

func (p Fleet) view() *view {
	v := &view{Frame: p.Frame, template: "fleet", Title: "Fleet", Section: "fleet", Live: true}
	b := fleetView{Name: p.Name, Selector: p.Selector, Show: p.Show, Total: len(p.Clusters)}
	waiting, failing := p.problems(v)
	b.Waiting, b.Failing = listOf(waiting), listOf(failing)
	selector, err := ops.ParseSelector(p.Selector)
	if err != nil {
		selector, b.BadSelector = labels.Nothing(), "This is no selector of labels. Write it like env=prod,team!=shop."
	}
	counts := map[string]int{}
	for _, c := range p.Clusters {
		if !strings.Contains(c.Name, strings.ToLower(strings.TrimSpace(p.Name))) || !selector.Matches(labels.Set(c.Labels)) {
			continue
		}
		row := v.clusterRow(c)
		keys := row.tiles()
		for _, key := range keys {
			counts[key]++
		}
		if slices.Contains(keys, p.Show) {
			b.Rows = append(b.Rows, row)
		}
	}
	slices.SortStableFunc(b.Rows, func(x, y clusterRow) int { return cmp.Compare(urgency[y.Health.Tone], urgency[x.Health.Tone]) })
	for _, t := range []tile{
		{Label: "Clusters"},
		{Key: "healthy", Label: "Healthy", Tone: toneOK},
		{Key: "attention", Label: "Need attention", Tone: toneWarn},
		{Key: "unknown", Label: "Unknown", Tone: toneUnknown},
		{Key: "changing", Label: "Changing", Tone: toneBusy},
	} {
		if t.Count, t.Chosen, t.Link = counts[t.Key], p.Show == t.Key, link("/", "name", p.Name, "labels", p.Selector, "show", t.Key); t.Count == 0 {
			t.Tone = ""
		}
		b.Tiles = append(b.Tiles, t)
	}
	v.Body = b
	return v
}

var urgency = map[tone]int{toneBad: 4, toneWait: 3, toneWarn: 2, toneUnknown: 2, toneBusy: 1}

// link is a path with the pairs of keys and values that are not empty.
func link(path string, pairs ...string) string {
	q := url.Values{}
	for pair := range slices.Chunk(pairs, 2) {
		if pair[1] != "" {
			q.Set(pair[0], pair[1])
		}
	}
	return strings.TrimSuffix(path+"?"+q.Encode(), "?")
}

func (r clusterRow) tiles() []string {
	keys := phrase.NonEmpty(map[tone]string{
		toneOK: "healthy", toneBad: "attention", toneWait: "attention", toneWarn: "attention", toneUnknown: "unknown",
	}[r.Health.Tone])
	if r.Operation != "" {
		keys = append(keys, "changing")
	}
	return append(keys, "")
}

// problems returns what waits for a person, and the other problems of sources. It ignores the filters, so that they hide no question. The halt
// of a source is listed once, not for each cluster that it has paused.
func (p Fleet) problems(v *view) (waiting, failing []problem) {
	for _, s := range p.Sources {
		for _, one := range s.problems(v) {
			if one.Badge.Tone == toneWait {
				waiting = append(waiting, one)
			} else {
				failing = append(failing, one)
			}
		}
	}
	v.running = map[string]*runs.Lifecycle{}
	for _, c := range p.Clusters {
		if c.Overview != nil {
			v.running[c.Name] = c.Overview.Running
		}
		for _, t := range c.Problems {
			if t.WaitsForPerson() && !slices.ContainsFunc(t.Actions, func(a report.Action) bool { return a.Source != "" }) {
				one := v.problem(t)
				one.Subject, one.Link = c.Name, ClusterPath(c.Name)
				waiting = append(waiting, one)
			}
		}
	}
	return waiting, failing
}

func (v *view) clusterRow(c clusterview.ListedCluster) clusterRow {
	o := cmp.Or(c.Overview, new(clusterview.Overview))
	r := clusterRow{
		Name: c.Name, Provider: o.Provider, Zone: o.Zone, Nodes: o.Nodes, Ready: o.Ready, Tags: labelsOf(c.Labels), Health: v.state(c.State),
		LastBackup: v.Ago(o.Backup.LastAt()), Attempts: v.attempts(o.BackupAttempts), NoBackups: "Unknown", Faults: c.Faults(),
	}
	r.Talos, r.Kubernetes = c.Changing.Describe(c.Talos, c.Kubernetes)
	switch r.More = c.Notes; {
	case len(c.Problems) > 0:
		r.Note, r.More = c.Problems[0].What, slices.Concat(c.Problems[1:], c.Notes)
	case c.Problem != "":
		r.Note = c.Problem
	case len(c.Unknown) > 0:
		r.Note = c.Unknown[0]
	case len(c.Notes) > 0:
		r.Note, r.More = c.Notes[0].What, c.Notes[1:]
	}
	if o.Backup != nil || c.Phase != cluster.PhaseReady {
		r.NoBackups = "None"
	}
	r.TalosNote, r.KubernetesNote = support(c.TalosSupport, ""), support(c.KubernetesSupport, c.KubernetesSupportEnds)
	if l := o.Running; l != nil {
		r.Operation, r.Run = operationName(*l), v.RunURL(cluster.LifecycleID(c.Name), l.RunID)
		if l.State != report.Running {
			r.Waits = v.state(l.State)
		}
	}
	if i := slices.IndexFunc(o.Steps, func(s api.StepStatus) bool { return s.State != api.StepDone && s.State != api.StepSkipped }); i >= 0 {
		r.Step = o.Steps[i].Name
	}
	return r
}

// support is empty for a version that is supported.
func support(s outdated.Support, ends string) badge {
	switch {
	case s == outdated.SupportEnded:
		return badge{toneBad, "Support ended"}
	case s == outdated.SupportEnding && ends != "":
		return badge{toneWarn, "Support ends " + ends}
	case s == outdated.SupportEnding:
		return badge{toneWarn, "Support ends soon"}
	case s == outdated.SupportUnknown:
		return badge{toneUnknown, "Support unknown"}
	}
	return badge{}
}

func operationName(l runs.Lifecycle) string {
	return cmp.Or(map[string]string{
		api.TypeProvisionCluster: "Creation", api.TypeApplyCluster: "Change", api.TypeRollingUpgrade: "Upgrade", api.TypeDeleteCluster: "Deletion",
		api.TypeReleaseCluster: "Handover", api.TypeImportCluster: "Import", api.TypeRollbackNode: "Rollback of a node", api.TypeRestoreCluster: "Restore",
		api.TypeReplaceNode: "Replacement of a node", api.TypeRotateSecrets: "Rotation of secrets",
	}[l.Kind()], l.Type)
}
