package rotationplan

import (
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// rotatingNode is a node while an authority is replaced.
type rotatingNode struct {
	role cluster.Role
	// phase is that of its machine config.
	phase cluster.RotationPhase
	// server signed the certificate that it presents, accepts are the authorities of its clients: of the machine API, or of
	// the API server on control planes.
	server  SecretVersion
	accepts []SecretVersion
	// kubelet signed the kubelet's certificate.
	kubelet SecretVersion
	boots   bool // it was created and has not joined
	// step counts the recorded steps when its config was rendered.
	step int
}

// rotating is a cluster while an authority is replaced, by the rules of Talos and Kubernetes.
type rotating struct {
	t      *rapid.T
	record cluster.Rotation
	nodes  []*rotatingNode
	steps  int
}

func newRotating(t *rapid.T) *rotating {
	w := &rotating{t: t, record: cluster.Rotation{Secret: rapid.SampledFrom([]cluster.SecretName{cluster.TalosCA, cluster.KubernetesCA}).Draw(t, "secret")}}
	for _, r := range []struct {
		role cluster.Role
		most int
	}{{cluster.RoleControlPlane, 3}, {cluster.RoleWorker, 4}} {
		for range rapid.IntRange(1, r.most).Draw(t, string(r.role)) {
			w.nodes = append(w.nodes, &rotatingNode{role: r.role, server: OldSecret, accepts: SecretsOf(""), kubelet: OldSecret})
		}
	}
	return w
}

func (w *rotating) planes() []*rotatingNode {
	return slices.DeleteFunc(slices.Clone(w.nodes), func(n *rotatingNode) bool { return n.role != cluster.RoleControlPlane })
}

// configure gives a node the config of a phase.
func (w *rotating) configure(n *rotatingNode, phase cluster.RotationPhase) {
	n.phase = phase
	own := SecretsOf(phase)
	if n.role == cluster.RoleControlPlane {
		n.server, n.accepts = own[0], own
	}
	from := rapid.SampledFrom(w.planes()).Draw(w.t, "control plane")
	if !slices.Contains(own, from.server) {
		w.t.Fatalf("a node in phase %q does not trust a control plane in phase %q", phase, from.phase)
	}
	if w.record.Secret == cluster.TalosCA && n.role == cluster.RoleWorker { // it asks trustd
		n.server, n.accepts = SecretsOf(from.phase)[0], from.accepts
	}
	if !slices.Contains(own, n.kubelet) { // a new certificate, by the controller manager that leads
		n.kubelet = SecretsOf(from.phase)[0]
	}
}

// check requires that everyone can talk to everyone.
func (w *rotating) check(when string) {
	mine := SecretsOf(ClientPhase(w.record))
	for _, n := range w.nodes {
		serves := n.role == cluster.RoleControlPlane || w.record.Secret == cluster.TalosCA
		if n.boots {
			continue
		}
		if serves && (!slices.Contains(mine, n.server) || !slices.Contains(n.accepts, mine[0])) {
			w.t.Fatalf("%s: Ichor in phase %q does not reach a %s in phase %q", when, ClientPhase(w.record), n.role, n.phase)
		}
		for _, p := range w.planes() {
			client := SecretsOf(p.phase)[0]
			switch {
			case w.record.Secret == cluster.TalosCA:
				if !slices.Contains(n.accepts, client) || !slices.Contains(p.accepts, n.server) {
					w.t.Fatalf("%s: a control plane in phase %q does not reach a %s in phase %q", when, p.phase, n.role, n.phase)
				}
			case !slices.Contains(SecretsOf(n.phase), p.server) || !slices.Contains(SecretsOf(n.phase), client):
				w.t.Fatalf("%s: the kubelet of a %s in phase %q distrusts the API server in phase %q", when, n.role, n.phase, p.phase)
			case n.role == cluster.RoleWorker && !slices.Contains(p.accepts, n.kubelet):
				w.t.Fatalf("%s: an API server in phase %q refuses the kubelet of a worker in phase %q", when, p.phase, n.phase)
			}
		}
	}
}

// outdated are the nodes for which a step is not finished: they lack it, or may boot with an older config.
func (w *rotating) outdated(s RotationStep) []*rotatingNode {
	return slices.DeleteFunc(slices.Clone(w.nodes), func(n *rotatingNode) bool {
		if n.boots {
			return n.step >= w.steps
		}
		return n.role != s.Role || n.phase == s.Phase
	})
}

// finish brings a step to all nodes, while machines are created and join. It returns false when the worker is killed.
func (w *rotating) finish(s RotationStep, kills, creates *int) bool {
	for {
		left := w.outdated(s)
		if len(left) == 0 {
			return true
		}
		switch act := rapid.IntRange(0, 9).Draw(w.t, "act"); {
		case act == 0 && *kills > 0:
			*kills--
			return false
		case act < 3 && *creates > 0:
			*creates--
			w.nodes = append(w.nodes, &rotatingNode{role: cluster.RoleWorker, phase: w.record.Workers, boots: true, step: w.steps})
			continue
		}
		n := rapid.SampledFrom(left).Draw(w.t, "node")
		if n.boots {
			n.boots = false
			w.configure(n, n.phase)
			w.check("after a machine has joined")
			continue
		}
		w.configure(n, s.Phase)
		w.check("after a node has got its config")
	}
}

// While an authority is replaced, no node and no client that follows the record loses access, whenever the worker is
// killed and whenever machines join. In the end no node accepts the old authority.
func TestRotationCutsNoNodeOff(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := newRotating(t)
		kills, creates := rapid.IntRange(0, 4).Draw(t, "kills"), rapid.IntRange(0, 4).Draw(t, "creates")
		for ended := false; !ended; {
			ended = true
			for _, s := range RemainingRotation(w.record) {
				next, ok := RecordStep(w.record, s)
				if !ok {
					t.Fatalf("%+v skips a step of %+v", s, w.record)
				}
				if next != w.record {
					w.record, w.steps = next, w.steps+1
					w.check("after the record")
				}
				if !w.finish(s, &kills, &creates) {
					ended = false
					break
				}
			}
		}
		for _, n := range w.nodes {
			if n.boots {
				n.boots = false
				w.configure(n, n.phase)
				w.check("after the rotation")
			}
			kubernetes := w.record.Secret == cluster.KubernetesCA
			serves := n.role == cluster.RoleControlPlane || !kubernetes
			if n.phase != cluster.RotationDrop || serves && slices.Contains(n.accepts, OldSecret) || kubernetes && n.kubelet != NewSecret {
				t.Fatalf("at the end: %+v", *n)
			}
		}
	})
}

// A step is recorded once, and none is skipped.
func TestRecordStep(t *testing.T) {
	for _, secret := range cluster.SecretNames() {
		r := cluster.Rotation{Secret: secret}
		steps := RotationSteps(secret)
		if diff := cmp.Diff(steps, RemainingRotation(r)); diff != "" {
			t.Errorf("%s: %s", secret, diff)
		}
		for i, s := range steps {
			for _, later := range steps[i+1:] {
				if _, ok := RecordStep(r, later); ok {
					t.Errorf("%s: %+v was recorded before %+v", secret, later, s)
				}
			}
			next, ok := RecordStep(r, s)
			if again, same := RecordStep(next, s); !ok || next == r || again != next || !same {
				t.Errorf("%s, %+v: %+v, then %+v", secret, s, next, again)
			}
			r = next
			if diff := cmp.Diff(steps[i:], RemainingRotation(r)); diff != "" {
				t.Errorf("%s after %+v: %s", secret, s, diff)
			}
		}
	}
}

func TestNotRotatable(t *testing.T) {
	for _, tc := range []struct {
		contract string
		secret   cluster.SecretName
		refused  bool
	}{
		{"v1.13", cluster.TalosCA, false},
		{"v1.13", cluster.KubernetesCA, false},
		{"v1.13", cluster.ServiceAccountKey, true},
		{"v1.13", cluster.EncryptionKey, true},
		{"v1.14", cluster.ServiceAccountKey, false},
		{"v1.14", cluster.EncryptionKey, false},
		{"v1.14", "etcd-ca", true},
		{"", cluster.TalosCA, true},
	} {
		if why := NotRotatable(cluster.Pinned{Contract: tc.contract}, tc.secret); (why != "") != tc.refused {
			t.Errorf("%s of %s: %q", tc.secret, tc.contract, why)
		}
	}
	for talos, refused := range map[string]bool{"v1.13.9": true, "": true, "v1.14.0-rc.1": false, "v1.14.1": false, "v1.15.0": false} {
		if why := NotRotatable(cluster.Pinned{Contract: "v1.13", TalosVersion: talos}, cluster.MachineToken); (why != "") != refused {
			t.Errorf("the machine token with Talos %s: %q", talos, why)
		}
	}
}
