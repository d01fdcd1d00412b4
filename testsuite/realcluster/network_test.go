//go:build systems

package realcluster

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestNetworkTrial gives all nodes a route that drops their answers to ichor-worker.
func TestNetworkTrial(t *testing.T) {
	c := ready(t)
	plane, worker := c.server(controlPlanes), c.server(workers)
	planeBoot, workerBoot := c.node(plane.Name).Status.NodeInfo.BootID, c.node(worker.Name).Status.NodeInfo.BootID
	apply := []string{"apply", "-f", "cluster.yaml", "--yes"}
	const (
		// What machined logs when a config arrives, and when a trial ends unconfirmed.
		request, rollback = "apply config request: mode ", "rolling back the configuration"
		without, with     = "{file: offline.yaml}", "{file: route.yaml}, {file: offline.yaml}"
		route             = "apiVersion: v1alpha1\nkind: BlackholeRouteConfig\nname: 10.77.0.1/32\n"
	)
	requests, rollbacks := c.printed(plane, request), c.printed(worker, rollback)
	c.must(os.WriteFile(filepath.Join(c.dir, "route.yaml"), []byte(route), 0o600))
	c.edit("cluster.yaml", without, with)

	run := c.begin(apply...)
	if err := run.wait(); err == nil || !strings.Contains(run.text, "rolled them back") {
		t.Fatalf("got %v, want a change that is blocked after a rollback", err)
	}
	if c.printed(worker, rollback) == rollbacks {
		t.Errorf("%s has rolled nothing back", worker.Name)
	}
	if c.printed(plane, request) != requests {
		t.Errorf("%s has got a config, too", plane.Name)
	}

	// A new machine would not answer if it had the route.
	c.ichor("scale", name+"/work", "--to", "2", "--wait")
	c.ichor("cancel", name)
	c.edit("cluster.yaml", with, without)
	c.ichor(apply...)
	config := c.talosconfig("talosconfig")
	c.wantFile(config, plane, "/proc/sys/kernel/random/boot_id", planeBoot)
	c.wantFile(config, worker, "/proc/sys/kernel/random/boot_id", workerBoot)
	c.wantNodes(3, talosOld, kubernetesOld)
	c.ichor("status", name, "--drift")
}
