package kubeact

import (
	"cmp"
	"context"
	"time"

	"go.temporal.io/sdk/activity"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// DrainNodeInput names a node whose machine will be deleted.
type DrainNodeInput struct {
	Kube wire.KubeTarget `json:"kube"`
	Name string          `json:"name"`
	// Machines are the provider IDs of its machine.
	Machines []string `json:"machines,omitempty"`
	// Group is the node's. Its settings in the record apply, unless Drain has others.
	Group string                 `json:"group,omitempty"`
	Drain *cluster.DrainSettings `json:"drain,omitempty"`
	// ID identifies a drain that goes on in the next run of the workflow; default the id of the run.
	ID string `json:"id,omitempty"`
	// Replacement is that of CordonNodeInput. It is held again while the drain lasts, since another holder may have released it.
	Replacement string `json:"replacement,omitempty"`
	// Volumes is that of CordonNodeInput. It is checked again at the end: a pod that came just before the cordon gets its volume later.
	Volumes *activities.VolumeCheck `json:"volumes,omitempty"`
	// Urgent says that the machine may end by itself at any moment, as after a spot notice.
	Urgent bool `json:"urgent,omitempty"`
}

// DrainResult says how a drain has ended.
type DrainResult struct {
	// Note names the volumes that were still attached when the wait for them was over.
	Note string `json:"note,omitempty"`
	// Terminating says that the drain has returned early, as its input allowed, and has to be repeated before the node reboots.
	Terminating bool `json:"terminating,omitempty"`
}

// DrainNode evicts the pods of a node by the rules of kubectl drain, and then waits a while until their volumes
// are detached. If the node is absent or belongs to another machine, that is success.
// The machine must be deleted next: if the kubelet does not answer, pods count as ended after their
// grace period. Safe to repeat; the node should be cordoned before. Errors: NotYet, naming the
// remaining pods and what keeps them, when the time is over; those of CordonNode for local volumes.
func (k *Kube) DrainNode(ctx context.Context, in DrainNodeInput) (DrainResult, error) {
	if in.Kube.None {
		return DrainResult{}, nil
	}
	d := live.Drain{
		Node: live.NodeID{Name: in.Name, Machines: in.Machines}, ID: cmp.Or(in.ID, activity.GetInfo(ctx).WorkflowExecution.RunID), Final: true,
	}
	if in.Urgent {
		d.MaxWait = urgentWait
	}
	out, err := k.drain(ctx, in.Kube, d, drainExtras{replacement: in.Replacement}, func(recorded cluster.Record) cluster.DrainOptions {
		return in.Drain.Over(recorded.DrainOf(in.Group)).Options()
	})
	if err != nil {
		return out, err
	}
	defer attempt.Heartbeat(ctx, "checking for local volumes")()
	return out, k.spare(ctx, in.Kube, in.Name, in.Volumes)
}

// DrainForWorkInput names a node that will be worked on.
type DrainForWorkInput struct {
	activities.NodeWorkInput
	Options cluster.DrainOptions `json:"options"`
	// Early returns as soon as no pod can hold up the drain, while the evicted ones still terminate.
	Early bool `json:"early,omitempty"`
}

// DrainForWork is DrainNode before maintenance. If the kubelet does not answer, pods count as running.
// Errors: NotYet as of DrainNode; Invalid, at once, when the options forbid to evict some pods.
func (k *Kube) DrainForWork(ctx context.Context, in DrainForWorkInput) (DrainResult, error) {
	d := live.Drain{Node: live.NodeID{Name: in.Target.Node.Name}, ID: activity.GetInfo(ctx).WorkflowExecution.RunID}
	if len(in.Options.Taints) > 0 {
		d.ID += "/taints" // the same run may drain the whole node later
	}
	return k.drain(ctx, wire.KubeTarget{Ref: in.Ref}, d, drainExtras{early: in.Early}, func(cluster.Record) cluster.DrainOptions { return in.Options })
}

// urgentWait limits the wait for load balancers to a quarter of the time that a spot notice leaves.
const urgentWait = 30 * time.Second

// volumesTimeout limits the wait for the volumes of evicted pods. It is half the time after which Kubernetes detaches a volume by force.
const volumesTimeout = 3 * time.Minute

// drainExtras are DrainNodeInput.Replacement and DrainForWorkInput.Early.
type drainExtras struct {
	replacement string
	early       bool
}

// drain requests evictions until no pod remains or the node is absent, and waits for volumes as long as volumesTimeout and the
// activity's time allow. The options are chosen anew in each round.
func (k *Kube) drain(
	ctx context.Context, t wire.KubeTarget, d live.Drain, extras drainExtras, options func(recorded cluster.Record) cluster.DrainOptions,
) (DrainResult, error) {
	var attached []string
	var terminating bool
	if end, ok := ctx.Deadline(); ok { // the evictions keep half of the time
		half := max(time.Until(end)/2, time.Millisecond)
		d.MaxWait = min(cmp.Or(d.MaxWait, half), half)
	}
	emptied := attempt.Stable{Need: volumesTimeout}
	err := attempt.Poll(ctx, "drain node "+d.Node.Name, k.Timing.Poll, func(ctx context.Context) (bool, string, error) {
		api, recorded, err := k.Clients.OpenWithRecord(ctx, t)
		if err != nil {
			return false, "", err
		}
		ctx, cancel := attempt.Within(ctx, activities.DrainTimeout)
		defer cancel()
		d.Options = options(recorded)
		left, err := api.DrainRound(ctx, d)
		k.Clients.Dropped(t, err)
		if err != nil && !fault.Is(err, fault.NotFound) {
			return false, "", err
		}
		if extras.replacement != "" && len(left.Pods)+len(left.Volumes) > 0 {
			// No state of the new node may hold up the drain, and the next round tries again.
			if err := api.HoldNode(ctx, extras.replacement, cluster.ReplacementHolder(d.Node.Name), false); err != nil {
				activity.GetLogger(ctx).Debug("the replacement was not held", "node", extras.replacement, "error", err)
			}
		}
		if left.Queued || left.Waits != "" {
			attempt.Progressed(ctx)
		}
		if left.Waits != "" {
			attached = nil
			return false, "waits until " + left.Waits, nil
		}
		if attached = left.Volumes; len(attached) == 0 {
			emptied.Broken()
			terminating = extras.early && left.Terminating
			saw, advice := activities.DescribeLeft(left.Pods)
			return len(left.Pods) == 0 || terminating, saw, attempt.Advise(advice)
		}
		over, _ := emptied.Holds()
		return over, "no pod is left; volumes are still attached: " + activities.JoinFirstNames(attached, ", "), nil
	})
	if len(attached) == 0 || err != nil && !fault.Is(err, fault.NotYet) {
		return DrainResult{Terminating: terminating}, err
	}
	activity.GetLogger(ctx).Warn("volumes are still attached after the drain", "node", d.Node.Name, "volumes", attached)
	return DrainResult{Note: "volumes were still attached after the drain: " + activities.JoinFirstNames(attached, ", ")}, nil
}
