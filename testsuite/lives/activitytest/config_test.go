package activitytest

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/talosact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// Patches that a node takes at once, and only with a reboot.
const (
	sysctl      = "machine: {sysctls: {vm.max_map_count: '262145'}}"
	environment = "machine: {env: {EDITION: two}}"
	unfit       = "machine: {noSuchField: true}"
)

var newerAPIServer, newerKubelet = cluster.Components{APIServer: "v1.36.3"}, cluster.Components{Kubelet: "v1.35.3"}

func (c *scene) observe(nodes ...wire.UpgradeTarget) talosact.ObserveNodesResult {
	c.T.Helper()
	return act(c, c.ObserveNodes, talosact.ObserveNodesInput{Ref: ref, Nodes: nodes})
}

func (c *scene) applyConfig(t wire.UpgradeTarget, want ...outcome) talosact.ApplyConfigResult {
	c.T.Helper()
	return act(c, c.ApplyMachineConfig, talosact.ApplyConfigInput{NodeWorkInput: on(t)}, want...)
}

func TestApplyMachineConfig(t *testing.T) {
	small.test(t, func(c *scene) {
		differs := func() bool { n := c.observe(w1).Nodes[0]; return n.ConfigSHA256 != n.WantSHA256 }
		c.patch(sysctl)
		out := c.applyConfig(w1)
		c.want(out.Changed && !out.Staged && out.SHA256 == c.observe(w1).Nodes[0].ConfigSHA256 && strings.Contains(c.machine(w1).Config, "262145"), out)
		c.want(!c.applyConfig(w1).Changed && c.sent("Apply") == 1, c.asked("Apply"))

		c.patch(environment)
		for range 2 { // as long as it has not booted, staging it again is the same
			out, m := c.applyConfig(w1), c.machine(w1)
			c.want(out.Changed && out.Staged && out.BootID == "a-boot-1" && !strings.Contains(m.Config, "EDITION") &&
				strings.Contains(m.NextConfig, "EDITION"), out)
		}

		// The change is cancelled before the reboot, and taken back. The node differs until the staged config is gone.
		c.patch(sysctl)
		c.want(differs(), "the staged config is not noticed")
		out = c.applyConfig(w1)
		c.want(out.Changed && !out.Staged && !differs() && !strings.Contains(c.machine(w1).NextConfig, "EDITION"), out)

		c.patch(environment)
		c.applyConfig(w1)
		rebooted(c)
		out = c.applyConfig(w1)
		c.want(!out.Changed && !out.Staged, out)
	})
}

// Talos may ask for a reboot where the worker expects none.
func TestConfigIsStagedWhenTalosAsksForIt(t *testing.T) {
	small.test(t, func(c *scene) {
		c.patch(sysctl)
		c.answer("Apply", &fault.Error{Kind: fault.Invalid, Code: activities.NeedsReboot})
		c.want(c.applyConfig(w1).Staged && c.happened(world.Staged) == 1 && c.happened(world.Applied) == 0, c.Events())
	})
}

// A newer component stays with every config, also with that of an attempt that comes late. A rotation of secrets keeps older ones, too.
func TestApplyMachineConfigKeepsVersions(t *testing.T) {
	small.test(t, func(c *scene) {
		first := act(c, c.ApplyMachineConfig, talosact.ApplyConfigInput{NodeWorkInput: on(cp1), Components: newerAPIServer})
		for _, asked := range []cluster.Components{{}, {APIServer: "v1.35.3"}} {
			equal(c, first.SHA256, act(c, c.ApplyMachineConfig, talosact.ApplyConfigInput{NodeWorkInput: on(cp1), Components: asked}).SHA256)
		}
		act(c, c.CommitLeg, c.commit(c.stage(talosVersion, "v1.36.3")))
		c.patch(sysctl)
		out := act(c, c.ApplyMachineConfig, talosact.ApplyConfigInput{NodeWorkInput: on(cp1), KeepVersions: true})
		time.Sleep(time.Minute)
		m := c.machine(cp1)
		equal(c, []string{"v1.36.3", kubernetesVersion}, []string{m.APIServer, m.Kubelet})
		c.want(out.Changed, out)
	})
}

// A firewall that may block the worker is tried first, and kept when the worker can connect again.
func TestApplyMachineConfigProvesThatTheWorkerGetsIn(t *testing.T) {
	admit := func(c *scene, admins string) {
		spec := c.Record().Spec
		spec.Network.AdminCIDRs = []string{admins}
		act(c, c.CommitLeg, c.commit(act(c, c.FreezeLeg, c.pinTo(spec, talosVersion, kubernetesVersion))))
		c.limit = 15 * time.Minute
	}
	small.run(t, "it does", func(c *scene) {
		admit(c, "127.0.0.0/16")
		c.want(c.applyConfig(w1).Changed && c.sent("Try") == 1 && strings.Contains(c.machine(w1).NextConfig, "127.0.0.0/16"), c.asked(""))
		before := c.sent("Apply") // an attempt that was killed in between may have left the config on trial
		c.want(!c.applyConfig(w1).Changed && c.sent("Try") == 1 && c.sent("Apply") == before+1, c.asked(""))
	})
	small.run(t, "it does not", func(c *scene) {
		admit(c, "203.0.113.0/24")
		c.patch(environment)
		c.applyConfig(w1, unsafe("spec.network.adminCIDRs", "rolled them back"))
		equal(c, 0, c.sent("Apply"))
	})
}

func tainted(taints ...cluster.Taint) change {
	return record(func(r *cluster.Record) { r.Spec.NodeGroups[0].Taints = taints })
}

// Kubelets set taints only when they register, so changes for existing nodes are made through the API. Those of patches are not set again.
func TestApplyMachineConfigChangesTaints(t *testing.T) {
	taint := cluster.Taint{Key: "db", Effect: "NoSchedule"}
	const startup = "machine: {kubelet: {extraConfig: {registerWithTaints: [{key: agent-not-ready, effect: NoExecute}]}}}"
	small.test(t, func(c *scene) {
		step := func(t wire.UpgradeTarget, set change, calls int, want ...cluster.Taint) {
			c.T.Helper()
			before := c.sent("SetTaints")
			set(c)
			c.want(c.applyConfig(t).Changed && c.sent("SetTaints")-before == calls, c.asked("SetTaints"))
			equal(c, want, c.NodeObjects(ref.Name)[w1.Node.Name].Taints)
		}
		step(w1, func(c *scene) { c.patch(startup) }, 0)
		step(cp1, asIs, 0)
		step(w1, both(func(c *scene) { c.patch(sysctl) }, tainted(taint)), 1, taint)
		step(cp1, asIs, 0, taint)
		step(w1, func(c *scene) { c.patch("machine: {nodeLabels: {a: b}}") }, 0, taint)
		step(w1, tainted(), 1)
		step(w1, both(tainted(taint), fails("SetTaints", fault.NotFound)), 1)
	})
}

func TestApplyMachineConfigIsLostOrRefused(t *testing.T) {
	for name, tc := range map[string]struct {
		set  change
		want outcome
	}{
		"a lost answer":         {func(c *scene) { c.lose("Apply", fault.Ambiguous) }, ok},
		"away after the effect": {func(c *scene) { c.lose("Apply", fault.Unavailable) }, ok},
		"refused":               {fails("Apply", fault.Invalid), invalid("it fails")},
		"it has lost its state": {facts(maintenance), unsafe("maintenance mode", "replaced")},
		"a bad patch":           {func(c *scene) { c.patch(unfit) }, invalid("spec.talos.patches[0]")},
	} {
		small.run(t, name, func(c *scene) {
			c.patch(sysctl)
			tc.set(c)
			out := c.applyConfig(w1, tc.want)
			c.want(!tc.want.succeeds() || out.Changed && c.sent("Apply") == 1, out, c.asked("Apply"))
		})
	}
}

func TestApplyMachineConfigAtEveryMoment(t *testing.T) {
	gpu := cluster.Taint{Key: "gpu", Effect: "NoSchedule"}
	small.everyMoment(t, moments{
		tainted(gpu),
		func(ctx context.Context, c *scene) error {
			return with(ctx, c.ApplyMachineConfig, talosact.ApplyConfigInput{NodeWorkInput: on(w1)})
		},
		func(c *scene) {
			equal(c, []cluster.Taint{gpu}, c.NodeObjects(ref.Name)[w1.Node.Name].Taints)
			n := act(c, c.ObserveNodes, talosact.ObserveNodesInput{Ref: ref, Nodes: workers[:1]}).Nodes[0]
			c.want(n.ConfigSHA256 == n.WantSHA256 && strings.Contains(c.machine(w1).Config, "gpu"), n)
		},
	})
}

// The record knows a new API server before a control plane gets it, and until it pins that version.
func TestRecordIsAheadOfControlPlanes(t *testing.T) {
	small.test(t, func(c *scene) {
		stage := c.stage(talosVersion, "v1.36.3")
		c.Intercept(func(_ context.Context, call world.Call) error {
			c.want(call.Method != "Apply" || c.Record().VersionsAhead == newerAPIServer, c.Record().VersionsAhead)
			return nil
		})
		versions := upgradeplan.ComponentVersions(c.observe(cp1).Nodes[0], upgradeplan.ComponentAPIServer, "v1.36.3")
		act(c, c.ApplyMachineConfig, talosact.ApplyConfigInput{NodeWorkInput: on(cp1), Stage: &stage, Components: versions})
		equal(c, 1, c.sent("Apply"))
		equal(c, newerAPIServer,
			act(c, c.UpdateRecord, activities.RecordChange{Ref: ref, VersionsAhead: cluster.Components{APIServer: "v1.36.1"}}).VersionsAhead)
		equal(c, cluster.Components{}, act(c, c.CommitLeg, c.commit(stage)).VersionsAhead)
	})
}

// The record forgets a version only if no config with it can have arrived.
func TestRefusedConfigIsNotAhead(t *testing.T) {
	for name, tc := range map[string]struct {
		set          change
		stays, since bool
	}{
		"refused":                {asIs, false, false},
		"after a lost answer":    {func(c *scene) { c.answer("Apply", failure(fault.Ambiguous)) }, true, true},
		"after an attempt":       {record(func(r *cluster.Record) { activities.AddPlannedAhead(r, newerAPIServer, time.Unix(1, 0)) }), true, true},
		"by a node that runs it": {facts(func(f *live.NodeFacts) { f.APIServer = "registry.k8s.io/kube-apiserver:v1.36.3" }), true, false},
	} {
		small.run(t, name, func(c *scene) {
			both(tc.set, fails("Apply", fault.Invalid))(c)
			act(c, c.ApplyMachineConfig, talosact.ApplyConfigInput{NodeWorkInput: on(cp1), Components: newerAPIServer}, invalid())
			rec := c.Record()
			c.want((rec.VersionsAhead == newerAPIServer) == tc.stays && rec.AheadSince.IsZero() != tc.since, rec.VersionsAhead, rec.AheadSince)
		})
	}
}
