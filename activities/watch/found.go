package watch

import (
	"context"
	"slices"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/addons"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/health"
	"github.com/ichor-project/ichor/internal/model/preset"
)

// addonTurns is over how many turns of etcd the addons are spread. Each needs its Helm releases, and a request for each workload.
const addonTurns = 3

// seeFound returns health.Observations.Found. What is wrong is read each time, so that its end is noticed.
func (w faultReader) seeFound(ctx context.Context, in WatchNodesInput, rec cluster.Record, nodes []live.KubeNode, etcd []live.EtcdProblem) health.Conditions {
	if !in.Etcd {
		return nil
	}
	servers := w.seeAPIServers(ctx, in, rec, etcd) // each of its calls has a limit
	ctx, cancel := attempt.Within(ctx, attempt.FactsTimeout)
	defer cancel()
	out := slices.Concat(health.OfOtherNodes(rec, nodes), servers, w.seeRacks(ctx, in, rec), w.seeAddons(ctx, in, rec))
	for i, c := range out {
		out[i].Since = time.Now()
		for _, was := range in.Known.Found {
			if was.Reason == c.Reason && was.Key == c.Key {
				out[i].Since = was.Since
			}
		}
	}
	return out
}

func (w faultReader) seeRacks(ctx context.Context, in WatchNodesInput, rec cluster.Record) health.Conditions {
	known := in.Known.Found.Failing(health.ZonesBalanced)
	if !rec.Spec.Cloud.HasPool() || len(rec.Spec.ControlPlane.Zones) < 2 || len(known) == 0 && !in.isEtcdsTurn(ctx) {
		return nil
	}
	pool, err := activities.ReadPool(ctx, w.Kube.Store, rec.Ref, rec.Spec.Cloud)
	if err != nil {
		return known
	}
	names := make([]string, len(in.Nodes))
	for i := range names {
		names[i], _ = in.identity(i)
	}
	return health.OfRacks(rec, pool, names)
}

// seeAddons returns the conditions of addons that have not been True for silenceLimit: pods restart, and move with each drain. One that was
// unhealthy stays so while it cannot be read.
func (w faultReader) seeAddons(ctx context.Context, in WatchNodesInput, rec cluster.Record) (out health.Conditions) {
	reported := in.Known.Found
	if in.First != nil { // the monitor may run on another worker
		reported = slices.Concat(reported, in.First.Seen.Found)
	}
	key := func(name string) string { return in.Cluster.UID + "/addon " + name }
	var due []cluster.Addon
	for i, a := range rec.Spec.Addons {
		_, suspect := w.suspects.Load(key(a.Name))
		isTurn := i%addonTurns == in.turn(w.Timing, addonTurns) || a.Rendered.Preset == preset.Autoscaler // pods wait for that one
		if suspect || reported.Addon(a.Name).Status != health.True || in.isEtcdsTurn(ctx) && isTurn {
			due = append(due, a)
		}
	}
	if rec.Spec.Addons = due; len(due) == 0 {
		return nil
	}
	for _, c := range (addons.Observer{Store: w.Kube.Store, Kube: w.Kube}).Conditions(ctx, rec) {
		was := in.Known.Found.Addon(c.Key)
		if c.Status == health.True || was.Status != health.True {
			w.suspects.Delete(key(c.Key))
		}
		switch {
		case c.Status == health.Unknown && was.Status == health.False:
			out = append(out, was)
		case c.Status != health.True && (reported.Addon(c.Key).Status != health.True || w.lasts(key(c.Key))):
			out = append(out, c)
		}
	}
	return out
}
