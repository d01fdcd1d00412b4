package workflows

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/stretchr/testify/mock"
	"go.temporal.io/sdk/testsuite"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/workflows/api"
)

// The next node pulls its installer once, before the node in progress reboots. A pull that fails then stops nothing.
func TestInstallersArePulledAhead(t *testing.T) {
	order := []string{"demo-cp-00", "demo-worker-00", "demo-worker-01", "demo-worker-02"}
	v12 := plan.Versions{Talos: "v1.12.6", Schematic: v13.Schematic, Kubernetes: v13.Kubernetes}
	for _, c := range []struct {
		name   string
		from   plan.Versions
		groups []upgradeplan.GroupStrategy
		fails  bool
		want   []string
	}{
		{name: "each node but the first", from: v13, want: order[1:]},
		{name: "failing pulls", from: v13, fails: true, want: order[1:]},
		{name: "nodes that are replaced", from: v13, groups: []upgradeplan.GroupStrategy{{Group: "worker", Surge: 1}}},
		{name: "a Talos that pulls during its upgrade", from: v12},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := newFleet(1, 3, c.from, plan.Versions{Talos: c.from.Talos, Schematic: v14.Schematic, Kubernetes: c.from.Kubernetes})
			f.more = func(env *testsuite.TestWorkflowEnvironment) { // time passes only when no pull is running
				env.OnActivity("DrainForWork", mock.Anything, mock.Anything).After(time.Second).Return(f.DrainForWork).Maybe()
			}
			var pulled []string
			f.refuse = func(action, node string, _ int) error {
				if action != "pull ahead" {
					return nil
				}
				pulled = append(pulled, node)
				at := slices.Index(order, node)
				if f.counts["reboot "+order[at-1]] > 0 || at > 1 && f.counts["reboot "+order[at-2]] == 0 {
					t.Errorf("%s pulls although it is not the next: %s", node, strings.Join(f.log, ", "))
				}
				if c.fails {
					return fault.New(fault.Unavailable, "pull", "the registry gives no answer")
				}
				return nil
			}
			out, err := f.run(t, api.UpgradeInput{Cluster: "demo", Strategy: upgradeplan.UpgradeStrategy{SingleControlPlane: true, Groups: c.groups}}, nil)
			if err != nil || out.Upgraded != len(order) {
				t.Fatalf("%+v, %v", out, err)
			}
			if diff := cmp.Diff(c.want, pulled); diff != "" {
				t.Error(diff)
			}
		})
	}
}
