package rotate

import (
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/rotationplan"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// givesWorkersToken reports whether a step is the recorded one in which worker nodes get the new machine token before the control planes.
func (r *rotation) givesWorkersToken(s rotationplan.RotationStep) bool {
	return rotationplan.WorkersAhead(*r.record.Rotation) && s == rotationplan.RotationStep{Phase: cluster.RotationUse, Role: cluster.RoleWorker}
}

// skipsWorkers lets a rotation that continues in this step go on with the control planes, if the input says so. The last step gives the token to
// the worker nodes that lack it.
func (r *rotation) skipsWorkers(s rotationplan.RotationStep) bool {
	return r.in.ControlPlanesFirst && r.givesWorkersToken(s)
}

// awaits reports whether a step waits for a machine that boots. One that has the new machine token may need the control planes to have it.
func (r *rotation) awaits(s rotationplan.RotationStep, m runbook.AnsweredMember) bool {
	return boots(m) && (m.Role == s.Role || !rotationplan.WorkersAhead(*r.record.Rotation))
}

// withWayOut is for a worker node that does not answer in that step. Only a person can tell whether it is down, or waits for a certificate.
func (r *rotation) withWayOut(s rotationplan.RotationStep, err error) error {
	if err == nil || !r.givesWorkersToken(s) {
		return err
	}
	return runbook.Fail(runbook.KindOf(err), "%s; a node with the new token may be unreachable until the control planes have it, too; "+
		"to change them first, run: %s, then: %s", runbook.MessageOf(err), remedy.Cancel(r.in.Cluster),
		remedy.RotateControlPlanesFirst(r.in.Cluster, r.arguments()...))
}
