package kubeact

import (
	"context"
	"fmt"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
)

// WaitComponentInput names a component of a node: kube-apiserver, kube-controller-manager,
// kube-scheduler or kubelet.
type WaitComponentInput struct {
	activities.NodeWorkInput
	Component string `json:"component"`
	Version   string `json:"version"`
}

// WaitComponent returns when a component of a node runs a version and is ready.
func (k *Kube) WaitComponent(ctx context.Context, in WaitComponentInput) error {
	node := in.Target.Node.Name
	// A node that has got a newer version in the meantime keeps it.
	reached := func(runs string) bool {
		return activities.TagOf(runs) == in.Version || plan.Newer(activities.TagOf(runs), in.Version)
	}
	return attempt.Poll(ctx, "wait for "+in.Component+" of "+node, k.Timing.Poll, func(ctx context.Context) (bool, string, error) {
		api, rec, err := k.Clients.API(ctx, in.Ref)
		if err != nil {
			return false, "", err
		}
		if in.Component == upgradeplan.ComponentKubelet {
			o, missing, err := k.Clients.NodeReady(ctx, in.NodeWorkInput)
			if err == nil && missing == "" && !reached(o.Version) {
				missing = fmt.Sprintf("it runs %s instead of %s", o.Version, in.Version)
			}
			return err == nil && missing == "", missing, err
		}
		reading, cancel := attempt.Within(ctx, attempt.NodeTimeout)
		defer cancel()
		pod, err := api.StaticPod(reading, node, in.Component)
		switch {
		case fault.Is(err, fault.NotFound):
			return false, "it has no pod", nil
		case err != nil:
			return false, k.Clients.WhySilent(ctx, rec), err
		case !reached(pod.Version):
			return false, fmt.Sprintf("it runs %s instead of %s", pod.Version, in.Version), nil
		case !pod.Ready:
			return false, "its pod is not ready", nil
		}
		return true, "", nil
	})
}

// GatesInput has the health gates of an upgrade.
type GatesInput struct {
	Ref    cluster.Ref        `json:"ref"`
	Gates  []upgradeplan.Gate `json:"gates"`
	Stable time.Duration      `json:"stable"`
	// Node, if set, must be Ready as well.
	Node string `json:"node,omitempty"`
	// Target, if set, is that node. Then its components of the control plane and its pods of the DaemonSets in Working
	// must have started in its current boot, and be ready.
	Target  wire.UpgradeTarget `json:"target,omitzero"`
	Working []string           `json:"working,omitempty"`
}

// WaitGates returns when all gates have held, and the node has worked, for the time in.Stable. Errors:
// NotYet, naming the gate, when the time is over; Invalid, at once, when one cannot be evaluated.
func (k *Kube) WaitGates(ctx context.Context, in GatesInput) error {
	hold := attempt.Stable{Need: in.Stable}
	return attempt.Poll(ctx, "wait for health gates", k.Timing.Poll, func(ctx context.Context) (bool, string, error) {
		missing, err := k.gatesHold(ctx, in)
		if err != nil || missing != "" {
			hold.Broken()
			return false, missing, err
		}
		done, saw := hold.Holds()
		return done, saw, nil
	})
}

func (k *Kube) gatesHold(ctx context.Context, in GatesInput) (missing string, err error) {
	if in.Target.Node.Address != "" {
		missing, err := k.Clients.Serving(ctx, in.Ref, in.Target, in.Working)
		if err != nil || missing != "" {
			return in.Node + ": " + missing, err
		}
	} else if in.Node != "" {
		work := activities.NodeWorkInput{Ref: in.Ref, Target: wire.UpgradeTarget{Node: cluster.NodeAddress{Name: in.Node}}}
		if _, missing, err := k.Clients.NodeReady(ctx, work); err != nil || missing != "" {
			return in.Node + ": " + missing, err
		}
	}
	if len(in.Gates) == 0 {
		return "", nil
	}
	api, _, err := k.Clients.API(ctx, in.Ref)
	if err != nil {
		return activities.APISilent, err
	}
	for _, g := range in.Gates {
		if err := k.Clients.GateHolds(ctx, api, in.Ref, g); err != nil {
			return "gate " + g.Name, err
		}
	}
	return "", nil
}
