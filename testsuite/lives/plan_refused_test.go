package lives

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"

	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/temporal"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

// A pipeline judges by the end of the run. Commands need its whole result, also those of releases that plan under the lock.
func TestARefusedPlanFails(t *testing.T) {
	byHand(t, file{planes: 1, max: 3}, func(l *life) {
		l.world.Set(world.BudgetIsStuck, true)
		in := upgradeTo("qemu-guest-agent")
		in.Cluster, in.PlanOnly = demo, true
		for _, tc := range [][2]string{{api.TypePlanCluster, "plan"}, {api.TypeRollingUpgrade, cluster.LifecycleID(demo)}} {
			plan := func(attributes ...temporal.SearchAttributeUpdate) (out api.UpgradeResult, err error) {
				run, err := l.client.ExecuteWorkflow(l.t.Context(), client.StartWorkflowOptions{
					ID: tc[1], TaskQueue: api.TaskQueue, TypedSearchAttributes: temporal.NewSearchAttributes(attributes...),
				}, tc[0], in)
				l.must(err)
				err = run.Get(l.t.Context(), &out)
				return out, err
			}
			_, err := plan()
			if e, ok := errors.AsType[*temporal.ApplicationError](err); !ok || e.Type() != "Unsafe" || !strings.Contains(e.Message(), "default/web") {
				l.t.Errorf("%s ends with %v", tc[0], err)
			}
			if out, err := plan(api.AttrKind.ValueSet("lifecycle")); err != nil || len(out.Plan.Refusals) == 0 || len(out.Nodes) == 0 {
				l.t.Errorf("%s of a command ends with %+v, %v", tc[0], out, err)
			}
		}
		var out api.UpgradeResult
		a := l.runWith(file{planes: 1, max: 3, talos: 1}.String(), "upgrade", demo, "-f", "-", "--dry-run", "-o", "json")
		if err := json.NewDecoder(strings.NewReader(a.out)).Decode(&out); err != nil || a.code == 0 || len(out.Plan.Refusals) == 0 || len(out.Nodes) == 0 {
			l.t.Errorf("ichor upgrade --dry-run exits with %d:\n%s%s", a.code, a.out, a.errOut)
		}
	})
}
