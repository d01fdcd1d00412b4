package realcluster

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/siderolabs/talos/pkg/machinery/client"
	"google.golang.org/grpc/codes"
)

// TestConfigEffects makes one change of each kind that does not take effect at once; TestChangeConfig has those that do.
func TestConfigEffects(t *testing.T) {
	c := ready(t)
	plane, worker := c.server(controlPlanes), c.server(workers)
	planeBoot := c.node(plane.Name).Status.NodeInfo.BootID
	apply := []string{"apply", "-f", "cluster.yaml", "--yes"}
	patch := func(text string) { c.must(os.WriteFile(filepath.Join(c.dir, "work.yaml"), []byte(text), 0o600)) }
	writes := func(file string) string {
		return fmt.Sprintf("machine: {files: [{op: create, path: /var/%s, permissions: 0o644, content: %[1]s}]}\n", file)
	}
	const without, with = "      labels: {", "      patches: [{file: work.yaml}]\n      labels: {"
	c.edit("cluster.yaml", without, with)

	for _, refused := range []string{
		"cluster: {network: {dnsDomain: other.local}}\n",
		"machine: {systemDiskEncryption: {ephemeral: {provider: luks2, keys: [{slot: 0, nodeID: {}}]}}}\n",
	} {
		patch(refused)
		err := c.begin(apply...).wait()
		if exit, ok := errors.AsType[*exec.ExitError](err); !ok || exit.ExitCode() != 3 {
			t.Fatalf("%s: got %v, want exit code 3", refused, err)
		}
	}

	c.deployWeb()
	patch(writes("bad"))
	c.cancelInDrain(worker, apply...)
	c.edit("cluster.yaml", with, without)
	c.ichor(apply...)
	c.wantBoot(worker, talosOld, func() { c.powerCycle(worker) })
	config := c.talosconfig("talosconfig")
	c.wantFile(config, worker, "/proc/sys/kernel/hostname", worker.Name) // its API answers
	if text, err := readFile(t.Context(), config, worker, "/var/bad"); client.StatusCode(err) != codes.NotFound {
		t.Errorf("the file of the reverted patch: %q, %v", text, err)
	}

	patch(writes("good"))
	c.edit("cluster.yaml", without, with)
	c.wantBoot(worker, talosOld, func() { c.ichor(apply...) })
	c.wantFile(config, worker, "/var/good", "good")
	c.wantFile(config, plane, "/proc/sys/kernel/random/boot_id", planeBoot)
	c.ichor("status", name, "--drift")
}
