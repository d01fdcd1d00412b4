package workflows

import (
	"testing"
	"time"

	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/testsuite"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
)

// A config that needs a reboot is staged after the drain, also if it comes with a new kubelet. A cancelled drain leaves none.
func TestUpgradeStagesAConfigAfterTheDrain(t *testing.T) {
	outdated := func() *fakeFleet {
		f := newFleet(3, 1, v13, v13)
		f.nodes[3].ConfigSHA256, f.configsReboot = "former", true
		return f
	}
	for _, kubelet := range []string{v13.Kubernetes, "v1.35.0"} {
		f := outdated()
		f.nodes[3].Kubelet = kubelet
		out, err := f.run(t, api.UpgradeInput{Cluster: "demo"}, nil)
		if err != nil {
			t.Fatal(err)
		}
		if onlyConfig := out.Message == `cluster "demo": 1 node got a new machine config`; onlyConfig != (kubelet == v13.Kubernetes) {
			t.Errorf("with kubelet %s: %s", kubelet, out.Message)
		}
		f.wantOrder(t, "drain demo-worker-00", "apply demo-worker-00", "reboot demo-worker-00", "boot demo-worker-00", "release demo-worker-00")
	}

	f := outdated()
	f.refuse = func(action, _ string, _ int) error {
		if action == "drain" {
			return temporal.NewNonRetryableApplicationError("pdb web allows no disruption", string(fault.NotYet), nil)
		}
		return nil
	}
	// How a cancelled run ends is tested elsewhere.
	_, _ = f.run(t, api.UpgradeInput{Cluster: "demo"}, map[time.Duration]act{time.Hour: (*testsuite.TestWorkflowEnvironment).CancelWorkflow})
	if f.counts["drain demo-worker-00"] == 0 || f.index("apply demo-worker-00") >= 0 {
		t.Errorf("after a cancelled drain: %v", f.log)
	}
	f.wantReleased(t)
}

// A group without nodes that gets extensions of its own can grow afterwards.
func TestUpgradeGetsTheImageOfAnEmptyGroup(t *testing.T) {
	f := newFleet(3, 0, v13, v13)
	f.wanted = func(s *cluster.Spec) { s.NodeGroups[0].Extensions = []string{"siderolabs/a"} }
	if _, err := f.run(t, api.UpgradeInput{Cluster: "demo"}, nil); err != nil {
		t.Fatal(err)
	}
	if got := f.record.Pinned.ForGroup("worker"); got.Image != "img-worker" || got.ImageID == "" {
		t.Errorf("the group has %+v", got)
	}
}
