//go:build systems

package lifecycle

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/promise"
	"github.com/ichor-project/ichor/testsuite/stack"
)

// TestTwoProvisionsAtOnce starts one cluster twice at the same moment.
func TestTwoProvisionsAtOnce(t *testing.T) {
	t.Parallel()
	s := e2e.Start(t, e2e.Options{})
	file := s.Write(s.Spec("twice"))
	winner, loser := s.CreateTwice("provision", "-f", file)
	s.CheckResult(winner, e2e.OK, []string{`Cluster "twice" is ready: 2 nodes`}, "the first")
	s.CheckResult(loser, e2e.Conflict, []string{"holds the lock", cluster.LifecycleID("twice"), "ichor watch twice"}, "the second")
	history := s.Tool("temporal", "workflow", "list", "--address", s.TemporalAddress, "--query", fmt.Sprintf("WorkflowId = %q", cluster.LifecycleID("twice")),
		"-o", "json")
	run := history.Stdout
	if i := strings.Index(run, `"runId": "`); i < 0 {
		t.Errorf("no run in %s", history)
	} else if id := run[i+len(`"runId": "`):]; !strings.Contains(loser.Stderr, id[:strings.Index(id, `"`)]) {
		t.Errorf("the refusal does not name the run: %s\nruns: %s", loser, history)
	}
	if a := s.Account(); len(a.Machines()) != 2 || len(a.Kind(stack.LoadBalancers)) != 1 || len(a.Kind(stack.Images)) != 1 {
		twice := len(a.Machines()) > 2 || len(a.Kind(stack.LoadBalancers)) > 1 || len(a.Kind(stack.Images)) > 1
		promise.NoDuplicate.If(twice).Errorf(t, "want 2 machines, 1 load balancer, 1 image: %s", a)
	}
	s.Ichor(e2e.OK, nil, "delete", "--yes", "twice")
	s.WantEmpty()
}
