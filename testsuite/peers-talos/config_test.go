//go:build systems

package peerstalos

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/clients/talos/machineconfig"
	"github.com/ichor-project/ichor/internal/clients/talos/pki"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// TestTalosctlAcceptsConfig lets the talosctl of Talos 1.13 judge configs for
// 1.13: the generator is that of 1.14 and must not write what 1.13 cannot read.
func TestTalosctlAcceptsConfig(t *testing.T) {
	bundle, err := pki.NewBundle("v1.13", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	for _, role := range []cluster.Role{cluster.RoleControlPlane, cluster.RoleWorker} {
		config, err := machineconfig.Render(machineconfig.RenderRequest{
			Bundle: bundle, Cluster: cluster.Ref{Name: "demo"}, Role: role, Group: "w", NodeName: "demo-x-1", Endpoint: "https://127.0.0.1:6443",
			Spec: cluster.Spec{
				Talos: cluster.Talos{Version: "v1.13.5"}, Kubernetes: cluster.Kubernetes{Version: "v1.36.3"},
				Network: cluster.Network{CIDR: "10.11.0.0/24", AdminCIDRs: []string{"127.0.0.0/8"}},
				NodeGroups: []cluster.NodeGroup{{
					Name: "w", Labels: map[string]string{"example.com/pool": "w"},
					Taints: []cluster.Taint{{Key: "example.com/batch", Value: "yes", Effect: "NoSchedule"}},
				}},
			},
		})
		if err != nil {
			t.Fatal(err)
		}
		file := filepath.Join(t.TempDir(), "config.yaml")
		if err := os.WriteFile(file, config.UserData.Reveal(), 0o600); err != nil {
			t.Fatal(err)
		}
		cmd := exec.CommandContext(t.Context(), talosctlProgram(t), "validate", "--config", file, "--mode", "cloud", "--strict")
		cmd.Env = []string{"HOME=" + t.TempDir()}
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Errorf("%s: %v\n%s", role, err, out)
		}
	}
}
