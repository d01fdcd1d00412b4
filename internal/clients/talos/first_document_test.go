package talos_test

import (
	"context"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/talos/machineconfig"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/devcloud/talosnode/nodetest"
)

func firstOnly(r *machineconfig.RenderRequest) {
	r.First, r.Pinned.Contract = true, machineconfig.FirstContract
}

// TestComplete boots control planes with one YAML document, and gives them the rest.
func TestComplete(t *testing.T) {
	for _, version := range []string{"v1.13.5", "v1.14.1"} {
		t.Run(version, func(t *testing.T) {
			b := bundle(t, machineconfig.FirstContract)
			pinned := func(r *machineconfig.RenderRequest) { r.Pinned.Contract = machineconfig.FirstContract }
			whole, begin := render(t, b, version, "demo-cp-1", pinned), render(t, b, version, "demo-cp-1", firstOnly)
			if n := strings.Count("\n"+string(begin.Reveal()), "\n---"); n != 0 {
				t.Fatalf("the user data has %d documents", n+1)
			}
			want, err := machineconfig.Digest(whole)
			if err != nil {
				t.Fatal(err)
			}
			lab := nodetest.New(t)
			server := lab.Server("demo-cp-1", begin.Reveal(), image(version))
			lab.Boot(server)
			address := server.Loopback.String()
			await(t, "machine API", func(ctx context.Context) (bool, string, error) {
				s, err := machineAPI.Probe(ctx, b, address)
				return s.Version == version, s.Stage, err
			})
			n, asked := dial(t, b, address), 0
			for range 2 { // a complete config is not changed
				if err := n.Complete(t.Context(), func() (secrets.Value, error) { asked++; return whole, nil }); err != nil {
					t.Fatal(err)
				}
			}
			facts, err := n.Facts(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			if facts.ConfigSHA256 != want || asked != 1 {
				t.Errorf("the node has the config %s after %d were rendered, want %s after one", facts.ConfigSHA256, asked, want)
			}
		})
	}
}

// What the first document cannot say is refused, with the field.
func TestFirstRefuses(t *testing.T) {
	volume := cluster.Patch{
		Field: "spec.talos.patches[0]",
		Body:  []byte("apiVersion: v1alpha1\nkind: VolumeConfig\nname: EPHEMERAL\nprovisioning:\n  maxSize: 20GB\n"),
	}
	for want, change := range map[string]func(*machineconfig.RenderRequest){
		"spec.talos.contract: must be v1.13": func(r *machineconfig.RenderRequest) { r.First = true },
		"spec.talos.patches: a VolumeConfig": func(r *machineconfig.RenderRequest) { firstOnly(r); r.Patches = []cluster.Patch{volume} },
	} {
		req := machineconfig.RenderRequest{
			Bundle: bundle(t, "v1.14"), Cluster: cluster.Ref{Name: "demo"}, Role: cluster.RoleControlPlane, Group: cluster.ControlPlaneGroup,
			NodeName: "demo-cp-1",
			Spec: cluster.Spec{
				Talos: cluster.Talos{Version: "v1.14.1"}, Kubernetes: cluster.Kubernetes{Version: "v1.36.3"}, Network: cluster.Network{CIDR: "10.11.0.0/24"},
			},
			Endpoint: "https://127.0.0.1:6443",
		}
		change(&req)
		if _, err := machineconfig.Render(req); !fault.Is(err, fault.Invalid) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
