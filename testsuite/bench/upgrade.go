package main

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	enumspb "go.temporal.io/api/enums/v1"
	historypb "go.temporal.io/api/history/v1"
	workflowpb "go.temporal.io/api/workflow/v1"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/converter"

	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
	"github.com/ichor-project/ichor/workflows/api"
)

const (
	// upgradeTimeout bounds one upgrade with the provisioning before it.
	upgradeTimeout = 90 * time.Minute
	// stable is for how long a node must be healthy, the product's default.
	stable = 10 * time.Second
)

// rollout is one upgrade of a cluster with many workers.
type rollout struct {
	workers, window int
	podStop         time.Duration // how long the pod of each worker takes to terminate, in simulated time; 0 without pods
	nodes           []upgraded    // workers, in the order of their beginning
	whole           time.Duration // of RollingUpgrade, with everything before and after the workers
	spent           spending
}

// upgraded is the work on one node, as its history shows it.
type upgraded struct {
	name         string
	began, ended time.Time
	// waits are the activities that last as long as the machine takes.
	waits map[string]time.Duration
}

func (n upgraded) took() time.Duration { return n.ended.Sub(n.began) }

func (n upgraded) waited() (sum time.Duration) {
	for _, d := range n.waits {
		sum += d
	}
	return sum
}

// The activities that pull an installer and drain a node.
const pull, drain = "PullImage", "DrainForWork"

// machineWaits are the activities of upgraded.waits. A node has all of them.
var machineWaits = []string{pull, "InstallTalos", drain, "RebootNode", "WaitBooted", "WaitGates"}

func (r rollout) title() string {
	if r.podStop == 0 {
		return fmt.Sprintf("%d workers without pods", r.workers)
	}
	return fmt.Sprintf("%d workers with pods", r.workers)
}

// wall is the time from the beginning of the first worker to the end of the last.
func (r rollout) wall() time.Duration {
	last := slices.MaxFunc(r.nodes, func(a, b upgraded) int { return a.ended.Compare(b.ended) })
	return last.ended.Sub(r.nodes[0].began)
}

// leastTime is how long work on nodes takes at least if so many may be worked on at once, in their order.
func leastTime(nodes []time.Duration, window int) time.Duration {
	free := make([]time.Duration, window)
	for _, d := range nodes {
		i := slices.Index(free, slices.Min(free))
		free[i] += d
	}
	return slices.Max(free)
}

// leastWait is leastTime of the waits for the machines.
func (r rollout) leastWait() time.Duration {
	var waits []time.Duration
	for _, n := range r.nodes {
		waits = append(waits, n.waited())
	}
	return leastTime(waits, r.window)
}

// pullShare is the part of the waits that is spent on pulls, which alone can precede a node's turn.
func (r rollout) pullShare() float64 {
	var pulls, all time.Duration
	for _, n := range r.nodes {
		pulls, all = pulls+n.waits[pull], all+n.waited()
	}
	return pulls.Seconds() / all.Seconds()
}

// most is how many workers were worked on at once.
func (r rollout) most() (most int) {
	for _, n := range r.nodes {
		count := 0
		for _, o := range r.nodes {
			if !o.began.After(n.began) && o.ended.After(n.began) {
				count++
			}
		}
		most = max(most, count)
	}
	return most
}

// check refuses a measurement of something else.
func (r rollout) check() error {
	if len(r.nodes) != r.workers {
		return fmt.Errorf("%d workers were upgraded, want %d", len(r.nodes), r.workers)
	}
	if most := r.most(); most > r.window {
		return fmt.Errorf("%d nodes were worked on at once, want at most %d", most, r.window)
	}
	for _, n := range r.nodes {
		for _, name := range machineWaits {
			if _, ok := n.waits[name]; !ok {
				return fmt.Errorf("%s: its history has no %s", n.name, name)
			}
		}
	}
	return nil
}

// upgrades measures rolling upgrades of workers.
func upgrades(ctx context.Context, s settings) (string, error) {
	host := watchHost()
	var all []rollout
	for _, n := range s.rolls {
		for _, stop := range []time.Duration{s.podStop, 0} {
			one, err := s.measureUpgrade(ctx, n, stop)
			if err != nil {
				return "", fmt.Errorf("%s: %w", one.title(), err)
			}
			fmt.Fprintf(os.Stderr, "upgrade of %s, %d at a time: %s, waits for machines %s\n",
				one.title(), s.window, seconds(one.wall()), seconds(one.leastWait()))
			all = append(all, one)
		}
	}
	return upgradeText(s, host(), all), nil
}

// measureUpgrade provisions a cluster and gives its nodes another extension, which installs, drains and reboots each.
func (s settings) measureUpgrade(ctx context.Context, workers int, podStop time.Duration) (out rollout, err error) {
	out = rollout{workers: workers, window: s.window, podStop: podStop}
	ctx, cancel := context.WithTimeout(ctx, upgradeTimeout)
	defer cancel()
	sys, err := s.begin(ctx, fmt.Sprintf("upgrade-%d-%s", workers, podStop), s.rollSpeed, waits(s.rollSpeed, onCloudscale))
	if err != nil {
		return out, err
	}
	defer func() { err = errors.Join(sys.explain(err), sys.end()) }()
	if err := sys.provision(ctx, onCloudscale, shape{1, workers}); err != nil {
		return out, err
	}
	if podStop > 0 {
		if err := sys.startPods(ctx, podStop); err != nil {
			return out, err
		}
	}
	meter, err := sys.startMeter(ctx)
	if err != nil {
		return out, err
	}
	if err := sys.upgrade(ctx, workers+1, upgradeplan.UpgradeStrategy{
		MaxUnavailable: strconv.Itoa(s.window), Stable: cluster.Duration(float64(stable) / s.rollSpeed), SingleControlPlane: true,
		Groups: []upgradeplan.GroupStrategy{{Group: workerGroup, Force: true}},
	}); err != nil {
		return out, err
	}
	out.whole = time.Since(meter.began)
	if out.spent, err = meter.read(ctx); err != nil {
		return out, err
	}
	if out.nodes, err = sys.upgradedWorkers(ctx, time.Duration(float64(podStop)/s.rollSpeed)); err != nil {
		return out, err
	}
	return out, out.check()
}

// upgradedWorkers reads the histories of an upgrade. Of a node's pulls, before its turn and in it, the longer one counts.
// A drain lasts at least as long as its pod terminates, also if the node installs meanwhile.
func (s *system) upgradedWorkers(ctx context.Context, podStop time.Duration) (nodes []upgraded, err error) {
	ahead := map[string]time.Duration{}
	err = s.eachHistory(ctx, "WorkflowType = '"+api.TypeRollingUpgrade+"'", func(_ *workflowpb.WorkflowExecutionInfo, events []*historypb.HistoryEvent) error {
		return readPulls(events, ahead)
	})
	if err != nil {
		return nil, err
	}
	err = s.eachHistory(ctx, "WorkflowType = '"+api.TypeUpgradeNode+"'", func(e *workflowpb.WorkflowExecutionInfo, events []*historypb.HistoryEvent) error {
		n, worker, err := readNode(events)
		if err != nil {
			return fmt.Errorf("%s: %w", e.GetExecution().GetWorkflowId(), err)
		}
		if worker {
			n.waits[pull], n.waits[drain] = max(n.waits[pull], ahead[n.name]), max(n.waits[drain], podStop)
			nodes = append(nodes, n)
		}
		return nil
	})
	slices.SortFunc(nodes, func(a, b upgraded) int { return a.began.Compare(b.began) })
	return nodes, err
}

// upgrade runs RollingUpgrade to its end, or until it is blocked.
func (s *system) upgrade(ctx context.Context, nodes int, strategy upgradeplan.UpgradeStrategy) error {
	run, err := s.temporal.ExecuteWorkflow(ctx, client.StartWorkflowOptions{
		ID: cluster.LifecycleID(clusterName), TaskQueue: api.TaskQueue, WorkflowExecutionErrorWhenAlreadyStarted: true,
	}, api.TypeRollingUpgrade, api.UpgradeInput{
		Cluster: clusterName, UpgradeChange: wire.UpgradeChange{Extensions: []string{"siderolabs/qemu-guest-agent"}}, Strategy: strategy,
	})
	if err != nil {
		return err
	}
	var result api.UpgradeResult
	waiting, cancel := context.WithCancel(ctx)
	defer cancel()
	ended := make(chan error, 1)
	go func() { ended <- run.Get(waiting, &result) }()
	tick := time.NewTicker(5 * time.Second)
	defer tick.Stop()
	for {
		select {
		case err := <-ended:
			if err == nil && result.Upgraded != nodes {
				err = fmt.Errorf("%s; want %d nodes", result.Message, nodes)
			}
			return err
		case <-tick.C:
			v, err := s.temporal.QueryWorkflow(ctx, cluster.LifecycleID(clusterName), "", api.QueryUpgrade)
			var st api.UpgradeStatus
			if err == nil && v.Get(&st) == nil && st.Blocked != "" {
				return errors.New("the upgrade is blocked: " + st.Blocked)
			}
		}
	}
}

// targeted is the part of an input that names a node.
type targeted struct {
	Target struct {
		Node struct{ Name string } `json:"node"`
		Role cluster.Role          `json:"role"`
	} `json:"target"`
}

// readPulls adds the pulls in the history of a RollingUpgrade to their nodes.
func readPulls(events []*historypb.HistoryEvent, byNode map[string]time.Duration) error {
	for activity, took := range completed(events) {
		if activity.GetActivityType().GetName() != pull {
			continue
		}
		var in targeted
		if err := converter.GetDefaultDataConverter().FromPayloads(activity.GetInput(), &in); err != nil {
			return err
		}
		byNode[in.Target.Node.Name] += took
	}
	return nil
}

// readNode reads the history of an UpgradeNode.
func readNode(events []*historypb.HistoryEvent) (n upgraded, worker bool, err error) {
	var in targeted
	first, last := events[0], events[len(events)-1]
	if err := converter.GetDefaultDataConverter().FromPayloads(first.GetWorkflowExecutionStartedEventAttributes().GetInput(), &in); err != nil {
		return n, false, err
	}
	n = upgraded{name: in.Target.Node.Name, began: first.GetEventTime().AsTime(), ended: last.GetEventTime().AsTime(), waits: map[string]time.Duration{}}
	if last.GetEventType() != enumspb.EVENT_TYPE_WORKFLOW_EXECUTION_COMPLETED {
		return n, false, fmt.Errorf("its history ends with %s", last.GetEventType())
	}
	for activity, took := range completed(events) {
		if name := activity.GetActivityType().GetName(); slices.Contains(machineWaits, name) {
			n.waits[name] += took
		}
	}
	return n, in.Target.Role == cluster.RoleWorker, nil
}

// completed yields the completed activities of a history, each with the time from its start to its end, which is
// without the time that it waited for a worker.
func completed(events []*historypb.HistoryEvent) iter.Seq2[*historypb.ActivityTaskScheduledEventAttributes, time.Duration] {
	return func(yield func(*historypb.ActivityTaskScheduledEventAttributes, time.Duration) bool) {
		scheduled, starts := map[int64]*historypb.ActivityTaskScheduledEventAttributes{}, map[int64]time.Time{}
		for _, ev := range events {
			switch ev.GetEventType() {
			case enumspb.EVENT_TYPE_ACTIVITY_TASK_SCHEDULED:
				scheduled[ev.GetEventId()] = ev.GetActivityTaskScheduledEventAttributes()
			case enumspb.EVENT_TYPE_ACTIVITY_TASK_STARTED:
				starts[ev.GetActivityTaskStartedEventAttributes().GetScheduledEventId()] = ev.GetEventTime().AsTime()
			case enumspb.EVENT_TYPE_ACTIVITY_TASK_COMPLETED:
				id := ev.GetActivityTaskCompletedEventAttributes().GetScheduledEventId()
				if !yield(scheduled[id], ev.GetEventTime().AsTime().Sub(starts[id])) {
					return
				}
			}
		}
	}
}

func upgradeText(s settings, host string, all []rollout) string {
	var counts []string
	for _, n := range s.rolls {
		counts = append(counts, strconv.Itoa(n))
	}
	t := newTable(all, rollout.title)
	t.row("Time to upgrade all worker nodes", func(r rollout) string { return seconds(r.wall()) })
	t.row("Baseline", func(r rollout) string { return seconds(r.leastWait()) })
	t.row("**Ratio**", func(r rollout) string { return fmt.Sprintf("**%.2f**", r.wall().Seconds()/r.leastWait().Seconds()) })
	t.row("Fraction of the baseline spent pulling images", func(r rollout) string { return fmt.Sprintf("%.2f", r.pullShare()) })
	t.row("Peak concurrent node upgrades", func(r rollout) string { return strconv.Itoa(r.most()) })
	t.row("Time per node, median", func(r rollout) string { return seconds(of(r.nodes, upgraded.took)) })
	t.row("Total time, including checks and the control plane upgrade", func(r rollout) string { return seconds(r.whole) })
	t.row("Temporal actions per node", func(r rollout) string { return fmt.Sprintf("%.1f", float64(r.spent.actions)/float64(r.workers+1)) })
	return introduction("Rolling upgrade",
		fmt.Sprintf("-only upgrade -rolls %s -window %d -pod-stop %s -roll-speed %g", strings.Join(counts, ","), s.window, s.podStop, s.rollSpeed), host,
		fmt.Sprintf(`Worker nodes get a new Talos image, %d at a time. In the baseline, each node's image pull, installation, drain,
reboot and health checks run in sequence, with %d nodes always in progress. Ichor is faster because it pulls the image before a node's turn
and installs it while evicted pods terminate. "With pods" means one pod per node, which takes %s to terminate. Without pods, only the early pull saves time.
The cloud and Ichor's waits run %g times faster than real time. Ichor's own work runs at normal speed.`, s.window, s.window, s.podStop, s.rollSpeed)) +
		t.String()
}
