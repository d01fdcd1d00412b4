//go:build systems

package openstack

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/openstack"
	"github.com/ichor-project/ichor/testsuite/promise"
	"github.com/ichor-project/ichor/testsuite/stack"
)

const outage = 5 * time.Minute

// TestFailures has Nova fail in three ways under one cluster, whose servers are in a shared public network.
func TestFailures(t *testing.T) {
	const name = "failing"
	s := start(t, e2e.Options{
		Project:  openstack.ProjectOptions{Networks: []string{openstack.SharedNetwork}},
		Settings: map[string]string{"ICHOR_GROUP_BACKOFF": "4s"},
	})
	spec := s.Spec(name)
	spec.Spec.Network.PublicAddresses = cluster.PublicAddressesDirect
	spec.Spec.NodeGroups = append(spec.Spec.NodeGroups, cluster.NodeGroup{
		Name: "scarce", Flavor: "sold-out", Max: 1, Alternatives: []cluster.Alternative{{Flavor: "large"}},
	})
	secrets := plant(s, &spec)
	s.Ichor(e2e.OK, nil, "apply", "--yes", "-f", s.Write(spec))
	s.WantNodes(name, 2)
	secrets.addKeys(s, name)

	stack.Step(t, "no host for a flavor", func(t *testing.T) {
		s := s.On(t)
		before := len(requests(s))
		s.Ichor(e2e.OK, []string{"1 of 1 ready"}, "scale", name+"/scarce", "--to", "1", "--wait")
		if n := createdSince(s, before); n != 2 {
			t.Errorf("Nova has accepted %d servers, want one that finds no host and its alternative", n)
		}
		s.WantNodes(name, 3)
		if m := s.MachinesOf(name)[s.NodesOf(name, "scarce")[0]]; m.Detail != "large" {
			t.Errorf("%s has the flavor %s, want the alternative", m.Name, m.Detail)
		}
	})
	stack.Step(t, "an error that quotes the config", func(t *testing.T) {
		s := s.On(t)
		s.Fault(secrets.quotingRefusal(s))
		r := s.Ichor(e2e.Failed, nil, "scale", name+"/general", "--to", "2", "--wait")
		t.Logf("%s", r)
		s.Ichor(e2e.OK, nil, "scale", name+"/general", "--to", "1", "--wait")
		if s.ClearFaults() == 0 {
			t.Error("no create was refused")
		}
		secrets.wantNowhere(s, "after the refusal")
	})
	stack.Step(t, "the database of the cell is down", func(t *testing.T) { withoutCell(s.On(t), name) })

	s.Ichor(e2e.OK, nil, "delete", "--yes", name)
	s.WantEmpty()
	secrets.wantNowhere(s, "in the end")
}

// withoutCell asks for one more machine while Nova cannot read its servers, and replaces the worker, which then remembers nothing.
func withoutCell(s *e2e.System, name string) {
	t := s.T
	account, before := s.Account(), len(requests(s))
	restore, err := openstack.ForTest(t).BreakCell(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := restore(); err != nil {
			t.Error(err)
		}
	}()
	s.Ichor(e2e.OK, nil, "scale", name+"/general", "--to", "2")
	time.Sleep(outage / 2)
	s.RestartWorker()
	time.Sleep(outage / 2)
	lists := 0
	for _, r := range requests(s)[before:] {
		if isWrite(r) {
			promise.NoDuplicate.Errorf(t, "during the outage: %s %s, status %d", r.Method, r.Path, r.Status)
		}
		if strings.HasSuffix(r.Path, "/servers/detail") {
			lists++
		}
	}
	if t.Logf("%d lists of servers during the outage", lists); lists == 0 {
		t.Error("Ichor has not noticed the outage")
	}
	if err := restore(); err != nil {
		t.Fatal(err)
	}

	s.Until("the group has grown", func() bool { return ready(s, name, "general") == 2 })
	if n := createdSince(s, before); n != 1 {
		promise.NoDuplicate.If(n > 1).Errorf(t, "Nova has accepted %d servers, want 1", n)
	}
	now := s.Account()
	for _, r := range account.Resources {
		if !slices.ContainsFunc(now.Resources, func(have stack.Resource) bool { return have.ID == r.ID }) {
			t.Errorf("%s is gone", r)
		}
	}
	s.WantNodes(name, 4)
}

// createdSince counts the servers that Nova has accepted after so many requests.
func createdSince(s *e2e.System, skipped int) (n int) {
	s.T.Helper()
	for _, r := range requests(s)[skipped:] {
		if r.Method+" "+r.Path == s.Provider.Routes.Machine && r.Status == http.StatusAccepted {
			n++
		}
	}
	return n
}
