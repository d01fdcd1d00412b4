//go:build systems

package realcluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/cosi-project/runtime/pkg/safe"
	"github.com/siderolabs/talos/pkg/machinery/client"
	"github.com/siderolabs/talos/pkg/machinery/constants"
	"github.com/siderolabs/talos/pkg/machinery/resources/block"
	"google.golang.org/grpc/codes"

	"github.com/ichor-project/ichor/testsuite/stack"
)

// TestConfigEffects makes one change of each kind: refused, in effect at once, after a reboot, and on a new machine.
func TestConfigEffects(t *testing.T) {
	c := ready(t)
	plane, worker := c.server(controlPlanes), c.server(workers)
	planeBoot := c.node(plane.Name).Status.NodeInfo.BootID
	apply := []string{"apply", "-f", "cluster.yaml", "--yes"}
	patch := func(text string) { c.must(os.WriteFile(filepath.Join(c.dir, "work.yaml"), []byte(text), 0o600)) }
	writes := func(file string) string {
		return fmt.Sprintf("machine: {files: [{op: create, path: /var/%s, permissions: 0o644, content: %[1]s}]}\n", file)
	}
	c.edit("cluster.yaml", "      labels: {", "      patches: [{file: work.yaml}]\n      labels: {")

	patch("cluster: {network: {dnsDomain: other.local}}\n")
	err := c.begin(apply...).wait()
	if exit, ok := errors.AsType[*exec.ExitError](err); !ok || exit.ExitCode() != 3 {
		t.Fatalf("another DNS domain: got %v, want exit code 3", err)
	}

	config := c.talosconfig("talosconfig")
	workerBoot := c.node(worker.Name).Status.NodeInfo.BootID
	const parameter = "machine: {sysctls: {fs.aio-max-nr: \"424242\"}}\n"
	patch(parameter)
	c.ichor(apply...)
	c.wantFile(config, worker, "/proc/sys/fs/aio-max-nr", "424242")
	c.wantFile(config, worker, "/proc/sys/kernel/random/boot_id", workerBoot)

	c.deployWeb()
	patch(writes("bad"))
	c.cancelInDrain(worker, apply...)
	patch(parameter)
	c.ichor(apply...)
	c.wantBoot(worker, talosOld, func() { c.powerCycle(worker) })
	c.wantFile(config, worker, "/proc/sys/fs/aio-max-nr", "424242")
	if text, err := readFile(t.Context(), config, worker, "/var/bad"); client.StatusCode(err) != codes.NotFound {
		t.Errorf("the file of the reverted patch: %q, %v", text, err)
	}

	patch(writes("good"))
	c.wantBoot(worker, talosOld, func() { c.ichor(apply...) })
	c.wantFile(config, worker, "/var/good", "good")

	// Talos sizes a volume only when it creates it. Encryption would need cryptsetup, which these machines lack.
	const maxSize = 8 << 30
	if size := c.ephemeralSize(config, worker); size <= maxSize {
		t.Fatalf("EPHEMERAL has only %d bytes before the patch", size)
	}
	patch(writes("good") + "---\napiVersion: v1alpha1\nkind: VolumeConfig\nname: EPHEMERAL\nprovisioning: {maxSize: 8GiB}\n")
	c.ichor(apply...)
	c.wantNodes(2, talosOld, kubernetesOld)
	next := c.server(workers)
	if size := c.ephemeralSize(config, next); next.ID == worker.ID || size > maxSize {
		t.Errorf("%s is in the place of %s, and its EPHEMERAL has %d bytes", next.Name, worker.Name, size)
	}
	c.wantFile(config, plane, "/proc/sys/kernel/random/boot_id", planeBoot)
	c.ichor("status", name, "--drift")
}

// ephemeralSize reads the size of that volume in bytes from Talos' own status.
func (c *cluster) ephemeralSize(talosconfig string, server stack.Resource) (size uint64) {
	c.t.Helper()
	c.eventually("the volume of "+server.Name+" is read", func(ctx context.Context) (err error) {
		ctx, cancel := context.WithTimeout(ctx, time.Minute)
		defer cancel()
		api, err := client.New(ctx, client.WithConfigFromFile(talosconfig), client.WithEndpoints(server.Address))
		if err != nil {
			return err
		}
		defer func() { err = errors.Join(err, api.Close()) }()
		volume, err := safe.StateGetByID[*block.VolumeStatus](ctx, api.COSI, constants.EphemeralPartitionLabel)
		if err != nil {
			return err
		}
		if size = volume.TypedSpec().Size; size == 0 {
			return errors.New("it has no size yet")
		}
		return nil
	})
	c.logf("EPHEMERAL of %s has %d MiB", server.Name, size>>20)
	return size
}
