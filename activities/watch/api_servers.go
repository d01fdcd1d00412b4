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

// apiServerSeen is what one read has seen of the API server of a control plane.
type apiServerSeen struct {
	// runs says that its etcd works. Without that Talos runs none. etcdSilent says that this is not known.
	runs, etcdSilent bool
	// answers says that it is ready, and written is the result of a write then. unready says that it answers that it is not.
	answers, unready bool
	written          error
}

func (w faultReader) askAPIServer(ctx context.Context, rec cluster.Record, bundle secrets.Value, n cluster.NodeAddress) (s apiServerSeen) {
	asking, cancel := attempt.Within(ctx, attempt.NodeTimeout)
	defer cancel()
	h, err := w.Kube.Machines.EtcdHealth(asking, bundle, n.Address)
	if s.etcdSilent, s.runs = err != nil, err == nil && h.Running && h.Leader != 0 && !h.Learner; !s.runs {
		return s
	}
	err = w.Kube.Readiness(ctx, rec, bundle, n.Address)
	if s.answers, s.unready = err == nil, fault.Is(err, fault.NotYet); s.answers {
		s.written = w.Kube.WatchWrite(ctx, rec, bundle, n)
	}
	return s
}

// notServing returns the watched control planes whose API server commits no write that its watches see, although their etcd works. behind are
// those of them that commit it. A write that is refused, as by a policy, says nothing, and silence does not end a known failure.
//
// Reboots and operations restart API servers, so a failure has to last. With kine it counts at once at rest, since repair has to wait for it.
func (w faultReader) notServing(ctx context.Context, in WatchNodesInput, rec cluster.Record, bundle secrets.Value, silent bool) (out, behind []string) {
	planes := slices.DeleteFunc(slices.Clone(rec.ControlPlanes), func(n cluster.NodeAddress) bool { return !in.watches(n.Name) })
	seen := make([]apiServerSeen, len(planes))
	_ = attempt.Each(planes, func(i int, n cluster.NodeAddress) error {
		seen[i] = w.askAPIServer(ctx, rec, bundle, n)
		return nil // no answer is a result
	})
	reached := silent || slices.ContainsFunc(seen, func(s apiServerSeen) bool { return s.answers }) // the worker may reach the endpoint only
	failing := make([]bool, len(planes))
	_ = attempt.Each(planes, func(i int, n cluster.NodeAddress) error {
		failing[i] = seen[i].fails(reached, in.knowsDown(n.Name), silent || in.names(in.Known.Down, n.Name), func() bool {
			if silent {
				return false
			}
			endpoint, _, err := w.Kube.API(ctx, in.Cluster)
			return err == nil && activities.RenewsOwnLease(ctx, endpoint, n.Name)
		})
		return nil
	})
	for i, n := range planes {
		fails := failing[i]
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
		if fault.Is(seen[i].written, fault.NotYet) {
			behind = append(behind, n.Name)
		}
	}
	slices.Sort(out)
	slices.Sort(behind)
	return out, behind
}

// fails judges the API server. gone says that its node is not seen to be Ready: if that is silent, too, it has a worse fault, whose repair
// this one must not hold up. renews asks for its own Lease, which speaks for one that the worker cannot ask.
func (s apiServerSeen) fails(othersAnswer, known, gone bool, renews func() bool) bool {
	switch {
	case s.etcdSilent:
		return known && !gone && !renews()
	case s.answers:
		return fault.Is(s.written, fault.NotYet, fault.Unavailable, fault.Ambiguous)
	}
	return s.runs && (othersAnswer || known) && (s.unready || !renews())
}

// isChanged reports whether an operation is known to work on a cluster, and does not only wait.
func (w faultReader) isChanged(ctx context.Context, name string) bool {
	v := repairplan.RepairView{Cluster: name}
	_, v.Busy, _ = w.Runs.Holder(ctx, cluster.LifecycleID(name))
	w.askHolder(ctx, &v)
	return v.Busy != ""
}
