package worker

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"go.temporal.io/sdk/testsuite"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/backup"
	"github.com/ichor-project/ichor/activities/etcdact"
	"github.com/ichor-project/ichor/activities/talosact"
	"github.com/ichor-project/ichor/activities/versionact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/etcd"
	"github.com/ichor-project/ichor/internal/clients/talos"
	"github.com/ichor-project/ichor/internal/clients/talos/imagefactory"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/testsuite/devcloud/guest"
	"github.com/ichor-project/ichor/testsuite/devcloud/talosnode"
	"github.com/ichor-project/ichor/testsuite/devcloud/talosnode/nodetest"
	"github.com/ichor-project/ichor/worker/adapter"
)

// readyKube is a Kubernetes API in which every node is Ready.
type readyKube struct {
	activities.KubeAPI
}

func (readyKube) Open(context.Context, cluster.Record, secrets.Value, string) (activities.KubeAPI, error) {
	return readyKube{}, nil
}

func (readyKube) OpenKubeconfig(context.Context, secrets.Value) (activities.KubeAPI, error) {
	return readyKube{}, nil
}

func (readyKube) Nodes(context.Context) ([]live.KubeNode, error) { return nil, nil }

func (readyKube) GetNode(_ context.Context, name string) (live.KubeNode, error) {
	return live.KubeNode{Name: name, Ready: true}, nil
}

// oneCloud is an account whose image format is all that the test uses.
type oneCloud struct{ cloud.Provider }

func (oneCloud) Open(context.Context, cluster.Cloud) (cloud.Provider, string, error) {
	return oneCloud{}, "acc", nil
}

// ListMachines lists the machines of nodes that do not answer; they are off.
func (oneCloud) ListMachines(context.Context, cloud.Owner) ([]cloud.Machine, error) {
	var out []cloud.Machine
	for _, id := range []string{"c1", "c2", "c3"} {
		out = append(out, cloud.Machine{Ref: cloud.MachineRef{ID: id}, State: cloud.MachineStopped})
	}
	return out, nil
}

// Flavors is empty: the test needs none.
func (oneCloud) Flavors(context.Context) ([]cloud.Flavor, error) { return nil, nil }

func (oneCloud) Capabilities() cloud.Capabilities {
	return cloud.Capabilities{TalosPlatform: "openstack"}
}

// twoSchematics is an Image Factory that builds everything.
type twoSchematics struct{}

const (
	plainSchematic = "376567988ad370138ad8b2698212367b8edcb69b5fd68c80be1f2ec7d603b4ba"
	otherSchematic = "ce4c980550dd2ab1b17bbf2b08801c7eb59418eafe8f279833297925d67c7515"
)

func (twoSchematics) Pin(_ context.Context, spec cluster.Spec, _ cluster.Talos, _ string, _ cloud.Capabilities) (cluster.Pinned, error) {
	id := spec.Talos.Schematic
	if id == "" {
		id = plainSchematic
	}
	return cluster.Pinned{
		Contract: "v1.13", TalosVersion: spec.Talos.Version, KubernetesVersion: spec.Kubernetes.Version, Schematic: id,
		Image: imagefactory.ImageName(id, spec.Talos.Version, "openstack", "amd64"), InstallerImage: "factory.talos.dev/openstack-installer/" + id + ":" +
			spec.Talos.Version,
	}, nil
}

func (twoSchematics) CheckInstaller(context.Context, string) error { return nil }
func (twoSchematics) BuildImage(context.Context, string) error     { return nil }

func (twoSchematics) ExtensionLabels(context.Context, string, []string) ([]cluster.Tag, error) {
	return nil, nil
}

// fleet is a cluster of emulated control planes, and the worker's own adapters.
type fleet struct {
	t         *testing.T
	lab       *nodetest.Cloud
	kept      activities.Store
	talos     *talosact.Talos
	etcd      *etcdact.Etcd
	records   *activities.Records
	changes   *versionact.Versions
	snapshots *backup.Snapshots
	restores  *backup.Restores
	ref       cluster.Ref
	targets   []wire.UpgradeTarget
	nodes     []*talosnode.Node
}

// newFleet boots control planes of Talos v1.13.5 from a record in a real store.
func newFleet(t *testing.T, count int) *fleet {
	t.Helper()
	kept := keptStore(t)
	timing := wire.Timing{Poll: 50 * time.Millisecond}
	f := &fleet{t: t, lab: nodetest.New(t), ref: cluster.Ref{Name: "demo", UID: "u1"}}
	machines, configs := talos.Machines{}, adapter.Configs{}
	kube := &activities.KubeClients{Store: kept, Kube: readyKube{}}
	f.kept = kept
	f.talos = &talosact.Talos{Store: kept, Machines: machines, Configs: configs, Kube: kube, Clouds: oneCloud{}, Timing: timing}
	f.etcd = &etcdact.Etcd{Store: kept, Machines: machines, Kube: kube, Clouds: oneCloud{}, Timing: timing, Now: time.Now}
	f.snapshots = &backup.Snapshots{Store: kept, Machines: machines}
	f.restores = &backup.Restores{Store: kept, Files: etcd.Files{}, Machines: machines, Etcd: f.etcd, Timing: timing, Now: time.Now}
	f.records = &activities.Records{Store: kept, Configs: configs, Now: time.Now}
	f.changes = &versionact.Versions{Store: kept, Configs: configs, Factory: twoSchematics{}, Machines: machines, Clouds: oneCloud{}, Timing: timing}
	spec := cluster.Cluster{Spec: cluster.Spec{
		Cloud: cluster.Cloud{Provider: "dev", Zone: "z"}, Talos: cluster.Talos{Version: "v1.13.5"}, Kubernetes: cluster.Kubernetes{Version: "v1.35.2"},
		Network:      cluster.Network{CIDR: "10.11.0.0/24", AdminCIDRs: []string{"127.0.0.0/8"}},
		ControlPlane: cluster.ControlPlane{Replicas: count, Flavor: "small"},
	}}.Normalise().Spec
	pinned, err := twoSchematics{}.Pin(t.Context(), spec, spec.Talos, "", cloud.Capabilities{})
	if err != nil {
		t.Fatal(err)
	}
	pinned.Bundle = ok(t, f.records.EnsureSecrets, activities.EnsureSecretsInput{Ref: f.ref, Contract: "v1.13"}).Bundle
	rec := cluster.Record{
		Ref: f.ref, Phase: cluster.PhaseReady, Spec: spec, SpecDigest: "first", Pinned: pinned, Endpoint: "https://127.0.0.1:6443",
		BootstrapMachine: "c1",
	}
	if _, err := kept.PutRecord(t.Context(), rec, 0); err != nil {
		t.Fatal(err)
	}
	pinned.BaseConfig = ok(t, f.records.EnsureBaseConfigs, activities.EnsureBaseConfigsInput{Ref: f.ref}).BaseConfig
	ok(t, f.records.UpdateRecord, activities.RecordChange{Ref: f.ref, Pinned: &pinned})
	for range count {
		f.boot()
	}
	if err := (talos.Machines{}).Bootstrap(t.Context(), f.bundle(), f.bootstrapped(0).Node.Address); err != nil {
		t.Fatal(err)
	}
	ok(t, f.etcd.WaitEtcdGate, etcdact.EtcdGateInput{Ref: f.ref, Nodes: f.targets})
	return f
}

func (f *fleet) bundle() secrets.Value {
	f.t.Helper()
	v, err := f.kept.Object(f.t.Context(), f.ref, store.BundleKey(f.ref))
	if err != nil {
		f.t.Fatal(err)
	}
	return v
}

// boot adds a control plane with the config that the record renders.
func (f *fleet) boot() wire.UpgradeTarget {
	f.t.Helper()
	ctx, id := f.t.Context(), fmt.Sprint("c", len(f.targets)+1)
	rec, _, err := f.kept.Record(ctx, f.ref.Name)
	if err != nil {
		f.t.Fatal(err)
	}
	base, err := f.kept.Object(ctx, rec.Ref, rec.Pinned.BaseConfig[0].Ref)
	if err != nil {
		f.t.Fatal(err)
	}
	name := cluster.MachineName(f.ref.Name, cluster.ControlPlaneGroup, id)
	data, _, err := adapter.Configs{}.UserData(activities.UserDataRequest{
		Record: rec, Bundle: f.bundle(), Base: base, Role: cluster.RoleControlPlane, Group: cluster.ControlPlaneGroup, Machine: name, Gzip: true,
	})
	if err != nil {
		f.t.Fatal(err)
	}
	s := f.lab.Server(name, data.Reveal(), func(s *guest.Server) { s.Image.TalosVersion = rec.Pinned.TalosVersion })
	target := wire.UpgradeTarget{Role: cluster.RoleControlPlane, Group: cluster.ControlPlaneGroup, Node: cluster.NodeAddress{
		MachineID: id, Name: name, Address: s.Loopback.String(),
	}}
	f.nodes, f.targets = append(f.nodes, f.lab.Boot(s)), append(f.targets, target)
	return target
}

// bootstrapped waits until a node's machine API answers.
func (f *fleet) bootstrapped(i int) wire.UpgradeTarget {
	f.t.Helper()
	ok(f.t, f.talos.WaitMachineAPI, activities.WaitMachineAPIInput{Ref: f.ref, Group: "cp", Role: cluster.RoleControlPlane, Node: f.targets[i].Node})
	return f.targets[i]
}

func (f *fleet) work(i int) activities.NodeWorkInput {
	return activities.NodeWorkInput{Ref: f.ref, Target: f.targets[i], Holder: "test"}
}

func (f *fleet) observe(i int, stage *wire.PinnedStage) upgradeplan.UpgradeNode {
	f.t.Helper()
	return ok(f.t, f.talos.ObserveNodes, talosact.ObserveNodesInput{Ref: f.ref, Nodes: f.targets[i : i+1], Stage: stage}).Nodes[0]
}

func (f *fleet) pin(to plan.Versions) *wire.PinnedStage {
	f.t.Helper()
	rec, _, err := f.kept.Record(f.t.Context(), f.ref.Name)
	if err != nil {
		f.t.Fatal(err)
	}
	stage := ok(f.t, f.changes.FreezeLeg, versionact.PinStageInput{Ref: f.ref, Spec: rec.Spec, To: to})
	return &stage
}

// ok runs an activity that must succeed.
func ok[In, Out any](t *testing.T, f func(context.Context, In) (Out, error), in In) Out {
	t.Helper()
	out, err := act(t, f, in)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// act executes an activity as a worker does. Its limit only ends a hang.
func act[In, Out any](t *testing.T, f func(context.Context, In) (Out, error), in In) (Out, error) {
	t.Helper()
	var s testsuite.WorkflowTestSuite
	env := s.NewTestActivityEnvironment()
	var out Out
	var failed error
	once := func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, 5*time.Minute)
		defer cancel()
		out, failed = f(ctx, in)
		return nil
	}
	env.RegisterActivity(once)
	if _, err := env.ExecuteActivity(once); err != nil {
		t.Fatal(err)
	}
	return out, failed
}

func none[In any](f func(context.Context, In) error) func(context.Context, In) (struct{}, error) {
	return func(ctx context.Context, in In) (struct{}, error) { return struct{}{}, f(ctx, in) }
}

// TestUpgradeOfEmulatedNodes upgrades Talos and Kubernetes of nodes with the worker's own adapters,
// through lost answers, a rollback by the boot loader and repeated attempts.
func TestUpgradeOfEmulatedNodes(t *testing.T) {
	f := newFleet(t, 1)
	seen := f.observe(0, nil)
	if seen.Problem != "" || seen.ConfigSHA256 != seen.WantSHA256 || seen.Kubelet != "v1.35.2" || seen.APIServer != "v1.35.2" || !seen.Leader {
		t.Fatalf("a fresh node is seen as %+v", seen)
	}

	to := plan.Versions{Talos: "v1.14.1", Schematic: otherSchematic, Kubernetes: "v1.35.2"}
	stage := f.pin(to)
	ok(t, none(f.talos.PullImage), talosact.PullImageInput{NodeWorkInput: f.work(0), Image: stage.Pinned.InstallerImage, Space: live.SystemImage})
	ok(t, none(f.talos.PullComponentImages), talosact.PullComponentsInput{NodeWorkInput: f.work(0), Stage: *stage})
	install := func() {
		t.Helper()
		f.nodes[0].Inject(talosnode.Faults{BreakInstallStream: true})
		for range 2 {
			ok(t, f.talos.InstallTalos, talosact.InstallInput{NodeWorkInput: f.work(0), Image: stage.Pinned.InstallerImage})
		}
		if next, other := f.nodes[0].Systems(); next != "v1.14.1" || other != "v1.13.5" {
			t.Errorf("the disk has %s and %s", next, other)
		}
	}
	reboot := func(bootID string) {
		t.Helper()
		for range 2 { // a second attempt finds it done
			ok(t, none(f.talos.RebootNode), talosact.RebootInput{NodeWorkInput: f.work(0), BootID: bootID})
		}
	}
	refused := func(image, words string) {
		t.Helper()
		_, err := act(t, f.talos.InstallTalos, talosact.InstallInput{NodeWorkInput: f.work(0), Image: image})
		if !fault.Is(err, fault.Unsafe) || !strings.Contains(err.Error(), words) {
			t.Errorf("got %v, want Unsafe with %q", err, words)
		}
	}
	f.nodes[0].Inject(talosnode.Faults{DiskFull: true})
	refused(stage.Pinned.InstallerImage, "no space left on device; check the node's free space")
	install()
	// A run of an older Ichor would boot what it finds.
	refused("factory.talos.dev/openstack-installer/x:v1.14.0", "it has installed v1.14.1 but not booted it")
	f.nodes[0].Inject(talosnode.Faults{BootOldSlot: true})
	reboot(seen.BootID)
	_, err := act(t, f.talos.WaitBooted, talosact.WaitBootedInput{NodeWorkInput: f.work(0), BootID: seen.BootID, Want: to})
	if !fault.Is(err, fault.Unsafe) || !strings.Contains(err.Error(), "booted the old slot: runs v1.13.5") {
		t.Fatalf("a silent rollback ends with %v", err)
	}
	fell := f.observe(0, nil)
	install()
	reboot(fell.BootID)
	up := ok(t, f.talos.WaitBooted, talosact.WaitBootedInput{NodeWorkInput: f.work(0), BootID: fell.BootID, Want: to, Stable: 200 * time.Millisecond})
	if up.Talos != "v1.14.1" || up.Schematic != otherSchematic || !up.NodeReady {
		t.Errorf("it came up as %+v", up)
	}
	ok(t, f.records.CommitLeg, activities.CommitStageInput{Ref: f.ref, From: "first", Spec: stage.Spec, SpecDigest: stage.SpecDigest, Pinned: stage.Pinned})

	next := f.pin(plan.Versions{Talos: "v1.14.1", Schematic: otherSchematic, Kubernetes: "v1.36.1"})
	half := cluster.Components{ControllerManager: "v1.35.2", Scheduler: "v1.35.2", Kubelet: "v1.35.2"}
	got := ok(t, f.talos.ApplyMachineConfig, talosact.ApplyConfigInput{NodeWorkInput: f.work(0), Stage: next, Components: half})
	if !got.Changed || got.Staged {
		t.Errorf("a new API server: %+v", got)
	}
	if n := f.observe(0, next); n.APIServer != "v1.36.1" || n.Kubelet != "v1.35.2" || n.ConfigSHA256 != got.SHA256 || n.ConfigSHA256 == n.WantSHA256 {
		t.Errorf("half-way it is %+v", n)
	}
	for i := range 2 {
		got = ok(t, f.talos.ApplyMachineConfig, talosact.ApplyConfigInput{NodeWorkInput: f.work(0), Stage: next})
		if got.Changed != (i == 0) {
			t.Errorf("attempt %d: %+v", i, got)
		}
	}
	if n := f.observe(0, next); n.Kubelet != "v1.36.1" || n.Scheduler != "v1.36.1" || n.ConfigSHA256 != n.WantSHA256 {
		t.Errorf("at the end it is %+v", n)
	}
}

// TestEtcdOfEmulatedNodes moves the leadership, removes a lost member, and restores etcd from a
// snapshot after all control planes are lost.
func TestEtcdOfEmulatedNodes(t *testing.T) {
	f := newFleet(t, 3)
	gate := etcdact.EtcdGateInput{Ref: f.ref, Nodes: f.targets}
	before := ok(t, f.etcd.WaitEtcdGate, gate)
	gate.Leaving = before.Leader
	ok(t, f.etcd.WaitEtcdGate, gate)
	ok(t, none(f.etcd.ForfeitLeadership), gate)
	gate.Leaving = ""
	if after := ok(t, f.etcd.WaitEtcdGate, gate); after.Leader == before.Leader {
		t.Errorf("%s leads still", after.Leader)
	}
	snapshot := ok(t, f.snapshots.SnapshotEtcd, backup.SnapshotInput{NodeWorkInput: f.work(0), Name: "before"})
	if snapshot.Bytes == 0 {
		t.Errorf("snapshot %+v", snapshot)
	}

	f.nodes[2].Destroy()
	remove := etcdact.RemoveEtcdMemberInput{Ref: f.ref, Nodes: f.targets, Name: f.targets[2].Node.Name}
	for range 2 {
		ok(t, none(f.etcd.RemoveEtcdMember), remove)
	}
	f.nodes[1].Destroy()
	remove.Nodes, remove.Name = f.targets[:2], f.targets[1].Node.Name
	if _, err := act(t, none(f.etcd.RemoveEtcdMember), remove); !fault.Is(err, fault.Unsafe) || !strings.Contains(err.Error(), "ichor restore demo") {
		t.Errorf("without quorum: %v", err)
	}
	f.nodes[0].Destroy()

	f.boot()
	f.bootstrapped(3)
	restore := backup.RestoreEtcdInput{NodeWorkInput: f.work(3), Snapshot: snapshot, Peers: f.targets[:3], Replaces: "c1"}
	for range 2 {
		ok(t, none(f.restores.RestoreEtcd), restore)
	}
	ok(t, f.etcd.WaitEtcdGate, etcdact.EtcdGateInput{Ref: f.ref, Nodes: f.targets[3:]})
	rec, _, err := f.kept.Record(t.Context(), f.ref.Name)
	if err != nil || rec.BootstrapMachine != "c4" {
		t.Errorf("the record names %s, %v", rec.BootstrapMachine, err)
	}
}
