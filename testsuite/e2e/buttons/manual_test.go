//go:build systems

package buttons

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/workflows"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// registry notes the workflow types that the worker registers.
type registry struct {
	workflows.Registry
	types map[string]bool
}

func (r registry) RegisterWorkflowWithOptions(_ any, o workflow.RegisterOptions) {
	r.types[o.Name] = true
}
func (registry) RegisterActivity(any) {}

// TestEveryTypeHasItsRows compares the registered workflow types with the table of this test.
func TestEveryTypeHasItsRows(t *testing.T) {
	r := registry{types: map[string]bool{}}
	workflows.Register(r, runbook.Activities{})
	// An import needs a cluster that Ichor has not made. TestImportIsInterrupted of testsuite/lives cancels it, terminates it and starts it again.
	// The monitor holds no operation, and workers start it again: see TestMonitorOfNodes of testsuite/e2e/repair.
	tested := map[string]bool{api.TypeImportCluster: true, api.TypeMonitorNodes: true}
	for _, rows := range table {
		for _, row := range rows {
			tested[row.kind] = tested[row.kind] || row.prepare != nil
		}
	}
	if diff := cmp.Diff(r.types, tested); diff != "" {
		t.Errorf("workflow types (-registered +tested):\n%s", diff)
	}
}
