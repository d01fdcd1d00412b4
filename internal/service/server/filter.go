package server

import (
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/internal/people/access"
	"github.com/ichor-project/ichor/internal/people/audit"
	"github.com/ichor-project/ichor/internal/service/ops"
	"github.com/ichor-project/ichor/internal/service/ops/clusterview"
	"github.com/ichor-project/ichor/internal/service/ops/groupview"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/sourceview"
)

// filter takes out of answers what one person may not see. Pages get one from guard.filter, and pass what their shared loop has read to show.
type filter struct {
	rights access.Rights
	d      directory
	// all says that the person sees every cluster.
	all bool
	// hidden says for each name in the directory whether the person may not see that cluster; empty if none is hidden.
	hidden map[string]bool
	// halts are the reasons of halts that hidden clusters have caused. They quote the failures of those.
	halts []string
	// served says that the person has no direct access.
	served bool
	// spared are words that stay in texts although a hidden cluster has that name.
	spared map[string]bool
}

const hiddenHalt = "a cluster that you have no role on has failed"

func newFilter(r access.Rights, d directory) filter {
	f := filter{rights: r, d: d, all: r.MayOnAll(access.View), hidden: map[string]bool{}, served: r.Person().Issuer != access.LocalIssuer}
	some := false
	for name := range d.clusters {
		f.hidden[name] = !f.sees(name)
		some = some || f.hidden[name]
	}
	if !some {
		f.hidden = nil
	}
	for _, src := range d.sources {
		if h := src.view.Status.Fleet.Halt; h.Reason != "" && slices.ContainsFunc(h.Clusters, f.hides) {
			f.halts = append(f.halts, h.Reason)
		}
	}
	return f
}

// sees reports whether the person may know of a cluster. What belongs to none needs a role on all.
func (f filter) sees(name string) bool {
	return f.all || name != "" && f.rights.Sees(f.d.cluster(name))
}

func (f filter) hides(name string) bool { return !f.sees(name) }

func (f filter) seesSource(name string) bool {
	return f.all || slices.ContainsFunc(f.d.sources[name].affects, f.sees)
}

// within narrows the scope of a list, so that Temporal is not asked about hidden clusters.
func (f filter) within(asked *ops.Scope) *ops.Scope {
	if f.all {
		return asked
	}
	out := &ops.Scope{}
	for name, c := range f.d.clusters {
		if f.sees(name) && asked.Has(name, c.labels) {
			out.Names = append(out.Names, name)
		}
	}
	return out
}

// show returns what a person may see of an answer of ops.API, or of a page of the trail. It leaves the original as it is. An answer about
// one cluster or source must have passed guard.check.
func show[A any](f filter, answer A) A {
	f.apply(&answer)
	return answer
}

// apply is show for a pointer to an answer, which it sets.
func (f filter) apply(answer any) {
	switch a := answer.(type) {
	case *ops.Log: // a node writes it, and knows no other cluster
		return
	case *ops.ClusterList:
		a.Warned = f.ofList(a.Warned)
		a.Clusters = without(a.Clusters, func(c clusterview.ListedCluster) bool { // the list or the directory may be the newer one
			return f.hidden[c.Name] || !f.rights.Sees(access.Cluster{Name: c.Name, Labels: c.Labels})
		})
		for i, c := range a.Clusters {
			a.Clusters[i].Problems, a.Clusters[i].Notes = fitted(f, c.Problems), fitted(f, c.Notes)
		}
	case *ops.GroupList:
		a.Warned = f.ofList(a.Warned)
		a.Groups = without(a.Groups, func(g groupview.GroupView) bool {
			name, _, _ := strings.Cut(g.Name, "/")
			return f.hides(name)
		})
		a.Groups = fitted(f, a.Groups)
	case *ops.MachineList:
		a.Warned = f.ofList(a.Warned)
		a.Machines = without(a.Machines, func(m ops.ListedMachine) bool { // an earlier cluster of that name may have left it
			return f.hides(m.Cluster) || !f.all && m.UID != f.d.clusters[m.Cluster].uid
		})
	case *ops.BackupList:
		if !f.all { // an earlier cluster of that name may have been another team's
			a.Former = nil
		}
	case *ops.SourceList:
		a.Warned = f.ofList(a.Warned)
		a.Sources = without(a.Sources, func(v sourceview.SourceView) bool { return !f.seesSource(v.Source.Name) })
		for i, v := range a.Sources {
			a.Sources[i] = f.source(v)
		}
	case *sourceview.SourceView:
		*a = f.source(*a)
	case *sourceview.FleetView:
		*a = f.fleet(*a)
		a.Problems = fitted(f, a.Problems)
	case *audit.Entry:
		*a = f.entry(*a)
	case *audit.Page:
		a.Entries = slices.Clone(a.Entries)
		for i, e := range a.Entries {
			a.Entries[i] = f.entry(e)
		}
	default: // a copy of the large answers above would slow the first page
		v := reflect.ValueOf(answer).Elem()
		v.Set(reflect.ValueOf(fitted(f, v.Interface())))
	}
	v := reflect.ValueOf(answer).Elem()
	v.Set(reflect.ValueOf(scrub(f, maskGates(f, v.Interface()))))
}

// entry hides the clusters of a request to a source, which its detail and its error list without a word before them.
func (f filter) entry(e audit.Entry) audit.Entry {
	if e.Source != "" && e.Cluster == "" {
		f = f.sparing(e)
		e.Detail, e.Error = f.names(e.Detail), f.names(e.Error)
	}
	return e
}

// without returns a copy of a list that lacks some items. It is nil only if the list is.
func without[T any](all []T, drop func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(all), drop)
}

func byVisible[V any](f filter, all map[string]V) map[string]V {
	out := maps.Clone(all)
	maps.DeleteFunc(out, func(name string, _ V) bool { return f.hides(name) })
	return out
}

func (f filter) source(v sourceview.SourceView) sourceview.SourceView {
	src, status := &v.Source, &v.Status
	status.Clusters = slices.Clone(status.Clusters)
	for i, c := range status.Clusters {
		status.Clusters[i].Message = f.fit(c.Message)
	}
	if !f.rights.MayOnAll(access.Delete) { // the URL of a gate may have a token
		status.Fleet.Waves.Gates = nil
	}
	if f.all {
		return v
	}
	// Settings, files and notices are about all clusters of the source.
	src.References, src.URLs, status.Ending, status.Reported, status.Fleet.Posted, status.Fleet.Published = nil, nil, nil, "", nil, nil
	src.Adopt, src.Paused, src.AdoptFrom = without(src.Adopt, f.hides), without(src.Paused, f.hides), byVisible(f, src.AdoptFrom)
	status.Clusters = without(status.Clusters, func(c gitops.FollowedCluster) bool { return f.hides(c.Name) })
	status.Warnings = without(status.Warnings, func(text string) bool {
		return !slices.ContainsFunc(status.Clusters, func(c gitops.FollowedCluster) bool { return c.File != "" && strings.Contains(text, c.File) })
	})
	status.Fleet.Waves.Waves = slices.Clone(status.Fleet.Waves.Waves)
	for i := range status.Fleet.Waves.Waves {
		status.Fleet.Waves.Waves[i].Labels = nil
	}
	status.Fleet.Canary, status.Fleet.Halt = f.name(status.Fleet.Canary), f.halt(status.Fleet.Halt)
	v.Holds, v.Waits, v.Actions = byVisible(f, v.Holds), byVisible(f, v.Waits), f.actions(v.Actions)
	v.Judge(time.Now())
	return v
}

func (f filter) fleet(v sourceview.FleetView) sourceview.FleetView {
	if f.all {
		return v
	}
	v.Canary, v.Halt = f.name(v.Canary), f.halt(v.Halt)
	v.Clusters = without(v.Clusters, func(c sourceview.FleetCluster) bool { return f.hides(c.Name) })
	v.Requests = without(v.Requests, func(r gitops.FleetRequest) bool { return len(r.Clusters) > 0 && len(byVisible(f, r.Clusters)) == 0 })
	for i, r := range v.Requests {
		v.Requests[i].Clusters = byVisible(f, r.Clusters)
	}
	v.Problems = slices.Clone(v.Problems)
	for i, p := range v.Problems {
		v.Problems[i].Actions = f.actions(p.Actions)
	}
	v.Waves = slices.Clone(v.Waves)
	for i, w := range v.Waves {
		v.Waves[i].Size = len(without(f.d.sources[v.Source].view.Status.Clusters, func(c gitops.FollowedCluster) bool {
			return c.Wave != w.Name || f.hides(c.Name)
		}))
	}
	return v
}

func (f filter) actions(all []report.Action) []report.Action {
	return without(all, func(a report.Action) bool { return a.Cluster != "" && f.hides(a.Cluster) })
}

func (f filter) name(name string) string {
	if name != "" && f.hides(name) {
		return hiddenName
	}
	return name
}

func (f filter) halt(h gitops.Halt) gitops.Halt {
	h.Cause = "" // its digests are of the values of any cluster
	if slices.ContainsFunc(h.Clusters, f.hides) {
		h.Reason, h.Clusters = hiddenHalt, without(h.Clusters, f.hides)
	}
	return h
}
