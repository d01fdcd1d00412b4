//go:build systems

package provider

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.temporal.io/api/enums/v1"
	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/client"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "github.com/ichor-project/ichor/internal/externalgrpc"
	"github.com/ichor-project/ichor/testsuite/proc"
	"github.com/ichor-project/ichor/testsuite/promise"
	"github.com/ichor-project/ichor/testsuite/stack"
	"github.com/ichor-project/ichor/testsuite/stack/grpcserver"
	"github.com/ichor-project/ichor/workflows/api"
)

const (
	// speed is how many times faster than real the cloud runs.
	speed = 40

	groupID    = "shop/worker"
	workflowID = "cluster/shop/group/worker"
)

// file is the provider's file with the group of these tests.
const file = `%skubeconfig: none
nodeGroups:
  - {name: worker, min: 0, max: 5, userData: "some text", %s}
`

var bin string

// chosen is the cloud that the suite runs on: ICHOR_TEST_CLOUD names it.
var chosen stack.Cloud

func TestMain(m *testing.M) {
	var err error
	if chosen, _, bin, err = stack.Suite("ichor-grpcprovider"); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	os.Exit(m.Run())
}

// system is Temporal, a cloud and one group. Tests start and kill workers and providers.
type system struct {
	*stack.Stack
	t        *testing.T
	fixture  stack.Fixture
	temporal client.Client
	// refused counts the requests that missed their deadline. Each may be in the history, with its cancellation.
	refused atomic.Int64
}

func start(t *testing.T) *system {
	t.Helper()
	t.Parallel()
	s := &system{t: t, Stack: stack.Test(t, stack.Options{Bin: bin, Speed: speed, UIPort: -1, Settings: stack.Scaled(speed)})}
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("--- provider\n%s", proc.Tail(s.Log("provider"), 60))
		}
	})
	var err error
	s.fixture, err = chosen.Prepare(t.Context(), s.Stack)
	s.must(err)
	s.temporal, err = s.Dial(t.Context())
	s.must(err)
	t.Cleanup(s.temporal.Close)
	return s
}

func (s *system) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *system) worker() *proc.Process {
	s.t.Helper()
	w, err := s.StartWorker(s.t.Context())
	s.must(err)
	return w
}

// begin has a provider start the group's workflow, and waits until the group has its machines.
func (s *system) begin() {
	s.t.Helper()
	p := s.serve("--config", s.config())
	s.sees(p, "an empty group", func(g group) bool { return g.Target == 0 && s.memo().Target == 0 })
	s.must(p.Process.Kill())
	// The next provider finds the group only in Temporal's list, which is written later.
	stack.Eventually(s.t, "Temporal lists the group", func(ctx context.Context) error {
		r, err := s.temporal.ListWorkflow(ctx, &workflowservice.ListWorkflowExecutionsRequest{Query: api.ListedGroups(time.Now())})
		if err == nil && len(r.GetExecutions()) == 0 {
			err = errors.New("the list is empty")
		}
		return err
	})
}

func (s *system) config() string {
	s.t.Helper()
	path := filepath.Join(s.Dir(), "groups.yaml")
	s.must(os.WriteFile(path, fmt.Appendf(nil, file, s.fixture.File(), s.fixture.Group("role=worker")), 0o600))
	return path
}

// memo waits for the memo that the group's workflow writes at its beginning.
func (s *system) memo() (m api.GroupMemo) {
	s.t.Helper()
	stack.Eventually(s.t, "the memo", func(ctx context.Context) error {
		d, err := s.temporal.DescribeWorkflowExecution(ctx, workflowID, "")
		if err != nil {
			return err
		}
		p := d.GetWorkflowExecutionInfo().GetMemo().GetFields()[api.MemoState]
		return json.Unmarshal(p.GetData(), &m)
	})
	return m
}

// signals counts the signals of one name in the group's history.
func (s *system) signals(name string) int {
	s.t.Helper()
	n := 0
	events := s.temporal.GetWorkflowHistory(s.t.Context(), workflowID, "", false, enums.HISTORY_EVENT_FILTER_TYPE_ALL_EVENT)
	for events.HasNext() {
		e, err := events.Next()
		s.must(err)
		if e.GetWorkflowExecutionSignaledEventAttributes().GetSignalName() == name {
			n++
		}
	}
	return n
}

// wantOneSignal requires one signal of a name, besides those of refused requests.
func (s *system) wantOneSignal(name string) {
	s.t.Helper()
	if n, refused := s.signals(name), int(s.refused.Load()); n < 1 || n > 1+refused {
		s.t.Errorf("%d signals %s are in history, of one accepted request and %d refused ones", n, name, refused)
	}
}

// wantMachines requires so many machines of the group, and so many create requests.
func (s *system) wantMachines(machines, creates int) {
	s.t.Helper()
	births, err := s.Births(s.t.Context(), "shop-worker-")
	s.must(err)
	if births.Created > creates {
		promise.NoDuplicate.Errorf(s.t, "%d machines were created, want %d", births.Created, creates)
	}
	if m, c := s.machines(); m != machines || c != creates || births.Created < creates {
		s.t.Errorf("%d machines of %d create requests, and %d were created; want %d of %d", m, c, births.Created, machines, creates)
	}
}

// machines counts the group's machines in the account, and the create requests
// that the cloud has had.
func (s *system) machines() (machines, creates int) {
	s.t.Helper()
	a, err := s.Account(s.t.Context())
	s.must(err)
	for _, r := range a.Machines() {
		if r.Tags["ichor/group"] == "worker" {
			machines++
		}
	}
	var log []struct{ Method, Path string }
	s.must(s.Cloud(s.t.Context(), http.MethodGet, "_devcloud/requests", nil, &log))
	for _, r := range log {
		if r.Method+" "+r.Path == chosen.Routes.Machine {
			creates++
		}
	}
	return machines, creates
}

// server is a running ichor-grpcprovider with a client.
type server struct{ *grpcserver.Provider }

// serve starts a provider and waits until it answers, without a refresh.
func (s *system) serve(args ...string) *server {
	s.t.Helper()
	// The provider refreshes only when the test calls it.
	p, err := grpcserver.Launch(s.Stack, "provider", append([]string{"--refresh-every", "1h"}, args...)...)
	s.must(err)
	s.t.Cleanup(func() {
		if err := p.Close(); err != nil {
			s.t.Errorf("stop the provider: %v", err)
		}
	})
	ctx, cancel := context.WithTimeout(s.t.Context(), stack.Patience)
	defer cancel()
	s.must(p.Ready(ctx, func(ctx context.Context) error {
		_, err := p.NodeGroups(ctx, &pb.NodeGroupsRequest{})
		return err
	}))
	return &server{p}
}

// restart kills a provider and starts another one.
func (s *system) restart(p *server) *server {
	s.t.Helper()
	s.must(p.Process.Kill())
	return s.serve("--cluster", "shop")
}

// group is a node group as the provider shows it.
type group struct {
	Target    int32
	Instances map[string]string // state by id
}

// now is the group without a refresh.
func (s *system) now(p *server) group {
	s.t.Helper()
	g, err := p.read(s.t.Context())
	s.must(err)
	return g
}

func (p *server) read(ctx context.Context) (group, error) {
	target, err := p.NodeGroupTargetSize(ctx, &pb.NodeGroupTargetSizeRequest{Id: groupID})
	if err != nil {
		return group{}, err
	}
	nodes, err := p.NodeGroupNodes(ctx, &pb.NodeGroupNodesRequest{Id: groupID})
	if err != nil {
		return group{}, err
	}
	g := group{Target: target.GetTargetSize(), Instances: map[string]string{}}
	for _, i := range nodes.GetInstances() {
		state := strings.TrimPrefix(i.GetStatus().GetInstanceState().String(), "instance")
		if e := i.GetStatus().GetErrorInfo(); e != nil {
			state += fmt.Sprintf(" %d %s", e.GetInstanceErrorClass(), e.GetErrorCode())
		}
		g.Instances[i.GetId()] = state
	}
	return g, nil
}

// count is how many instances are in a state.
func (g group) count(state string) int {
	n := 0
	for _, s := range g.Instances {
		if s == state {
			n++
		}
	}
	return n
}

// named reports whether every instance has the id of a machine, not a placeholder.
func (g group) named() bool {
	for id := range g.Instances {
		if strings.HasPrefix(id, "ichor:") {
			return false
		}
	}
	return true
}

// sees refreshes until the group is as wanted, and returns it.
func (s *system) sees(p *server, what string, good func(group) bool) group {
	s.t.Helper()
	var g group
	stack.Eventually(s.t, what, func(ctx context.Context) (err error) {
		if _, err := p.Refresh(ctx, &pb.RefreshRequest{}); err != nil {
			return err
		}
		if g, err = p.read(ctx); err == nil && !good(g) {
			err = fmt.Errorf("is %+v", g)
		}
		return err
	})
	return g
}

// answer makes a call again while the provider says that Temporal did not answer in time, as the autoscaler does.
func (s *system) answer(call func(context.Context) error) (refusals int64, err error) {
	for end := time.Now().Add(stack.Patience); ; time.Sleep(200 * time.Millisecond) {
		if err = call(s.t.Context()); status.Code(err) != codes.Unavailable || time.Now().After(end) {
			return refusals, err
		}
		s.t.Logf("called again after: %v", err)
		refusals++
	}
}

func (s *system) refresh(p *server) {
	s.t.Helper()
	_, err := s.answer(func(ctx context.Context) error {
		_, err := p.Refresh(ctx, &pb.RefreshRequest{})
		return err
	})
	s.must(err)
}

// same checks that a group is shown as before.
func (s *system) same(when string, p *server, want group) {
	s.t.Helper()
	if diff := cmp.Diff(want, s.now(p)); diff != "" {
		s.t.Errorf("%s (-want +got):\n%s", when, diff)
	}
}

// request makes a request that must be accepted. Refused attempts are cancelled when it returns.
func (s *system) request(p *server, call func(context.Context) error) {
	s.t.Helper()
	refusals, err := s.answer(call)
	s.must(err)
	if refusals > 0 {
		s.refused.Add(refusals)
		s.refresh(p)
	}
}

func (p *server) increase(delta int32) func(context.Context) error {
	return func(ctx context.Context) error {
		_, err := p.NodeGroupIncreaseSize(ctx, &pb.NodeGroupIncreaseSizeRequest{Id: groupID, Delta: delta})
		return err
	}
}

func (s *system) increase(p *server, delta int32) {
	s.t.Helper()
	s.request(p, p.increase(delta))
}

func (s *system) remove(p *server, id string) {
	s.t.Helper()
	s.request(p, func(ctx context.Context) error {
		_, err := p.NodeGroupDeleteNodes(ctx, &pb.NodeGroupDeleteNodesRequest{Id: groupID, Nodes: []*pb.ExternalGrpcNode{{ProviderID: id, Name: id}}})
		return err
	})
}

// groupOf is the group of a node with a provider ID.
func (s *system) groupOf(p *server, id string) string {
	s.t.Helper()
	res, err := p.NodeGroupForNode(s.t.Context(), &pb.NodeGroupForNodeRequest{Node: &pb.ExternalGrpcNode{ProviderID: id}})
	s.must(err)
	return res.GetNodeGroup().GetId()
}
