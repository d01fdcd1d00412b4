package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strconv"
	"strings"
	"time"

	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/stack"
	"github.com/ichor-project/ichor/workflows/api"
)

const (
	clusterName = "bench"
	workerGroup = "workers"
	// clusterTimeout bounds one run; the largest takes minutes.
	clusterTimeout = 20 * time.Minute
	// nodeNetwork has an address for each machine of the largest cluster, and podNetwork the /24 that each
	// node takes of it.
	nodeNetwork, podNetwork = "10.200.0.0/22", "10.128.0.0/12"
)

// measurement is one cluster that was provisioned and deleted.
type measurement struct {
	provisioned, deleted operation
	spent                spending // for provisioning
}

// operation is how long an operation took, and how long its critical path.
type operation struct{ took, critical time.Duration }

func (o operation) ratio() float64 { return o.took.Seconds() / o.critical.Seconds() }

func (o operation) String() string {
	return fmt.Sprintf("%s (critical path %s)", seconds(o.took), seconds(o.critical))
}

// series is all runs of one shape.
type series struct {
	shape shape
	runs  []measurement
}

// clusters measures provisioning and deletion on a cloud.
func clusters(on cloudModel) func(context.Context, settings) (string, error) {
	return func(ctx context.Context, s settings) (string, error) {
		host := watchHost()
		var all []series
		for _, sh := range s.shapes {
			one := series{shape: sh}
			for i := range s.runs {
				m, err := s.measure(ctx, on, sh, i+1)
				if err != nil {
					return "", fmt.Errorf("%s, run %d: %w", sh, i+1, err)
				}
				fmt.Fprintf(os.Stderr, "%s on %s, run %d of %d: provisioned in %s, deleted in %s\n", sh, on.provider, i+1, s.runs, m.provisioned, m.deleted)
				one.runs = append(one.runs, m)
			}
			all = append(all, one)
		}
		return clustersText(s, on, host(), all), nil
	}
}

// measure provisions a cluster and deletes it, on a system of its own.
func (s settings) measure(ctx context.Context, on cloudModel, sh shape, number int) (m measurement, err error) {
	ctx, cancel := context.WithTimeout(ctx, clusterTimeout)
	defer cancel()
	sys, err := s.begin(ctx, fmt.Sprintf("%s-%s-%d", on.provider, sh, number), s.speed, waits(s.speed, on))
	if err != nil {
		return m, err
	}
	defer func() { err = errors.Join(sys.explain(err), sys.end()) }()
	meter, err := sys.startMeter(ctx)
	if err != nil {
		return m, err
	}
	watch := newObserver(on, sys, sh)
	watching, stop := context.WithCancel(ctx)
	defer stop()
	seen := make(chan error, 1)
	go func() { seen <- watch.watch(watching) }()
	if err := sys.provision(ctx, on, sh); err != nil {
		return m, err
	}
	if err := <-seen; err != nil {
		return m, fmt.Errorf("watch the cluster: %w", err)
	}
	if m.spent, err = meter.read(ctx); err != nil {
		return m, err
	}
	watch.requests = m.spent.requests
	if err := watch.readPast(ctx); err != nil {
		return m, err
	}
	if m.provisioned, err = sys.compare(ctx, watch.observed, creation); err != nil {
		return m, err
	}
	if meter, err = sys.startMeter(ctx); err != nil {
		return m, err
	}
	if err := sys.deleteCluster(ctx); err != nil {
		return m, err
	}
	spent, err := meter.read(ctx)
	if err != nil {
		return m, err
	}
	end := observed{on: on, names: watch.names, requests: spent.requests}
	if err := sys.Cloud(ctx, http.MethodGet, "/_devcloud/timeline", nil, &end.timeline); err != nil {
		return m, err
	}
	end.timeline = end.timeline[len(watch.timeline):]
	m.deleted, err = sys.compare(ctx, end, deletion)
	return m, err
}

// compare returns how long the last operation took, from the start to the end of its workflow, and its critical
// path. It prints what the operation waited for.
func (s *system) compare(ctx context.Context, o observed, steps func(observed) ([]step, error)) (operation, error) {
	d, err := s.temporal.DescribeWorkflowExecution(ctx, cluster.LifecycleID(clusterName), "")
	if err != nil {
		return operation{}, err
	}
	all, err := steps(o)
	if err != nil {
		return operation{}, err
	}
	parts, err := timeSteps(all)
	if err != nil {
		return operation{}, err
	}
	began, ended := d.GetWorkflowExecutionInfo().GetStartTime().AsTime(), d.GetWorkflowExecutionInfo().GetCloseTime().AsTime()
	fmt.Fprint(os.Stderr, explain(parts, began, ended))
	longest, _ := criticalPath(parts)
	return operation{ended.Sub(began), longest}, nil
}

// waits are the product's defaults divided by the speed, so that they stay in proportion to the cloud.
func waits(speed float64, on cloudModel) map[string]string {
	t := wire.DefaultTiming()
	scale := func(d time.Duration) string { return time.Duration(float64(d) / speed).String() }
	return map[string]string{
		"ICHOR_POLL": scale(t.Poll), "ICHOR_BACKOFF": scale(t.Backoff), "ICHOR_CLOUD_POLL": scale(on.poll),
		"ICHOR_HEARTBEAT": scale(t.Heartbeat), "ICHOR_SETTLE": scale(on.settle), "ICHOR_ABSENCE_WINDOW": scale(on.absence),
		"ICHOR_REQUEST_RATE": strconv.FormatFloat(requestRate*speed, 'f', -1, 64),
	}
}

// provision creates a cluster and waits for it without watching, since the queries of `ichor watch` are actions, too.
func (s *system) provision(ctx context.Context, on cloudModel, sh shape) error {
	return s.provisionAs(ctx, on, func(c cluster.Cluster) cluster.Cluster { return shaped(c, sh) })
}

// provisionAs is provision for an edit of the cloud's example.
func (s *system) provisionAs(ctx context.Context, on cloudModel, edit func(cluster.Cluster) cluster.Cluster) error {
	c, err := stack.Named(on.provider)
	if err != nil {
		return err
	}
	root, err := stack.Root()
	if err != nil {
		return err
	}
	spec, err := c.Spec(root, clusterName)
	if err != nil {
		return err
	}
	file, err := s.WriteSpec(edit(spec))
	if err != nil {
		return err
	}
	if r, err := s.Ichor(ctx, "provision", "-f", file, "--detach"); err != nil || r.Code != 0 {
		return fmt.Errorf("ichor provision: %w\n%s", err, r)
	}
	return s.temporal.GetWorkflow(ctx, cluster.LifecycleID(clusterName), "").Get(ctx, nil)
}

// shaped gives a cluster a shape, with one group of workers in the zones of the control planes.
func shaped(c cluster.Cluster, sh shape) cluster.Cluster {
	s := &c.Spec
	s.Network.CIDR, s.Network.PodCIDR, s.OnFailure = nodeNetwork, podNetwork, cluster.OnFailureKeep
	s.ControlPlane.Replicas = sh.controlPlanes
	s.NodeGroups = s.NodeGroups[:1:1]
	g := &s.NodeGroups[0]
	g.Name, g.Min, g.Max, g.Count, g.Zones = workerGroup, 0, sh.workers, &sh.workers, s.ControlPlane.Zones
	return c
}

// deleteCluster deletes the cluster and requires that the account is empty afterwards.
func (s *system) deleteCluster(ctx context.Context) error {
	run, err := s.temporal.ExecuteWorkflow(ctx, client.StartWorkflowOptions{ID: cluster.LifecycleID(clusterName), TaskQueue: api.TaskQueue},
		api.TypeDeleteCluster, api.DeleteInput{Name: clusterName})
	if err != nil {
		return err
	}
	if err := run.Get(ctx, nil); err != nil {
		return err
	}
	var state struct{ Count int }
	if err := s.Cloud(ctx, http.MethodGet, "/_devcloud/state", nil, &state); err != nil {
		return err
	}
	if state.Count != 0 {
		return fmt.Errorf("%d resources are left after the deletion", state.Count)
	}
	return nil
}

func clustersText(s settings, on cloudModel, host string, all []series) string {
	var shapes []string
	for _, one := range all {
		shapes = append(shapes, one.shape.String())
	}
	notes := "The cloud runs in real time."
	if s.speed != 1 {
		notes = fmt.Sprintf("The cloud and Ichor's waits run %g times faster than real time; computing does not.", s.speed)
	}
	if s.runs > 1 {
		notes += fmt.Sprintf(" Figures are medians of %d runs.", s.runs)
	}
	t := newTable(all, func(one series) string {
		return fmt.Sprintf("%d control planes, %d workers", one.shape.controlPlanes, one.shape.workers)
	})
	perNode := func(name string, f func(spending) int) {
		t.row(name, func(one series) string {
			return fmt.Sprintf("%.1f", float64(of(one.runs, func(m measurement) int { return f(m.spent) }))/float64(one.shape.nodes()))
		})
	}
	compared := func(name string, f func(measurement) operation) {
		row := func(name string, value func(operation) time.Duration) {
			t.row(name, func(one series) string {
				return seconds(of(one.runs, func(m measurement) time.Duration { return value(f(m)) }))
			})
		}
		row(name, func(o operation) time.Duration { return o.took })
		row("– critical path", func(o operation) time.Duration { return o.critical })
		t.row("– **ratio**", func(one series) string {
			return fmt.Sprintf("**%.2f**", of(one.runs, func(m measurement) float64 { return f(m).ratio() }))
		})
	}
	compared("Provisioned in", func(m measurement) operation { return m.provisioned })
	compared("Deleted in", func(m measurement) operation { return m.deleted })
	perNode("Temporal actions per node, for provisioning", func(u spending) int { return u.actions })
	perNode("API calls per node, for provisioning", func(u spending) int { return len(u.requests) })
	return introduction(on.title, fmt.Sprintf("-only %s -shapes %s -runs %d -speed %g", on.section, strings.Join(shapes, ","), s.runs, s.speed), host, notes) +
		t.String()
}

// of is the median of a figure.
func of[T any, V interface{ ~int | ~int64 | ~float64 }](all []T, f func(T) V) V {
	values := make([]V, 0, len(all))
	for _, v := range all {
		values = append(values, f(v))
	}
	return median(values)
}

func seconds(d time.Duration) string { return fmt.Sprintf("%.2f s", d.Seconds()) }
