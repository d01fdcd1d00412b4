package apply

import (
	"slices"
	"strings"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/manifestact"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// stepDaemonSets is also the key of its approval, so it never changes.
const stepDaemonSets = "restart DaemonSets"

// isolation keeps pods from the cluster's keys. Older runs have specs without its fields, so it needs no version gate.
type isolation struct {
	*scope
	addons *releases
}

// changesMetadata reports whether this change has opened or closed the metadata service.
func (i isolation) changesMetadata(workflow.Context) bool {
	r := i.Cluster.Resolved
	changes := func(c plan.SettingChange) bool { return c.Field == "spec.network.podMetadata" }
	return slices.ContainsFunc(r.Changes, changes) && r.Record.Spec.Network.PodMetadata == r.Spec.Network.PodMetadata
}

// keepControllers gives controllers their role back before machines are replaced, since drains wait for volumes: those of presets move to
// the host's network, and others need the cloud's consent, too.
func (i isolation) keepControllers(ctx workflow.Context) error {
	if !i.Cluster.Resolved.Spec.Network.DeniesMetadata() {
		_, err := i.isolate(ctx)
		return err
	}
	_, err := i.addons.installAddons(ctx)
	return err
}

func (i isolation) isRecorded(workflow.Context) bool {
	return i.Cluster.Resolved.Record.Spec.HasIsolation()
}

// hasNewObjects reports whether addons may have brought DaemonSets, which an older Kubernetes does not place itself.
func (i isolation) hasNewObjects(ctx workflow.Context) bool {
	return i.isRecorded(ctx) && i.addons.wereApplied(ctx)
}

// enforce runs in each change, since versions, patches and people all affect what it sets. Only DaemonSets that have to restart wait for a turn.
func (i isolation) enforce(ctx workflow.Context) error {
	misplaced, err := i.isolate(ctx)
	if err != nil || misplaced == "" {
		return err
	}
	return i.Book.Step(ctx, stepDaemonSets, func(ctx workflow.Context) error {
		return i.place(ctx, i.control.Disruption(stepDaemonSets, stepDaemonSets+" "+misplaced), misplaced)
	})
}

// placeNewObjects follows enforce and the addons, whose rollout it is part of: they are not healthy while their DaemonSets lack pods.
func (i isolation) placeNewObjects(ctx workflow.Context) error {
	misplaced, err := i.isolate(ctx)
	if err != nil || misplaced == "" {
		return err
	}
	return i.place(ctx, i.Book.Continued(plan.ForChange), misplaced)
}

// isolate does all that restarts no pod, and names the DaemonSets that are left; empty if there are none.
func (i isolation) isolate(ctx workflow.Context) (misplaced string, _ error) {
	const what = "isolate pods"
	out, err := runbook.Call(ctx, &i.Book.Caller, i.Book.Refusable(what, i.Book.Timing().Joined), runbook.A.Manifests.IsolatePods,
		manifestact.IsolatePodsInput{Ref: i.Book.Ref()})
	i.warn(out.Refused)
	return strings.Join(out.Misplaced, ", "), runbook.Failed(what, err)
}

func (i isolation) place(ctx workflow.Context, x *runbook.Disruption, misplaced string) error {
	out, err := runbook.CallDisruptive(ctx, x, i.Book.Refusable(stepDaemonSets, i.Book.Timing().Joined), runbook.A.Manifests.PlaceDaemonSets,
		manifestact.IsolatePodsInput{Ref: i.Book.Ref()})
	if err != nil {
		return err
	}
	i.warn(out.Refused)
	i.State.Begun = true
	i.outcome.others = append(i.outcome.others, "DaemonSets got another node affinity: "+misplaced)
	return nil
}

func (i isolation) warn(refused []string) {
	for _, why := range refused {
		if w := (plan.Refusal{Field: "spec.controlPlane.namespaces", Reason: why}); !slices.Contains(i.Warnings, w) {
			i.Warnings = append(i.Warnings, w)
		}
	}
}
