package cloudscale

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// listenerServer is the API for the listener of one cluster.
type listenerServer struct {
	t  *testing.T
	mu sync.Mutex
	// allowed is empty for a cluster without a listener.
	allowed []string
	calls   []string
	// onRead is called before a read is answered.
	onRead func()
}

func (s *listenerServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.calls = append(s.calls, r.Method)
	if r.Method == http.MethodPatch {
		var in struct {
			Allowed []string `json:"allowed_cidrs"`
		}
		if err := json.NewDecoder(r.Body).Decode(&in); err != nil {
			s.t.Error(err)
		}
		s.allowed = in.Allowed
		w.WriteHeader(http.StatusNoContent)
		return
	}
	list := []any{}
	if len(s.allowed) > 0 {
		list = append(list, map[string]any{
			"uuid": someID, "allowed_cidrs": s.allowed, "tags": apiTags(map[string]string{cluster.TagCluster: "u1", cluster.TagKind: kindListener}),
		})
	}
	if s.onRead != nil {
		s.onRead()
	}
	if err := json.NewEncoder(w).Encode(list); err != nil {
		s.t.Error(err)
	}
}

var listenerOwner = cloud.Owner{Cluster: cluster.Ref{Name: "demo", UID: "u1"}}

// Callers that wait for the same listener share its reads and changes, however many they are.
func TestNodesShareChangesOfTheListener(t *testing.T) {
	const nodes = 20
	address := func(i int) string { return fmt.Sprint("203.0.113.", 100+i) }
	for name, tc := range map[string]struct {
		before []string
		calls  []string
	}{
		"restricted": {[]string{"192.0.2.0/24"}, []string{"GET", "PATCH", "GET"}},
		"open":       {nil, []string{"GET"}},
	} {
		t.Run(name, func(t *testing.T) {
			s := &listenerServer{t: t, allowed: tc.before}
			p := open(t, s)
			p.noOlder.Store("listeners "+cluster.TagCluster+"=u1", true)
			all := slices.Clone(tc.before)
			for i := 0; len(tc.before) > 0 && i < nodes; i++ {
				all = append(all, address(i)+"/32")
			}
			for _, round := range []struct {
				do   func(i int) error
				want []string
			}{
				{func(i int) error { return p.admit(t.Context(), listenerOwner, address(i)) }, all},
				{func(i int) error { return p.expel(t.Context(), listenerOwner, address(i)) }, tc.before},
			} {
				s.calls = nil
				q := p.listeners.queue("u1")
				if _, err := q.enter(t.Context(), nil); err != nil {
					t.Fatal(err)
				}
				var wg sync.WaitGroup
				for i := range nodes {
					wg.Go(func() {
						if err := round.do(i); err != nil {
							t.Error(err)
						}
					})
				}
				for len(q.all()) < nodes {
					time.Sleep(time.Millisecond)
				}
				q.leave()
				wg.Wait()
				if diff := cmp.Diff(round.want, s.allowed); diff != "" {
					t.Errorf("allowed (-want +got):\n%s", diff)
				}
				if diff := cmp.Diff(tc.calls, s.calls); diff != "" {
					t.Errorf("calls for %d nodes (-want +got):\n%s", nodes, diff)
				}
			}
		})
	}
}

// A caller's own change is enough for it, although others arrive all the time.
func TestNodesThatKeepArriving(t *testing.T) {
	s := &listenerServer{t: t, allowed: []string{"192.0.2.0/24"}}
	p := open(t, s)
	q, reads := p.listeners.queue("u1"), 0
	s.onRead = func() {
		if reads++; reads <= 2*maxListenerTries {
			q.add(&nodeAccess{nodes: parseAll(fmt.Sprint("203.0.113.", reads)), allow: true, done: make(chan struct{})})
		}
	}
	if err := p.admit(t.Context(), listenerOwner, "203.0.113.200"); err != nil {
		t.Error(err)
	}
	if !slices.Contains(s.allowed, "203.0.113.200/32") {
		t.Errorf("allowed are only %v", s.allowed)
	}
}

// An address that the cloud has given to another node stays, in either order of the changes.
func TestAddressOfTwoNodes(t *testing.T) {
	a := parseAll("203.0.113.1")
	have := []string{"192.0.2.0/24", "203.0.113.1/32"}
	for _, changes := range [][]*nodeAccess{{{nodes: a, allow: true}, {nodes: a}}, {{nodes: a}, {nodes: a, allow: true}}} {
		if diff := cmp.Diff(have, withAccess(have, changes)); diff != "" {
			t.Error(diff)
		}
	}
	if got := withAccess([]string{"203.0.113.1/32"}, []*nodeAccess{{nodes: a}}); len(got) != 1 {
		t.Errorf("%v would allow any address", got)
	}
}
