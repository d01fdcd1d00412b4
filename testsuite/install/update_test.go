//go:build systems

package install

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/testsuite/stack"
)

// TestUpdate creates a cluster with ichor up of the newest release. The current ichor up then continues in that folder, with its
// credentials, store and Temporal database. Until then the current command warns of the older worker.
func TestUpdate(t *testing.T) {
	t.Parallel()
	released := filepath.Dir(stack.Released(t, bin, "ichor-worker"))
	s := firstCluster(t, released, cloud)
	s.program = filepath.Join(bin, "ichor")
	s.ichor(0, "was started by ichor "+filepath.Base(released)+",", "status", "shop")
	unused := map[string]string{"cloudscale": "AWS_SECRET_ACCESS_KEY", "aws": "CLOUDSCALE_API_TOKEN"}[cloud.Name]
	out := s.ichor(0, "restarted", "up")
	s.signsIn(out)
	if !strings.Contains(out, unused) || strings.Contains(read(t, s.workerFile("environ")), unused) {
		t.Errorf("%s, which no cluster uses, must be named and removed:\n%s", unused, out)
	}
	if saved := read(t, s.folder.ConfigFile()); strings.Contains(saved, `"env"`) {
		t.Errorf("variables are saved in clear:\n%s", saved)
	}
	s.wantOnlyGuardedPorts()
	worker, err := os.Readlink(s.workerFile("exe"))
	if want, _ := filepath.EvalSymlinks(filepath.Join(bin, "ichor-worker")); err != nil || worker != want {
		t.Fatalf("the worker is %s, %v; want %s", worker, err, want)
	}
	s.ichor(0, "spec.network.podMetadata is new: deny", "apply", "-f", "shop.yaml", "--yes")
	s.ichor(0, "nothing was changed", "apply", "-f", "shop.yaml")
	s.ichor(0, "", "scale", "shop/general", "--to", "1", "--wait") // only a running group answers
	s.wantReadyNodes()
	s.delete()
}
