package lives

import (
	"encoding/json"
	"maps"
	"net/http"
	"strings"
	"sync"
	"testing"
)

const (
	gitProject = "team/fleet"
	gitAPI     = "https://git.invalid/api/v3"
)

// gitStatuses takes the place of the network. It keeps the statuses of commits as GitHub does, and any other request fails the test.
type gitStatuses struct {
	t  *testing.T
	mu sync.Mutex
	// last has the last state by commit and context.
	last map[string]map[string]string
}

func newGitStatuses(t *testing.T) *gitStatuses {
	g, network := &gitStatuses{t: t, last: map[string]map[string]string{}}, http.DefaultTransport
	http.DefaultTransport = g
	t.Cleanup(func() { http.DefaultTransport = network })
	return g
}

func (g *gitStatuses) RoundTrip(r *http.Request) (*http.Response, error) {
	commit, found := strings.CutPrefix(r.URL.String(), gitAPI+"/repos/"+gitProject+"/statuses/")
	if !found || r.Method != http.MethodPost {
		g.t.Errorf("a server that is not allowed was asked for %s", r.URL)
		return &http.Response{StatusCode: http.StatusNotFound, Body: http.NoBody}, nil
	}
	defer r.Body.Close()
	var s struct{ State, Context, Description string }
	if err := json.NewDecoder(r.Body).Decode(&s); err != nil || len([]rune(s.Description)) > 140 {
		g.t.Errorf("the status %+v is not valid (%v)", s, err)
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.last[commit] == nil {
		g.last[commit] = map[string]string{}
	}
	g.last[commit][s.Context] = s.State
	return &http.Response{StatusCode: http.StatusCreated, Body: http.NoBody}, nil
}

func (g *gitStatuses) of(commit, cluster string) string {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.last[commit]["ichor/"+cluster]
}

// show reports whether a commit has a state for these clusters, and none for others.
func (g *gitStatuses) show(commit, state string, clusters []string) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	want := map[string]string{}
	for _, name := range clusters {
		want["ichor/"+name] = state
	}
	return maps.Equal(g.last[commit], want)
}

// wantOutcomes wants that only these commits have statuses, and that none stays pending.
func (g *gitStatuses) wantOutcomes(commits map[string]file) {
	g.t.Helper()
	g.mu.Lock()
	defer g.mu.Unlock()
	for commit, states := range g.last {
		for name, state := range states {
			if _, exists := commits[commit]; !exists || state != "success" && state != "failure" {
				g.t.Errorf("commit %s exists: %t; %s is %s there", commit, exists, name, state)
			}
		}
	}
}
