//go:build systems

package standalone

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"go.temporal.io/sdk/client"

	pb "github.com/ichor-project/ichor/internal/externalgrpc"
	"github.com/ichor-project/ichor/testsuite/proc"
	"github.com/ichor-project/ichor/testsuite/stack"
	"github.com/ichor-project/ichor/testsuite/stack/grpcserver"
)

// speed is how many times faster than real the cloud runs.
const speed = 40

var bin string

func TestMain(m *testing.M) {
	var err error
	if _, bin, err = stack.Programs("ichor-grpcprovider"); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	os.Exit(m.Run())
}

// system is Temporal and a cloud, with or without a worker.
type system struct {
	*stack.Stack
	t        *testing.T
	temporal client.Client
	// last is the worker that was started last.
	last *proc.Process
}

func start(t *testing.T) *system {
	t.Helper()
	t.Parallel()
	settings := stack.Scaled(speed)
	settings["ICHOR_RECONCILE_INTERVAL"] = "2s"
	s := &system{t: t, Stack: stack.Test(t, stack.Options{Bin: bin, Speed: speed, UIPort: -1, Settings: settings})}
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("--- provider\n%s", proc.Tail(s.Log("provider"), 40))
		}
	})
	var err error
	if s.temporal, err = s.Dial(t.Context()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.temporal.Close)
	return s
}

func (s *system) worker() *system {
	s.t.Helper()
	w, err := s.StartWorker(s.t.Context())
	if err != nil {
		s.t.Fatal(err)
	}
	s.last = w
	return s
}

// on makes the helpers report to a subtest.
func (s *system) on(t *testing.T) *system {
	sub := *s
	sub.t = t
	return &sub
}

// server creates a server without Ichor.
func (s *system) server(name string, tags map[string]string) string {
	s.t.Helper()
	var made struct{ UUID string }
	err := s.Cloud(s.t.Context(), http.MethodPost, "v1/servers", map[string]any{
		"name": name, "zone": "rma1", "flavor": "flex-8-2", "image": "flatcar", "ssh_keys": []string{}, "volume_size_gb": 50, "tags": tags,
	}, &made)
	if err != nil {
		s.t.Fatal(err)
	}
	stack.Eventually(s.t, name+" runs", func(ctx context.Context) error {
		var r struct{ Status string }
		if err := s.Cloud(ctx, http.MethodGet, "v1/servers/"+made.UUID, nil, &r); err != nil {
			return err
		}
		if r.Status != "running" {
			return fmt.Errorf("is %s", r.Status)
		}
		return nil
	})
	return made.UUID
}

// tags returns the tags of all servers by uuid.
func (s *system) tags() map[string]map[string]string {
	s.t.Helper()
	a, err := s.Account(s.t.Context())
	if err != nil {
		s.t.Fatal(err)
	}
	out := map[string]map[string]string{}
	for _, r := range a.Machines() {
		out[r.ID] = r.Tags
	}
	return out
}

// request is an entry of the cloud's log.
type request struct {
	Seq          int
	Method, Path string
	Status       int
}

// writes returns the requests since seq that create or delete something, and the sequence number for the
// next call.
func (s *system) writes(seq int) (out []string, next int) {
	s.t.Helper()
	var log []request
	if err := s.Cloud(s.t.Context(), http.MethodGet, fmt.Sprintf("_devcloud/requests?since=%d", seq), nil, &log); err != nil {
		s.t.Fatal(err)
	}
	for _, r := range log {
		seq = max(seq, r.Seq+1)
		if r.Method == http.MethodPost || r.Method == http.MethodDelete {
			out = append(out, r.Method+" "+strings.TrimPrefix(r.Path, "/v1/"))
		}
	}
	slices.Sort(out)
	return out, seq
}

// write puts a file into the system's folder.
func (s *system) write(name, text string) string {
	s.t.Helper()
	file := filepath.Join(s.Dir(), name)
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		s.t.Fatal(err)
	}
	return file
}

// provider is a running ichor-grpcprovider with a client.
type provider struct{ *grpcserver.Provider }

func (s *system) launch(file string) *provider {
	s.t.Helper()
	p, err := grpcserver.Launch(s.Stack, "provider", "--config", file)
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() {
		if err := p.Close(); err != nil {
			s.t.Errorf("stop the provider: %v", err)
		}
	})
	return &provider{p}
}

// serve starts a provider and waits until it answers.
func (s *system) serve(file string) *provider {
	s.t.Helper()
	return s.answers(s.launch(file))
}

// answers waits until a provider answers.
func (s *system) answers(p *provider) *provider {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), stack.Patience)
	defer cancel()
	err := p.Ready(ctx, func(ctx context.Context) error {
		_, err := p.Refresh(ctx, &pb.RefreshRequest{})
		return err
	})
	if err != nil {
		s.t.Fatal(err)
	}
	return p
}

// group is a node group as the provider shows it.
type group struct {
	Target    int32
	Instances map[string]string // state by id
}

func (p *provider) group(ctx context.Context, id string) (group, error) {
	if _, err := p.Refresh(ctx, &pb.RefreshRequest{}); err != nil {
		return group{}, err
	}
	target, err := p.NodeGroupTargetSize(ctx, &pb.NodeGroupTargetSizeRequest{Id: id})
	if err != nil {
		return group{}, err
	}
	nodes, err := p.NodeGroupNodes(ctx, &pb.NodeGroupNodesRequest{Id: id})
	if err != nil {
		return group{}, err
	}
	g := group{Target: target.GetTargetSize(), Instances: map[string]string{}}
	for _, i := range nodes.GetInstances() {
		state := strings.TrimPrefix(i.GetStatus().GetInstanceState().String(), "instance")
		if e := i.GetStatus().GetErrorInfo(); e != nil {
			state += ": " + e.GetErrorMessage()
		}
		g.Instances[i.GetId()] = state
	}
	return g, nil
}

// running are the instances of uuids that run.
func running(uuids ...string) map[string]string {
	out := map[string]string{}
	for _, u := range uuids {
		out["cloudscale://"+u] = "Running"
	}
	return out
}

// creates counts the writes that create a server.
func creates(writes []string) (n int) {
	for _, w := range writes {
		if w == "POST servers" {
			n++
		}
	}
	return n
}
