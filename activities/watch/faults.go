package watch

import (
	"context"
	"slices"

	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/cloudact"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
)

// mostFaults limits those of a group, since its history has them at each read.
const mostFaults = 10

// seeFaults returns the faults of a pool's machines. All are read as often as etcd, and those with a fault each time. One that is down or
// does not answer keeps the known ones.
func (w *Watch) seeFaults(ctx context.Context, in WatchNodesInput, down []string) (out []live.MachineFault) {
	if !in.Cloud.HasPool() {
		return nil
	}
	known := map[string][]live.MachineFault{}
	for _, f := range in.Known.Faults {
		known[f.Node] = append(known[f.Node], f)
	}
	var due []string
	for _, short := range in.Nodes {
		for _, name := range []string{short, in.Prefix + short} {
			if (in.isEtcdsTurn(ctx) || known[name] != nil) && !slices.Contains(down, short) {
				due = append(due, name)
			}
		}
	}
	if len(due) > 0 {
		ctx, cancel := attempt.Within(ctx, attempt.FactsTimeout)
		defer cancel()
		found, _ := cloudact.MachineFaults(ctx, w.Clouds, in.Cloud, in.Cluster, due) // an error is no answer
		for name, faults := range found {
			known[name] = slices.DeleteFunc(faults, func(f live.MachineFault) bool { return f.Kind == live.FaultNoDisk })
		}
	}
	for _, name := range plan.SortedKeys(known) {
		if len(known[name]) > 0 && in.watches(name) {
			out = append(out, known[name]...)
		}
	}
	return out[:min(len(out), mostFaults)]
}
