package worker

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/talosact"
	"github.com/ichor-project/ichor/activities/versionact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/talos"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/devcloud/guest"
	"github.com/ichor-project/ichor/worker/adapter"
)

// patched returns the stage with a patch for all nodes.
func (f *fleet) patched(patch string) *wire.PinnedStage {
	f.t.Helper()
	rec, _, err := f.kept.Record(f.t.Context(), f.ref.Name)
	if err != nil {
		f.t.Fatal(err)
	}
	ref, sum, err := f.kept.(adapter.Store).PutBody(f.t.Context(), f.ref.Name, secrets.NewValue([]byte(patch)))
	if err != nil {
		f.t.Fatal(err)
	}
	rec.Spec.Talos.Patches = []cluster.Source{{Ref: ref, SHA256: sum}}
	return &wire.PinnedStage{Spec: rec.Spec, Pinned: rec.Pinned}
}

// trials keeps the configs that nodes are given to try, and lets no trial end by itself.
type trials struct {
	talos.Machines
	tried []string
}

func (m *trials) Try(ctx context.Context, bundle secrets.Value, address string, config secrets.Value, _ time.Duration) error {
	m.tried = append(m.tried, string(config.Reveal()))
	return m.Machines.Try(ctx, bundle, address, config, 1000*time.Hour)
}

// Talos takes other arguments of etcd at once, and uses them after a reboot. The node differs from its config until then, so
// that a run which starts anew still reboots it. A rule of the firewall in the same change is tried alone.
func TestConfigThatNeedsARebootOnAnEmulatedNode(t *testing.T) {
	f, m := newFleet(t, 1), &trials{}
	f.talos.Machines = m
	stage := f.patched("cluster: {etcd: {extraArgs: {quota-backend-bytes: '8589934592'}}}\n---\napiVersion: v1alpha1\nkind: NetworkRuleConfig\n" +
		"name: metrics\nportSelector: {ports: [9100], protocol: tcp}\ningress: [{subnet: 10.11.0.0/24}]\n")
	apply := func(undrained bool) (talosact.ApplyConfigResult, live.NodeFacts) {
		out := ok(t, f.talos.ApplyMachineConfig, talosact.ApplyConfigInput{NodeWorkInput: f.work(0), Stage: stage, Undrained: undrained})
		facts, err := talos.Machines{}.Facts(t.Context(), f.bundle(), f.targets[0].Node.Address)
		if err != nil {
			t.Fatal(err)
		}
		return out, facts
	}
	var out talosact.ApplyConfigResult
	var has live.NodeFacts
	for range 2 { // the second time it takes back what was staged
		if out, has = apply(true); !out.NeedsReboot || out.Staged || has.ConfigSHA256 == out.SHA256 || has.NextConfigSHA256 != "" {
			t.Errorf("before the drain: %+v, %+v", out, has)
		}
		if out, has = apply(false); !out.Staged || has.ConfigSHA256 == out.SHA256 || has.NextConfigSHA256 != out.SHA256 {
			t.Errorf("after the drain: %+v, %+v", out, has)
		}
	}
	if len(m.tried) != 1 || !strings.Contains(m.tried[0], "name: metrics") || strings.Contains(m.tried[0], "quota-backend-bytes") {
		t.Errorf("the firewall was not tried alone, once: %d trials", len(m.tried))
	}
	ok(t, none(f.talos.RebootNode), talosact.RebootInput{NodeWorkInput: f.work(0), BootID: out.BootID})
	ok(t, f.talos.WaitBooted, talosact.WaitBootedInput{NodeWorkInput: f.work(0), BootID: out.BootID})
	if out, has = apply(true); out.NeedsReboot || out.Changed || has.ConfigSHA256 != out.SHA256 {
		t.Errorf("after the reboot: %+v, %+v", out, has)
	}
}

// An older release has recorded a patch that encrypts a volume. One node got it later, one never, and one was created with it.
func TestConfigHasToFitTheVolumesOfANode(t *testing.T) {
	const patch = "apiVersion: v1alpha1\nkind: VolumeConfig\nname: EPHEMERAL\nencryption: {provider: luks2, keys: [{slot: 0, nodeID: {}}]}\n"
	f := newFleet(t, 1)
	rec, _, err := f.kept.Record(t.Context(), f.ref.Name)
	if err != nil {
		t.Fatal(err)
	}
	base, err := f.kept.Object(t.Context(), rec.Ref, rec.Pinned.BaseConfig[0].Ref)
	if err != nil {
		t.Fatal(err)
	}
	encrypting := func(name string) secrets.Value {
		config, _, err := adapter.Configs{}.UserData(activities.UserDataRequest{
			Record: rec, Bundle: f.bundle(), Base: base, Role: cluster.RoleControlPlane, Group: cluster.ControlPlaneGroup, Machine: name,
			Bodies: []cluster.Patch{{Body: []byte(patch)}},
		})
		if err != nil {
			t.Fatal(err)
		}
		return config
	}
	keeps := func(node int, stage *wire.PinnedStage) {
		t.Helper()
		before := f.observe(node, stage)
		out := ok(t, f.talos.ApplyMachineConfig, talosact.ApplyConfigInput{NodeWorkInput: f.work(node), Stage: stage})
		if len(before.Lacks) == 0 || before.WantSHA256 != before.ConfigSHA256 || out.Changed || out.SHA256 != before.ConfigSHA256 {
			t.Errorf("node %d: %+v, %+v", node, before, out)
		}
	}
	keeps(0, f.patched(patch))

	first := f.targets[0].Node
	if err := (talos.Machines{}).Apply(t.Context(), f.bundle(), first.Address, encrypting(first.Name), false); err != nil {
		t.Fatal(err)
	}
	if out := ok(t, f.talos.ApplyMachineConfig, talosact.ApplyConfigInput{NodeWorkInput: f.work(0)}); !out.Changed {
		t.Errorf("the node that got it later does not go back: %+v", out)
	}

	born := f.targets[0]
	born.Node.MachineID, born.Node.Name = "c2", cluster.MachineName(f.ref.Name, cluster.ControlPlaneGroup, "c2")
	s := f.lab.Server(born.Node.Name, encrypting(born.Node.Name).Reveal(), func(s *guest.Server) { s.Image.TalosVersion = rec.Pinned.TalosVersion })
	born.Node.Address = s.Loopback.String()
	f.nodes, f.targets = append(f.nodes, f.lab.Boot(s)), append(f.targets, born)
	f.bootstrapped(1)
	keeps(1, nil)
}

// asWritten accepts every spec.
type asWritten struct{}

func (asWritten) Check(_ context.Context, c cluster.Cluster) (cluster.Cluster, string, error) {
	return c, c.Digest(), nil
}

func (asWritten) Rules(context.Context) (plan.VersionRules, error) { return plan.VersionRules{}, nil }

// cloudWith is an account with one control plane.
type cloudWith struct {
	oneCloud
	node cluster.NodeAddress
}

func (c cloudWith) Open(context.Context, cluster.Cloud) (cloud.Provider, string, error) {
	return c, "acc", nil
}

func (cloudWith) Flavors(context.Context) ([]cloud.Flavor, error) {
	return []cloud.Flavor{{Name: "small"}}, nil
}

func (c cloudWith) ListMachines(context.Context, cloud.Owner) ([]cloud.Machine, error) {
	ref := cloud.MachineRef{ID: c.node.MachineID, Owner: cloud.Owner{Group: cluster.ControlPlaneGroup}}
	return []cloud.Machine{{Ref: ref, Name: c.node.Name, Public: c.node.Address}}, nil
}

// If an older release has recorded such a patch, the cluster may keep it, or go back to what its node runs.
func TestWorkerRefusesAPatchOfWhatIsFixed(t *testing.T) {
	f := newFleet(t, 1)
	f.changes.Checker, f.changes.Releases, f.changes.Clouds = asWritten{}, asWritten{}, cloudWith{node: f.targets[0].Node}
	spec := f.patched("cluster:\n  network:\n    serviceSubnets: [10.51.0.0/16]\n").Spec
	_, err := act(t, f.changes.ResolveUpgrade, versionact.ResolveUpgradeInput{Name: f.ref.Name, Change: wire.UpgradeChange{Spec: &spec}})
	if !fault.Is(err, fault.Invalid) || !strings.Contains(err.Error(), "spec.talos.patches[0]: its line 3 changes cluster.network.serviceSubnets") {
		t.Error(err)
	}
	rec, rev, err := f.kept.Record(t.Context(), f.ref.Name)
	if err != nil {
		t.Fatal(err)
	}
	former := rec.Spec
	rec.Spec = spec
	if _, err := f.kept.PutRecord(t.Context(), rec, rev); err != nil {
		t.Fatal(err)
	}
	for _, want := range []*cluster.Spec{&spec, &former} {
		ok(t, f.changes.ResolveUpgrade, versionact.ResolveUpgradeInput{Name: f.ref.Name, Change: wire.UpgradeChange{Spec: want}})
	}
}
