package workflows

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"go.temporal.io/sdk/testsuite"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/addons"
	"github.com/ichor-project/ichor/activities/backup"
	"github.com/ichor-project/ichor/activities/cloudact"
	"github.com/ichor-project/ichor/activities/drift"
	"github.com/ichor-project/ichor/activities/etcdact"
	"github.com/ichor-project/ichor/activities/kubeact"
	"github.com/ichor-project/ichor/activities/manifestact"
	"github.com/ichor-project/ichor/activities/notify"
	"github.com/ichor-project/ichor/activities/sweep"
	"github.com/ichor-project/ichor/activities/talosact"
	"github.com/ichor-project/ichor/activities/temporalact"
	"github.com/ichor-project/ichor/activities/watch"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// fakeWorld is a cloud, a store and a cluster in memory, which is enough to run complete workflows with
// time skipping. It tests their decisions; devcloud tests the protocols.
type fakeWorld struct {
	// leftHolds are what a watch of nodes sees.
	leftHolds []live.LeftHold

	mu        sync.Mutex
	record    cluster.Record
	rev       int64
	objects   map[string]string
	machines  []cloud.Machine
	resources []cloud.Resource
	images    []cloud.Image
	calls     map[string]int
	creates   map[string]int
	// inject returns faults for the time before and after each create, and before other calls.
	inject func(op string, n int) (before, after error)
	// mocks replaces activities.
	mocks func(*testsuite.TestWorkflowEnvironment)
	// silent machines run, but their nodes never join.
	silent func(cloud.Machine) bool
	// broken machines are created, and then the cloud reports that they failed.
	broken func(cloud.Machine) bool
	// mute says that the Kubernetes API does not answer requests for nodes, refuses that it forbids them.
	mute, refuses bool
	// lags says that the endpoint does not reach the API servers before a manifest is applied.
	lags bool
	// deaf says which machine APIs do not answer, by address.
	deaf func(address string) bool
	// cordoned, drained and forgotten are names of nodes, in order.
	cordoned, drained, forgotten []string
	// drains are the options of drained.
	drains []cluster.DrainOptions
	// drainHeld returns the error of a drain. holdErr is that of holding a node.
	drainHeld func() error
	holdErr   error
	// nameless are the nodes of forgotten that were deleted by name only, early those whose machine still
	// existed.
	nameless, early []string
	steps           []cloud.Step
	// madeOf are the images of the created machines, asked the create requests, in order.
	madeOf []string
	asked  []cloud.MachineSpec
	// poll is the time between two reads, for tests that wait for hours.
	poll time.Duration
	// brief says that the cloud shows a created machine at once, for tests without simulated time.
	brief bool
	// hides says that searches for one machine do not find it.
	hides bool
	// sweeps is the worker's setting for sweeps.
	sweeps wire.SweepMode
	// receivers get messages, and published are the updates that are meant for them.
	receivers []cluster.Receiver
	published []plan.NoticesUpdate
	// unbacked says that the cluster is not backed up any more.
	unbacked *cluster.StoppedBackups
	// deafQueue returns why an update is not taken.
	deafQueue func() error
}

func newFakeWorld() *fakeWorld {
	return &fakeWorld{objects: map[string]string{}, calls: map[string]int{}, creates: map[string]int{}, steps: []cloud.Step{
		{Kind: "network", Key: "network", Title: "network"},
		{Kind: "subnet", Key: "subnet", Title: "subnet"},
		{Kind: "lb", Key: "lb", Title: "load balancer"},
	}}
}

// change locks the world for a change, since activities of an ended environment may still read it.
func (w *fakeWorld) change(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
}

// enter counts a call and returns its faults.
func (w *fakeWorld) enter(op string) (before, after error) {
	w.calls[op]++
	if w.inject == nil {
		return nil, nil
	}
	return w.inject(op, w.calls[op])
}

// watchNodes returns which of these nodes are not ready.
func (w *fakeWorld) watchNodes(in watch.WatchNodesInput) watch.NodesSeen {
	w.mu.Lock()
	defer w.mu.Unlock()
	out := watch.NodesSeen{Silent: w.mute, Backups: w.unbacked}
	for _, name := range in.Nodes {
		at := slices.IndexFunc(w.machines, func(m cloud.Machine) bool { return m.Name == in.Prefix+name })
		if at < 0 || w.silent != nil && w.silent(w.machines[at]) {
			out.Down = append(out.Down, name)
		}
	}
	out.Holds = w.leftHolds
	return out
}

// Store.

func (w *fakeWorld) Record(_ context.Context, name string) (cluster.Record, int64, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.rev == 0 {
		return cluster.Record{}, 0, fault.New(fault.NotFound, "read record", "no cluster %q", name)
	}
	return w.record, w.rev, nil
}

func (w *fakeWorld) PutRecord(_ context.Context, rec cluster.Record, expect int64) (int64, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if expect != w.rev {
		return 0, fault.New(fault.Conflict, "put record", "revision %d", w.rev)
	}
	w.rev++
	w.record = rec
	return w.rev, nil
}

func (w *fakeWorld) EnsureBundle(context.Context, cluster.Ref, func() (secrets.Value, error)) (string, error) {
	return "bundle", nil
}

func (w *fakeWorld) EnsureObject(_ context.Context, _ cluster.Ref, name string, _ secrets.Value) (string, string, error) {
	return name, "sum", nil
}

func (w *fakeWorld) Object(context.Context, cluster.Ref, string) (secrets.Value, error) {
	return secrets.NewValue([]byte("x")), nil
}

func (w *fakeWorld) Body(context.Context, cluster.Ref, string, string) (secrets.Value, error) {
	return secrets.NewValue([]byte("x")), nil
}

func (w *fakeWorld) Forget(context.Context, cluster.Record) error { return nil }

// Checker, Factory, MachineConfigs, Machines.

func (w *fakeWorld) Check(_ context.Context, c cluster.Cluster) (cluster.Cluster, string, error) {
	if c.Spec.ControlPlane.Replicas == 2 {
		return c, "", fault.New(fault.Invalid, "check spec", "spec.controlPlane.replicas: must be 1, 3 or 5")
	}
	return c, fmt.Sprintf("digest-%d", c.Spec.ControlPlane.Replicas), nil
}

func (w *fakeWorld) Pin(_ context.Context, s cluster.Spec, _ cluster.Talos, _ string, _ cloud.Capabilities) (cluster.Pinned, error) {
	return cluster.Pinned{Contract: "v1.13", TalosVersion: s.Talos.Version, Image: "img", KubernetesVersion: s.Kubernetes.Version}, nil
}

func (w *fakeWorld) NewBundle(string) (secrets.Value, error) {
	return secrets.NewValue([]byte("b")), nil
}

func (w *fakeWorld) Base(cluster.Record, secrets.Value, cluster.Role) (secrets.Value, error) {
	return secrets.NewValue([]byte("base")), nil
}

func (w *fakeWorld) UserData(activities.UserDataRequest) (secrets.Value, string, error) {
	return secrets.NewValue([]byte("config")), "sha", nil
}

func (w *fakeWorld) NodeSettings(secrets.Value) (plan.NodeSettings, error) {
	return plan.NodeSettings{}, nil
}

func (w *fakeWorld) Probe(_ context.Context, _ secrets.Value, address string) (live.NodeProbe, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	before, _ := w.enter("probe")
	if w.deaf != nil && w.deaf(address) {
		return live.NodeProbe{}, fault.New(fault.Unavailable, "probe", "%s does not answer", address)
	}
	return live.NodeProbe{Version: "v1.13.5", Stage: "running"}, before
}

func (w *fakeWorld) Bootstrap(_ context.Context, _ secrets.Value, address string) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	before, _ := w.enter("bootstrap")
	if before == nil {
		w.objects["etcd"] = address
	}
	return before
}

// fakeMachines is the machine API of a fakeWorld.
type fakeMachines struct {
	activities.Machines // panics where a test expects no call
	w                   *fakeWorld
}

func (m fakeMachines) Probe(ctx context.Context, bundle secrets.Value, address string) (live.NodeProbe, error) {
	return m.w.Probe(ctx, bundle, address)
}

func (m fakeMachines) Bootstrap(ctx context.Context, bundle secrets.Value, address string) error {
	return m.w.Bootstrap(ctx, bundle, address)
}

func (fakeMachines) Boot(context.Context, secrets.Value, string) (live.NodeBoot, error) {
	return live.NodeBoot{}, nil
}

func (m fakeMachines) Facts(_ context.Context, _ secrets.Value, address string) (f live.NodeFacts, _ error) {
	m.w.mu.Lock()
	defer m.w.mu.Unlock()
	for _, machine := range m.w.machines {
		if machine.Public == address || machine.Private == address {
			f.Hostname = machine.Name
		}
	}
	return f, nil
}

func (m fakeMachines) EtcdHealth(_ context.Context, _ secrets.Value, address string) (live.EtcdHealth, error) {
	m.w.mu.Lock()
	defer m.w.mu.Unlock()
	if m.w.objects["etcd"] == "" {
		return live.EtcdHealth{}, nil
	}
	h := live.EtcdHealth{Running: true, Leader: 1}
	for _, machine := range m.w.machines {
		if machine.Role == cluster.RoleControlPlane {
			h.Members = append(h.Members, live.EtcdMember{ID: uint64(len(h.Members) + 1), Name: machine.Name})
		}
		if machine.Public == address || machine.Private == address {
			h.MemberID = uint64(len(h.Members))
		}
	}
	return h, nil
}

// Kubernetes.

type fakeKube struct {
	activities.KubeAPI // panics where a test expects no call
	w                  *fakeWorld
	node               string // the control plane that is asked, empty for the endpoint
}

func (k fakeKube) Open(_ context.Context, _ cluster.Record, _ secrets.Value, node string) (activities.KubeAPI, error) {
	k.node = node
	return k, nil
}

func (k fakeKube) OpenKubeconfig(context.Context, secrets.Value) (activities.KubeAPI, error) {
	return k, nil
}

func (k fakeKube) SetProviderID(context.Context, string, string) error { return nil }

func (k fakeKube) PinnedVolumes(context.Context, []string) (map[string][]string, error) {
	return nil, nil
}

func (k fakeKube) ControllerObjects(context.Context, cluster.Controllers) (cluster.ControllerObjects, error) {
	return cluster.ControllerObjects{}, nil
}

func (k fakeKube) CordonNode(_ context.Context, n live.NodeID) (string, error) {
	k.w.change(func() { k.w.cordoned = append(k.w.cordoned, n.Name) })
	return "uid-" + n.Name, nil
}

func (k fakeKube) DrainRound(_ context.Context, d live.Drain) (live.DrainState, error) {
	k.w.change(func() { k.w.drained, k.w.drains = append(k.w.drained, d.Node.Name), append(k.w.drains, d.Options) })
	if k.w.drainHeld != nil {
		return live.DrainState{}, k.w.drainHeld()
	}
	return live.DrainState{}, nil
}

func (k fakeKube) HoldNode(_ context.Context, name, holder string, cordon bool) (err error) {
	k.w.change(func() {
		if err = k.w.holdErr; err == nil && !cordon {
			k.w.objects["holder of "+name] = holder
		}
	})
	return err
}

func (k fakeKube) ReleaseNode(_ context.Context, name, holder string) error {
	k.w.change(func() {
		if k.w.objects["holder of "+name] == holder {
			delete(k.w.objects, "holder of "+name)
		}
	})
	return nil
}

func (k fakeKube) Ready(context.Context) error {
	k.w.mu.Lock()
	defer k.w.mu.Unlock()
	before, _ := k.w.enter("ready")
	if before == nil && k.w.record.Phase == cluster.PhaseCreating && k.w.objects["etcd"] == "" {
		before = fault.New(fault.Unavailable, "ready", "etcd is not bootstrapped")
	}
	if before == nil && k.node == "" && k.w.lags && k.w.objects["applied"] == "" {
		before = fault.New(fault.Unavailable, "ready", "no member is healthy")
	}
	return before
}

func (k fakeKube) EnsureSecret(context.Context, string, string, string, secrets.Value) error {
	return nil
}

func (k fakeKube) Apply(_ context.Context, name string, _ []byte) error {
	k.w.change(func() { k.w.objects["applied"] = name })
	return nil
}

func (k fakeKube) Nodes(context.Context) ([]live.KubeNode, error) {
	k.w.mu.Lock()
	defer k.w.mu.Unlock()
	if before, _ := k.w.enter("nodes"); before != nil {
		return nil, before
	}
	if k.w.refuses {
		return nil, fault.New(fault.Unauthorized, "list nodes", "the token has expired")
	}
	if k.w.objects["etcd"] == "" || k.w.mute {
		return nil, fault.New(fault.Unavailable, "list nodes", "no API yet")
	}
	var out []live.KubeNode
	for _, m := range k.w.machines {
		if k.w.silent == nil || !k.w.silent(m) {
			out = append(out, live.KubeNode{Name: m.Name, Ready: true, ProviderID: m.ProviderID})
		}
	}
	return out, nil
}

func (fakeKube) GetNode(_ context.Context, name string) (live.KubeNode, error) {
	return live.KubeNode{Name: name, Ready: true}, nil
}

func (fakeKube) SystemPods(context.Context, string) ([]live.SystemPod, error) { return nil, nil }

func (k fakeKube) DeleteNode(_ context.Context, n live.NodeID) error {
	k.w.change(func() {
		k.w.forgotten = append(k.w.forgotten, n.Name)
		if slices.ContainsFunc(k.w.machines, func(m cloud.Machine) bool { return m.Name == n.Name }) {
			k.w.early = append(k.w.early, n.Name)
		}
		if n.UID != "uid-"+n.Name || len(n.Machines) == 0 {
			k.w.nameless = append(k.w.nameless, n.Name)
		}
	})
	return nil
}

func (w *fakeWorld) Resolve(_ context.Context, ref secrets.Ref) (secrets.Value, error) {
	if strings.Contains(string(ref), "missing") {
		return secrets.Value{}, fault.New(fault.NotFound, "resolve", "nothing there")
	}
	return secrets.NewValue([]byte("s")), nil
}

func (w *fakeWorld) EnsureSchedule(context.Context, cluster.Ref, wire.SweepSettings) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.objects["schedule"] = "on"
	return nil
}

func (w *fakeWorld) RenewSchedule(context.Context, cluster.Ref, wire.SweepSettings) error {
	return nil
}

func (w *fakeWorld) DeleteSchedule(context.Context, cluster.Ref) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.objects, "schedule")
	return nil
}

func (w *fakeWorld) Claims(context.Context, []string, []cloud.Machine) ([]string, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	before, _ := w.enter("claims")
	return strings.Fields(w.objects["claims"]), before
}

func (w *fakeWorld) Holder(_ context.Context, id string) (string, string, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.inject != nil {
		if before, _ := w.inject("holder", 1); before != nil {
			return "", "", before
		}
	}
	if !strings.HasPrefix(id, "cluster/") {
		return "", "", nil
	}
	return "run-7", api.TypeProvisionCluster, nil
}

// Publish implements notify.NoticeQueue.
func (w *fakeWorld) Publish(_ context.Context, u plan.NoticesUpdate) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.deafQueue != nil {
		if err := w.deafQueue(); err != nil {
			return err
		}
	}
	w.published = append(w.published, u)
	return nil
}

func (w *fakeWorld) activities() runbook.Activities {
	t := wire.DefaultTiming()
	t.Poll = cmp.Or(w.poll, 10*time.Millisecond)
	kube := &activities.KubeClients{Store: fakeStore{w}, Kube: fakeKube{w: w}, Secrets: w, Machines: fakeMachines{w: w}}
	etcd := &etcdact.Etcd{Store: fakeStore{w}, Machines: fakeMachines{w: w}, Timing: t}
	return runbook.Activities{
		Records:   &activities.Records{Store: fakeStore{w}, Checker: w, Configs: w, Now: time.Now},
		Cloud:     &cloudact.Cloud{Clouds: w, Store: fakeStore{w}, Configs: w, Factory: w, Timing: t, Secrets: w},
		Watch:     &watch.Watch{Clouds: w, Kube: kube, Timing: t},
		Talos:     &talosact.Talos{Store: fakeStore{w}, Machines: fakeMachines{w: w}, Timing: t},
		Etcd:      etcd,
		Kube:      &kubeact.Kube{Clients: kube, Timing: t},
		Manifests: &manifestact.Manifests{Store: fakeStore{w}, Kube: kube, Secrets: w, Timing: t},
		Addons:    &addons.Addons{Store: fakeStore{w}, Kube: kube, Secrets: w, Timing: t},
		Drift:     &drift.Drift{Store: fakeStore{w}, Clouds: w, Kube: kube, Secrets: w, Machines: fakeMachines{w: w}},
		Snapshots: &backup.Snapshots{Store: fakeStore{w}, Machines: fakeMachines{w: w}},
		Restores:  &backup.Restores{Store: fakeStore{w}, Machines: fakeMachines{w: w}, Etcd: etcd, Timing: t},
		Locks:     &temporalact.Locks{Runs: w},
		Notices:   &notify.Notices{Store: fakeStore{w}, Receivers: w.receivers, Queue: w},
		Sweeps: &sweep.Sweeps{
			Store: fakeStore{w}, Clouds: w, Schedules: w, Owners: w, Kube: kube,
			Settings: wire.SweepSettings{Mode: w.sweeps, Every: time.Hour, Age: time.Hour},
		},
	}
}

// fakeStore is the store of a fakeWorld. It is a type of its own because machines also have a Probe.
type fakeStore struct{ *fakeWorld }

// Only upgrades need the following methods; fakeFleet tests them.

func (fakeStore) Probe(context.Context, cluster.Ref) error { return nil }

func (fakeStore) EnsureBody(context.Context, cluster.Ref, secrets.Value) (cluster.Source, error) {
	return cluster.Source{}, nil
}

func (fakeStore) Stream(context.Context, cluster.Ref, string) (wire.SnapshotResult, error) {
	return wire.SnapshotResult{}, fault.New(fault.NotFound, "read stream", "there is none")
}

func (fakeStore) EnsureStream(context.Context, cluster.Ref, string, func(io.Writer) error) (wire.SnapshotResult, error) {
	return wire.SnapshotResult{}, nil
}

func (fakeStore) Streams(context.Context, cluster.Ref, string) ([]string, error) { return nil, nil }

func (fakeStore) Names(context.Context) ([]string, error) { return nil, nil }

func (fakeStore) ForgetStream(context.Context, cluster.Ref, string) error { return nil }

func (fakeStore) StreamTime(context.Context, cluster.Ref, string) (time.Time, error) {
	return time.Time{}, nil
}

func (fakeStore) ReadStream(context.Context, cluster.Ref, wire.SnapshotResult, io.Writer) error {
	return nil
}

func (w *fakeWorld) CheckInstaller(context.Context, string) error { return nil }

func (w *fakeWorld) BuildImage(context.Context, string) error { return nil }

func (w *fakeWorld) ExtensionLabels(context.Context, string, []string) ([]cluster.Tag, error) {
	return nil, nil
}

func (w *fakeWorld) Rebase(_ cluster.Record, base secrets.Value, _ cluster.Role) (secrets.Value, error) {
	return base, nil
}

func (w *fakeWorld) WithAdmins(config secrets.Value, _ cluster.Spec, _ []string) (secrets.Value, error) {
	return config, nil
}

func (w *fakeWorld) Patches(context.Context, cluster.Record, cluster.Spec, activities.ExistingCluster) ([]live.GroupConfig, error) {
	return nil, nil
}

func (w *fakeWorld) KeepsAPI(_, _ secrets.Value, _ string) (bool, error) { return false, nil }

func (w *fakeWorld) WithAddress(config secrets.Value, _ string) (secrets.Value, error) {
	return config, nil
}

func (w *fakeWorld) NamesAddress(secrets.Value, string) (bool, error) { return false, nil }

func (w *fakeWorld) UsesDefaultTime(secrets.Value) (bool, error) { return false, nil }

func (w *fakeWorld) UnknownTo(secrets.Value, string) ([]string, error) { return nil, nil }

func (w *fakeWorld) NeedsReboot(_, _ secrets.Value, _ string) (bool, error) { return false, nil }

func (w *fakeWorld) Fit(_, wanted secrets.Value, _ map[string]bool) (secrets.Value, []string, error) {
	return wanted, nil, nil
}

func (w *fakeWorld) WithNetwork(config, _ secrets.Value) (secrets.Value, bool, error) {
	return config, false, nil
}

func (w *fakeWorld) Digest(secrets.Value) (string, error) { return "sum", nil }

func (w *fakeWorld) UsesDiscovery(secrets.Value) (bool, error) { return true, nil }

func (w *fakeWorld) InlineManifests(secrets.Value) (secrets.Value, error) {
	return secrets.Value{}, nil
}

func (w *fakeWorld) BootstrapImages(secrets.Value, string) (live.BootstrapImages, error) {
	return live.BootstrapImages{}, nil
}

func (w *fakeWorld) Images(secrets.Value) (live.Images, error) {
	return live.Images{}, nil
}
