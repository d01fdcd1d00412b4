package snapshot_test

import (
	"context"
	"encoding/base64"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/log"
	"go.temporal.io/sdk/worker"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/grpcprovider/provider"
	"github.com/ichor-project/ichor/grpcprovider/snapshot"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/process/codec"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/devserver"
	"github.com/ichor-project/ichor/workflows/api"
)

const group = "demo/worker"

var (
	ref   = cluster.Ref{Name: "demo", UID: "u1"}
	quiet = log.NewStructuredLogger(slog.New(slog.DiscardHandler))
)

// server is a real Temporal server.
type server struct {
	t       *testing.T
	address string
	options client.Options
	c       client.Client
}

func start(t *testing.T, keys ...codec.Key) *server {
	t.Helper()
	dev := devserver.Test(t, "../../bin/tools/temporal", devserver.Keywords(api.AttrCluster, api.AttrKind)...)
	s := &server{t: t, address: dev.Address}
	s.options = options(t, s.address, keys...)
	s.c = s.dial(s.options)
	return s
}

func options(t *testing.T, address string, keys ...codec.Key) client.Options {
	t.Helper()
	o := client.Options{HostPort: address, Logger: quiet}
	if err := codec.ClientOptions(&o, keys); err != nil {
		t.Fatal(err)
	}
	return o
}

func (s *server) dial(o client.Options) client.Client {
	s.t.Helper()
	c, err := client.DialContext(s.t.Context(), o)
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(c.Close)
	return c
}

func (s *server) worker() (stop func()) {
	s.t.Helper()
	w := worker.New(s.c, api.TaskQueue, worker.Options{StickyScheduleToStartTimeout: time.Second, DeadlockDetectionTimeout: time.Minute})
	w.RegisterWorkflowWithOptions(groupWorkflow, workflow.RegisterOptions{Name: api.TypeScaleNodeGroup})
	if err := w.Start(); err != nil {
		s.t.Fatal(err)
	}
	var once sync.Once
	stop = func() { once.Do(w.Stop) }
	s.t.Cleanup(stop)
	return stop
}

func (s *server) begin(maximum int) {
	s.t.Helper()
	in := carried{GroupInput: api.GroupInput{Cluster: ref, Group: "worker", Role: cluster.RoleWorker, Max: maximum}}
	options := client.StartWorkflowOptions{ID: cluster.GroupID("demo", "worker"), TaskQueue: api.TaskQueue}
	if _, err := s.c.ExecuteWorkflow(s.t.Context(), options, api.TypeScaleNodeGroup, in); err != nil {
		s.t.Fatal(err)
	}
}

func (s *server) open(o client.Options) *snapshot.Source {
	s.t.Helper()
	src := s.fresh(s.dial(o), o)
	src.Know("demo", "worker")
	s.until("the group", func() bool {
		// A group cannot be read during a workflow task.
		if err := src.Refresh(s.t.Context()); err != nil && !fault.Is(err, fault.Unavailable) {
			s.t.Fatal(err)
		}
		_, ok := src.Group(group)
		return ok
	})
	return src
}

// fresh starts a provider as soon as the server shows all signals.
func (s *server) fresh(c client.Client, o client.Options) *snapshot.Source {
	s.t.Helper()
	var src *snapshot.Source
	s.until("a provider", func() bool {
		var err error
		src, err = snapshot.Open(s.t.Context(), snapshot.Config{Temporal: c, Converter: o.DataConverter, Identity: "test"})
		if err != nil && !fault.Is(err, fault.Unavailable) {
			s.t.Fatal(err)
		}
		return err == nil
	})
	s.t.Cleanup(src.Close)
	return src
}

// until waits for a condition, for two minutes at most.
func (s *server) until(what string, good func() bool) {
	s.t.Helper()
	for end := time.Now().Add(2 * time.Minute); !good(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(end) {
			s.t.Fatalf("%s: not yet", what)
		}
	}
}

// increase adds one machine and returns its instance. A request that misses its deadline is refused and must not count, so it
// is made again under another id.
func (s *server) increase(src *snapshot.Source, name string) string {
	s.t.Helper()
	id, tries := "", 0
	s.until("an accepted request", func() bool {
		tries++
		id = fmt.Sprint(name, tries)
		err := src.IncreaseSize(provider.WithRequestID(s.t.Context(), id), group, 1)
		if err != nil && !fault.Is(err, fault.Unavailable, fault.Ambiguous) {
			s.t.Fatal(err)
		}
		return err == nil
	})
	s.until("refused requests are cancelled", func() bool { return src.Numbers().Cancellations == 0 })
	return api.PlaceholderInstance("demo", "worker", id, 0)
}

// instances returns the members that the workflow itself reports.
func (s *server) instances() []string {
	s.t.Helper()
	var status api.GroupStatus
	s.until("the group's answer", func() bool {
		ctx, cancel := context.WithTimeout(s.t.Context(), 5*time.Second)
		defer cancel()
		v, err := s.c.QueryWorkflow(ctx, cluster.GroupID("demo", "worker"), "", api.QueryGroup)
		return err == nil && v.Get(&status) == nil
	})
	out := make([]string, 0, len(status.Members))
	for _, m := range status.Members {
		out = append(out, m.Instance)
	}
	slices.Sort(out)
	return out
}

func shown(t *testing.T, s *snapshot.Source) (counted []string) {
	t.Helper()
	g, ok := s.Group(group)
	if !ok {
		t.Fatal("the group is not shown")
	}
	for _, i := range g.Instances {
		if i.State != provider.Deleting {
			counted = append(counted, i.ID)
		}
	}
	if g.Target != len(counted) {
		t.Errorf("target %d, %d instances", g.Target, len(counted))
	}
	return counted
}

// refreshUntil refreshes a provider until done is closed, and checks its instances.
func refreshUntil(t *testing.T, done chan struct{}, src *snapshot.Source) {
	for {
		select {
		case <-done:
			return
		case <-time.After(30 * time.Millisecond):
			if err := src.Refresh(t.Context()); err != nil && !fault.Is(err, fault.Unavailable) {
				t.Errorf("refresh: %v", err)
			}
			shown(t, src)
		}
	}
}

// restartUntil restarts the worker until done is closed. stop ends the running worker.
func (s *server) restartUntil(done chan struct{}, stop func()) func() {
	for {
		select {
		case <-done:
			return stop
		case <-time.After(300 * time.Millisecond):
			stop()
			time.Sleep(300 * time.Millisecond) // without a worker
			stop = s.worker()
		}
	}
}

// sendRequests adds and deletes machines at random. It returns the instances that must exist, and the number
// of accepted requests.
func sendRequests(t *testing.T, src *snapshot.Source, side int) (instances []string, accepted int) {
	dice := rand.New(rand.NewPCG(uint64(side), 1))
	for n := 0; n < 40 || accepted < 20 && n < 4000; n++ { // a busy server refuses more of them
		id := fmt.Sprintf("s%d-%d", side, n)
		ctx := provider.WithRequestID(t.Context(), id)
		if len(instances) == 0 || dice.IntN(3) > 0 {
			delta := 1 + dice.IntN(3)
			// The server refuses signals while a group continues as new without a worker.
			// Refused requests must not count.
			if src.IncreaseSize(ctx, group, delta) != nil {
				continue
			}
			accepted++
			for k := range delta {
				instances = append(instances, api.PlaceholderInstance("demo", "worker", id, k))
			}
			continue
		}
		victim := dice.IntN(len(instances))
		nodes := []provider.NodeRef{{ProviderID: instances[victim]}}
		err := src.DeleteNodes(ctx, group, nodes)
		// A deletion without an answer may have been stored, and is not undone. It is repeated until it is accepted.
		for try, unknown := 0, fault.Is(err, fault.Ambiguous); unknown && err != nil && try < 1000; try++ {
			time.Sleep(100 * time.Millisecond)
			err = src.DeleteNodes(provider.WithRequestID(t.Context(), fmt.Sprintf("%s-%d", id, try)), group, nodes)
		}
		if err != nil {
			continue
		}
		accepted++
		instances = slices.Delete(instances, victim, victim+1)
	}
	return instances, accepted
}

// Four clients send requests through two providers, while the worker restarts and the group continues as
// new. Every accepted request counts once, for both providers and for one that starts without a worker.
func TestRequestsCountOnceOnARealServer(t *testing.T) {
	s := start(t)
	stop := s.worker()
	s.begin(500)
	sources := []*snapshot.Source{s.open(s.options), s.open(s.options)}
	done := make(chan struct{})
	var background, sides sync.WaitGroup
	for _, src := range sources {
		background.Go(func() { refreshUntil(t, done, src) })
	}
	background.Go(func() { stop = s.restartUntil(done, stop) })
	var mu sync.Mutex
	var want []string
	accepted := 0
	for side := range 4 {
		sides.Go(func() {
			instances, n := sendRequests(t, sources[side%2], side)
			mu.Lock()
			defer mu.Unlock()
			want, accepted = append(want, instances...), accepted+n
		})
	}
	sides.Wait()
	close(done)
	background.Wait()
	slices.Sort(want)
	if accepted < 80 {
		t.Errorf("%d requests were accepted", accepted)
	}
	// After a refresh, refused requests are cancelled.
	for _, src := range sources {
		s.until("a refresh", func() bool { return src.Refresh(t.Context()) == nil })
	}
	if got := s.instances(); !slices.Equal(got, want) {
		t.Errorf("the group has %d members, %d were accepted", len(got), len(want))
	}
	for n, src := range sources {
		s.until("all is confirmed", func() bool {
			return src.Refresh(t.Context()) == nil && src.Numbers().Unconfirmed == 0
		})
		if got := shown(t, src); !slices.Equal(got, want) {
			t.Errorf("provider %d shows %d instances, %d were accepted", n, len(got), len(want))
		}
	}
	stop()
	want = append(want, s.increase(sources[0], "last"))
	slices.Sort(want)
	if got := shown(t, s.open(s.options)); !slices.Equal(got, want) {
		t.Errorf("a provider that begins without a worker shows %d instances, %d were accepted", len(got), len(want))
	}
	var in carried
	history := s.c.GetWorkflowHistory(t.Context(), cluster.GroupID("demo", "worker"), "", false, 0)
	first, err := history.Next()
	if err != nil {
		t.Fatal(err)
	}
	input := first.GetWorkflowExecutionStartedEventAttributes().GetInput().GetPayloads()[0]
	if err := s.options.DataConverter.FromPayload(input, &in); err != nil || in.Runs < 1 {
		t.Errorf("the group continued as new %d times only (%v)", in.Runs, err)
	}
}

func key(t *testing.T, fill byte) codec.Key {
	t.Helper()
	k, err := codec.ParseKey(secrets.NewValue([]byte(base64.StdEncoding.EncodeToString([]byte(strings.Repeat(string(rune(fill)), 32))))))
	if err != nil {
		t.Fatal(err)
	}
	return k
}

// Encrypted groups are read with the right key, also without a worker. With another key the provider does
// not start; it would show no groups.
func TestEncryptedState(t *testing.T) {
	s := start(t, key(t, 'a'))
	stop := s.worker()
	s.begin(5)
	first := s.open(s.options)
	one := s.increase(first, "one")
	s.until("the memo", func() bool { return len(s.instances()) == 1 })
	stop()
	want := []string{one, s.increase(first, "two")}
	if got := shown(t, s.open(s.options)); !slices.Equal(got, want) {
		t.Errorf("shown: %q", got)
	}
	other := options(t, s.address, key(t, 'b'))
	src, err := snapshot.Open(t.Context(), snapshot.Config{Temporal: s.dial(other), Converter: other.DataConverter})
	if err == nil {
		defer src.Close()
		src.Know("demo", "worker")
		err = src.Refresh(t.Context())
	}
	if !fault.Is(err, fault.Unavailable) {
		t.Errorf("read with the wrong key: %v", err)
	}
}
