package upgrade

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/plan"
	"github.com/ichor-project/ichor/internal/talos"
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

// TestUpgradeOldPath upgrades three control planes from Talos 1.12 to 1.13 while etcd has the
// faults that must stop an upgrade, before it begins and during it.
func TestUpgradeOldPath(t *testing.T) {
	t.Parallel()
	s := e2e.Start(t, e2e.Options{Settings: e2e.UpgradeSettings, OwnAPIServers: true})
	spec := s.Upgradable(elder, 1)
	spec.Spec.Kubernetes.Version = ancientKubernetes
	spec.Spec.ControlPlane.Replicas = 3
	s.Ichor(e2e.OK, nil, "provision", "-f", s.Write(spec))
	age(s)
	// A new cluster needs a longer deadline for etcd than this one, after which an upgrade is
	// blocked.
	s.RestartWorker("ICHOR_BOOTSTRAP_DEADLINE=45s")
	in := api.UpgradeInput{Strategy: plan.UpgradeStrategy{Stable: e2e.Briefly, Approve: plan.ApproveNode}}
	stack.Step(t, "unhealthy peer before", func(t *testing.T) { unhealthyBefore(s.On(t), in) })
	stack.Step(t, "unhealthy peer in the middle", func(t *testing.T) { unhealthyMidway(s.On(t), in) })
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

// unhealthyBefore has the pre-flight find an alarm and a control plane that is
// off; nothing is changed.
func unhealthyBefore(s *e2e.System, in api.UpgradeInput) {
	planes, before := s.NodesOf(elder, cluster.ControlPlaneGroup), s.AllBoots(elder)
	breakNode(s, elder, planes[1], map[string]any{"etcdAlarm": "NOSPACE"})
	s.Until("the alarm is raised", func() bool { return strings.Contains(s.Talosctl(elder, planes[0], "etcd", "alarm", "list"), "NOSPACE") })
	refused := func(texts ...string) {
		s.T.Helper()
		_, err := s.Upgrade(elder, in)
		if err == nil {
			s.T.Fatal("the upgrade began")
		}
		for _, text := range append(texts, "Unsafe") {
			if !strings.Contains(err.Error(), text) {
				s.T.Errorf("the error lacks %q: %v", text, err)
			}
		}
	}
	refused("nothing was changed", "NOSPACE")
	s.Talosctl(elder, planes[0], "etcd", "alarm", "disarm")
	power(s, planes[2], stack.PowerOff)
	refused(planes[2])
	power(s, planes[2], stack.PowerOn)
	untilWhole(s, planes)
	before[planes[2]] = append(before[planes[2]], ancientTalos) // by hand
	s.WantBoots(elder, before, 0)
}

// unhealthyMidway stops a control plane after another was upgraded. The upgrade is blocked until
// it is back, and never takes out a second one.
func unhealthyMidway(s *e2e.System, in api.UpgradeInput) {
	planes, before := s.NodesOf(elder, cluster.ControlPlaneGroup), s.AllBoots(elder)
	if err := quorum.Reset(s.T.Context(), s.CloudURL); err != nil {
		s.T.Fatal(err)
	}
	// The control plane that was off needs a moment until all of it is ready.
	s.Until("the pre-flight finds nothing", func() bool {
		preview := in
		preview.PlanOnly = true
		out, err := s.Upgrade(elder, preview)
		return err == nil && len(out.Plan.Refusals) == 0
	})
	run := s.BeginUpgrade(elder, in)
	s.UntilAsked(elder, cluster.ControlPlaneGroup)
	var done []string
	asked := func() string {
		s.T.Helper()
		what := s.UpgradeStatus(elder).Asks
		for _, n := range planes {
			if strings.Contains(what, n) {
				return n
			}
		}
		s.T.Fatalf("no control plane needs an approval: %q", what)
		return ""
	}
	done = append(done, asked())
	s.Ichor(e2e.OK, nil, "approve", elder, done[0])
	s.UntilResuming(elder, "etcd", func(st api.UpgradeStatus) bool { return st.Asks != "" && !strings.Contains(st.Asks, done[0]) })
	done = append(done, asked())
	third := slices.DeleteFunc(slices.Clone(planes), func(n string) bool { return slices.Contains(done, n) })[0]
	power(s, third, stack.PowerOff)
	s.Ichor(e2e.OK, nil, "approve", elder)
	s.UntilBlocked(elder, done[1], "etcd", third)
	s.WantBoots(elder, map[string][]string{
		done[0]: append(before[done[0]], e2e.OldTalos), done[1]: before[done[1]], third: before[third],
		s.NodesOf(elder, "general")[0]: before[s.NodesOf(elder, "general")[0]],
	}, 0)
	power(s, third, stack.PowerOn)
	untilWhole(s, planes)
	before[third] = append(before[third], ancientTalos) // by hand
	s.Ichor(e2e.OK, nil, "resume", elder)
	approveAll(s, elder)
	if _, err := s.EndUpgrade(run); err != nil {
		s.T.Fatal(err)
	}
	s.WantVersions(elder, e2e.OldTalos, ancientKubernetes)
	s.WantBoots(elder, before, 1)
	wantQuorum(s)
}

// approveAll approves every step until the run ends.
func approveAll(s *e2e.System, name string) {
	s.T.Helper()
	s.UntilResuming(name, "etcd", func(st api.UpgradeStatus) bool {
		if st.Asks != "" {
			s.Ichor(e2e.OK, nil, "approve", name)
		}
		return false
	})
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

// power turns a machine off or on in the cloud's panel.
func power(s *e2e.System, node string, what stack.Action) {
	s.T.Helper()
	s.ByHand(elder, node, what)
	want := map[stack.Action]string{stack.PowerOff: "stopped", stack.PowerOn: "running"}[what]
	s.Until(node+" is "+want, func() bool { return s.MachinesOf(elder)[node].State == want })
}

// untilWhole waits until every control plane's etcd answers for itself, with a
// leader.
func untilWhole(s *e2e.System, planes []string) {
	s.T.Helper()
	s.Until("etcd is whole", func() bool {
		for _, n := range planes {
			r, err := s.Stack.Tool(s.T.Context(), []string{"TALOSCONFIG=" + s.Talosconfig(elder)}, "talosctl", "etcd", "status", "--nodes", s.Address(elder, n),
				"--endpoints", s.Address(elder, n))
			if err != nil || r.Code != 0 {
				return false
			}
		}
		return true
	})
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
