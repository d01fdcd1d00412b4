//go:build systems

package upgrade

import (
	"errors"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/clients/talos"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/testsuite/devcloud/quorum"
	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/promise"
	"github.com/ichor-project/ichor/testsuite/stack"
	"github.com/ichor-project/ichor/workflows/api"
)

// Versions of the oldest supported line of Talos, in which a single call installs, drains and
// reboots a node.
const (
	ancientTalos      = "v1.12.8"
	ancientKubernetes = "v1.34.1"
)

// elder is the cluster of TestUpgradeOldPath.
const elder = "elder"

// TestUpgradeOldPath upgrades three control planes from Talos 1.12 to 1.13. Before and after that, etcd has
// faults that must stop an upgrade.
func TestUpgradeOldPath(t *testing.T) {
	t.Parallel()
	s := e2e.Start(t, e2e.Options{Settings: e2e.UpgradeSettings, OwnAPIServers: true})
	spec := s.Upgradable(elder, 1)
	spec.Spec.Kubernetes.Version = ancientKubernetes
	spec.Spec.ControlPlane.Replicas = 3
	s.Ichor(e2e.OK, nil, "provision", "-f", s.Write(spec))
	age(s)
	in := api.UpgradeInput{Strategy: upgradeplan.UpgradeStrategy{Stable: e2e.Briefly}}
	stack.Step(t, "alarm of etcd", func(t *testing.T) { alarmBefore(s.On(t), in) })
	stack.Step(t, "one call for each node", func(t *testing.T) { upgradeWhole(s.On(t), in) })
	stack.Step(t, "two-member etcd", func(t *testing.T) { twoMembers(s.On(t)) })
	s.Ichor(e2e.OK, nil, "delete", "--yes", elder)
	s.WantEmpty()
}

// age installs the older Talos on every node by talosctl, since new clusters cannot have it.
func age(s *e2e.System) {
	s.T.Helper()
	st := s.Store()
	rec, _, err := st.Record(s.T.Context(), elder)
	if err != nil {
		s.T.Fatal(err)
	}
	bundle, err := st.GetObject(s.T.Context(), rec.Pinned.Bundle)
	if err != nil {
		s.T.Fatal(err)
	}
	image := strings.TrimSuffix(rec.Pinned.InstallerImage, e2e.OldTalos) + ancientTalos
	for node := range s.MachinesOf(elder) {
		n, err := talos.Dial(s.T.Context(), bundle, s.Address(elder, node))
		if err != nil {
			s.T.Fatal(err)
		}
		err = n.UpgradeWhole(s.T.Context(), image)
		if err = errors.Join(err, n.Close()); err != nil {
			s.T.Fatal(err)
		}
		s.Until(node+" runs "+ancientTalos, func() bool {
			boots := s.AllBoots(elder)[node]
			f, err := talos.Machines{}.Facts(s.T.Context(), bundle, s.Address(elder, node))
			return boots[len(boots)-1] == ancientTalos && err == nil && f.Ready && f.Version == ancientTalos
		})
	}
	s.WantVersions(elder, ancientTalos, ancientKubernetes)
}

// alarmBefore has the pre-flight find an alarm; nothing is changed.
func alarmBefore(s *e2e.System, in api.UpgradeInput) {
	planes, before := s.NodesOf(elder, cluster.ControlPlaneGroup), s.AllBoots(elder)
	breakNode(s, elder, planes[1], map[string]any{"etcdAlarm": "NOSPACE"})
	s.Until("the alarm is raised", func() bool { return strings.Contains(s.Talosctl(elder, planes[0], "etcd", "alarm", "list"), "NOSPACE") })
	_, err := s.Upgrade(elder, in)
	if err == nil {
		s.T.Fatal("the upgrade began")
	}
	for _, text := range []string{"Unsafe", "nothing was changed", "NOSPACE"} {
		if !strings.Contains(err.Error(), text) {
			s.T.Errorf("the error lacks %q: %v", text, err)
		}
	}
	s.Talosctl(elder, planes[0], "etcd", "alarm", "disarm")
	s.WantBoots(elder, before, 0)
}

// upgradeWhole reboots each node once into the recorded Talos, and keeps the quorum.
func upgradeWhole(s *e2e.System, in api.UpgradeInput) {
	before := s.AllBoots(elder)
	if err := quorum.Reset(s.T.Context(), s.CloudURL); err != nil {
		s.T.Fatal(err)
	}
	// A control plane that has just rebooted needs a moment until all of it is ready.
	s.Until("the pre-flight finds nothing", func() bool {
		preview := in
		preview.PlanOnly = true
		out, err := s.Upgrade(elder, preview)
		return err == nil && len(out.Plan.Refusals) == 0
	})
	if _, err := s.Upgrade(elder, in); err != nil {
		s.T.Fatal(err)
	}
	s.WantVersions(elder, e2e.OldTalos, ancientKubernetes)
	s.WantBoots(elder, before, 1)
	wantQuorum(s)
}

// twoMembers removes a member from etcd. An upgrade must not begin with two.
func twoMembers(s *e2e.System) {
	planes, before := s.NodesOf(elder, cluster.ControlPlaneGroup), s.AllBoots(elder)
	s.Talosctl(elder, planes[2], "etcd", "leave")
	_, err := s.Upgrade(elder, api.UpgradeInput{UpgradeChange: wire.UpgradeChange{Extensions: []string{"siderolabs/zfs"}}})
	if err == nil {
		s.T.Fatal("the upgrade began")
	}
	for _, text := range []string{"Unsafe", "nothing was changed", planes[2] + " is not a member", "etcd has two members"} {
		if !strings.Contains(err.Error(), text) {
			s.T.Errorf("the error lacks %q: %v", text, err)
		}
	}
	s.WantBoots(elder, before, 0)
}

// wantQuorum requires that no etcd cluster ever lost its quorum, and that leaders changed only
// when the upgrade moved them.
func wantQuorum(s *e2e.System) {
	s.T.Helper()
	r, err := quorum.Fetch(s.T.Context(), s.CloudURL)
	if err != nil || len(r.Clusters) == 0 {
		s.T.Fatalf("the record of the quorum: %+v, %v", r, err)
	}
	for _, c := range r.Clusters {
		if c.Harmed() {
			promise.Quorum.Errorf(s.T, "etcd of %s: %+v", c.Name, c)
		}
	}
}
