package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/stack"
	"github.com/ichor-project/ichor/workflows/api"
)

// Status is the output of `ichor status -o json`.
type Status struct {
	Phase    cluster.Phase     `json:"phase"`
	Endpoint string            `json:"endpoint"`
	Failure  string            `json:"failure"`
	Progress *api.Progress     `json:"progress"`
	Groups   []api.GroupStatus `json:"groups"`
	Unknown  []string          `json:"unknown"`
}

// Groups returns the node groups of a cluster when all of them answer. `ichor status` waits only seconds for each.
func (s *System) Groups(name string) []api.GroupStatus { return s.wholeStatus(name).Groups }

func (s *System) wholeStatus(name string) (st Status) {
	s.T.Helper()
	stack.Eventually(s.T, "ichor status knows everything", func(context.Context) error {
		if st = s.Status(name); len(st.Unknown) > 0 {
			return fmt.Errorf("unknown: %q", st.Unknown)
		}
		return nil
	})
	return st
}

// Status runs `ichor status`.
func (s *System) Status(name string) Status {
	s.T.Helper()
	r := s.Ichor(OK, nil, "status", name, "-o", "json")
	var out Status
	if err := json.Unmarshal([]byte(r.Stdout), &out); err != nil {
		s.T.Fatalf("ichor status -o json: %v: %s", err, r)
	}
	return out
}

// WantReady compares the output of `ichor status` with the wanted members of each group.
func (s *System) WantReady(name string, groups map[string]int) {
	s.T.Helper()
	st := s.wholeStatus(name)
	if st.Phase != cluster.PhaseReady || !strings.HasPrefix(st.Endpoint, "https://") {
		s.T.Errorf("status: phase %q, endpoint %q", st.Phase, st.Endpoint)
	}
	got := map[string]int{}
	for _, g := range st.Groups {
		for _, m := range g.Members {
			if m.Phase == "ready" && m.ProviderID != "" && m.Address != "" {
				got[g.Group]++
			}
		}
	}
	for g, n := range groups {
		if got[g] != n || len(got) != len(groups) {
			s.T.Errorf("ready members by group: %v, want %v", got, groups)
			break
		}
	}
}

// WantAccess requires that an address reaches the endpoint and the API of every node, or none of them. An open endpoint answers all.
func (s *System) WantAccess(name, from string, answers bool) {
	s.T.Helper()
	st := s.wholeStatus(name)
	servers := map[string]string{"the endpoint": st.Endpoint}
	for _, g := range st.Groups {
		for _, m := range g.Members {
			port := ":50000"
			if m.Role == cluster.RoleControlPlane {
				port = ":6443"
			}
			servers[m.Name] = "https://" + m.Address + port
		}
	}
	for server, address := range servers {
		want := answers || s.OpenEndpoint && address == st.Endpoint
		if err := stack.Knock(s.T.Context(), from, address); (err == nil) != want {
			s.T.Errorf("%s answers %s: %t, want %t (%v)", server, from, err == nil, want, err)
		}
	}
}

// Address is the public address of a node.
func (s *System) Address(name, node string) string {
	s.T.Helper()
	for _, g := range s.Groups(name) {
		for _, m := range g.Members {
			if m.Name == node {
				return m.Address
			}
		}
	}
	s.T.Fatalf("no group has %s", node)
	return ""
}
