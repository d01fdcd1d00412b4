package changes

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"

	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/temporal"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

// A pipeline judges by the end of the run. Commands need its whole result, also those of releases that plan under the lock.
func TestARefusedPlanFails(t *testing.T) {
	lives.ByHand(t, lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		l.World.Set(world.BudgetIsStuck, true)
		in := lives.UpgradeTo("qemu-guest-agent")
		in.Cluster, in.PlanOnly = lives.Demo, true
		for _, tc := range [][2]string{{api.TypePlanCluster, "plan"}, {api.TypeRollingUpgrade, cluster.LifecycleID(lives.Demo)}} {
			plan := func(attributes ...temporal.SearchAttributeUpdate) (out api.UpgradeResult, err error) {
				run, err := l.Client.ExecuteWorkflow(l.T.Context(), client.StartWorkflowOptions{
					ID: tc[1], TaskQueue: api.TaskQueue, TypedSearchAttributes: temporal.NewSearchAttributes(attributes...),
				}, tc[0], in)
				l.Must(err)
				err = run.Get(l.T.Context(), &out)
				return out, err
			}
			_, err := plan()
			if e, ok := errors.AsType[*temporal.ApplicationError](err); !ok || e.Type() != "Unsafe" || !strings.Contains(e.Message(), "default/web") {
				l.T.Errorf("%s ends with %v", tc[0], err)
			}
			if out, err := plan(api.AttrKind.ValueSet("lifecycle")); err != nil || len(out.Plan.Refusals) == 0 || len(out.Nodes) == 0 {
				l.T.Errorf("%s of a command ends with %+v, %v", tc[0], out, err)
			}
		}
		var out api.UpgradeResult
		a := l.RunWith(lives.File{Planes: 1, Max: 3, Talos: 1}.String(), "upgrade", lives.Demo, "-f", "-", "--dry-run", "-o", "json")
		if err := json.NewDecoder(strings.NewReader(a.Out)).Decode(&out); err != nil || a.Code == 0 || len(out.Plan.Refusals) == 0 || len(out.Nodes) == 0 {
			l.T.Errorf("ichor upgrade --dry-run exits with %d:\n%s%s", a.Code, a.Out, a.ErrOut)
		}
	})
}
