package watch

import (
	"context"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// With kine, API servers fail while their machines are healthy. The group of the control planes finds that out, and others ask it.

// outageView is what a watch of new machines knows of that.
type outageView struct {
	// kine says that the cluster has kine, and is past its creation.
	kine   bool
	planes activities.GroupState
}

// seeOutage asks the group of the control planes. Without an answer it knows of no outage.
func (w *Watch) seeOutage(ctx context.Context, in WatchGroupInput) (out outageView) {
	if w.Databases == nil || in.Kube.None || in.Kube.Kubeconfig != "" {
		return out
	}
	ctx, cancel := attempt.Within(ctx, attempt.NodeTimeout)
	defer cancel()
	rec, _, err := activities.ReadRecord(ctx, w.Kube.Store, in.Owner.Cluster)
	if out.kine = err == nil && rec.Spec.HasDatabase() && rec.Phase == cluster.PhaseReady; out.kine {
		out.planes, _ = w.States.GroupState(ctx, rec.Ref, cluster.ControlPlaneGroup)
	}
	return out
}

// stalls reports whether new nodes of a group cannot join through no fault of their own. unseen says that the watch could not read them.
// A silent API may be the fault of a new control plane, so there only the database counts.
func (v outageView) stalls(group string, unseen bool) bool {
	if group == cluster.ControlPlaneGroup {
		return v.planes.Database.StopsAPI(v.planes.APISilent)
	}
	return v.kine && (unseen || v.planes.APISilent || v.planes.Database.Outage(false))
}

// planesOf returns the state of the control planes' group among those of a record's groups; nil without an answer.
func planesOf(rec cluster.Record, states []*activities.GroupState) *activities.GroupState {
	if i := slices.Index(rec.GroupWorkflows, cluster.GroupID(rec.Ref.Name, cluster.ControlPlaneGroup)); i >= 0 {
		return states[i]
	}
	return nil
}

// apiDoubts returns why the Node objects of a cluster with kine prove nothing, although they can be read; empty if they count.
func (w *Watch) apiDoubts(ctx context.Context, rec cluster.Record, planes *activities.GroupState) string {
	if planes == nil {
		if err := w.Databases.Outage(ctx, rec); activities.DatabaseFaultOf(err).Stalls() {
			return err.Error()
		}
	}
	if planes == nil || !planes.Database.Outage(false) {
		return ""
	}
	if planes.Database.Fault.Stalls() {
		return planes.Database.Error
	}
	return "kubelets may depend on the API server of " + strings.Join(planes.Database.NotServing, ", ") + ", which does not work"
}

// mayHaveGoneBack reports whether the database may have lost writes without protectWorkers knowing it.
func mayHaveGoneBack(rec cluster.Record, planes *activities.GroupState) bool {
	return rec.Spec.HasDatabase() && (planes == nil || planes.Database.Fault != "" || planes.Database.Replica.Fault == cluster.ReplicaUnreadable ||
		rec.Survivors.Since.Before(planes.Database.WentBack))
}
