package runbook

import (
	"time"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/talosact"
	"github.com/ichor-project/ichor/internal/model/plan"
)

const (
	// RebootTimeout is enough to send a reboot, and to see that it has begun.
	RebootTimeout = 2 * time.Minute
	// maxRebooting limits the nodes that are told to reboot at the same time.
	maxRebooting = 10
)

// RebootToJoin reboots worker nodes that a restored cluster does not know, because they joined after the backup: a kubelet registers
// only when it starts, and Kubernetes does not know their pods either. One that may not have got the command is noted.
func (l *Runbook) RebootToJoin(ctx workflow.Context, nodes []talosact.RebootInput) error {
	return ForEach(ctx, "reboot", maxRebooting, nodes, func(ctx workflow.Context, in talosact.RebootInput) error {
		err := DoDisruptive(ctx, l.Disruption(plan.ForRestore), l.Waiting("reboot "+in.Target.Node.Name, RebootTimeout), A.Talos.RebootNode, in)
		if err != nil && ctx.Err() == nil {
			l.Note(ctx, "cannot determine whether %s is rebooting, which it must do to join: %s", in.Target.Node.Name, MessageOf(err))
			return nil
		}
		return err
	})
}
