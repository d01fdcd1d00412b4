package main

import (
	"context"
	"errors"
	"net/http"
	"path/filepath"
	"slices"
	"time"

	historypb "go.temporal.io/api/history/v1"
	workflowpb "go.temporal.io/api/workflow/v1"
	"google.golang.org/protobuf/proto"

	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/testsuite/stack"
	"github.com/ichor-project/ichor/workflows/api"
)

const (
	// largeSpeed leaves the machine of the measurement enough processor time.
	largeSpeed   = 5
	largeCluster = "large"
	largeTimeout = 30 * time.Minute
)

// large is a cluster with many workers in some groups.
type large struct {
	size
	created, deleted effort
	memory           int64 // the most that the worker used
}

// effort is what the creation or the deletion of all workers took.
type effort struct {
	took      time.Duration
	processor time.Duration // of the worker
	spent     spending
	// events and bytes are those of the largest history.
	events, bytes int
}

// measureLarge creates the workers of a cluster and deletes them. The cluster has a load balancer that admits each
// node by its address, as those of cloudscale.ch do, and no Kubernetes: a machine that runs counts as a ready node.
func (s settings) measureLarge(ctx context.Context, z size) (out large, err error) {
	out.size = z
	ctx, cancel := context.WithTimeout(ctx, largeTimeout)
	defer cancel()
	sys, err := s.begin(ctx, "size-"+z.String(), largeSpeed, waits(largeSpeed, onCloudscale))
	if err != nil {
		return out, err
	}
	defer func() { err = errors.Join(sys.explain(err), sys.end()) }()
	groups, err := sys.emptyGroups(ctx, z)
	if err != nil {
		return out, err
	}
	if err := sys.createListener(ctx, groups[0].Cluster); err != nil {
		return out, err
	}
	out.created, err = sys.measureEffort(ctx, func() error { return sys.startWorkflows(ctx, groups) }, sys.all(groups, sys.isReady))
	if err != nil {
		return out, err
	}
	out.deleted, err = sys.measureEffort(ctx, func() error {
		return parallel(len(groups), func(i int) error {
			in := groups[i]
			return sys.temporal.SignalWorkflow(ctx, cluster.GroupID(in.Cluster.Name, in.Group), "", api.SignalEnd, api.EndGroup{
				Cluster: in.Cluster, RequestID: "end", Reason: "the measurement is over",
			})
		})
	}, sys.all(groups, sys.hasEnded))
	if err != nil {
		return out, err
	}
	out.memory, err = peakMemoryOf(sys.worker.PID())
	return out, err
}

// all returns a function that is true when f is for every group.
func (s *system) all(groups []api.GroupInput, f func(context.Context, string, api.GroupInput) (bool, error)) func(context.Context) (bool, error) {
	return func(ctx context.Context) (bool, error) {
		for _, in := range groups {
			if ok, err := f(ctx, cluster.GroupID(in.Cluster.Name, in.Group), in); !ok || err != nil {
				return false, err
			}
		}
		return true, nil
	}
}

// isReady reports whether a group has all its machines.
func (s *system) isReady(ctx context.Context, id string, in api.GroupInput) (bool, error) {
	v, err := s.temporal.QueryWorkflow(ctx, id, "", api.QueryGroup)
	if err != nil {
		return false, err
	}
	var g api.GroupStatus
	err = v.Get(&g)
	ready := slices.DeleteFunc(g.Members, func(m api.GroupMember) bool { return m.Phase != api.MemberReady })
	return len(ready) == in.Target, err
}

func (s *system) hasEnded(ctx context.Context, id string, _ api.GroupInput) (bool, error) {
	d, err := s.temporal.DescribeWorkflowExecution(ctx, id, "")
	return !api.Running(d.GetWorkflowExecutionInfo().GetStatus()), err
}

// emptyGroups are the inputs of groups that have no machine yet.
func (s *system) emptyGroups(ctx context.Context, z size) ([]api.GroupInput, error) {
	kept, err := store.Open(ctx, store.Options{URL: "file://" + filepath.Join(s.dir, "store")})
	if err != nil {
		return nil, err
	}
	defer func() { _ = kept.Close() }() // every write has been confirmed
	ref, sum, err := kept.PutBody(ctx, largeCluster, secrets.NewValue([]byte("some text")))
	if err != nil {
		return nil, err
	}
	out := make([]api.GroupInput, z.groups)
	for g := range out {
		in := groupInput(largeCluster, g, z.members)
		in.State, in.Max, in.Spread = nil, z.members, true
		in.Standalone.UserData = &wire.UserData{Ref: ref, SHA256: sum}
		out[g] = in
	}
	return out, nil
}

// createListener creates a load balancer with a listener that admits only some addresses.
func (s *system) createListener(ctx context.Context, ref cluster.Ref) error {
	tags := func(kind string) map[string]string {
		return stack.CloudscaleTags(map[string]string{cluster.TagCluster: ref.UID, cluster.TagClusterName: ref.Name, cluster.TagKind: kind})
	}
	var lb, pool struct{ UUID string }
	if err := s.Cloud(ctx, http.MethodPost, "/v1/load-balancers", map[string]any{
		"name": "large", "flavor": "lb-standard", "zone": fleetZone, "tags": tags("load-balancer"),
	}, &lb); err != nil {
		return err
	}
	return until(ctx, time.Second, "the load balancer has a listener", func(ctx context.Context) (bool, error) {
		if pool.UUID == "" {
			if err := s.Cloud(ctx, http.MethodPost, "/v1/load-balancers/pools", map[string]any{
				"name": "large", "load_balancer": lb.UUID, "algorithm": "round_robin", "protocol": "tcp", "tags": tags("pool"),
			}, &pool); err != nil {
				return false, err
			}
		}
		err := s.Cloud(ctx, http.MethodPost, "/v1/load-balancers/listeners", map[string]any{
			"name": "large", "pool": pool.UUID, "protocol": "tcp", "protocol_port": 6443, "allowed_cidrs": []string{"192.0.2.0/24"}, "tags": tags("listener"),
		}, nil)
		return err == nil, err
	})
}

// measureEffort calls start and waits until done returns true.
func (s *system) measureEffort(ctx context.Context, start func() error, done func(context.Context) (bool, error)) (out effort, err error) {
	meter, err := s.startMeter(ctx)
	if err != nil {
		return out, err
	}
	before, err := processorOf(s.worker.PID())
	if err != nil {
		return out, err
	}
	if err := start(); err != nil {
		return out, err
	}
	if err := until(ctx, 2*time.Second, "the groups are done", done); err != nil {
		return out, err
	}
	out.took = time.Since(meter.began)
	after, err := processorOf(s.worker.PID())
	if err != nil {
		return out, err
	}
	out.processor = after - before
	if out.spent, err = meter.read(ctx); err != nil {
		return out, err
	}
	return out, s.eachHistory(ctx, "", func(_ *workflowpb.WorkflowExecutionInfo, events []*historypb.HistoryEvent) error {
		bytes := 0
		for _, e := range events {
			bytes += proto.Size(e)
		}
		if events[len(events)-1].GetEventTime().AsTime().After(meter.began) {
			out.events, out.bytes = max(out.events, len(events)), max(out.bytes, bytes)
		}
		return nil
	})
}
