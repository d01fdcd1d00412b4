package watch

import (
	"context"
	"slices"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/health"
	"github.com/ichor-project/ichor/internal/model/plan/repairplan"
	"github.com/ichor-project/ichor/internal/secrets"
)

// seeAPIServers returns the conditions of those on etcd, which are read as often as that. While it rejects writes, that is the problem.
// seeDatabase reads those on kine.
func (w faultReader) seeAPIServers(ctx context.Context, in WatchNodesInput, rec cluster.Record, etcd []live.EtcdProblem) (out health.Conditions) {
	known := in.Known.Found.Failing(health.APIReachable)
	due := in.isEtcdsTurn(ctx) || slices.ContainsFunc(rec.ControlPlanes, func(n cluster.NodeAddress) bool {
		_, suspect := w.suspects.Load(apiServerKey(in, n))
		return suspect || in.knowsDown(n.Name)
	})
	if !due || rec.Spec.HasDatabase() || hasAlarm(etcd) {
		return known
	}
	rec, bundle, err := activities.OpenCluster(ctx, w.Kube.Store, in.Cluster)
	if err != nil {
		return known
	}
	names, _ := w.notServing(ctx, in, rec, bundle, false)
	for _, name := range names {
		out = append(out, health.OfAPIServer(name))
	}
	return out
}

func apiServerKey(in WatchNodesInput, n cluster.NodeAddress) string {
	return in.Cluster.UID + "/API server " + n.MachineID
}

// knowsDown reports whether an earlier read has reported the API server of a control plane. The monitor may run on another worker.
func (in WatchNodesInput) knowsDown(name string) bool {
	has := func(o health.Observations) bool { return slices.Contains(o.APIServersDown(), name) }
	return has(in.Known.Observations) || in.First != nil && has(in.First.Seen.Observations)
}

// notServing returns the watched control planes whose API server commits no write that its watches see, although their etcd works. Without
// that Talos runs none. behind are those of them that commit it. A write that is refused, as by a policy, says nothing.
//
// Reboots and operations restart API servers, so a failure has to last. With kine it counts at once at rest, since repair has to wait for it.
func (w faultReader) notServing(ctx context.Context, in WatchNodesInput, rec cluster.Record, bundle secrets.Value, silent bool) (out, behind []string) {
	planes := rec.ControlPlanes
	runs, answers, written := make([]bool, len(planes)), make([]bool, len(planes)), make([]error, len(planes))
	_ = attempt.Each(planes, func(i int, n cluster.NodeAddress) error {
		runs[i] = in.watches(n.Name) && hasQuorum(ctx, w.Watch, bundle, n.Address)
		if answers[i] = runs[i] && w.Kube.Serves(ctx, rec, bundle, n.Address); answers[i] {
			written[i] = w.Kube.WatchWrite(ctx, rec, bundle, n)
		}
		return nil // no answer is a result
	})
	reached := silent || slices.Contains(answers, true) // the worker may reach the endpoint only
	for i, n := range planes {
		fails := reached && (runs[i] && !answers[i] || fault.Is(written[i], fault.NotYet, fault.Unavailable, fault.Ambiguous))
		if fails && !silent && !in.atOnce && !in.knowsDown(n.Name) && (!rec.Spec.HasDatabase() || w.isChanged(ctx, rec.Ref.Name)) {
			if !w.lasts(apiServerKey(in, n)) {
				continue
			}
		} else if !fails || !in.atOnce {
			w.suspects.Delete(apiServerKey(in, n))
		}
		if fails {
			out = append(out, n.Name)
		}
		if fault.Is(written[i], fault.NotYet) {
			behind = append(behind, n.Name)
		}
	}
	slices.Sort(out)
	slices.Sort(behind)
	return out, behind
}

func hasQuorum(ctx context.Context, w *Watch, bundle secrets.Value, address string) bool {
	ctx, cancel := attempt.Within(ctx, attempt.NodeTimeout)
	defer cancel()
	h, err := w.Kube.Machines.EtcdHealth(ctx, bundle, address)
	return err == nil && h.Running && h.Leader != 0 && !h.Learner
}

// isChanged reports whether an operation is known to work on a cluster, and does not only wait.
func (w faultReader) isChanged(ctx context.Context, name string) bool {
	v := repairplan.RepairView{Cluster: name}
	_, v.Busy, _ = w.Runs.Holder(ctx, cluster.LifecycleID(name))
	w.askHolder(ctx, &v)
	return v.Busy != ""
}
