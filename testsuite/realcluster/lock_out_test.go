//go:build systems

package realcluster

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/testsuite/devcloud/vm"
	"github.com/ichor-project/ichor/testsuite/stack"
)

// TestLockOut gives ichor-worker an address that neither the nodes nor the load balancer admit.
func TestLockOut(t *testing.T) {
	const lockedOut = "probably locked out"
	c := ready(t)
	c.patience = 15 * time.Minute // nothing boots
	former, present := vm.Gateway, vm.Gateway.Next()
	plane, worker := c.server(controlPlanes), c.server(workers)
	planeBoot, workerBoot := c.node(plane.Name).Status.NodeInfo.BootID, c.node(worker.Name).Status.NodeInfo.BootID
	apis := []string{
		c.credentialsIn("kubeconfig").Host, "https://" + net.JoinHostPort(plane.Address, "6443"),
		"https://" + net.JoinHostPort(plane.Address, "50000"), "https://" + net.JoinHostPort(worker.Address, "50000"),
	}
	balancing := c.balancing()

	c.must(c.worker.Stop()) // its connections would keep the former address
	c.must(c.machines.MoveHost(present, plane.Address, worker.Address))
	c.startWorker()
	c.wantOnly(former, present, apis)
	c.eventually("the status names the lock-out once", func(context.Context) error {
		run := c.begin("status", name)
		if err := run.wait(); strings.Count(run.text, lockedOut) != 1 {
			return errors.Join(errors.New("it does not"), err)
		}
		return nil
	})

	c.edit("cluster.yaml", "adminCIDRs: ["+former.String(), "adminCIDRs: ["+present.String())
	c.ichor("apply", "-f", "cluster.yaml", "--yes")

	c.wantOnly(present, former, apis)
	var timeline []struct{ Name, Message string }
	c.must(c.stack.Cloud(t.Context(), http.MethodGet, "_devcloud/timeline", nil, &timeline))
	if !slices.ContainsFunc(timeline, func(e struct{ Name, Message string }) bool {
		return e.Name == "load_balancer_listener_create" && strings.HasSuffix(e.Message, name+"-talos")
	}) {
		t.Error("the worker has got in without a listener for the Talos API") // such as by this host's address in the private network
	}
	if left := c.balancing(); !slices.Equal(left, balancing) {
		t.Errorf("the load balancer has the listeners and pools %v, want %v", left, balancing)
	}
	config := c.talosconfig("talosconfig")
	c.wantFile(config, plane, "/proc/sys/kernel/random/boot_id", planeBoot)
	c.wantFile(config, worker, "/proc/sys/kernel/random/boot_id", workerBoot)
	c.connect()
	c.wantNodes(2, talosOld, kubernetesOld)
	c.eventually("the status has no drift and no lock-out", func(context.Context) error {
		run := c.begin("status", name, "--drift")
		if err := run.wait(); err != nil || strings.Contains(run.text, "✘ the worker is "+lockedOut) {
			return errors.Join(errors.New("it has"), err)
		}
		return nil
	})
}

// wantOnly requires that servers answer one address of this host, and not another one.
func (c *cluster) wantOnly(admitted, refused netip.Addr, servers []string) {
	c.t.Helper()
	for _, server := range servers {
		c.eventually(fmt.Sprintf("%s answers %s", server, admitted), func(ctx context.Context) error { return stack.Knock(ctx, admitted.String(), server) })
		err := stack.Knock(c.t.Context(), refused.String(), server)
		if err == nil {
			c.t.Errorf("%s also answers %s", server, refused)
			continue
		}
		c.logf("and not %s: %v", refused, err)
	}
}

// balancing returns the ids of the load balancer's listeners and pools.
func (c *cluster) balancing() (ids []string) {
	c.t.Helper()
	account, err := c.stack.Account(c.t.Context())
	c.must(err)
	for _, r := range slices.Concat(account.Kind("load balancer listeners"), account.Kind("load balancer pools")) {
		ids = append(ids, r.ID)
	}
	if len(ids) == 0 {
		c.t.Fatalf("the account has no listener and no pool: %s", account)
	}
	return ids
}
