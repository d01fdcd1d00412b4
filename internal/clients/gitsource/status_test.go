package gitsource

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/internal/secrets"
)

const (
	statusToken = "status-4711"
	knownCommit = "1a2b3c4d5e6f708192a3b4c5d6e7f8091a2b3c4d"
)

// receiver has the API for statuses of one commit, and refuses what the vendor refuses.
type receiver struct {
	t      *testing.T
	vendor gitops.GitVendor
	states []string // as accepted, of all contexts
	latest map[string]string
	posts  int
	// answer is given to all requests in place of the vendor's, if its status is set.
	answer struct {
		status int
		header map[string]string
	}
}

func newReceiver(t *testing.T, vendor gitops.GitVendor) (*receiver, gitops.GitSource) {
	t.Helper()
	r := &receiver{t: t, vendor: vendor, latest: map[string]string{}}
	s := httptest.NewServer(r)
	t.Cleanup(s.Close)
	version := map[gitops.GitVendor]string{gitops.GitHub: "v3", gitops.Gitea: "v1", gitops.GitLab: "v4"}[vendor]
	return r, gitops.GitSource{
		Name: "fleet", Repository: "https://git.example.com/example/fleet.git", Branch: "main", StatusToken: "env:STATUS_TOKEN",
		StatusAPI: s.URL + "/api/" + version,
	}
}

func (r *receiver) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	say := func(code int, body any) {
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(code)
		if err := json.NewEncoder(w).Encode(body); err != nil {
			r.t.Error(err)
		}
	}
	refuse := func(code int, text string) { say(code, map[string]string{"message": text}) }
	if r.answer.status != 0 {
		for k, v := range r.answer.header {
			w.Header().Set(k, v)
		}
		refuse(r.answer.status, "not at the moment")
		return
	}
	if _, given, _ := strings.Cut(req.Header.Get("Authorization"), " "); given != statusToken {
		refuse(http.StatusUnauthorized, "Bad credentials")
		return
	}
	path := req.URL.EscapedPath()
	if r.vendor == gitops.GitLab && req.Method == http.MethodGet && path == "/api/v4/projects/example%2Ffleet/repository/commits/"+knownCommit+"/statuses" {
		found := []map[string]string{}
		if name := req.URL.Query().Get("name"); r.latest[name] != "" {
			found = append(found, map[string]string{"name": name, "status": r.latest[name]})
		}
		say(http.StatusOK, found)
		return
	}
	folder := map[gitops.GitVendor]string{
		gitops.GitHub: "/api/v3/repos/example/fleet/statuses/", gitops.Gitea: "/api/v1/repos/example/fleet/statuses/",
		gitops.GitLab: "/api/v4/projects/example%2Ffleet/statuses/",
	}[r.vendor]
	commit, ok := strings.CutPrefix(path, folder)
	if !ok || req.Method != http.MethodPost {
		refuse(http.StatusNotFound, "Not Found")
		return
	}
	r.posts++
	var in map[string]string
	if err := json.NewDecoder(req.Body).Decode(&in); err != nil {
		refuse(http.StatusBadRequest, "Problems parsing JSON")
		return
	}
	if code, why := r.check(commit, in); why != "" {
		refuse(code, why)
		return
	}
	name := in["context"] + in["name"]
	r.latest[name], r.states = in["state"], append(r.states, name+" "+in["state"])
	say(http.StatusCreated, map[string]string{"state": in["state"]})
}

// check returns why the vendor refuses a status.
func (r *receiver) check(commit string, in map[string]string) (code int, why string) {
	switch r.vendor {
	case gitops.GitHub:
		switch {
		case commit != knownCommit:
			return http.StatusUnprocessableEntity, "No commit found for SHA: " + commit
		case !slices.Contains([]string{"error", "failure", "pending", "success"}, in["state"]), utf8.RuneCountInString(in["description"]) > 140:
			return http.StatusUnprocessableEntity, "Validation Failed"
		}
	case gitops.Gitea:
		if commit != knownCommit {
			return http.StatusInternalServerError, "object does not exist"
		}
	case gitops.GitLab:
		was := r.latest[in["name"]]
		switch {
		case commit != knownCommit:
			return http.StatusNotFound, "404 Commit Not Found"
		case in["ref"] != "main", !slices.Contains([]string{"pending", "running", "success", "failed", "canceled"}, in["state"]):
			return http.StatusBadRequest, "state does not have a valid value"
		// Only an ended status may begin anew.
		case was == "running" && (in["state"] == "running" || in["state"] == "pending"):
			return http.StatusBadRequest, "Cannot transition status"
		}
	}
	return 0, ""
}

func statusOf(state gitops.CommitState) gitops.CommitStatus {
	return gitops.CommitStatus{Commit: knownCommit, Context: "ichor/demo", State: state, Text: strings.Repeat("ä", 140)}
}

func TestSetStatus(t *testing.T) {
	for vendor, want := range map[gitops.GitVendor][]string{
		gitops.GitHub: {"pending", "pending", "success", "pending", "failure", "error"},
		gitops.Gitea:  {"pending", "pending", "success", "pending", "failure", "warning"},
		// The repeated state is refused, and counts as written.
		gitops.GitLab: {"running", "success", "running", "failed", "canceled"},
	} {
		t.Run(string(vendor), func(t *testing.T) {
			r, src := newReceiver(t, vendor)
			token := secrets.NewValue([]byte(statusToken + "\n"))
			for _, state := range []gitops.CommitState{
				gitops.CommitPending, gitops.CommitPending, gitops.CommitSuccess, gitops.CommitPending, gitops.CommitFailure, gitops.CommitReplaced,
			} {
				if err := SetStatus(t.Context(), src, token, statusOf(state)); err != nil {
					t.Errorf("%s: %v", state, err)
				}
			}
			for i, state := range want {
				want[i] = "ichor/demo " + state
			}
			if !slices.Equal(r.states, want) || r.posts != 6 {
				t.Errorf("accepted %q of %d, want %q of 6", r.states, r.posts, want)
			}

			unknown := statusOf(gitops.CommitPending)
			unknown.Commit = strings.Repeat("0", 40)
			if err := SetStatus(t.Context(), src, token, unknown); !fault.Is(err, fault.Invalid, fault.NotFound) {
				t.Errorf("an unknown commit gives %v", err)
			}
			err := SetStatus(t.Context(), src, secrets.NewValue([]byte("wrong-0815")), statusOf(gitops.CommitSuccess))
			if !fault.Is(err, fault.Unauthorized) || strings.Contains(err.Error(), "wrong-0815") {
				t.Errorf("a wrong token gives %v", err)
			}
		})
	}
}

func TestSetStatusTellsWhatIsWrong(t *testing.T) {
	r, src := newReceiver(t, gitops.GitHub)
	for _, tc := range []struct {
		status int
		header map[string]string
		want   fault.Kind
		after  time.Duration
	}{
		{http.StatusForbidden, nil, fault.Unauthorized, 0},
		{http.StatusForbidden, map[string]string{"X-RateLimit-Remaining": "0"}, fault.RateLimited, 0},
		{http.StatusForbidden, map[string]string{"Retry-After": "90"}, fault.RateLimited, 90 * time.Second},
		{http.StatusTooManyRequests, nil, fault.RateLimited, 0},
		{http.StatusBadGateway, nil, fault.Unavailable, 0},
		// The token does not follow to another address.
		{http.StatusTemporaryRedirect, map[string]string{"Location": "/elsewhere"}, fault.Unavailable, 0},
	} {
		r.answer.status, r.answer.header = tc.status, tc.header
		err := SetStatus(t.Context(), src, secrets.NewValue([]byte(statusToken)), statusOf(gitops.CommitSuccess))
		if !fault.Is(err, tc.want) || fault.RetryAfter(err) != tc.after {
			t.Errorf("%d with %v gives %s after %s (%v), want %s after %s", tc.status, tc.header, fault.KindOf(err), fault.RetryAfter(err), err, tc.want,
				tc.after)
		}
	}
	if len(r.states) > 0 {
		t.Errorf("accepted %q", r.states)
	}
}
