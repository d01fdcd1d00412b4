package lifecycle

import (
	"context"
	"errors"
	"log/slog"
	"path/filepath"
	"testing"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/client"
	clientconfig "github.com/siderolabs/talos/pkg/machinery/client/config"
	"go.temporal.io/sdk/activity"
	"go.temporal.io/sdk/converter"
	"go.temporal.io/sdk/log"
	"go.temporal.io/sdk/testsuite"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/backup"
	"github.com/ichor-project/ichor/activities/cloudact"
	"github.com/ichor-project/ichor/activities/etcdact"
	"github.com/ichor-project/ichor/activities/talosact"
	"github.com/ichor-project/ichor/activities/versionact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/etcd"
	"github.com/ichor-project/ichor/internal/clients/talos"
	"github.com/ichor-project/ichor/internal/clients/talos/imagefactory"
	"github.com/ichor-project/ichor/internal/clients/talos/pki"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/worker/adapter"
)

// Versions of the software on the real node and on the simulated one.
const (
	TalosVersion      = "v1.13.5"
	kubernetesVersion = "v1.36.2"
	nextKubernetes    = "v1.36.3"
)

// account is the cluster's cloud account, which a Site implements.
var account = cluster.Cloud{Provider: "dev", Zone: "z"}

// Site runs the machines of a Cluster.
type Site interface {
	// Address is that of the Kubernetes API.
	Address() string
	// Patch is a config patch that only machines of this site need.
	Patch() string
	// Boot starts a machine with an empty disk.
	Boot(name string, userData []byte) error
	// Elapsed is the run time of the machines, as far as known without the time in which they waited for a processor.
	Elapsed() time.Duration
	// StepTimeout is how much of that time a step may take at most; PollInterval is the time between two looks.
	StepTimeout() time.Duration
	PollInterval() time.Duration
}

// Environment runs one machine at a time: Boot ends the one that there is. All have the same Address.
type Environment interface {
	Site
	// Hardware is the MAC address of the machines, and the size of their disk.
	Hardware() (mac string, diskBytes uint64)
	// LoseQuorum leaves the member of etcd that runs without a majority.
	LoseQuorum(ctx context.Context, c *Cluster) error
	// ResponseTimeout is how long a node may take until it answers as it will go on to.
	ResponseTimeout() time.Duration
}

// Objects is implemented by an Environment without an API server, in whose etcd objects can be written.
type Objects interface {
	Write(ctx context.Context, c *Cluster, key string) error
	// Read reports whether there is an object, and the revision of etcd.
	Read(ctx context.Context, c *Cluster, key string) (found bool, revision uint64, err error)
}

// Cluster is a cluster of control planes, and the worker's activities for it.
type Cluster struct {
	t    *testing.T
	env  Site
	ref  cluster.Ref
	keep adapter.Store
	// heartbeat, which may be nil, gets what an activity waits for. An error ends the test.
	heartbeat func(wire.Observation) error

	cloud     *cloudact.Cloud
	talos     *talosact.Talos
	etcd      *etcdact.Etcd
	records   *activities.Records
	changes   *versionact.Versions
	snapshots *backup.Snapshots
	restores  *backup.Restores
}

// newCluster records a cluster as a provision does, up to its first machine.
func newCluster(t *testing.T, env Site, version string, network cluster.Network) *Cluster {
	t.Helper()
	keep := createStore(t)
	timing := wire.Timing{Poll: env.PollInterval()}
	c := &Cluster{t: t, env: env, ref: cluster.Ref{Name: "real", UID: "u1"}, keep: keep}
	clouds := provider{env: env}
	c.cloud = &cloudact.Cloud{Clouds: clouds, Store: keep, Configs: adapter.Configs{}, Factory: images{}, Timing: timing}
	machines, configs := talos.Machines{}, adapter.Configs{}
	kube := &activities.KubeClients{Store: keep, Kube: noKube{}}
	c.talos = &talosact.Talos{Store: keep, Machines: machines, Configs: configs, Kube: kube, Clouds: clouds, Timing: timing}
	c.etcd = &etcdact.Etcd{Store: keep, Machines: machines, Kube: kube, Clouds: clouds, Timing: timing, Now: time.Now}
	c.snapshots = &backup.Snapshots{Store: keep, Machines: machines}
	c.restores = &backup.Restores{Store: keep, Files: etcd.Files{}, Machines: machines, Etcd: c.etcd, Timing: timing, Now: time.Now}
	c.records = &activities.Records{Store: keep, Configs: configs, Now: time.Now}
	c.changes = &versionact.Versions{Store: keep, Configs: configs, Factory: images{}, Machines: machines, Clouds: clouds, Timing: timing}

	patch, sum, err := keep.PutBody(t.Context(), c.ref.Name, secrets.NewValue([]byte(env.Patch())))
	if err != nil {
		t.Fatal(err)
	}
	spec := cluster.Cluster{Spec: cluster.Spec{
		Cloud:        account,
		Talos:        cluster.Talos{Version: version, Patches: []cluster.Source{{Ref: patch, SHA256: sum}}},
		Kubernetes:   cluster.Kubernetes{Version: kubernetesVersion},
		Network:      network,
		ControlPlane: cluster.ControlPlane{Replicas: 1, Flavor: "small"},
	}}.Normalise().Spec
	frozen, err := images{}.Pin(t.Context(), spec, spec.Talos, "", cloud.Capabilities{})
	if err != nil {
		t.Fatal(err)
	}
	frozen.Bundle = do(c, c.records.EnsureSecrets, activities.EnsureSecretsInput{Ref: c.ref, Contract: frozen.Contract}).Bundle
	rec := cluster.Record{
		Ref: c.ref, Phase: cluster.PhaseReady, Spec: spec, SpecDigest: "first", Pinned: frozen,
		Endpoint: "https://" + env.Address() + ":6443", BootstrapMachine: "c1",
	}
	if _, err := keep.PutRecord(t.Context(), rec, 0); err != nil {
		t.Fatal(err)
	}
	frozen.BaseConfig = do(c, c.records.EnsureBaseConfigs, activities.EnsureBaseConfigsInput{Ref: c.ref}).BaseConfig
	do(c, c.records.UpdateRecord, activities.RecordChange{Ref: c.ref, Pinned: &frozen})
	return c
}

func createStore(t *testing.T) adapter.Store {
	t.Helper()
	dir := t.TempDir()
	st, err := store.Create(t.Context(), store.Options{URL: "file://" + filepath.Join(dir, "store"), Key: "file://" + filepath.Join(dir, "key")})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := st.Close(); err != nil {
			t.Error(err)
		}
	})
	return adapter.Store{Store: st}
}

// target is the control plane with an id.
func (c *Cluster) target(id string) wire.UpgradeTarget {
	return wire.UpgradeTarget{Role: cluster.RoleControlPlane, Group: cluster.ControlPlaneGroup, Node: cluster.NodeAddress{
		MachineID: id, Name: cluster.MachineName(c.ref.Name, cluster.ControlPlaneGroup, id), Address: c.env.Address(),
	}}
}

func (c *Cluster) work(id string) activities.NodeWorkInput {
	return activities.NodeWorkInput{Ref: c.ref, Target: c.target(id), Holder: "test"}
}

// machine is what a workflow asks a cloud for.
func (c *Cluster) machine(id string) cloudact.EnsureMachineInput {
	return cloudact.EnsureMachineInput{Create: true, Cloud: account, Machine: cloud.MachineSpec{
		ID: id, Name: c.target(id).Node.Name, Role: cluster.RoleControlPlane,
		Owner: cloud.Owner{Cluster: c.ref, Group: cluster.ControlPlaneGroup},
	}}
}

// Bundle is the cluster's PKI.
func (c *Cluster) Bundle() (secrets.Value, error) {
	return c.keep.Object(c.t.Context(), c.ref, store.BundleKey(c.ref))
}

// Config is the machine config that the record renders for a control plane.
func (c *Cluster) Config(id string) ([]byte, error) {
	rec, _, err := c.keep.Record(c.t.Context(), c.ref.Name)
	if err != nil {
		return nil, err
	}
	bundle, err := c.Bundle()
	if err != nil {
		return nil, err
	}
	base, err := c.keep.Object(c.t.Context(), c.ref, rec.Pinned.BaseConfig[0].Ref)
	if err != nil {
		return nil, err
	}
	out, _, err := adapter.Configs{}.UserData(activities.UserDataRequest{
		Record: rec, Bundle: bundle, Base: base, Role: cluster.RoleControlPlane, Group: cluster.ControlPlaneGroup, Machine: c.target(id).Node.Name,
		Bodies: []cluster.Patch{{Field: "spec.talos.patches[0]", Body: []byte(c.env.Patch())}},
	})
	return out.Reveal(), err
}

// dial makes a client as talosctl does, to see answers as they are.
func (c *Cluster) dial(ctx context.Context) (*client.Client, error) {
	bundle, err := c.Bundle()
	if err != nil {
		return nil, err
	}
	raw, err := pki.Talosconfig(pki.Access{Bundle: bundle, Cluster: c.ref.Name, TTL: time.Hour, Now: time.Now()}, []string{c.env.Address()}, nil)
	if err != nil {
		return nil, err
	}
	conf, err := clientconfig.FromBytes(raw.Reveal())
	if err != nil {
		return nil, err
	}
	return client.New(ctx, client.WithConfig(conf))
}

// do runs an activity as a worker does, and again where the node gave no answer or was not
// ready: a workflow would. It tells every attempt that fails; one must succeed.
func do[In, Out any](c *Cluster, f func(context.Context, In) (Out, error), in In) Out {
	c.t.Helper()
	for begun := c.env.Elapsed(); ; time.Sleep(c.env.PollInterval()) {
		out, err := attempt(c, f, in)
		if err == nil {
			return out
		}
		if c.env.Elapsed()-begun > c.env.StepTimeout() || !fault.Is(err, fault.Unavailable, fault.NotYet) {
			c.t.Fatal(err)
		}
		c.t.Logf("again, after: %v", err)
	}
}

func attempt[In, Out any](c *Cluster, f func(context.Context, In) (Out, error), in In) (out Out, err error) {
	var s testsuite.WorkflowTestSuite
	s.SetLogger(log.NewStructuredLogger(slog.New(slog.DiscardHandler))) // it logs every heartbeat
	env := s.NewTestActivityEnvironment()
	env.SetTestTimeout(c.env.StepTimeout() + time.Minute)
	troubled, abort := context.WithCancelCause(c.t.Context())
	defer abort(nil)
	env.SetOnActivityHeartbeatListener(func(_ *activity.Info, details converter.EncodedValues) {
		var seen wire.Observation
		if c.heartbeat != nil && details.Get(&seen) == nil {
			if trouble := c.heartbeat(seen); trouble != nil {
				abort(trouble)
			}
		}
	})
	once := func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, c.env.StepTimeout())
		defer cancel()
		defer context.AfterFunc(troubled, cancel)()
		out, err = f(ctx, in)
		return nil
	}
	env.RegisterActivity(once)
	if _, failed := env.ExecuteActivity(once); failed != nil {
		err = errors.Join(err, failed)
	}
	if trouble := context.Cause(troubled); trouble != nil {
		c.t.Fatal(trouble)
	}
	return out, err
}

// none gives an activity without a result one.
func none[In any](f func(context.Context, In) error) func(context.Context, In) (struct{}, error) {
	return func(ctx context.Context, in In) (struct{}, error) { return struct{}{}, f(ctx, in) }
}

// provider is a cloud account whose machines a Site runs.
type provider struct {
	cloud.Provider
	env Site
}

func (r provider) Open(context.Context, cluster.Cloud) (cloud.Provider, string, error) {
	return r, "acc", nil
}

func (provider) Capabilities() cloud.Capabilities {
	return cloud.Capabilities{TalosPlatform: "openstack", UserDataGzip: true, PostWindow: time.Minute}
}

func (provider) Flavors(context.Context) ([]cloud.Flavor, error) { return nil, nil }

func (r provider) EnsureMachine(_ context.Context, req cloud.EnsureMachineRequest) (cloud.MachineResult, error) {
	if err := r.env.Boot(req.Spec.Name, req.UserData.Reveal()); err != nil {
		return cloud.MachineResult{}, err
	}
	return cloud.MachineResult{Created: true, Machine: &cloud.Machine{
		Name: req.Spec.Name, Role: req.Spec.Role, State: cloud.MachineRunning, Public: r.env.Address(),
	}}, nil
}

// schematic is the Image Factory's id of the one without extensions.
const schematic = "376567988ad370138ad8b2698212367b8edcb69b5fd68c80be1f2ec7d603b4ba"

func installerOf(version string) string {
	return "factory.talos.dev/openstack-installer/" + schematic + ":" + version
}

// images is an Image Factory without images to download.
type images struct{}

func (images) Pin(_ context.Context, spec cluster.Spec, _ cluster.Talos, _ string, _ cloud.Capabilities) (cluster.Pinned, error) {
	return cluster.Pinned{
		Contract: "v1.13", TalosVersion: spec.Talos.Version, KubernetesVersion: spec.Kubernetes.Version, Schematic: schematic,
		Image:          imagefactory.ImageName(schematic, spec.Talos.Version, "openstack", "amd64"),
		InstallerImage: installerOf(spec.Talos.Version),
	}, nil
}

func (images) CheckInstaller(context.Context, string) error { return nil }

func (images) BuildImage(context.Context, string) error { return nil }

func (images) ExtensionLabels(context.Context, string, []string) ([]cluster.Tag, error) {
	return nil, nil
}

// noKube is a Kubernetes API without objects, which calls every node Ready.
type noKube struct {
	activities.KubeAPI
}

func (noKube) Open(context.Context, cluster.Record, secrets.Value, string) (activities.KubeAPI, error) {
	return noKube{}, nil
}

func (noKube) OpenKubeconfig(context.Context, secrets.Value) (activities.KubeAPI, error) {
	return noKube{}, nil
}

func (noKube) Nodes(context.Context) ([]live.KubeNode, error) { return nil, nil }

func (noKube) GetNode(_ context.Context, name string) (live.KubeNode, error) {
	return live.KubeNode{Name: name, Ready: true}, nil
}

// WaitVoters returns when exactly these machines vote in etcd: the one at the environment's address, and the peers.
func (c *Cluster) WaitVoters(id string, peers ...cluster.NodeAddress) {
	c.t.Helper()
	do(c, c.etcd.WaitEtcd, etcdact.WaitEtcdInput{Ref: c.ref, Nodes: append(peers, c.target(id).Node)})
}

// Peer returns the control plane with an id that answers at another address than the environment's.
func (c *Cluster) Peer(id, address string) cluster.NodeAddress {
	node := c.target(id).Node
	node.Address = address
	return node
}
