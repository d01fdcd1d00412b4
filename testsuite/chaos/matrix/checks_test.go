//go:build systems

package matrix

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/chaos/harness"
	"github.com/ichor-project/ichor/testsuite/stack"
)

// TestKillMatrixChecks damages a cluster in each way that the checks of the harness must
// find.
func TestKillMatrixChecks(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Options{SharedAPIServers: true})
	h.MustProvision(t)
	ctx := t.Context()
	tells := func(check func(context.Context) error, want string) {
		t.Helper()
		if err := check(ctx); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("the check returns %v, want an error with %q", err, want)
		}
	}
	tells(h.CheckEmpty, "are left in the account")
	tells(h.CheckNoWorkflows, "workflow cluster/demo/group/")
	before, err := h.State(ctx)
	if err != nil {
		t.Fatal(err)
	}
	kind, undo := current.duplicate(t, h, before)
	tells(h.CheckComplete, fmt.Sprintf("%d %s, want %d", len(before.Kind(kind))+1, kind, len(before.Kind(kind))))
	undo()
	if err := h.CheckComplete(ctx); err != nil {
		t.Fatalf("after the duplicate was deleted: %v", err)
	}
	const unknownUID = "000000000000"
	foreignNetwork := current.foreignNetwork(t, h, before, unknownUID)
	tells(h.CheckComplete, "2 networks, want 1")
	tells(h.CheckComplete, unknownUID)
	workers := before.Machines()
	worker := workers[slices.IndexFunc(workers, func(m stack.Resource) bool { return m.Tags[cluster.TagGroup] != cluster.ControlPlaneGroup })]
	byHand := func(what stack.Action) {
		t.Helper()
		if err := h.ByHand(ctx, worker, what); err != nil {
			t.Fatal(err)
		}
	}
	byHand(stack.Halt)
	tells(h.CheckComplete, "machine "+worker.Name+" is ") // on its way down, then stopped
	byHand(stack.Vanish)
	tells(h.CheckComplete, "4 machines, want 5")
	tells(h.CheckComplete, "nodes:")
	if _, err := h.Delete(ctx); err != nil {
		t.Fatal(err)
	}
	tells(h.CheckEmpty, foreignNetwork)
}

// post creates a resource by the API of cloudscale.ch and returns its id.
func post(t *testing.T, h *harness.Harness, path string, body any) string {
	t.Helper()
	var made struct{ UUID string }
	if err := h.Cloud(t.Context(), http.MethodPost, path, body, &made); err != nil {
		t.Fatal(err)
	}
	return made.UUID
}
