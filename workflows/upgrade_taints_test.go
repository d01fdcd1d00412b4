package workflows

import (
	"strings"
	"testing"
	"time"

	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/testsuite"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
)

// tainted is a fleet whose worker gets another config, with a taint that ends pods.
func tainted() *fakeFleet {
	f := newFleet(3, 1, v13, v13)
	f.nodes[3].ConfigSHA256, f.nodes[3].EvictFor = "without it", []cluster.Taint{{Key: "example.com/db", Effect: "NoExecute"}}
	return f
}

// Pods that would end with a new taint are evicted before, and the node is cordoned until it has the taint.
func TestUpgradeEvictsBeforeItTaints(t *testing.T) {
	f := tainted()
	if _, err := f.run(t, api.UpgradeInput{Cluster: "demo"}, nil); err != nil {
		t.Fatal(err)
	}
	f.wantOrder(t, "hold demo-worker-00", "drain demo-worker-00", "apply demo-worker-00", "release demo-worker-00")
}

// While a disruption budget prevents an eviction, the node does not get the taint.
func TestUpgradeTaintsNoNodeThatCannotBeDrained(t *testing.T) {
	f := tainted()
	f.refuse = func(action, _ string, n int) error {
		if action == "drain" && n == 1 {
			return temporal.NewNonRetryableApplicationError("pdb web allows no disruption", string(fault.NotYet), nil)
		}
		return nil
	}
	_, err := f.run(t, api.UpgradeInput{Cluster: "demo"}, map[time.Duration]act{time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
		if s := upgradeStatus(t, env); !strings.Contains(s.Blocked, "pdb web") || f.index("apply demo-worker-00") >= 0 {
			t.Errorf("blocked: %q, %v", s.Blocked, f.log)
		}
		env.SignalWorkflow(api.SignalResume, nil)
	}})
	if err != nil {
		t.Fatal(err)
	}
	f.wantOrder(t, "drain demo-worker-00", "apply demo-worker-00")
}
