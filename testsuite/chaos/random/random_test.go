//go:build systems

// Package random provisions and deletes clusters while the cloud fails and the worker is killed at random.
package random

import (
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/chaos/harness"
	"github.com/ichor-project/ichor/testsuite/chaos/temporalproxy"
	"github.com/ichor-project/ichor/testsuite/devcloud/faults"
	"github.com/ichor-project/ichor/testsuite/promise"
	"github.com/ichor-project/ichor/testsuite/stack"
)

// TestChaos provisions and deletes a cluster with random faults of the cloud and random
// kills of the worker. In the end no resource is left, and none exists twice. Each
// decision depends on the seed and on its request or attempt (the n-th of a route or
// activity), not on the order among others, so that a failing seed can be repeated.
func TestChaos(t *testing.T) {
	t.Parallel()
	t.Log("all control planes of a cluster share one kube-apiserver process here")
	for _, seed := range harness.Seeds(t) {
		t.Run(fmt.Sprintf("seed %d", seed), func(t *testing.T) {
			t.Parallel()
			t.Cleanup(func() {
				if t.Failed() {
					t.Logf("run this seed again with: make chaos SEED=%d", seed)
				}
			})
			runSeed(t, seed)
		})
	}
}

// profile returns the random faults of a seed. One seed in four also has exceeded
// quotas, with which provisioning may fail; it must then leave no resource, unless its Kubernetes API has served.
func (current cloudCase) profile(seed uint64) (c faults.Chaos, mayFail bool) {
	c = current.cloudFaults(seed)
	if seed%4 == 0 {
		c.Rates[faults.Quota] = 0.1
		mayFail = true
	}
	return c, mayFail
}

// chaosSettings keep the delay of faults.DefaultChaos, 90 s of the cloud's time, between
// the timeout of a create call and the end of ICHOR_SETTLE, as on a real cloud.
var chaosSettings = map[string]string{
	"ICHOR_CREATE_TIMEOUT": "2s", "ICHOR_POST_WINDOW": "1s", "ICHOR_SETTLE": "2s", "ICHOR_ABSENCE_WINDOW": "1s",
}

func runSeed(t *testing.T, seed uint64) {
	t.Helper()
	home, err := stack.Chosen()
	if err != nil {
		t.Fatal(err)
	}
	k, current := &kills{seed: seed}, cloudCases[home.Name]
	settings := maps.Clone(chaosSettings)
	maps.Copy(settings, current.settings)
	h := harness.Start(t, harness.Options{Hook: k.hook, SharedAPIServers: true, Settings: settings})
	if err := current.conditions(t.Context(), h, seed); err != nil {
		t.Fatal(err)
	}
	cloudFaults, mayFail := current.profile(seed)
	if err := h.SetChaos(t.Context(), &cloudFaults); err != nil {
		t.Fatal(err)
	}
	k.begin()
	ctx, cancel := context.WithTimeout(t.Context(), harness.WorkflowTimeout)
	defer cancel()
	outcome, took := provisionWithFaults(ctx, t, h, mayFail)
	if h.Kills() == 0 && mayFail {
		// It failed before any worker was killed, so it is repeated without the quota.
		delete(cloudFaults.Rates, faults.Quota)
		if err := h.SetChaos(t.Context(), &cloudFaults); err != nil {
			t.Fatal(err)
		}
		h.Republish(t)
		k.begin()
		again, tookAgain := provisionWithFaults(ctx, t, h, false)
		outcome, took = outcome+", then "+again, took+tookAgain
	}
	extra, err := h.ExtraCreates(t.Context(), nil)
	if err != nil {
		t.Fatal(err)
	}
	if err := h.SetChaos(t.Context(), &cloudFaults); err != nil {
		t.Fatal(err)
	}
	k.begin()
	if n := uint64(len(current.machineFailures)); n > 0 && h.CheckComplete(t.Context()) == nil {
		outcome += loseWorker(ctx, t, h, current.machineFailures[seed%n])
	}
	started := time.Now()
	if _, err := h.Delete(ctx); err != nil {
		t.Fatalf("delete: %v\n%s", err, h.Explain(t.Context()))
	}
	tookDelete := time.Since(started).Round(100 * time.Millisecond)
	stopFaults(t, h)
	if err := errors.Join(h.CheckEmpty(t.Context()), h.CheckNoWorkflows(t.Context()), h.CheckNoDuplicates(t.Context())); err != nil {
		promise.Of(err).Fatalf(t, "after deletion: %v\n%s", err, h.Explain(t.Context()))
	}
	faulty, total := faultyRequests(t, h)
	t.Logf("seed %d: %s in %s, deleted in %s; %d of %d requests with faults (%s), %d workers killed; created twice for a moment: %s",
		seed, outcome, took, tookDelete, sum(faulty), total, counts(faulty), h.Kills(), extra)
	if sum(faulty) == 0 || h.Kills() == 0 {
		t.Errorf("seed %d proves nothing: no request had a fault, or no worker was killed", seed)
	}
}

// provisionWithFaults provisions the cluster, ends the faults and checks the account.
func provisionWithFaults(ctx context.Context, t *testing.T, h *harness.Harness, mayFail bool) (outcome string, took time.Duration) {
	t.Helper()
	started := time.Now()
	_, failure := h.Provision(ctx)
	took = time.Since(started).Round(100 * time.Millisecond)
	stopFaults(t, h)
	if failure == nil {
		if err := h.CheckComplete(t.Context()); err != nil {
			promise.Of(err).Fatalf(t, "after provisioning: %v\n%s", err, h.Explain(t.Context()))
		}
		return "provisioned", took
	}
	if !mayFail {
		t.Fatalf("provision: %v\n%s", failure, h.Explain(t.Context()))
	}
	outcome = "refused and undone"
	if strings.Contains(failure.Error(), "not rolled back, because its Kubernetes API has served") {
		outcome = "refused after its API had served, and deleted"
		h.MustDelete(t)
	}
	if err := h.CheckEmpty(t.Context()); err != nil {
		ended := !errors.Is(failure, harness.ErrStuck)
		promise.Of(err).If(ended).Fatalf(t, "after a failure (%v) that should have been undone: %v\n%s", failure, err, h.Explain(t.Context()))
	}
	return outcome, took
}

// loseWorker removes a worker node's machine and waits until another one has replaced it.
func loseWorker(ctx context.Context, t *testing.T, h *harness.Harness, how string) string {
	t.Helper()
	s, err := h.State(ctx)
	if err != nil {
		t.Fatal(err)
	}
	workers := slices.DeleteFunc(s.Machines(), func(m stack.Resource) bool { return m.Tags[cluster.TagGroup] == cluster.ControlPlaneGroup })
	if err := h.Cloud(ctx, http.MethodPost, "_devcloud/aws/instances/"+workers[0].ID+"/"+how, nil, nil); err != nil {
		t.Fatal(err)
	}
	began := time.Now()
	h.Eventually(ctx, t, "after the "+how+" of "+workers[0].Name, func() error {
		if s, err = h.State(ctx); err != nil {
			return err
		}
		if slices.ContainsFunc(s.Machines(), func(m stack.Resource) bool { return m.ID == workers[0].ID }) {
			return errors.New("it is still there")
		}
		return h.CheckComplete(ctx)
	})
	return fmt.Sprintf(", lost a worker (%s) and replaced it in %s", how, time.Since(began).Round(100*time.Millisecond))
}

// stopFaults ends the random faults.
func stopFaults(t *testing.T, h *harness.Harness) {
	t.Helper()
	if err := h.SetChaos(t.Context(), nil); err != nil {
		t.Fatal(err)
	}
}

// kills decides at which moments of which attempts the worker is killed.
type kills struct {
	seed uint64

	mu     sync.Mutex
	phase  int
	passed map[string]int
	left   int
}

// killsAtMost limits the kills in one workflow, and killRate is the probability of a
// kill at each moment of each attempt.
const (
	killsAtMost = 8
	killRate    = 0.04
)

func (k *kills) begin() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.phase++
	k.passed, k.left = map[string]int{}, killsAtMost
}

func (k *kills) hook(h *harness.Harness, task temporalproxy.Task, m temporalproxy.Moment) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.left == 0 {
		return false
	}
	what := fmt.Sprintf("%d/%s/%s", k.phase, harness.Row(task), m)
	k.passed[what]++
	hash := fnv.New64a()
	if _, err := fmt.Fprintf(hash, "%s/%d", what, k.passed[what]); err != nil {
		return false
	}
	if rand.New(rand.NewPCG(k.seed, hash.Sum64())).Float64() >= killRate { // reproducible by seed, not secret
		return false
	}
	k.left--
	h.Kill(task)
	return true
}

func faultyRequests(t *testing.T, h *harness.Harness) (faulty map[string]int, total int) {
	t.Helper()
	requests, err := h.Requests(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	faulty = map[string]int{}
	for _, q := range requests {
		if q.Fault != "" {
			faulty[q.Fault]++
		}
	}
	return faulty, len(requests)
}

func sum(m map[string]int) int {
	n := 0
	for _, v := range m {
		n += v
	}
	return n
}

func counts(m map[string]int) string {
	out := ""
	for i, k := range slices.Sorted(maps.Keys(m)) {
		if i > 0 {
			out += ", "
		}
		out += fmt.Sprintf("%d %s", m[k], k)
	}
	return out
}
