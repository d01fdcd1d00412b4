package activities

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.temporal.io/sdk/temporal"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/plan"
	"github.com/ichor-project/ichor/internal/secrets"
)

// groupFixture is a node group with all outside systems, in memory.
type groupFixture struct {
	talos          cluster.Talos
	cloud.Provider // panics where a test expects no call
	machines       []cloud.Machine
	hidden         []string // cloud ids that lists do not show though they exist
	listErr        error
	lists          int64
	flavors        []cloud.Flavor
	created        []cloud.EnsureMachineRequest

	nodes    []cluster.KubeNode
	nodesErr error
	pods     [][]cluster.RemainingPod // per round
	evictErr error
	cordoned []string
	deleted  []string
	absent   bool
	opened   []string // kubeconfigs
	values   map[secrets.Ref]string

	account  string
	accounts []string // of the record
	unknown  bool     // there is no record

	bodies   map[string]string
	settings plan.NodeSettings
	rendered []UserDataRequest
	// byID is the capability, named are the provider IDs that were set.
	byID  bool
	named []string
}

var (
	testRef   = cluster.Ref{Name: "demo", UID: "u1"}
	testOwner = cloud.Owner{Cluster: testRef, Group: "worker"}
	testCloud = cluster.Cloud{Provider: "fake", Zone: "z1", Credentials: "env:TOKEN"}
	viaConfig = KubeTarget{Kubeconfig: "env:KUBECONFIG_BODY"}
)

func (s *groupFixture) Open(context.Context, cluster.Cloud) (cloud.Provider, string, error) {
	return s, s.account, nil
}

func (s *groupFixture) Capabilities() cloud.Capabilities {
	return cloud.Capabilities{PostWindow: time.Minute, Poll: time.Millisecond, NodesByProviderID: s.byID}
}

func (s *groupFixture) Flavors(context.Context) ([]cloud.Flavor, error) { return s.flavors, nil }

func (s *groupFixture) ListMachines(_ context.Context, o cloud.Owner) ([]cloud.Machine, error) {
	atomic.AddInt64(&s.lists, 1)
	if o.Cluster != testRef || o.Group != "" && o.Group != testOwner.Group {
		return nil, fmt.Errorf("list of %+v", o)
	}
	return slices.DeleteFunc(slices.Clone(s.machines), func(m cloud.Machine) bool { return slices.Contains(s.hidden, m.Ref.Cloud) }), s.listErr
}

func (s *groupFixture) GetMachine(_ context.Context, ref cloud.MachineRef) (cloud.Machine, error) {
	for _, m := range s.machines {
		if m.Ref.Cloud == ref.Cloud {
			return m, nil
		}
	}
	return cloud.Machine{}, fault.New(fault.NotFound, "read server", "gone")
}

func (s *groupFixture) DeleteMachine(_ context.Context, ref cloud.MachineRef) (bool, error) {
	at := slices.IndexFunc(s.machines, func(m cloud.Machine) bool { return m.Ref.Cloud == ref.Cloud })
	if at >= 0 {
		s.machines = slices.Delete(s.machines, at, at+1)
	}
	return at < 0, nil
}

func (s *groupFixture) EnsureMachine(_ context.Context, req cloud.EnsureMachineRequest) (cloud.MachineResult, error) {
	s.created = append(s.created, req)
	return cloud.MachineResult{Machine: &cloud.Machine{Name: req.Spec.Name}, Created: true}, nil
}

// kubeOf is the Kubernetes API of a fixture.
type kubeOf struct {
	*groupFixture
	KubeAPI
}

func (k kubeOf) Open(context.Context, cluster.Record, secrets.Value, string) (KubeAPI, error) {
	return k, nil
}

func (k kubeOf) OpenKubeconfig(_ context.Context, kubeconfig secrets.Value) (KubeAPI, error) {
	k.opened = append(k.opened, kubeconfig.RevealString())
	return k, nil
}

func (k kubeOf) Nodes(context.Context) ([]cluster.KubeNode, error) { return k.nodes, k.nodesErr }

func (k kubeOf) missing() error {
	if k.absent {
		return fault.New(fault.NotFound, "read node", "no such node")
	}
	return nil
}

func (k kubeOf) SetProviderID(_ context.Context, name, id string) error {
	at := slices.IndexFunc(k.nodes, func(n cluster.KubeNode) bool { return n.Name == name })
	k.named = append(k.named, name+" "+id)
	if k.nodes[at].ProviderID = id; len(k.named) > 1 {
		// The cloud's controller finds it now, but not at the first attempt.
		k.nodes[at].Uninitialized = false
		return nil
	}
	k.nodes[at].ProviderID = ""
	return fault.New(fault.Conflict, "set the provider ID", "the node was changed")
}

func (k kubeOf) CordonNode(_ context.Context, n cluster.NodeID) (string, error) {
	k.cordoned = append(k.cordoned, n.Name)
	return "uid of " + n.Name, k.missing()
}

func (k kubeOf) DeleteNode(_ context.Context, n cluster.NodeID) error {
	k.deleted = append(k.deleted, strings.TrimSpace(n.Name+" "+n.UID))
	return k.missing()
}

func (k kubeOf) DrainRound(context.Context, cluster.Drain) (cluster.DrainState, error) {
	if err := k.missing(); err != nil || len(k.pods) == 0 {
		return cluster.DrainState{}, cmp.Or(err, k.evictErr)
	}
	now := k.pods[0]
	if len(k.pods) > 1 {
		k.pods = k.pods[1:]
	}
	return cluster.DrainState{Pods: now}, k.evictErr
}

func (s *groupFixture) Resolve(_ context.Context, ref secrets.Ref) (secrets.Value, error) {
	v, ok := s.values[ref]
	if !ok {
		return secrets.Value{}, fault.New(fault.NotFound, "resolve", "nothing there")
	}
	return secrets.NewValue([]byte(v)), nil
}

// storeOf is the store of a fixture.
type storeOf struct {
	Store
	*groupFixture
}

func (s storeOf) PutRecord(_ context.Context, rec cluster.Record, expect int64) (int64, error) {
	s.accounts = rec.Accounts
	return expect + 1, nil
}

func (s storeOf) Record(context.Context, string) (cluster.Record, int64, error) {
	if s.unknown {
		return cluster.Record{}, 0, fault.New(fault.NotFound, "read record", "none")
	}
	return cluster.Record{
		Ref: testRef, Accounts: slices.Clone(s.accounts), Endpoint: "https://192.0.2.1:6443",
		Spec: cluster.Spec{
			Cloud: testCloud, Talos: s.talos, NodeGroups: []cluster.NodeGroup{{Name: testOwner.Group}, {Name: "own", Image: "image-own"}},
		},
		Former: []cluster.FormerImage{{Image: "former"}},
		Pinned: cluster.Pinned{Image: "now", ImageID: "image-now", Bundle: "bundle", BaseConfig: []cluster.BaseConfig{{Role: cluster.RoleWorker, Ref: "base"}}},
	}, 1, nil
}

func (s storeOf) Object(context.Context, cluster.Ref, string) (secrets.Value, error) {
	return secrets.NewValue([]byte("object")), nil
}

func (s storeOf) Body(_ context.Context, _ cluster.Ref, ref, sum string) (secrets.Value, error) {
	body, ok := s.bodies[ref+"@"+sum]
	if !ok {
		return secrets.Value{}, fault.New(fault.NotFound, "read body", "no %s", ref)
	}
	return secrets.NewValue([]byte(body)), nil
}

// configsOf renders the machine configs of a fixture.
type configsOf struct {
	MachineConfigs
	*groupFixture
}

func (c configsOf) UserData(req UserDataRequest) (secrets.Value, string, error) {
	c.rendered = append(c.rendered, req)
	return secrets.NewValue([]byte("config")), "sum", nil
}

func (c configsOf) NodeSettings(secrets.Value) (plan.NodeSettings, error) { return c.settings, nil }

var quick = Timing{Poll: time.Millisecond}

func (s *groupFixture) kube() *Kube {
	return &Kube{Clients: &KubeClients{Kube: kubeOf{groupFixture: s}, Store: storeOf{groupFixture: s}, Secrets: s}, Timing: quick}
}

func watchOf(s *groupFixture) *Watch {
	return &Watch{Clouds: s, Kube: s.kube().Clients, Timing: quick}
}

func (s *groupFixture) cloud() *Cloud {
	return &Cloud{Clouds: s, Store: storeOf{groupFixture: s}, Configs: configsOf{groupFixture: s}, Timing: quick}
}

// run executes an activity with a time limit, in simulated time.
func (s *groupFixture) run(t *testing.T, f func(context.Context) error) error {
	t.Helper()
	var err error
	synctest.Test(t, func(t *testing.T) {
		err = execute(t, nil, func(ctx context.Context) error {
			ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
			defer cancel()
			return f(ctx)
		})
	})
	return err
}

func wantType(t *testing.T, err error, want fault.Kind, words ...string) {
	t.Helper()
	var app *temporal.ApplicationError
	if want == "" {
		if err != nil {
			t.Fatal(err)
		}
		return
	}
	if !errors.As(err, &app) || app.Type() != string(want) {
		t.Fatalf("error %v, want %s", err, want)
	}
	for _, w := range words {
		if !strings.Contains(app.Message(), w) {
			t.Errorf("the message %q does not say %q", app.Message(), w)
		}
	}
}
