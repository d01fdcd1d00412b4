package upgrade

import (
	"fmt"
	"strings"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/talosact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// nodeRollback is the work of booting a node's other slot.
type nodeRollback struct {
	*nodeUpgrade
	found talosact.CheckRollbackResult
}

// rollback boots the node's other slot. The boot id identifies the boot, so that a repetition does not boot the first slot again.
// A node that its upgrade has broken needs neither etcd nor a drain.
func (n *nodeUpgrade) rollback(ctx workflow.Context) error {
	r := &nodeRollback{nodeUpgrade: n}
	if err := r.prepare(ctx); err != nil {
		return err
	}
	// From here on a cancellation does not stop the work on the node.
	detached, cancel := workflow.NewDisconnectedContext(ctx)
	defer cancel()
	if err := n.step(detached, "boot the other slot", n.bootOtherSlot); err != nil {
		if runbook.KindOf(err) != fault.Unsafe { // refused before the reboot
			n.note = "the boot of the other slot has an unknown outcome"
		}
		return err
	}
	n.note = "it got the command to boot its other slot"
	if r.found.Broken {
		n.note += "; to boot the first one again, repeat: " + string(remedy.RollBack(n.in.Ref.Name, n.name()))
	}
	if err := n.step(detached, "wait for the node", r.waitRolledBack); err != nil {
		return err
	}
	n.drainNote = r.report()
	if n.in.Relaxed.More {
		return nil
	}
	n.cordoned = n.cordoned || r.found.Broken // the upgrade may have had no API to uncordon it
	return n.steps(detached, []nodeStep{{"all etcd members are healthy again", n.waitEtcdHealthy}, {"health gates", n.healthGates}})
}

// prepare does all that can be cancelled.
func (r *nodeRollback) prepare(ctx workflow.Context) error {
	if err := r.check(ctx); err != nil {
		return err
	}
	if err := r.steps(ctx, []nodeStep{{"etcd has quorum without it", r.waitQuorumWithout}, {"move etcd leadership", r.moveLeadership}}); err != nil {
		return err
	}
	if !r.in.Relaxed.Undrained {
		if err := r.step(ctx, "drain", r.drain); err != nil {
			return err
		}
	}
	return r.step(ctx, "etcd still has quorum without it", r.waitQuorumWithout)
}

// check refuses a slot whose Talos cannot read the node's config, and finds out which checks cannot hold.
func (r *nodeRollback) check(ctx workflow.Context) error {
	return r.step(ctx, "the other slot can read its config", func(ctx workflow.Context) (err error) {
		r.found, err = runbook.Call(ctx, &r.Caller, r.Waiting("check the rollback of "+r.name(), r.Timing().Joined), runbook.A.Talos.CheckRollback,
			talosact.CheckRollbackInput{NodeWorkInput: r.work(), Other: r.in.OtherSlot, ControlPlanes: r.in.ControlPlanes})
		r.in.OtherSlot = r.found.Other
		r.in.Relaxed = api.RelaxedChecks{Broken: r.found.Broken, Undrained: r.found.Undrained != "", More: len(r.found.Others) > 0}
		r.keepsAPI = r.found.NoEtcd // there is no API to keep, so the only control plane needs no consent
		return err
	})
}

// waitRolledBack waits until the node runs another system than before. The health gates check that it continues to run.
func (r *nodeRollback) waitRolledBack(ctx workflow.Context) error {
	before := r.in.Seen
	err := r.waitBooted(ctx, false, plan.Versions{})
	if runs := r.booted; err == nil && runs.Talos == before.Talos && runsSchematic(runs) == runsSchematic(before) {
		return runbook.Fail(fault.Unsafe, "%s rebooted and still runs %s: its other slot has the same system or did not start, "+
			"or the rollback has reverted an installation that was never booted", r.name(), SystemOf(runs))
	}
	return err
}

// report says what was left out.
func (r *nodeRollback) report() string {
	var parts []string
	if r.in.Relaxed.Undrained {
		parts = append(parts, "it was broken, and was not drained: "+r.found.Undrained)
	} else if r.drainNote != "" {
		parts = append(parts, r.drainNote)
	}
	if others := r.found.Others; len(others) > 0 {
		parts = append(parts, fmt.Sprintf(
			"its health was not checked, since other control planes are broken (%s); if their upgrade is the cause, go on with: %s",
			wire.Listed(others), remedy.RollBack(r.in.Ref.Name, others[0])))
	}
	return strings.Join(parts, "; ")
}
