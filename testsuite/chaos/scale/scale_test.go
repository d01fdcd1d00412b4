//go:build systems

// Package scale changes the size of a node group from many sides while provider, worker and Temporal are killed.
package scale

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	pb "github.com/ichor-project/ichor/internal/externalgrpc"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/chaos/harness"
	"github.com/ichor-project/ichor/testsuite/promise"
	"github.com/ichor-project/ichor/workflows/api"
)

// The group that is scaled.
const (
	scaled    = "general"
	scaledMax = 40
)

// operations is how many requests are made without ICHOR_SCALE_OPERATIONS.
const operations = 300

func number(t *testing.T, name string, otherwise int) int {
	t.Helper()
	text := os.Getenv(name)
	if text == "" {
		return otherwise
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < 1 {
		t.Fatalf("%s: want a number, got %q", name, text)
	}
	return n
}

// scalable starts a system with one control plane and an empty group that
// continues as new every 60 events.
func scalable(ctx context.Context, t *testing.T, most int) *harness.Harness {
	t.Helper()
	h := harness.Start(t, harness.Options{SharedAPIServers: true, Settings: map[string]string{
		"ICHOR_GROUP_HISTORY": "60", "ICHOR_RECONCILE_INTERVAL": "3s", "ICHOR_DRAIN_DEADLINE": "10s",
	}})
	h.Spec.Spec.ControlPlane.Replicas = 1
	g := &h.Spec.Spec.NodeGroups[0]
	g.Name, g.Min, g.Max, g.Count = scaled, 0, most, new(int)
	if _, err := h.Provision(ctx); err != nil {
		t.Fatalf("provision: %v\n%s", err, h.Explain(t.Context()))
	}
	return h
}

// TestNeverLost has an autoscaler and four operators scale one group at the same time, while
// the provider, the worker and the Temporal server are killed. Every acknowledged request
// takes effect once, none that was answered with an error does, and in the end the numbers
// of machines and nodes equal the target.
func TestNeverLost(t *testing.T) {
	t.Parallel()
	seed := uint64(number(t, "ICHOR_SCALE_SEED", 1))
	ctx, cancel := context.WithTimeout(t.Context(), harness.WorkflowTimeout)
	defer cancel()
	h := scalable(ctx, t, scaledMax)
	provider := h.StartProvider(t, "provider")
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("run this seed again with: make never-lost SEED=%d", seed)
		}
	})
	dice := func(n uint64) *rand.Rand { return rand.New(rand.NewPCG(seed, n)) } // reproducible by seed, not secret

	total := number(t, "ICHOR_SCALE_OPERATIONS", operations)
	ca := &autoscaler{Provider: provider, group: harness.Cluster + "/" + scaled, max: scaledMax, dice: dice(1)}
	var people []*person
	for n := range uint64(4) {
		people = append(people, &person{
			Harness: h, name: fmt.Sprintf("person%d", n), group: scaled, max: scaledMax, dice: dice(10 + n), commands: n%2 == 0,
		})
	}
	k := &faultInjector{Harness: h, provider: provider, dice: dice(2), kills: map[string]int{}}
	killing, stopKilling := context.WithCancel(ctx)
	dead := make(chan error, 1)
	go func() { dead <- k.run(killing, ctx) }()
	var struck sync.WaitGroup
	ca.trigger = func(who string, after time.Duration) {
		struck.Go(func() {
			if err := k.trigger(ctx, who, after); err != nil {
				t.Errorf("kill %s in the middle of a call: %v", who, err)
			}
		})
	}
	started := time.Now()
	forCA, forPeople := newBudget(total/2), newBudget(total-total/2)
	actors := []func(){func() { ca.run(ctx, forCA) }}
	for _, p := range people {
		actors = append(actors, func() { p.run(ctx, forPeople) })
	}
	all(actors...)
	var asked []*call
	for _, p := range people {
		asked = append(asked, p.calls...)
	}
	took := time.Since(started).Round(time.Second)
	stopKilling()
	struck.Wait()
	if err := <-dead; err != nil {
		t.Fatal(err)
	}
	if ctx.Err() != nil {
		t.Fatalf("%d and %d of %d requests were made in time\n%s", len(ca.calls), len(asked), total, h.Explain(t.Context()))
	}
	h.Eventually(ctx, t, "the provider reports again", func() error {
		if !ca.refresh(ctx) {
			return errors.New("Refresh fails")
		}
		return nil
	})
	created, runs := checkRequests(ctx, t, h, ca, asked)
	t.Logf("%d requests in %s while these were killed: %v; the group ran %d times, %d machines were made, each once",
		len(ca.calls)+len(asked), took, k.kills, runs, created)
	if _, err := h.Delete(ctx); err != nil {
		t.Fatalf("delete: %v\n%s", err, h.Explain(t.Context()))
	}
	if err := errors.Join(h.CheckEmpty(t.Context()), h.CheckNoWorkflows(t.Context())); err != nil {
		promise.Of(err).Errorf(t, "after deletion: %v", err)
	}
}

// checkRequests compares the answers to all requests with the group's results, and the target with group, provider and
// cloud. It returns how many machines were created, and how many runs the group had.
func checkRequests(ctx context.Context, t *testing.T, h *harness.Harness, ca *autoscaler, asked []*call) (created, runs int) {
	t.Helper()
	g := settle(ctx, t, h)
	rec, err := readRecord(ctx, h, scaled)
	if err != nil {
		t.Fatal(err)
	}
	var fates tally
	target, chain := rec.chain()
	if err := errors.Join(chain, rec.once(), rec.autoscaler(ca.calls, &fates), rec.people(asked)); err != nil {
		promise.Of(err).Errorf(t, "requests: %v", err)
	}
	if target != g.Target {
		t.Errorf("the acknowledged requests make a target of %d, the group's is %d", target, g.Target)
	}
	h.Eventually(ctx, t, "provider and group agree", func() error {
		ca.refresh(ctx)
		size, err := ca.NodeGroupTargetSize(ctx, &pb.NodeGroupTargetSizeRequest{Id: ca.group})
		if err != nil || int(size.GetTargetSize()) != g.Target {
			return fmt.Errorf("the provider's target is %d, the group's %d (%w)", size.GetTargetSize(), g.Target, err)
		}
		return nil
	})
	t.Logf("autoscaler: %+v; people: %d requests; %d machines, %d nodes, target %d", fates, len(asked), len(g.Members), len(g.Members)+1, g.Target)
	return machines(t, h, g), rec.runs
}

// settle waits until the group has as many ready members as its target.
func settle(ctx context.Context, t *testing.T, h *harness.Harness) (g api.GroupStatus) {
	t.Helper()
	h.Eventually(ctx, t, "the group settles", func() (err error) {
		if g, err = h.GroupStatus(ctx, scaled); err != nil {
			return err
		}
		ready := 0
		for _, m := range g.Members {
			if m.Phase == api.MemberReady {
				ready++
			}
		}
		if ready != g.Target || len(g.Members) != g.Target {
			return fmt.Errorf("target %d, members %d, ready %d: %+v", g.Target, len(g.Members), ready, g.Members)
		}
		return nil
	})
	return g
}

// machines compares the cloud with the group, and returns how many machines were ever
// created. None may have been created twice.
func machines(t *testing.T, h *harness.Harness, g api.GroupStatus) int {
	t.Helper()
	s, err := h.State(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	wanted, have := map[string]bool{}, 0
	for _, m := range g.Members {
		wanted[m.ProviderID] = true
	}
	for _, v := range s.Machines() {
		if v.Tags[cluster.TagGroup] == cluster.ControlPlaneGroup {
			continue
		}
		have++
		if !wanted[h.Home.ProviderID(v)] {
			promise.NoLeak.Errorf(t, "machine %s %s is no member of the group", v.Name, v.ID)
		}
	}
	if have != g.Target {
		promise.NoSurplus.If(have > g.Target).Errorf(t, "%d machines, target %d", have, g.Target)
	}
	if err := errors.Join(h.CheckNodes(t.Context()), h.CheckNoDuplicates(t.Context())); err != nil {
		promise.Of(err).Errorf(t, "%v", err)
	}
	launches, err := h.Launches(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	made := 0
	for name, n := range launches {
		if !strings.HasPrefix(name, harness.Cluster+"-"+scaled+"-") {
			continue
		}
		made++
		if n != 1 {
			promise.NoDuplicate.If(h.Home.Tokens).Errorf(t, "%s was made %d times", name, n)
		}
	}
	return made
}
