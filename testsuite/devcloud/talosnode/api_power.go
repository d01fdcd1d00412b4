package talosnode

import (
	"context"
	"errors"
	"fmt"

	"github.com/siderolabs/talos/pkg/machinery/api/machine"
)

// request requests the end of the session. Talos answers before it knows whether the
// sequence may run: one that finds another at work is dropped, with an event and a line
// on the console only.
func (q *sequencer) request(d sequence) {
	if !q.start(d) {
		q.s.logf("%s failed: failed to acquire lock: locked", d.name)
		q.emit(d.name, machine.SequenceEvent_NOOP, d.actor, errLocked)
	}
}

var errLocked = errors.New("sequence not started: locked")

// Reboot implements the machine service. The answer comes before anything
// happens, and the node does not drain itself.
func (a *machineAPI) Reboot(context.Context, *machine.RebootRequest) (*machine.RebootResponse, error) {
	actor := newBootID()

	a.s.sequencer.request(sequence{end: endReboot, name: "reboot", stage: machine.MachineStatusEvent_REBOOTING, actor: actor})

	if err := a.s.loseResponse(); err != nil {
		return nil, err
	}

	return &machine.RebootResponse{Messages: []*machine.Reboot{{ActorId: actor}}}, nil
}

// loseResponse breaks the connection of an accepted request when a fault says so.
func (s *session) loseResponse() error {
	if s.node.takeFault(func(f *Faults) *bool { return &f.LoseRebootResponse }) {
		return s.changes.breakConnections()
	}

	return nil
}

// Shutdown implements the machine service: unless forced, the node drains itself
// first.
func (a *machineAPI) Shutdown(_ context.Context, in *machine.ShutdownRequest) (*machine.ShutdownResponse, error) {
	actor := newBootID()

	a.s.sequencer.takeOver(sequence{end: endOff, name: "shutdown", stage: machine.MachineStatusEvent_SHUTTING_DOWN, actor: actor, drain: !in.GetForce()})

	return &machine.ShutdownResponse{Messages: []*machine.Shutdown{{ActorId: actor}}}, nil
}

// Rollback implements the machine service: the other slot boots next.
func (a *machineAPI) Rollback(context.Context, *machine.RollbackRequest) (*machine.RollbackResponse, error) {
	var err error

	// The boot loader is changed first, whatever becomes of the reboot.
	if a.s.node.write(func(d *disk) { err = d.revert() }); err != nil {
		return nil, err
	}

	a.s.sequencer.takeOver(sequence{end: endReboot, name: "reboot", stage: machine.MachineStatusEvent_REBOOTING})

	if err := a.s.loseResponse(); err != nil {
		return nil, err
	}

	return &machine.RollbackResponse{Messages: []*machine.Rollback{{}}}, nil
}

// Reset implements the machine service: leave etcd when graceful, wipe, then
// reboot or stop. A wiped machine reads its user data again.
func (a *machineAPI) Reset(ctx context.Context, in *machine.ResetRequest) (*machine.ResetResponse, error) {
	labels, err := a.s.sequencer.resetLabels(ctx, in)
	if err != nil {
		return nil, err
	}

	d := sequence{
		end: endOff, name: "reset", stage: machine.MachineStatusEvent_RESETTING, actor: newBootID(),
		before: func(context.Context) error { return a.s.sequencer.wipe(in, labels) },
	}
	if in.GetReboot() {
		d.end = endReboot
	}

	a.s.sequencer.request(d)

	if err := a.s.loseResponse(); err != nil {
		return nil, err
	}

	return &machine.ResetResponse{Messages: []*machine.Reset{{ActorId: d.actor}}}, nil
}

// Upgrade implements the machine service's own upgrade, which checks etcd,
// drains, installs and reboots by itself.
func (a *machineAPI) Upgrade(ctx context.Context, in *machine.UpgradeRequest) (*machine.UpgradeResponse, error) {
	s := a.s

	config, err := s.running()
	if err != nil {
		return nil, err
	}

	// Talos wraps both errors, which costs them their codes.
	next, _, err := installer(in.GetImage())
	if err == nil {
		err = s.images.pull(ctx, in.GetImage())
	}

	if err != nil {
		return nil, fmt.Errorf("error validating installer image %q: %w", in.GetImage(), err)
	}

	if config.controlPlane && !in.GetForce() && !in.GetPreserve() {
		if err := s.etcd.allowsUpgrade(); err != nil {
			return nil, fmt.Errorf("error validating etcd for upgrade: %w", err)
		}
	}

	actor := newBootID()

	s.sequencer.request(sequence{
		end: endReboot, name: "upgrade", stage: machine.MachineStatusEvent_UPGRADING, actor: actor,
		drain: true,
		before: func(context.Context) error {
			if code := s.images.install(next, func(string) {}); code != 0 {
				return fmt.Errorf("installer ended with exit code %d", code)
			}

			return nil
		},
	})

	if err := s.loseResponse(); err != nil {
		return nil, err
	}

	return &machine.UpgradeResponse{Messages: []*machine.Upgrade{{Ack: "Upgrade request received", ActorId: actor}}}, ctx.Err()
}

// allowsUpgrade is the server-side gate of the old upgrade.
func (e *etcdService) allowsUpgrade() error {
	data := e.member()
	if data.empty() {
		return fmt.Errorf("etcd is not running")
	}

	members := data.cluster.Members()
	if len(members) == 2 {
		return fmt.Errorf("etcd cluster has 2 members, upgrading one would lose quorum")
	}

	for _, m := range members {
		if !m.Alive || m.Learner {
			return fmt.Errorf("etcd member %s is not healthy", m.Name)
		}
	}

	return nil
}
