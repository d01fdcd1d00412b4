package activities

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/plan"
	"github.com/ichor-project/ichor/internal/secrets"
)

// canary is in every secret of the fixture and must not leave an activity.
const canary = "CANARY-7f3a"

const (
	schematicA = "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"
	schematicB = "bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb"
)

// clusterFixture is a cluster with three control planes and two workers, with everything
// that an upgrade touches, in memory. It is safe for concurrent use.
type clusterFixture struct {
	mu sync.Mutex

	rec      cluster.Record
	rev      int64
	objects  map[string]string
	streams  map[string]string
	bodies   map[string]string
	storeErr error
	// pinned are the claims of volumes by node, and pinnedErr the failure to list them.
	pinned    map[string][]string
	pinnedErr error
	// others are further clusters, by name, and policies those that roles have.
	others   map[string]cluster.Record
	policies []string
	// meanwhile runs before the next write of the record, as another writer.
	meanwhile func(*cluster.Record)

	nodes    map[string]*fakeNode // by address
	machines []cloud.Machine
	cloudErr error // of lists
	apiReady bool  // what /readyz of the Kubernetes API says
	// hook is called before each call of a node, and before each write to the store or to
	// Kubernetes, and again after its effect; an error is the call's.
	hook func(method, address string, after bool) error
	// shutOut makes nodes restore their previous config after each trial.
	shutOut bool
	// tick is called at each read of a node.
	tick  func(n *fakeNode)
	calls []string

	objectsOf map[string]*cluster.KubeNode // Node objects by name
	kubeErr   error
	held      []string
	rounds    [][]cluster.RemainingPod
	drainErr  error
	options   []cluster.DrainOptions
	pods      map[string]cluster.StaticPod   // by node and component
	system    map[string][]cluster.SystemPod // by node
	gates     map[string]error
	applied   []string
	values    map[secrets.Ref]string // what references name
	set       map[string]string      // keys of Kubernetes Secrets
	pruned    []string
	left      []cluster.ObjectChange // of former manifests
	stuck     []plan.StuckBudget
	removed   []plan.Refusal
	scaler    string
	registers []cluster.Taint // what configs have kubelets register with
	tainted   []string

	checkErr   error
	resolveErr error
	installers []string // that exist; nil for all
	inspected  fixtureInspection
	leases     func(LeaseInput) (LeaseResult, error)
	frozen     int
}

type fakeNode struct {
	name, address string
	facts         cluster.NodeFacts
	err           error // of every call
	etcd          cluster.EtcdHealth
	components    map[string]map[string]string
	staged        string
	needsReboot   bool
	boots         int
}

var (
	upgradeSpec = cluster.Spec{
		Cloud:        cluster.Cloud{Provider: "fake", Zone: "z1", Credentials: "env:TOKEN"},
		Talos:        cluster.Talos{Version: "v1.13.5", Contract: "v1.13", Extensions: []string{"siderolabs/a"}},
		Kubernetes:   cluster.Kubernetes{Version: "v1.35.1"},
		Network:      cluster.Network{CIDR: "10.0.0.0/24", AdminCIDRs: []string{"192.0.2.0/24"}},
		ControlPlane: cluster.ControlPlane{Replicas: 3, Flavor: "small"},
		NodeGroups:   []cluster.NodeGroup{{Name: "worker", Flavor: "small", Min: 1, Max: 5}},
		Manifests: []cluster.Manifest{
			{Name: "cni", Source: cluster.Source{Ref: "m1", SHA256: "s1"}}, {Name: "ccm", Source: cluster.Source{Ref: "m2", SHA256: "s2"}},
		},
	}
	planes  = []UpgradeTarget{plane(1), plane(2), plane(3)}
	workers = []UpgradeTarget{workerNode(1), workerNode(2)}
	all     = slices.Concat(planes, workers)
)

func plane(i int) UpgradeTarget {
	return UpgradeTarget{Role: cluster.RoleControlPlane, Group: "cp", Node: cluster.NodeAddress{
		MachineID: fmt.Sprint("c", i), Name: fmt.Sprint("demo-cp-", i), Address: fmt.Sprint("192.0.2.", i),
	}}
}

func workerNode(i int) UpgradeTarget {
	return UpgradeTarget{Role: cluster.RoleWorker, Group: "worker", Node: cluster.NodeAddress{
		MachineID: fmt.Sprint("w", i), Name: fmt.Sprint("demo-worker-", i), Address: fmt.Sprint("192.0.2.1", i),
	}}
}

func newFixture() *clusterFixture {
	spec := cluster.Cluster{Spec: upgradeSpec}.Normalise().Spec
	s := &clusterFixture{
		objects: map[string]string{"bundle": canary + " bundle", "base-cp": canary + " base-cp v1.13.5 v1.35.1", "base-w": canary + " base-w v1.13.5 v1.35.1"},
		streams: map[string]string{}, bodies: map[string]string{"m1@s1": "cni", "m2@s2": "ccm"},
		nodes: map[string]*fakeNode{}, objectsOf: map[string]*cluster.KubeNode{}, pods: map[string]cluster.StaticPod{}, gates: map[string]error{},
		inspected: newInspection(), scaler: "v1.35.0", set: map[string]string{},
		rec: cluster.Record{
			Schema: 1, Ref: testRef, Phase: cluster.PhaseReady, Spec: spec, SpecDigest: "old", Endpoint: "https://192.0.2.100:6443",
			BootstrapMachine: "c1",
			Pinned: cluster.Pinned{
				Contract: "v1.13", TalosVersion: "v1.13.5", KubernetesVersion: "v1.35.1", Schematic: schematicA,
				Image: "a-v1.13.5", ImageURL: "https://factory/a", ImageID: "img-1", InstallerImage: "factory/fake-installer/" + schematicA + ":v1.13.5",
				Bundle: "bundle", BaseConfig: []cluster.BaseConfig{
					{Role: cluster.RoleControlPlane, Ref: "base-cp", SHA256: "1"}, {Role: cluster.RoleWorker, Ref: "base-w", SHA256: "2"},
				},
			},
		},
		rev: 7,
	}
	var members []cluster.EtcdMember
	for i, t := range planes {
		members = append(members, cluster.EtcdMember{ID: uint64(i + 1), Name: t.Node.Name})
	}
	for i, t := range all {
		n := &fakeNode{name: t.Node.Name, address: t.Node.Address, facts: cluster.NodeFacts{
			Version: "v1.13.5", Schematic: schematicA, BootID: "boot-0", Stage: "running", Ready: true, FreeBytes: 20 << 30,
			Kubelet: "ghcr.io/siderolabs/kubelet:v1.35.1",
		}}
		if t.Role == cluster.RoleControlPlane {
			n.etcd = cluster.EtcdHealth{Running: true, MemberID: uint64(i + 1), Leader: 2, Members: members}
			n.facts.APIServer = "registry.k8s.io/kube-apiserver:v1.35.1"
		}
		s.nodes[t.Node.Address] = n
		s.machines = append(s.machines,
			cloud.Machine{Ref: cloud.MachineRef{ID: t.Node.MachineID}, Name: t.Node.Name, State: cloud.MachineRunning, Public: t.Node.Address})
		s.objectsOf[t.Node.Name] = &cluster.KubeNode{Name: t.Node.Name, Ready: true, Version: "v1.35.1", BootID: "boot-0"}
	}
	return s
}

// everything has all activities that work on a cluster, by their names alone.
type everything struct {
	*Records
	*Cloud
	*Talos
	*Etcd
	*Kube
	*Versions
	*Preflight
	*Groups
	*Manifests
	*Addons
	*Drift
	*Snapshots
	*Restores
}

// upgrades returns the activities with the fixture as all outside systems.
func (s *clusterFixture) upgrades() *everything {
	store, configs := fixtureStore{clusterFixture: s}, fixtureConfigs{s}
	now := func() time.Time { return time.Date(2026, 11, 1, 12, 0, 0, 0, time.UTC) }
	kube := &KubeClients{Store: store, Kube: fixtureKube{clusterFixture: s}, Secrets: s, Machines: s}
	etcd := &Etcd{Store: store, Machines: s, Kube: kube, Clouds: s, Timing: quick, Now: now}
	return &everything{
		Records:   &Records{Store: store, Checker: s, Configs: configs, Policies: Policies{Clouds: fixtureRoles{s}, Store: store}, Now: now},
		Cloud:     &Cloud{Clouds: s, Store: store, Configs: configs, Factory: fixtureFactory{s}, Timing: quick},
		Talos:     &Talos{Store: store, Machines: s, Configs: configs, Kube: kube, Clouds: s, Timing: quick},
		Etcd:      etcd,
		Kube:      &Kube{Clients: kube, Clouds: fixtureRoles{s}, Timing: quick},
		Manifests: &Manifests{Store: store, Kube: kube, Secrets: s, Machines: s, Configs: configs, Timing: quick},
		Addons:    &Addons{Store: store, Kube: kube, Secrets: s, Clouds: fixtureRoles{s}, Timing: quick},
		Drift:     &Drift{Store: store, Clouds: s, Kube: kube, Secrets: s, Machines: s, Configs: configs},
		Snapshots: &Snapshots{Store: store, Machines: s},
		Restores:  &Restores{Store: store, Stores: newStores(s), Files: plainFiles{}, Machines: s, Etcd: etcd, Timing: quick, Now: now},
		Versions: &Versions{
			Store: store, Checker: s, Configs: configs, Factory: fixtureFactory{s}, Releases: s, Machines: s, Clouds: s, Secrets: s, Timing: quick,
		},
		Preflight: &Preflight{
			Store: store, Configs: configs, Machines: s, Kube: kube, Factory: fixtureFactory{s}, Releases: s, Inspect: fixtureInspector{s},
			Now: now,
		},
		Groups: &Groups{Leases: s, Timing: quick},
	}
}

func (s *clusterFixture) called(format string, args ...any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.calls = append(s.calls, fmt.Sprintf(format, args...))
}

func (s *clusterFixture) count(call string) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := 0
	for _, c := range s.calls {
		if strings.HasPrefix(c, call) {
			n++
		}
	}
	return n
}

// act runs an activity with a time limit, and checks that the canary is not in its result.
func act[In, Out any](t *testing.T, f func(context.Context, In) (Out, error), in In) (Out, error) {
	t.Helper()
	var out Out
	err := (&groupFixture{}).run(t, func(ctx context.Context) (err error) {
		out, err = f(ctx, in)
		return err
	})
	text, jerr := json.Marshal(out)
	if jerr != nil {
		t.Fatal(jerr)
	}
	if strings.Contains(string(text), canary) || err != nil && strings.Contains(err.Error(), canary) {
		t.Errorf("a secret left the activity: %s, %v", text, err)
	}
	return out, err
}

// do is act for activities without a result.
func do[In any](t *testing.T, f func(context.Context, In) error, in In) error {
	t.Helper()
	_, err := act(t, func(ctx context.Context, in In) (struct{}, error) { return struct{}{}, f(ctx, in) }, in)
	return err
}

func workOn(t UpgradeTarget) NodeWorkInput {
	return NodeWorkInput{Ref: testRef, Target: t, Holder: "cluster/demo/node/" + t.Node.Name}
}
