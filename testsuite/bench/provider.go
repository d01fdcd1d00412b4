package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"

	pb "github.com/ichor-project/ichor/internal/externalgrpc"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
)

const (
	// providerSpeed is the speed of the cloud: its machines only have to exist.
	providerSpeed = 100
	// providerTimeout bounds the measurement of one size.
	providerTimeout = 40 * time.Minute
	// refreshes, changes, increases and loops are how often each is measured: enough for a 99th percentile that is
	// not the slowest call, or for a median.
	refreshes, changes, increases, loops = 101, 51, 201, 3
	// changeInterval is the pause between two changes of all groups. The autoscaler refreshes every ten seconds.
	changeInterval = 500 * time.Millisecond
)

// served has the measurements of one size.
type served struct {
	size  size
	reads latency // of the slowest kind
	// Refresh, when nothing has changed; and when all groups have: normally, while the cloud's API does not answer, and
	// while no worker runs.
	quiet                      latency
	changed, noCloud, noWorker refreshed
	// IncreaseSize, while the cloud's API does not answer, and while no worker runs either.
	increase, increaseNoWorker latency
	loop                       time.Duration
	memory                     int64
}

// refreshed is how long calls of Refresh took, and how many of them were answered with Unavailable, which the autoscaler
// tries again.
type refreshed struct {
	latency
	refused int
}

// provider measures the answers to the autoscaler.
func provider(ctx context.Context, s settings) (string, error) {
	host := watchHost()
	var all []served
	for _, z := range s.sizes {
		one, err := s.measureProvider(ctx, z)
		if err != nil {
			return "", fmt.Errorf("%s: %w", z, err)
		}
		fmt.Fprintf(os.Stderr, "provider with %s machines: reads %s, Refresh %s, IncreaseSize %s, loop %s\n",
			z, short(one.reads.p99()), short(one.changed.p99()), short(one.increase.p99()), short(one.loop))
		all = append(all, one)
	}
	return providerText(s, host(), all), nil
}

func (s settings) measureProvider(ctx context.Context, z size) (out served, err error) {
	ctx, cancel := context.WithTimeout(ctx, providerTimeout)
	defer cancel()
	sys, err := s.begin(ctx, "provider-"+z.String(), providerSpeed, nil)
	if err != nil {
		return out, err
	}
	defer func() { err = errors.Join(sys.explain(err), sys.end()) }()
	f, err := sys.startFleet(ctx, z, func(int) string { return fleetCluster })
	if err != nil {
		return out, err
	}
	c, err := sys.serveFleet(ctx, f)
	if err != nil {
		return out, err
	}
	c.out, out.size = &out, z
	if out.memory, err = memoryOf(c.provider.process.PID()); err != nil {
		return out, err
	}
	for _, step := range []func(calls int) error{c.reads, c.refreshes, c.loops, c.withoutCloud, c.withoutWorker} {
		if err := step(s.calls); err != nil {
			return out, err
		}
	}
	return out, nil
}

// caller asks the provider as the autoscaler does.
type caller struct {
	*system
	*fleet
	provider *serving
	ctx      context.Context
	out      *served
}

// serveFleet starts the provider, and waits until it shows the whole fleet.
func (s *system) serveFleet(ctx context.Context, f *fleet) (*caller, error) {
	p, err := s.serve(ctx, "--cluster", fleetCluster, "--refresh-every", "1h")
	if err != nil {
		return nil, err
	}
	c := &caller{system: s, fleet: f, provider: p, ctx: ctx}
	return c, c.waitComplete()
}

func (c *caller) id(g int) string { return fleetCluster + "/" + c.inputs[g%c.groups].Group }

// node is the i-th node of the fleet. Consecutive nodes belong to different groups.
func (c *caller) node(i int) *pb.ExternalGrpcNode {
	m := c.inputs[i%c.groups].State.Members[i/c.groups%c.members]
	return &pb.ExternalGrpcNode{ProviderID: m.ProviderID, Name: m.Name, Labels: map[string]string{"kubernetes.io/hostname": m.Name}}
}

// unmanagedNode is a node of no group.
func unmanagedNode(i int) *pb.ExternalGrpcNode {
	return &pb.ExternalGrpcNode{ProviderID: fmt.Sprintf("cloudscale://00000000-0000-4000-8000-%012d", i), Name: fmt.Sprintf("unmanaged-%04d", i)}
}

func (c *caller) waitComplete() error {
	ctx, cancel := context.WithTimeout(c.ctx, 10*time.Minute)
	defer cancel()
	return until(ctx, time.Second, "the provider shows all machines", func(ctx context.Context) (bool, error) {
		if _, err := c.provider.Refresh(ctx, &pb.RefreshRequest{}); err != nil {
			return false, err
		}
		for g := range c.groups {
			n, err := c.provider.running(ctx, c.id(g))
			if err == nil && n != c.members {
				err = fmt.Errorf("%s has %d running instances", c.id(g), n)
			}
			if err != nil {
				return false, err
			}
			if _, err := c.provider.NodeGroupTemplateNodeInfo(ctx, &pb.NodeGroupTemplateNodeInfoRequest{Id: c.id(g)}); err != nil {
				return false, err
			}
		}
		return true, nil
	})
}

// running counts the running instances that the provider shows in a group; requested ones have no machine yet.
func (s *serving) running(ctx context.Context, group string) (n int, err error) {
	nodes, err := s.NodeGroupNodes(ctx, &pb.NodeGroupNodesRequest{Id: group})
	for _, i := range nodes.GetInstances() {
		if i.GetStatus().GetInstanceState() == pb.InstanceStatus_instanceRunning && !strings.HasPrefix(i.GetId(), "ichor:") {
			n++
		}
	}
	return n, err
}

// reads measures each kind of call that changes nothing, and keeps the slowest.
func (c *caller) reads(calls int) error {
	p, ctx := c.provider, c.ctx
	for _, call := range []func(i int) error{
		func(int) error { _, err := p.NodeGroups(ctx, &pb.NodeGroupsRequest{}); return err },
		func(i int) error { return c.belongs(c.node(i), c.id(i)) },
		func(i int) error { return c.belongs(unmanagedNode(i), "") },
		c.targetSize,
		func(i int) error {
			_, err := p.NodeGroupNodes(ctx, &pb.NodeGroupNodesRequest{Id: c.id(i)})
			return err
		},
		func(i int) error {
			_, err := p.NodeGroupTemplateNodeInfo(ctx, &pb.NodeGroupTemplateNodeInfoRequest{Id: c.id(i)})
			return err
		},
		c.options,
		func(i int) error {
			_, err := p.PricingNodePrice(ctx, &pb.PricingNodePriceRequest{Node: c.node(i)})
			return expect(err, codes.Unimplemented)
		},
		func(int) error { _, err := p.GPULabel(ctx, &pb.GPULabelRequest{}); return err },
		func(int) error { _, err := p.GetAvailableGPUTypes(ctx, &pb.GetAvailableGPUTypesRequest{}); return err },
	} {
		l, err := sample(ctx, calls, call)
		if err != nil {
			return err
		}
		if l.p99() > c.out.reads.p99() {
			c.out.reads = l
		}
	}
	return nil
}

// belongs asks for the group of a node. A wrong answer ends the measurement.
func (c *caller) belongs(n *pb.ExternalGrpcNode, want string) error {
	r, err := c.provider.NodeGroupForNode(c.ctx, &pb.NodeGroupForNodeRequest{Node: n})
	if got := r.GetNodeGroup().GetId(); err == nil && got != want {
		return fmt.Errorf("%s belongs to %q, not to %q", n.GetName(), got, want)
	}
	return err
}

func (c *caller) targetSize(g int) error {
	_, err := c.provider.NodeGroupTargetSize(c.ctx, &pb.NodeGroupTargetSizeRequest{Id: c.id(g)})
	return err
}

// options asks for the options of a group, which every other one has.
func (c *caller) options(g int) error {
	want := codes.OK
	if g%c.groups%2 == 1 {
		want = codes.Unimplemented
	}
	_, err := c.provider.NodeGroupGetOptions(c.ctx, &pb.NodeGroupAutoscalingOptionsRequest{
		Id: c.id(g), Defaults: &pb.NodeGroupAutoscalingOptions{
			ScaleDownUtilizationThreshold: 0.5, ScaleDownGpuUtilizationThreshold: 0.5, ScaleDownUnneededDuration: durationpb.New(10 * time.Minute),
			ScaleDownUnreadyDuration: durationpb.New(20 * time.Minute), MaxNodeProvisionDuration: durationpb.New(15 * time.Minute),
		},
	})
	return expect(err, want)
}

// expect returns an error unless a call was answered with the code.
func expect(err error, code codes.Code) error {
	if status.Code(err) == code {
		return nil
	}
	return fmt.Errorf("answered %w, not %s", err, code)
}

func (c *caller) refresh(int) error {
	_, err := c.provider.Refresh(c.ctx, &pb.RefreshRequest{})
	return err
}

// refreshes measures Refresh while nothing changes, and when all groups have just changed.
func (c *caller) refreshes(int) (err error) {
	if c.out.quiet, err = sample(c.ctx, refreshes, c.refresh); err != nil {
		return err
	}
	c.out.changed, err = c.afterChanges(changes, changeInterval)
	return err
}

// afterChanges measures Refresh after a signal to every group that changes nothing but its history, so that the
// provider has to query all of them.
func (c *caller) afterChanges(n int, rest time.Duration) (out refreshed, err error) {
	for i := range n {
		if err := parallel(c.groups, func(g int) error {
			request := fmt.Sprintf("change-%d-%d", i, g)
			return c.temporal.SignalWorkflow(c.ctx, cluster.GroupID(fleetCluster, c.inputs[g].Group), "", api.SignalCancelRequest,
				api.ScaleRequest{RequestID: request + "-" + time.Now().Format(time.RFC3339Nano), Cancel: request})
		}); err != nil {
			return out, err
		}
		began := time.Now()
		err := c.refresh(i)
		out.latency = append(out.latency, time.Since(began))
		if status.Code(err) == codes.Unavailable {
			out.refused++
		} else if err != nil {
			return out, err
		}
		time.Sleep(rest)
	}
	slices.Sort(out.latency)
	return out, nil
}

// loops measures loops of the autoscaler.
func (c *caller) loops(int) (err error) {
	took := make([]time.Duration, loops)
	for i := range took {
		if took[i], err = c.loop(); err != nil {
			return err
		}
	}
	c.out.loop = median(took)
	return nil
}

// withoutCloud measures requests while the cloud's API never answers.
func (c *caller) withoutCloud(int) (err error) {
	if _, err = c.Fault(c.ctx, map[string]any{"route": "* /v1/**", "effect": "hang", "count": -1}); err != nil {
		return err
	}
	if c.out.increase, err = sample(c.ctx, increases, c.increaseSize); err != nil {
		return err
	}
	c.out.noCloud, err = c.afterChanges(changes, changeInterval)
	return err
}

// withoutWorker measures requests while no worker runs either.
func (c *caller) withoutWorker(int) (err error) {
	if err = c.worker.Kill(); err != nil {
		return err
	}
	if c.out.noWorker, err = c.afterChanges(changes/2, 0); err != nil {
		return err
	}
	c.out.increaseNoWorker, err = sample(c.ctx, increases, c.increaseSize)
	return err
}

func (c *caller) increaseSize(g int) error {
	_, err := c.provider.NodeGroupIncreaseSize(c.ctx, &pb.NodeGroupIncreaseSizeRequest{Id: c.id(g), Delta: 1})
	return err
}

func providerText(s settings, host string, all []served) string {
	var sizes []string
	for _, one := range all {
		sizes = append(sizes, one.size.String())
	}
	t := newTable(all, func(o served) string { return fmt.Sprintf("%d groups, %d nodes", o.size.groups, o.size.nodes()) })
	row := func(name string, f func(served) latency) {
		t.row(name, func(o served) string { return short(f(o).p99()) })
	}
	row("Slowest read method", func(o served) latency { return o.reads })
	row("`Refresh`, no group has changed", func(o served) latency { return o.quiet })
	for _, r := range []struct {
		name string
		of   func(served) refreshed
	}{
		{"`Refresh`, all groups have changed", func(o served) refreshed { return o.changed }},
		{"– cloud API unresponsive", func(o served) refreshed { return o.noCloud }},
		{"– Ichor worker also down", func(o served) refreshed { return o.noWorker }},
	} {
		t.row(r.name, func(o served) string {
			if n := r.of(o).refused; n > 0 {
				return fmt.Sprintf("%s, %d of %d refused", short(r.of(o).p99()), n, len(r.of(o).latency))
			}
			return short(r.of(o).p99())
		})
	}
	row("`IncreaseSize`, cloud API unresponsive", func(o served) latency { return o.increase })
	row("– Ichor worker also down", func(o served) latency { return o.increaseNoWorker })
	t.row("Autoscaler loop, median", func(o served) string { return short(o.loop) })
	t.row("Resident memory of `ichor-grpcprovider`", func(o served) string { return mebibytes(o.memory) })
	return introduction("Answers to the Cluster Autoscaler", fmt.Sprintf("-only provider -sizes %s -calls %d", strings.Join(sizes, ","), s.calls), host,
		"Times are 99th percentiles of calls to `ichor-grpcprovider` over mutual TLS.") + t.String()
}

// latency is how long calls of one kind took, sorted.
type latency []time.Duration

// p99 is the time within which 99% of the calls were answered (nearest rank).
func (l latency) p99() time.Duration {
	if len(l) == 0 {
		return 0
	}
	return l[int(math.Ceil(0.99*float64(len(l))))-1]
}

// memoryLimit is how much memory this process may use before it collects garbage in the middle of a sample.
const memoryLimit = 1 << 30

// sample measures n calls, one after another. It makes a twentieth more, whose time does not count: they open streams and
// warm caches. Garbage of this process is collected before and after, since its pauses are not the server's.
func sample(ctx context.Context, n int, call func(i int) error) (latency, error) {
	runtime.GC()
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(memoryLimit))
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	warmUp := n / 20
	out := make(latency, 0, n)
	for i := range warmUp + n {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		began := time.Now()
		if err := call(i); err != nil {
			return nil, fmt.Errorf("call %d: %w", i, err)
		}
		if i >= warmUp {
			out = append(out, time.Since(began))
		}
	}
	slices.Sort(out)
	return out, nil
}

// short shows a duration with two or three digits.
func short(d time.Duration) string {
	switch {
	case d >= 100*time.Millisecond:
		return seconds(d)
	case d >= 10*time.Millisecond:
		return fmt.Sprintf("%.0f ms", float64(d)/float64(time.Millisecond))
	}
	return fmt.Sprintf("%.2f ms", float64(d)/float64(time.Millisecond))
}
