//go:build systems

package gitops

import (
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/gitserver"
	"github.com/ichor-project/ichor/testsuite/stack"
)

// statusToken is the token with which statuses of commits are written.
const statusToken = "status-token-0816"

// commitStatuses keeps the statuses of commits, and answers as GitHub does.
type commitStatuses struct {
	git *gitserver.Server

	mu      sync.Mutex
	written []commitStatus // in their order
	refused []string
	pause   *pausedStatus
}

type commitStatus struct {
	Commit      string `json:"-"`
	State       string `json:"state"`
	Context     string `json:"context"`
	Description string `json:"description"`
}

// pausedStatus is a request that gets no answer, so that the worker can be killed meanwhile.
type pausedStatus struct {
	state string
	// accepted says that the status counts.
	accepted bool
	reached  chan struct{}
}

func (c *commitStatuses) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	answer := func(code int, message string) {
		if code != http.StatusCreated {
			c.mu.Lock()
			c.refused = append(c.refused, r.URL.Path+": "+message)
			c.mu.Unlock()
		}
		w.Header().Set("Content-Type", "application/json; charset=utf-8")
		w.WriteHeader(code)
		_ = json.NewEncoder(w).Encode(map[string]string{"message": message}) // the client may have gone
	}
	s := commitStatus{}
	body, err := io.ReadAll(r.Body)
	commit, found := strings.CutPrefix(r.URL.Path, "/api/v3/repos/"+gitserver.Project+"/statuses/")
	switch {
	case err != nil:
		return // the client has gone
	case r.Header.Get("Authorization") != "token "+statusToken:
		answer(http.StatusUnauthorized, "Bad credentials")
		return
	case !found || r.Method != http.MethodPost:
		answer(http.StatusNotFound, "Not Found")
		return
	case json.Unmarshal(body, &s) != nil:
		answer(http.StatusBadRequest, "Problems parsing JSON")
		return
	case !slices.Contains([]string{"error", "failure", "pending", "success"}, s.State) || len([]rune(s.Description)) > 140:
		answer(http.StatusUnprocessableEntity, "Validation Failed")
		return
	}
	if _, err := c.git.Git(r.Context(), "cat-file", "-e", commit+"^{commit}"); err != nil {
		answer(http.StatusUnprocessableEntity, "No commit found for SHA: "+commit)
		return
	}
	s.Commit = commit
	if p := c.keep(s); p != nil {
		close(p.reached)
		<-r.Context().Done()
		return
	}
	answer(http.StatusCreated, "")
}

// keep keeps a status, or returns what happens to it instead.
func (c *commitStatuses) keep(s commitStatus) *pausedStatus {
	c.mu.Lock()
	defer c.mu.Unlock()
	p := c.pause
	if p == nil || p.state != s.State {
		c.written = append(c.written, s)
		return nil
	}
	if p.accepted {
		c.written = append(c.written, s)
	}
	c.pause = nil
	return p
}

// pauses lets the next status with a state get no answer. The returned channel is closed when it has come.
func (c *commitStatuses) pauses(state string, accepted bool) <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.pause = &pausedStatus{state, accepted, make(chan struct{})}
	return c.pause.reached
}

// of returns what people see at a commit: the last state of each context.
func (c *commitStatuses) of(commit string) map[string]string {
	c.mu.Lock()
	defer c.mu.Unlock()
	out := map[string]string{}
	for _, s := range c.written {
		if s.Commit == commit {
			out[s.Context] = s.State
		}
	}
	return out
}

// shows waits until a commit has the states of these clusters, and of no others.
func (f *fleet) shows(commit, state string, clusters ...string) {
	f.T.Helper()
	want := map[string]string{}
	for _, name := range clusters {
		want["ichor/"+name] = state
	}
	f.showsAll(commit, want)
}

func (f *fleet) showsAll(commit string, want map[string]string) {
	f.T.Helper()
	f.Until("the statuses of the commit are right", func() bool { return maps.Equal(f.statuses.of(commit), want) })
}

// killed changes a cluster, and kills the worker before and after the server accepts each status of the commit.
func (f *fleet) killed(c cluster.Cluster) {
	f.T.Helper()
	changed := e2e.Copied(c)
	changed.Spec.NodeGroups[0].Max += 7
	var commit string
	for i, at := range []struct {
		state    string
		accepted bool
	}{{"pending", false}, {"pending", true}, {"success", false}, {"success", true}} {
		reached := f.statuses.pauses(at.state, at.accepted)
		if i == 0 {
			commit = f.push(specFiles(f.T, changed))
		} else {
			f.StartWorker()
		}
		select {
		case <-reached:
		case <-time.After(stack.Patience):
			f.T.Fatalf("the commit did not get the state %s: %+v", at.state, f.found())
		}
		f.KillWorker()
	}
	f.StartWorker()
	f.follows(commit, gitops.FollowApplied, c.Metadata.Name)
	f.wait("the source knows that the commit has its status", func(s gitops.SourceStatus) bool {
		return slices.ContainsFunc(s.Clusters, func(c gitops.FollowedCluster) bool {
			return c.Written.Last.Commit == commit && c.Written.Last.State == gitops.CommitSuccess
		})
	})
	f.shows(commit, "success", c.Metadata.Name)

	f.statuses.mu.Lock()
	defer f.statuses.mu.Unlock()
	var states []string
	for _, s := range f.statuses.written {
		if s.Commit == commit {
			states = append(states, s.State)
		}
	}
	if got := slices.Compact(slices.Clone(states)); !slices.Equal(got, []string{"pending", "success"}) {
		f.T.Errorf("the commit got the states %v", states)
	}
}

// wantNonePending checks that each commit has an outcome, and that the server has refused nothing.
func (c *commitStatuses) wantNonePending(t *testing.T) {
	t.Helper()
	c.mu.Lock()
	defer c.mu.Unlock()
	last := map[string]string{}
	for _, s := range c.written {
		last[s.Commit+" "+s.Context] = s.State
	}
	for at, state := range last {
		if state == "pending" {
			t.Errorf("%s stays pending", at)
		}
	}
	if len(c.refused) > 0 {
		t.Errorf("the server has refused %q", c.refused)
	}
}
