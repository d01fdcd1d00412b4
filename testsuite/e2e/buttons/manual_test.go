package buttons

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/workflows"
	"github.com/ichor-project/ichor/workflows/api"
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

// TestEveryTypeHasItsRows compares the registered workflow types with the table of this test, and with each table of the manual.
func TestEveryTypeHasItsRows(t *testing.T) {
	r := registry{types: map[string]bool{}}
	workflows.Register(r, workflows.Activities{})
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
	page, err := os.ReadFile(filepath.Join(e2e.Root, "docs", "guides", "temporal-ui.md"))
	if err != nil {
		t.Fatal(err)
	}
	for _, heading := range []string{"While a workflow runs", "After its end"} {
		_, section, _ := strings.Cut(string(page), "\n## "+heading+"\n")
		section, _, _ = strings.Cut(section, "\n## ")
		named := map[string]bool{}
		for _, firstCell := range regexp.MustCompile(`(?m)^\| [^|]+`).FindAllString(section, -1) {
			for _, kind := range regexp.MustCompile("`([A-Z]\\w+)`").FindAllStringSubmatch(firstCell, -1) {
				named[kind[1]] = true
			}
		}
		if diff := cmp.Diff(r.types, named); diff != "" {
			t.Errorf("workflow types of %q (-registered +in the manual):\n%s", heading, diff)
		}
	}
}
