package harness

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/testsuite/promise"
	"github.com/ichor-project/ichor/testsuite/stack"
)

// examplePool is how the addresses of the example's machines begin, and poolSize is their number.
const examplePool, poolSize = "192.168.1.", 6

// UsePool changes the spec to that of examples/machines, and boots its machines unless they exist. Call it again after a deletion.
func (h *Harness) UsePool(t *testing.T) {
	t.Helper()
	c, err := stack.Example(h.root, "machines/demo.yaml", Cluster)
	if err == nil && h.pool.Machines == nil {
		h.pool, err = stack.StartMachines(t.Context(), h.CloudURL, poolSize, c.Spec.Talos.Version)
	}
	body, unread := os.ReadFile(filepath.Join(h.root, "examples", "machines", "pool.yaml"))
	if err := errors.Join(err, unread); err != nil {
		t.Fatal(err)
	}
	text := strings.ReplaceAll(string(body), examplePool, strings.TrimSuffix(h.pool.Network, "0/24"))
	for _, m := range h.pool.Machines {
		text = strings.Replace(text, m.MAC+`"`, fmt.Sprintf("%s\"\n      disk: serial:%s", m.MAC, m.Disks[1]["Serial"]), 1)
	}
	c.Spec.Cloud.Pool = h.Manifest(t, "pool", text).Source
	c.Spec.Network.CIDR, c.Spec.Network.AdminCIDRs, c.Spec.Endpoint.VIP = h.pool.Network, []string{"127.0.0.1/32"}, h.pool.VIP
	h.Spec = c
}

// MustHaveMembers requires that so many machines of the pool have a claim, a config and a ready node, and that the others are free and in
// maintenance mode. Since the last call, none may have been installed or reset twice, and no data disk may have changed.
func (h *Harness) MustHaveMembers(t *testing.T, count int) {
	t.Helper()
	h.mustHave(t, count, count)
}

// MustBeReleased requires the same of a cluster that keeps running without Ichor, so that no machine has a claim.
func (h *Harness) MustBeReleased(t *testing.T, count int) {
	t.Helper()
	h.mustHave(t, count, 0)
}

func (h *Harness) mustHave(t *testing.T, configured, claimed int) {
	t.Helper()
	ctx := t.Context()
	now, err := h.MachinePool(ctx)
	if err == nil {
		err = errors.Join(now.CheckSince(h.pool), checkConfigured(now, configured), h.checkClaims(ctx, now, claimed))
	}
	if err == nil && claimed == 0 {
		err = h.CheckNoWorkflows(ctx)
	} else if err == nil {
		err = h.checkPoolNodes(ctx, now)
	}
	if err != nil {
		promise.Of(err).Fatalf(t, "%v\n%s%s", err, now, h.Explain(ctx))
	}
	h.pool = now
}

func checkConfigured(pool stack.MachinePool, count int) error {
	members, free := pool.In(stack.Configured), pool.In(stack.Maintenance)
	if len(members) == count && len(free) == poolSize-count {
		return nil
	}
	return cmp.Or(promise.NoLeak.If(count == 0), promise.NoSurplus.If(len(members) > count)).
		Broken("%v have a config and %v are in maintenance mode, want %d and %d", members, free, count, poolSize-count)
}

// checkClaims returns an error unless the store has so many claims, each for a member that has a config.
func (h *Harness) checkClaims(ctx context.Context, pool stack.MachinePool, count int) error {
	st, err := store.Open(ctx, store.Options{URL: "file://" + filepath.Join(h.dir, "store")})
	if err != nil {
		return err
	}
	defer func() { _ = st.Close() }() // it only reads
	claims, err := st.Claims().All(ctx)
	if err != nil {
		return err
	}
	claims = slices.DeleteFunc(claims, cluster.Claim.Free)
	wrong := slices.ContainsFunc(claims, func(c cluster.Claim) bool {
		return c.State != cluster.ClaimMember || !slices.Contains(pool.In(stack.Configured), c.Use.Address)
	})
	if wrong || len(claims) != count {
		return promise.NoLeak.If(len(claims) > count).Broken("want the claims of %d members, got %+v", count, claims)
	}
	return nil
}

// checkPoolNodes returns an error unless the cluster's own API has exactly one ready node for each machine with a config.
func (h *Harness) checkPoolNodes(ctx context.Context, pool stack.MachinePool) error {
	api, err := h.Kube(ctx)
	if err != nil {
		return err
	}
	list, err := api.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
	if err != nil {
		return err
	}
	var have, want []string
	for _, n := range list.Items {
		have = append(have, n.Status.Addresses[0].Address+" "+nodeState(n))
	}
	for _, address := range pool.In(stack.Configured) {
		want = append(want, address+" ready")
	}
	if !slices.Equal(have, want) {
		return promise.NoSurplus.If(len(have) > len(want)).Broken("the nodes are %q, want %q", have, want)
	}
	return nil
}
