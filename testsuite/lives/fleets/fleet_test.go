package fleets

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// stays requires that the clusters have these stages after some time, and that none has begun.
func stays(f *lives.FleetLife, d time.Duration, stages string) {
	f.T.Helper()
	f.Pass(d)
	if got := f.Stages(); got != stages {
		f.T.Fatalf("after %s the clusters are %q, want %q", d, got, stages)
	}
	wantBegun(f)
}

// wantBegun requires that begun has runs for these clusters, and returns them.
func wantBegun(f *lives.FleetLife, clusters ...string) []lives.FleetRun {
	f.T.Helper()
	f.Pass(5 * time.Second) // a poll may be in progress
	runs := f.Begun()
	if !slices.EqualFunc(runs, clusters, func(r lives.FleetRun, name string) bool { return r.Cluster == name }) {
		f.T.Fatalf("these have begun: %v, want %v", runs, clusters)
	}
	return runs
}

// nodes returns the machines of a cluster.
func nodes(f *lives.FleetLife, name string) []world.Machine {
	return slices.DeleteFunc(f.World.Machines(), func(m world.Machine) bool { return m.Cluster.Name != name })
}

// follow types the remedy that ichor fleet show has for a problem, confirms it if it asks, and waits until the problem is gone.
func follow(f *lives.FleetLife, problem string, r remedy.Remedy) {
	f.T.Helper()
	p := f.Person("fleet", "show", lives.Fleet)
	types := p.Types
	p.Types = func(words []string) string {
		if slices.Contains(words, "approve") || slices.Contains(words, "expedite") {
			words = append(words, "--yes")
		}
		return types(words)
	}
	advice.Follow(f.T, p, problem, r)
}

// wantTold requires that the source's webhook and the clusters' receiver have each got a type of notice so often, without its ends.
func wantTold(f *lives.FleetLife, kind cluster.NoticeType, times int, texts ...string) {
	f.T.Helper()
	f.Pass(5 * time.Second)
	for _, hook := range []string{lives.SourceHook, lives.ClusterHook} {
		got := told(f.Net, hook, kind)
		if len(got) != times || slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(got[times-1], text) }) {
			f.T.Fatalf("%s got %q, want %d with %q", hook, got, times, texts)
		}
	}
}

// wantStatuses waits until the newest commit has a status for all clusters.
func wantStatuses(f *lives.FleetLife, state string) {
	f.T.Helper()
	f.Await("the statuses are "+state, func() bool { return show(f.Net.GitStatuses, f.Head, state, slices.Collect(maps.Keys(f.Members))) })
}

// told returns the texts with which a hook has been told of the beginnings of a type of notice.
func told(n *lives.FleetNetwork, hook string, kind cluster.NoticeType) (texts []string) {
	n.Posting.Lock()
	defer n.Posting.Unlock()
	for _, p := range n.Posts {
		if p.Hook == hook && cmp.Or(p.Type, p.Notice) == kind && p.Ended.IsZero() && p.State != "resolved" {
			texts = append(texts, p.Text)
		}
	}
	return texts
}
