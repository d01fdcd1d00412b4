package talos_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/talos"
	"github.com/ichor-project/ichor/internal/clients/talos/machineconfig"
	"github.com/ichor-project/ichor/internal/clients/talos/pki"
	"github.com/ichor-project/ichor/internal/clients/talos/talosversion"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/devcloud/guest"
	"github.com/ichor-project/ichor/testsuite/devcloud/talosnode/nodetest"
	"github.com/ichor-project/ichor/testsuite/proc"
)

func bundle(t *testing.T, contract string) secrets.Value {
	t.Helper()
	b, err := pki.NewBundle(contract, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// render makes the config of a node in the emulated cloud's private network.
func render(t *testing.T, b secrets.Value, version, name string, change ...func(*machineconfig.RenderRequest)) secrets.Value {
	t.Helper()
	req := machineconfig.RenderRequest{
		Bundle: b, Cluster: cluster.Ref{Name: "demo"}, Role: cluster.RoleControlPlane, Group: cluster.ControlPlaneGroup, NodeName: name,
		Spec: cluster.Spec{
			Talos: cluster.Talos{Version: version}, Kubernetes: cluster.Kubernetes{Version: "v1.36.3"},
			Network: cluster.Network{CIDR: "10.11.0.0/24", AdminCIDRs: []string{"127.0.0.0/8"}},
		},
		Endpoint: "https://127.0.0.1:6443",
	}
	for _, c := range change {
		c(&req)
	}
	r, err := machineconfig.Render(req)
	if err != nil {
		t.Fatal(err)
	}
	return r.UserData
}

func image(version string) func(*guest.Server) {
	return func(s *guest.Server) { s.Image.TalosVersion = version }
}

// await polls until read succeeds; errors that waiting does not fix
// end the test.
func await(t *testing.T, what string, read func(context.Context) (bool, string, error)) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	for {
		ok, saw, err := read(ctx)
		if ok && err == nil {
			return
		}
		if err != nil && !fault.KindOf(err).Retryable() {
			t.Fatalf("%s: %s: %v", what, fault.KindOf(err), err)
		}
		select {
		case <-ctx.Done():
			t.Fatalf("%s: saw %q, %v", what, saw, err)
		case <-time.After(20 * time.Millisecond):
		}
	}
}

// voters are the host names of the members that vote.
func voters(h live.EtcdHealth) []string {
	var out []string
	for _, m := range h.Members {
		if !m.Learner {
			out = append(out, m.Name)
		}
	}
	return out
}

func dial(t *testing.T, b secrets.Value, address string) *talos.Node {
	t.Helper()
	n, err := talos.Dial(t.Context(), b, address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := n.Close(); err != nil {
			t.Error(err)
		}
	})
	return n
}

// TestControlPlane brings three control planes up from rendered user data, one
// of them through maintenance mode, and takes one down again.
func TestControlPlane(t *testing.T) {
	for _, version := range []string{"v1.13.5", "v1.14.1"} {
		t.Run(version, func(t *testing.T) {
			contract, err := talosversion.Contract(version)
			if err != nil {
				t.Fatal(err)
			}
			b := bundle(t, contract)
			lab := nodetest.New(t)
			ctx := t.Context()

			first := lab.Server("demo-cp-1", render(t, b, version, "demo-cp-1").Reveal(), image(version))
			lab.Boot(first)
			address := first.Loopback.String()
			await(t, "machine API", func(ctx context.Context) (bool, string, error) {
				s, err := machineAPI.Probe(ctx, b, address)
				return s.Version == version, s.Stage, err
			})
			before, err := machineAPI.EtcdHealth(ctx, b, address)
			if err != nil || before.Running {
				t.Errorf("etcd before bootstrap: %+v, %v", before, err)
			}

			var outcome talos.BootstrapOutcome
			await(t, "bootstrap", func(ctx context.Context) (bool, string, error) {
				n, err := talos.Dial(ctx, b, address)
				if err != nil {
					return false, "", err
				}
				outcome, err = n.Bootstrap(ctx)
				if closeErr := n.Close(); closeErr != nil {
					t.Error(closeErr)
				}
				return err == nil, string(outcome), err
			})
			if outcome != talos.BootstrapDone {
				t.Errorf("first bootstrap: %s", outcome)
			}
			etcd := func(wanted int) func(context.Context) (bool, string, error) {
				return func(ctx context.Context) (bool, string, error) {
					h, err := machineAPI.EtcdHealth(ctx, b, address)
					return len(voters(h)) == wanted && len(h.Members) == wanted && len(h.Alarms)+len(h.Errors) == 0, fmt.Sprintf("%+v", h), err
				}
			}
			await(t, "etcd with one member", etcd(1))
			n := dial(t, b, address)
			if again, err := n.Bootstrap(ctx); err != nil || again != talos.BootstrapAlready {
				t.Errorf("second bootstrap: %s, %v", again, err)
			}

			second := lab.Server("demo-cp-2", render(t, b, version, "demo-cp-2").Reveal(), image(version))
			lab.Boot(second)
			third := lab.Server("demo-cp-3", nil, image(version))
			waits := lab.Boot(third)
			await(t, "maintenance mode", func(ctx context.Context) (bool, string, error) {
				state, err := machineAPI.Probe(ctx, b, third.Loopback.String())
				return state.Maintenance, "", err
			})
			if _, err := talos.Dial(ctx, b, third.Loopback.String()); fault.KindOf(err) != fault.NotYet {
				t.Errorf("dial in maintenance mode: %v", err)
			}
			waits.Destroy()
			third.UserData = render(t, b, version, "demo-cp-3").Reveal()
			lab.Boot(third)
			await(t, "three voters", etcd(3))
			seen, err := machineAPI.EtcdHealth(ctx, b, address)
			if err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff([]string{"demo-cp-1", "demo-cp-2", "demo-cp-3"}, voters(seen)); diff != "" {
				t.Error(diff)
			}
			if seen.Leader == 0 {
				t.Error("no leader")
			}
			await(t, "machine ready", func(ctx context.Context) (bool, string, error) {
				s, err := machineAPI.Probe(ctx, b, address)
				return s.Ready && s.Stage == "running", fmt.Sprintf("%+v", s), err
			})
			if err := n.Apply(ctx, render(t, b, version, "demo-cp-1"), false); err != nil {
				t.Errorf("the same config again: %v", err)
			}

			leaving := dial(t, b, second.Loopback.String())
			if err := leaving.EtcdLeave(ctx); err != nil {
				t.Fatal(err)
			}
			if err := leaving.Shutdown(ctx); err != nil {
				t.Fatal(err)
			}
			await(t, "the node that is off falls silent", func(ctx context.Context) (bool, string, error) {
				_, err := machineAPI.Probe(ctx, b, second.Loopback.String())
				return fault.Is(err, fault.Unavailable), "", nil
			})
			// Between leaving and power off the node may have joined once more;
			// such a member is dead now and a peer removes it.
			members, err := n.EtcdMembers(ctx)
			if err != nil {
				t.Fatal(err)
			}
			for _, m := range members {
				if m.Name != "demo-cp-2" {
					continue
				}
				if err := n.EtcdRemove(ctx, m.ID); err != nil {
					t.Fatal(err)
				}
			}
			await(t, "two voters", etcd(2))
			if err := n.EtcdRemove(ctx, 4711); fault.KindOf(err) != fault.NotFound {
				t.Errorf("removal of an absent member: %s: %v", fault.KindOf(err), err)
			}
		})
	}
}

// TestWhoAnswers tells apart whom a dial may meet.
func TestWhoAnswers(t *testing.T) {
	const version = "v1.14.1"
	b, other := bundle(t, "v1.14"), bundle(t, "v1.14")
	lab := nodetest.New(t)
	s := lab.Server("demo-cp-1", render(t, b, version, "demo-cp-1").Reveal(), image(version))
	lab.Boot(s)
	await(t, "machine API", func(ctx context.Context) (bool, string, error) {
		state, err := machineAPI.Probe(ctx, b, s.Loopback.String())
		return state.Version != "", "", err
	})
	_, err := talos.Dial(t.Context(), other, s.Loopback.String())
	if fault.KindOf(err) != fault.Unauthorized || !strings.Contains(err.Error(), "another cluster's certificate") {
		t.Errorf("a foreign cluster: %s: %v", fault.KindOf(err), err)
	}

	address := proc.Refusing(t)
	_, err = machineAPI.Probe(t.Context(), b, address)
	if fault.KindOf(err) != fault.Unavailable || !strings.Contains(err.Error(), "adminCIDRs") {
		t.Errorf("no server listens: %s: %v", fault.KindOf(err), err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := machineAPI.Probe(ctx, b, address); fault.KindOf(err) != fault.Unavailable {
		t.Errorf("cancelled: %s: %v", fault.KindOf(err), err)
	}
	if _, err := talos.Dial(t.Context(), secrets.Value{}, address); fault.KindOf(err) != fault.Internal {
		t.Errorf("no bundle: %v", err)
	}
}

// TestWorker checks what of the config reaches a worker's kubelet.
func TestWorker(t *testing.T) {
	for _, version := range []string{"v1.13.5", "v1.14.1"} {
		contract, err := talosversion.Contract(version)
		if err != nil {
			t.Fatal(err)
		}
		b := bundle(t, contract)
		lab := nodetest.New(t)
		// A worker's certificate comes from the trustd of a control plane.
		lab.Boot(lab.Server("demo-cp-1", render(t, b, version, "demo-cp-1").Reveal(), image(version)))
		data := render(t, b, version, "demo-w-1", func(r *machineconfig.RenderRequest) {
			r.Role, r.Group = cluster.RoleWorker, "w"
			r.Spec.NodeGroups = []cluster.NodeGroup{{
				Name: "w", Labels: map[string]string{"example.com/pool": "w"},
				Taints: []cluster.Taint{{Key: "example.com/batch", Value: "yes", Effect: "NoSchedule"}},
			}}
		})
		s := lab.Server("demo-w-1", data.Reveal(), image(version))
		lab.Boot(s)
		var got guest.Kubelet
		await(t, "kubelet", func(context.Context) (bool, string, error) {
			k, ok := lab.Kube.Kubelet("demo-w-1")
			got = k
			return ok, "", nil
		})
		if got.Labels["example.com/pool"] != "w" {
			t.Errorf("%s: labels %v", version, got.Labels)
		}
		if got.InternalIP != s.Private[0] {
			t.Errorf("%s: node IP %s, not the private %s", version, got.InternalIP, s.Private[0])
		}
		await(t, "machine API", func(ctx context.Context) (bool, string, error) {
			state, err := machineAPI.Probe(ctx, b, s.Loopback.String())
			return state.Version == version, "", err
		})
		n := dial(t, b, s.Loopback.String())
		if _, err := n.Bootstrap(t.Context()); fault.KindOf(err) != fault.Invalid {
			t.Errorf("%s: bootstrap of a worker: %v", version, err)
		}
	}
}
