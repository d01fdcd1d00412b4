package lives

import (
	"encoding/json"
	"net/http"
	"strings"
	"sync"
	"testing"
)

const (
	GitProject = "team/fleet"
	GitAPI     = "https://git.invalid/api/v3"
)

// GitStatuses takes the place of the network. It keeps the statuses of commits as GitHub does, and any other request fails the test.
type GitStatuses struct {
	T  *testing.T
	Mu sync.Mutex
	// Last has the last state by commit and context.
	Last map[string]map[string]string
}

func NewGitStatuses(t *testing.T) *GitStatuses {
	g, network := &GitStatuses{T: t, Last: map[string]map[string]string{}}, http.DefaultTransport
	http.DefaultTransport = g
	t.Cleanup(func() { http.DefaultTransport = network })
	return g
}

func (g *GitStatuses) RoundTrip(r *http.Request) (*http.Response, error) {
	commit, found := strings.CutPrefix(r.URL.String(), GitAPI+"/repos/"+GitProject+"/statuses/")
	if !found || r.Method != http.MethodPost {
		g.T.Errorf("a server that is not allowed was asked for %s", r.URL)
		return &http.Response{StatusCode: http.StatusNotFound, Body: http.NoBody}, nil
	}
	defer r.Body.Close()
	var s struct{ State, Context, Description string }
	if err := json.NewDecoder(r.Body).Decode(&s); err != nil || len([]rune(s.Description)) > 140 {
		g.T.Errorf("the status %+v is not valid (%v)", s, err)
	}
	g.Mu.Lock()
	defer g.Mu.Unlock()
	if g.Last[commit] == nil {
		g.Last[commit] = map[string]string{}
	}
	g.Last[commit][s.Context] = s.State
	return &http.Response{StatusCode: http.StatusCreated, Body: http.NoBody}, nil
}
