package fleets

import (
	"maps"

	"github.com/ichor-project/ichor/testsuite/lives"
)

func of(g *lives.GitStatuses, commit, cluster string) string {
	g.Mu.Lock()
	defer g.Mu.Unlock()
	return g.Last[commit]["ichor/"+cluster]
}

// show reports whether a commit has a state for these clusters, and none for others.
func show(g *lives.GitStatuses, commit, state string, clusters []string) bool {
	g.Mu.Lock()
	defer g.Mu.Unlock()
	want := map[string]string{}
	for _, name := range clusters {
		want["ichor/"+name] = state
	}
	return maps.Equal(g.Last[commit], want)
}

// wantOutcomes wants that only these commits have statuses, and that none stays pending.
func wantOutcomes(g *lives.GitStatuses, commits map[string]lives.File) {
	g.T.Helper()
	g.Mu.Lock()
	defer g.Mu.Unlock()
	for commit, states := range g.Last {
		for name, state := range states {
			if _, exists := commits[commit]; !exists || state != "success" && state != "failure" {
				g.T.Errorf("commit %s exists: %t; %s is %s there", commit, exists, name, state)
			}
		}
	}
}
