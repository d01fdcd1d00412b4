//go:build systems

package smoke

import (
	"slices"
	"testing"

	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/testsuite/devcloud/quorum"
	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/promise"
	"github.com/ichor-project/ichor/testsuite/stack"
	"github.com/ichor-project/ichor/workflows/api"
)

// TestUpgrade upgrades a cluster with three control planes to other versions of Talos and
// Kubernetes in one run.
func TestUpgrade(t *testing.T) {
	t.Parallel()
	s := e2e.Start(t, e2e.Options{Settings: e2e.UpgradeSettings, OwnAPIServers: true})
	name := "roll"
	spec := s.Upgradable(name, 2)
	spec.Spec.ControlPlane.Replicas = 3
	s.Ichor(e2e.OK, nil, "provision", "-f", s.Write(spec))
	s.WantVersions(name, e2e.OldTalos, e2e.OldKubernetes)
	if err := quorum.Reset(t.Context(), s.CloudURL); err != nil {
		t.Fatal(err)
	}

	out, err := s.Upgrade(name, api.UpgradeInput{
		UpgradeChange: wire.UpgradeChange{
			TalosVersion: e2e.NewTalos, KubernetesVersion: e2e.NewKubernetes, Extensions: []string{"siderolabs/qemu-guest-agent"},
		},
		Strategy: upgradeplan.UpgradeStrategy{MaxUnavailable: "2", Stable: e2e.Briefly},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("%s", out.Message)
	s.WantVersions(name, e2e.NewTalos, e2e.NewKubernetes)
	if images := s.Account().Kind(stack.Images); len(images) != 1 {
		promise.NoLeak.If(len(images) > 1).Errorf(t, "the former image was not deleted: %v", images)
	}
	record, err := quorum.Fetch(t.Context(), s.CloudURL)
	if err != nil || len(record.Clusters) != 1 || !record.Clusters[0].Intact() {
		promise.Quorum.If(slices.ContainsFunc(record.Clusters, quorum.Cluster.Harmed)).Errorf(t, "the quorum was not kept: %+v, %v", record, err)
	}
	for node, boots := range s.AllBoots(name) {
		if len(boots) != 2 {
			t.Errorf("%s booted %q, want one reboot", node, boots)
		}
	}
	again, err := s.Upgrade(name, api.UpgradeInput{})
	if err != nil || again.Upgraded != 0 {
		t.Errorf("a second upgrade did something: %+v, %v", again, err)
	}
	s.Ichor(e2e.OK, nil, "delete", "--yes", name)
	s.WantEmpty()
}
