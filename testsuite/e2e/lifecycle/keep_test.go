//go:build systems

package lifecycle

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/stack"
	"github.com/ichor-project/ichor/workflows/api"
)

// wantNamed requires that status names every resource in the account. An image, which
// clusters share, appears as a use of it, and an import has the id of its image.
func wantNamed(s *e2e.System, name string) {
	s.T.Helper()
	st := s.Status(name)
	if st.Phase != cluster.PhaseFailed || st.Failure == "" || st.Progress == nil {
		s.T.Fatalf("status after a failure that keeps: phase %q, failure %q", st.Phase, st.Failure)
	}
	named := strings.Join(st.Progress.Remaining, "\n")
	text := s.Ichor(e2e.OK, []string{"ichor delete " + name}, "status", name)
	account := s.Account()
	count := 0
	for _, kind := range append(slices.Clone(s.Provider.Named), stack.Imports) {
		for _, r := range account.Kind(kind) {
			count++
			if !strings.Contains(named, r.ID) || !strings.Contains(text.Stdout, r.ID) {
				s.T.Errorf("status does not name %s", r)
			}
		}
	}
	if count != len(st.Progress.Remaining) {
		s.T.Errorf("status names %d resources, the account has %d:\n%s\naccount: %s", len(st.Progress.Remaining), count, named, account)
	}
}

// TestKeep has provisioning fail, and cancels it, with onFailure: keep.
func TestKeep(t *testing.T) {
	t.Parallel()
	s := e2e.Start(t, e2e.Options{})
	for i, c := range []stack.Create{
		s.Provider.Making(s.Provider.Routes.LoadBalancer, ""),
		s.Provider.Making(s.Provider.Routes.Machine, "-cp-"),
		s.Provider.Making(s.Provider.Routes.Machine, "-general-"),
	} {
		stack.Step(t, "failed at "+c.Route+c.Contains, func(t *testing.T) {
			s, name := s.On(t), fmt.Sprintf("keep-%d", i)
			spec := s.Spec(name)
			spec.Spec.OnFailure = cluster.OnFailureKeep
			s.Fault(c.Fault())
			s.Ichor(e2e.Failed, []string{"Quota", "resources remain", "ichor delete " + name}, "provision", "-f", s.Write(spec))
			if s.ClearFaults() == 0 {
				t.Error("no request was refused")
			}
			wantNamed(s, name)
			s.Ichor(e2e.OK, nil, "delete", "--yes", name)
			s.WantEmpty()
			s.WantNothingRuns(name)
		})
	}

	stack.Step(t, "canceled", func(t *testing.T) {
		s, name := s.On(t), "keep-canceled"
		spec := s.Spec(name)
		spec.Spec.OnFailure = cluster.OnFailureKeep
		s.BreakNew(name+"-cp-", -1, map[string]any{"neverBoots": true})
		s.Ichor(e2e.OK, nil, "provision", "--detach", "-f", s.Write(spec))
		untilStep(s, name, "machine API", api.StepDoing)
		if err := s.Temporal.CancelWorkflow(t.Context(), cluster.LifecycleID(name), ""); err != nil {
			t.Fatal(err)
		}
		if err := s.RunError(cluster.LifecycleID(name), ""); err == nil || !strings.Contains(err.Error(), "canceled") {
			t.Errorf("the canceled run ended with: %v", err)
		}
		wantNamed(s, name)
		s.Ichor(e2e.OK, nil, "delete", "--yes", name)
		s.WantEmpty()
		s.WantNothingRuns(name)
	})

	stack.Step(t, "the image of etcd runs kine", func(t *testing.T) {
		s, name := s.On(t), "keep-kine"
		spec := s.Spec(name)
		spec.Spec.OnFailure = cluster.OnFailureKeep
		s.BreakNew(name+"-cp-", -1, map[string]any{"etcdIsKine": true})
		s.Ichor(e2e.Invalid, []string{"runs a server other than etcd", cluster.DatastoreGuide}, "provision", "-f", s.Write(spec))
		wantNamed(s, name)
		s.Ichor(e2e.OK, nil, "delete", "--yes", name, "--skip-failed-backup")
		s.WantEmpty()
	})

	stack.Step(t, "failed, then gone on with", func(t *testing.T) {
		s := s.On(t)
		spec := s.Spec("keep-on")
		spec.Spec.OnFailure = cluster.OnFailureKeep
		file := s.Write(spec)
		s.Fault(s.Provider.Making(s.Provider.Routes.Machine, "-general-").Fault())
		s.Ichor(e2e.Failed, []string{"Quota"}, "provision", "-f", file)
		before := s.Account()
		s.ClearFaults()
		s.Ichor(e2e.OK, []string{`Cluster "keep-on" is ready: 2 nodes`}, "provision", "-f", file)
		s.WantNodes("keep-on", 2)
		after := map[string]bool{}
		for _, r := range s.Account().Resources {
			after[r.ID] = true
		}
		for _, r := range before.Resources {
			if !after[r.ID] {
				t.Errorf("%s was replaced", r)
			}
		}
		s.Ichor(e2e.OK, nil, "delete", "--yes", "keep-on")
		s.WantEmpty()
	})
}
