package rotate

import (
	"slices"
	"strings"

	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/rotate"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan/rotationplan"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// checkOtherNodes refuses to lock out a node that works, unless the input says so. A replacement that has begun is not held up.
func (r *rotation) checkOtherNodes(ctx workflow.Context) error {
	ofWorkers := slices.DeleteFunc(slices.Clone(r.left), func(name cluster.SecretName) bool {
		return !slices.ContainsFunc(rotationplan.RotationSteps(name), func(s rotationplan.RotationStep) bool { return s.Role == cluster.RoleWorker })
	})
	if r.in.State != nil || len(ofWorkers) == 0 {
		return nil
	}
	begun := r.record.Rotation != nil && slices.Equal(ofWorkers, []cluster.SecretName{r.record.Rotation.Secret})
	goesOn := begun || r.in.LockOutOtherNodes
	var out rotate.FindOtherNodesResult
	err := r.RetryWhenResumed(ctx, "list the nodes", func(ctx workflow.Context) error {
		members, err := r.members(ctx)
		if err != nil {
			return err
		}
		in := rotate.FindOtherNodesInput{Ref: r.Ref()}
		for _, m := range members {
			in.Members = append(in.Members, m.Name)
		}
		out, err = runbook.Call(ctx, &r.Caller, r.Short("find nodes that are in no group"), runbook.A.Rotations.FindOtherNodes, in)
		if err == nil || ctx.Err() != nil {
			return err
		}
		if !goesOn {
			return runbook.Fail(runbook.KindOf(err), "%s; a rotation with --lock-out-other-nodes needs no list of the nodes", runbook.Cause(err))
		}
		// talos-ca can be replaced while the Kubernetes API is down.
		r.Note(ctx, "the nodes cannot be listed, and any that are in no node group do not get the new secrets: %s", runbook.MessageOf(err))
		return nil
	})
	r.result.OtherNodes = out.Nodes
	if len(out.Unlisted) > 0 {
		return runbook.Fail(fault.Invalid, "the pool lacks %s, which is still a node of the cluster; replace it, or put its entry back and run: %s",
			out.Unlisted[0], remedy.ApplyEdited(remedy.File))
	}
	if err != nil || len(out.Ready) == 0 || goesOn {
		return err
	}
	return runbook.Fail(fault.Unsafe, "these nodes are in no node group, and would be locked out without the new %s: %s; nothing was changed; "+
		"remove them from the cluster, or %s", names(ofWorkers), strings.Join(out.Ready, ", "),
		string(remedy.LockOutOtherNodes())) // as text: it is not the first choice
}
