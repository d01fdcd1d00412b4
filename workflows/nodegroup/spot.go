package nodegroup

import (
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/activities/watch"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/workflows/api"
)

// watchInterval is the time between two reads of ready nodes.
func (w *readiness) watchInterval() time.Duration {
	if w.in.Spot {
		return min(w.Timing().Nodes, watch.SpotInterval)
	}
	return w.Timing().Nodes
}

// spotMachines returns the cloud's ids of the machines of ready nodes, in the order of these; nil in
// a group without spot machines.
func (w *readiness) spotMachines(nodes []string) []string {
	if !w.in.Spot {
		return nil
	}
	out := make([]string, len(nodes))
	for _, m := range w.state.Members {
		if i := slices.Index(nodes, strings.TrimPrefix(m.Name, w.nodeNamePrefix())); i >= 0 && m.Phase == api.MemberReady {
			out[i] = m.CloudID
		}
	}
	return out
}

// replaceEnding replaces members whose machine the cloud is about to end, and returns their names.
// Their pods are evicted while the machine still runs, and the new machines are created at the same
// time: nothing can delay the end. A member that a workflow works on is left to that, and a paused
// group keeps its members; the next comparison with the cloud finds their machines missing.
func (w *readiness) replaceEnding(now time.Time, nodes []string) []string {
	if len(nodes) == 0 || w.state.Paused != nil || w.state.Ending {
		return nil
	}
	var names []string
	for _, m := range slices.Clone(w.state.Members) {
		if m.Phase != api.MemberReady || m.Surge || m.Kept || m.Lease != nil ||
			!slices.Contains(nodes, strings.TrimPrefix(m.Name, w.nodeNamePrefix())) {
			continue
		}
		names = append(names, m.Name)
		if s := w.replacementOf(m.ID); s != nil {
			w.joins.replacer.finishReplacement(now, s) // it is on its way
			w.leavesFor(m, plan.ForFailure)            // the cloud deletes its disk in any case
			continue
		}
		replacement := w.joins.replacer.createReplacement(now, m, true)
		replacement.Accepted, replacement.Replaces = now, 0
		replacement.Note = "replaces " + m.Name + ", whose spot machine the cloud takes back"
	}
	return names
}
