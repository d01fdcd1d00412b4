package pages

import (
	"cmp"
	"net/url"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/service/ops"
	"github.com/ichor-project/ichor/internal/service/ops/clusterview"
	"github.com/ichor-project/ichor/internal/service/ops/groupview"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/workflows/api"
)

// Node is the page of one node.
type Node struct {
	Frame
	Status clusterview.ClusterStatus
	Node   string
	View   ops.NodeView
	// Service is the one whose Log is shown, if any.
	Service string
	Log     ops.Log
	// ViewUnread and LogUnread say why a part is not known.
	ViewUnread, LogUnread string
	// ReadsLogs and ReadsAllLogs are what the person's role allows.
	ReadsLogs, ReadsAllLogs bool
}

// NodePath is the page of a node.
func NodePath(cluster, node string) string {
	return ClusterPath(cluster) + "/nodes/" + url.PathEscape(node)
}

type nodePage struct {
	Node
	Member         nodeView
	Group, Text    string
	Talos, Kubelet version
	Problems       []problem
	Conditions     []conditionRow
	Services       []serviceRow
	Mounts         []mountRow
	Logs           []label
	Unknown        []string
}

// version is what a node runs. Note is empty if the spec has the same.
type version struct {
	Runs string
	Note badge
}

func versionOf(runs, spec string) version {
	if runs == "" || spec == "" || strings.TrimPrefix(runs, "v") == strings.TrimPrefix(spec, "v") {
		return version{Runs: runs}
	}
	return version{runs, badge{toneWarn, "The spec has " + spec}}
}

type conditionRow struct {
	live.NodeCondition
	Badge badge
}

type serviceRow struct {
	live.TalosService
	Badge badge
	Log   string
}

type mountRow struct {
	live.NodeMount
	Badge badge
}

// otherLogs belong to no service.
var otherLogs = []string{"controller-runtime", "kernel"}

func (p Node) view() *view {
	s := p.Status
	v := &view{Frame: p.Frame, template: "node", Title: p.Node, Section: "fleet", Live: true}
	b := nodePage{Node: p, Group: p.View.Group, Unknown: append(phrase.NonEmpty(p.ViewUnread), p.View.Unknown...)}
	member := api.MemberStatus{Name: p.Node, Address: p.View.Address}
	if i := slices.IndexFunc(s.Nodes, func(m api.MemberStatus) bool { return m.Name == p.Node }); i >= 0 {
		member, b.Group = s.Nodes[i], s.Nodes[i].Group
	}
	b.Problems = v.problems(slices.DeleteFunc(slices.Clone(s.Problems), func(one report.Problem) bool { return one.Node != p.Node }))
	object := cmp.Or(p.View.Object, new(live.NodeReport))
	member = groupview.WithReport(member, *object)
	b.Member = v.node(s.Cluster.Name, member, rollsOf(s)[p.Node])
	b.Talos, b.Kubelet = versionOf(object.Talos, s.Talos), versionOf(object.Kubelet, s.Kubernetes)
	for _, c := range member.Conditions {
		shown := live.NodeCondition{Type: string(c.Type), Status: string(c.Status), Reason: string(c.Reason), Message: c.Message, Since: c.Since}
		b.Conditions = append(b.Conditions, v.condition(shown, "True"))
	}
	for _, c := range object.Conditions {
		b.Conditions = append(b.Conditions, v.condition(c, kubeletWants[c.Type]))
	}
	if m := p.View.Machine; m != nil {
		b.Talos = versionOf(m.Version, s.Talos)
		b.addMachine(v, *m)
	}
	var lines []string
	for _, line := range p.Log.Lines {
		lines = append(lines, phrase.Printable(line))
	}
	b.Text = strings.Join(lines, "\n")
	v.Body = b
	return v
}

func (b *nodePage) addMachine(v *view, m live.MachineReport) {
	log := func(id string) string {
		if !b.ReadsAllLogs && (!b.ReadsLogs || !slices.Contains(live.PlainLogs, id)) {
			return ""
		}
		return link(NodePath(b.Status.Cluster.Name, b.Node.Node), "log", id)
	}
	for _, s := range m.Services {
		b.Services = append(b.Services, serviceRow{s, v.service(s), log(s.ID)})
	}
	for _, id := range otherLogs {
		if to := log(id); to != "" {
			b.Logs = append(b.Logs, label{Value: id, Link: to})
		}
	}
	for _, f := range m.Mounts {
		row := mountRow{NodeMount: f}
		if f.FreeBytes < f.Bytes/10 { // the kubelet evicts pods from there on
			row.Badge = badge{toneWarn, "Almost full"}
		}
		b.Mounts = append(b.Mounts, row)
	}
}

// kubeletWants has the good status of the kubelet's own conditions. That of others is not known.
var kubeletWants = map[string]string{"Ready": "True", "MemoryPressure": "False", "DiskPressure": "False", "PIDPressure": "False", "NetworkUnavailable": "False"}

func (v *view) condition(c live.NodeCondition, good string) conditionRow {
	switch {
	case c.Status == good:
		return conditionRow{c, v.badge(toneOK, c.Status)}
	case c.Status == "Unknown":
		return conditionRow{c, badge{toneUnknown, c.Status}}
	case good == "":
		return conditionRow{c, badge{toneIdle, c.Status}}
	}
	return conditionRow{c, badge{toneBad, c.Status}}
}

func (v *view) service(s live.TalosService) badge {
	switch {
	case s.State != "Running":
		return v.badge(cmp.Or(map[string]tone{"Failed": toneBad, "Finished": toneIdle, "Skipped": toneIdle}[s.State], toneWarn), s.State)
	case !s.Checked:
		return v.badge(toneIdle, s.State)
	case s.Healthy:
		return v.badge(toneOK, "healthy")
	}
	return badge{toneBad, "Unhealthy"}
}
