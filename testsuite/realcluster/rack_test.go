//go:build systems

package realcluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/ichor-project/ichor/testsuite/devcloud/vm"
	"github.com/ichor-project/ichor/testsuite/stack"
)

// The machines of the scenarios without a cloud.
const ownPlane, ownWorker vm.Own = 11, 12

var ownMachines = []vm.Own{ownPlane, ownWorker}

func addressOf(m vm.Own) string { return m.Address().String() }

// withoutCloud returns a system without a cluster, whose machines wait in maintenance mode. They have booted from their disks if
// Talos is installed, or else from the boot medium.
func withoutCloud(t *testing.T, installed bool) *cluster {
	t.Helper()
	c := newCluster(t)
	var err error
	c.rack, err = vm.StartRack(c.machines, slog.New(slog.NewTextHandler(t.Output(), nil)), talosBuilt, installed, ownMachines...)
	t.Cleanup(func() {
		if err := c.rack.Close(); err != nil {
			t.Error(err)
		}
	})
	c.must(err)
	c.install()
	for _, m := range ownMachines {
		c.wantMaintenance(m)
	}
	return c
}

// wantMaintenance waits until talosctl sees a machine in maintenance mode.
func (c *cluster) wantMaintenance(m vm.Own) {
	c.t.Helper()
	c.eventually(addressOf(m)+" is in maintenance mode", func(ctx context.Context) error {
		stage, err := c.tryTalosctl(ctx, "get", "machinestatus", "--insecure", "--nodes", addressOf(m), "--output", "jsonpath={.spec.stage}")
		if err == nil && stage != "maintenance" {
			err = fmt.Errorf("it is in the stage %q", stage)
		}
		return err
	})
}

// tryTalosctl runs talosctl in the test's folder, and returns what it prints.
func (c *cluster) tryTalosctl(ctx context.Context, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Minute)
	defer cancel()
	return printedBy(c.stack.Tool(ctx, nil, "talosctl", args...))
}

func printedBy(r stack.Result, err error) (string, error) {
	if err == nil && r.Code != 0 {
		err = errors.New(strings.TrimSpace(r.Stderr))
	}
	return strings.TrimSpace(r.Stdout), err
}

// wantOwnNodes waits until the Nodes are those of some machines, and all work. It returns them in the order of the machines.
func (c *cluster) wantOwnNodes(machines ...vm.Own) (nodes []corev1.Node) {
	c.t.Helper()
	c.eventually(fmt.Sprintf("the nodes of the machines %v work, and there is no other", machines), func(ctx context.Context) error {
		list, err := c.kube.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
		if err != nil {
			return err
		}
		if nodes = nil; len(list.Items) != len(machines) {
			return fmt.Errorf("%d nodes", len(list.Items))
		}
		for _, m := range machines {
			at := slices.IndexFunc(list.Items, func(n corev1.Node) bool {
				return slices.Contains(n.Status.Addresses, corev1.NodeAddress{Type: corev1.NodeInternalIP, Address: addressOf(m)})
			})
			if at < 0 {
				return fmt.Errorf("no node has the address %s", addressOf(m))
			}
			nodes, err = append(nodes, list.Items[at]), errors.Join(err, works(&list.Items[at], talosBuilt, kubernetesNew))
		}
		return err
	})
	return nodes
}

// wantNoChanges checks that the plan of a spec is empty.
func (c *cluster) wantNoChanges(file string) {
	c.t.Helper()
	if !strings.Contains(c.ichor("plan", "-f", file), "No changes") {
		c.t.Errorf("the plan of %s is not empty", file)
	}
}
