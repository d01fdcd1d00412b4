package activities

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/plan"
	"github.com/ichor-project/ichor/internal/secrets"
)

// fixtureKube is the Kubernetes API of a fixture.
type fixtureKube struct {
	*clusterFixture
	KubeAPI
}

func (k fixtureKube) Open(context.Context, cluster.Record, secrets.Value, string) (KubeAPI, error) {
	return k, nil
}

func (k fixtureKube) OpenKubeconfig(context.Context, secrets.Value) (KubeAPI, error) {
	return nil, errors.New("no kubeconfig is used")
}

func (k fixtureKube) Ready(context.Context) error {
	if k.apiReady {
		return nil
	}
	return fault.New(fault.NotYet, "look at the Kubernetes API", "not ready: etcd")
}

func (k fixtureKube) Nodes(context.Context) ([]cluster.KubeNode, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	var out []cluster.KubeNode
	for _, name := range sortedKeys(k.objectsOf) {
		out = append(out, *k.objectsOf[name])
	}
	return out, k.kubeErr
}

func (k fixtureKube) GetNode(_ context.Context, name string) (cluster.KubeNode, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.kubeErr != nil {
		return cluster.KubeNode{}, k.kubeErr
	}
	if n, ok := k.objectsOf[name]; ok {
		return *n, nil
	}
	return cluster.KubeNode{}, fault.New(fault.NotFound, "read node", "no such node")
}

func (k fixtureKube) HoldNode(_ context.Context, name, holder string, cordon bool) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.held = append(k.held, fmt.Sprint("hold ", name, " ", holder, " ", cordon))
	return k.kubeErr
}

func (k fixtureKube) ReleaseNode(_ context.Context, name, holder string) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.held = append(k.held, fmt.Sprint("release ", name, " ", holder))
	return k.kubeErr
}

func (k fixtureKube) SetTaints(_ context.Context, name string, off, on []cluster.Taint) error {
	return k.write("taint", name, func() error {
		k.tainted = append(k.tainted, fmt.Sprint(name, " off ", off, " on ", on))
		return k.kubeErr
	})
}

func (k fixtureKube) DrainRound(_ context.Context, d cluster.Drain) (cluster.DrainState, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.options = append(k.options, d.Options)
	if k.drainErr != nil || len(k.rounds) == 0 {
		return cluster.DrainState{}, k.drainErr
	}
	now := k.rounds[0]
	if len(k.rounds) > 1 {
		k.rounds = k.rounds[1:]
	}
	return cluster.DrainState{Pods: now}, nil
}

func (k fixtureKube) StuckBudgets(context.Context) ([]plan.StuckBudget, error) { return k.stuck, nil }

func (k fixtureKube) RemovedAPIs(_ context.Context, from, to string) ([]plan.Refusal, error) {
	k.called("removed %s %s", from, to)
	return k.removed, nil
}

func (k fixtureKube) StaticPod(_ context.Context, node, component string) (cluster.StaticPod, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if p, ok := k.pods[node+" "+component]; ok {
		return p, k.kubeErr
	}
	return cluster.StaticPod{}, fault.New(fault.NotFound, "read pod", "none")
}

func (k fixtureKube) SystemPods(_ context.Context, node string) ([]cluster.SystemPod, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.system[node], k.kubeErr
}

func (k fixtureKube) Gate(_ context.Context, g plan.Gate) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.gates[g.Name]
}

func (k fixtureKube) PinnedVolumes(context.Context, []string) (map[string][]string, error) {
	return k.pinned, k.pinnedErr
}

func (k fixtureKube) AutoscalerVersion(context.Context) (string, error) { return k.scaler, nil }

func (k fixtureKube) EnsureSecret(_ context.Context, namespace, name, key string, value secrets.Value) error {
	return k.write("secret", name, func() error {
		k.set[namespace+"/"+name+"#"+key] = value.RevealString()
		return k.kubeErr
	})
}

func (k fixtureKube) Prune(_ context.Context, former, current [][]byte) ([]cluster.ObjectChange, error) {
	return k.left, k.write("prune", "objects", func() error {
		k.pruned = append(k.pruned, fmt.Sprintf("%s without %s", bytes.Join(former, []byte("+")), bytes.Join(current, []byte("+"))))
		return k.kubeErr
	})
}

// Covers compares whole manifests.
func (k fixtureKube) Covers(former []byte, current [][]byte) bool {
	return slices.ContainsFunc(current, func(body []byte) bool { return bytes.Equal(body, former) })
}

// Resolve reads the values of references.
func (s *clusterFixture) Resolve(_ context.Context, ref secrets.Ref) (secrets.Value, error) {
	v, ok := s.values[ref]
	if !ok {
		return secrets.Value{}, fault.New(fault.NotFound, "resolve", "nothing there")
	}
	return secrets.NewValue([]byte(v)), nil
}

func (k fixtureKube) Apply(_ context.Context, name string, manifest []byte) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.applied = append(k.applied, name+"="+string(manifest))
	return k.kubeErr
}

func (k fixtureKube) DiffManifests(_ context.Context, name string, manifest []byte) ([]cluster.ObjectChange, error) {
	return []cluster.ObjectChange{{Kind: "DaemonSet", Name: name, Change: "changed", Fields: []string{"spec." + string(manifest)}}}, nil
}
