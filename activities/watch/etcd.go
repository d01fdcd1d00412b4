package watch

import (
	"cmp"
	"context"
	"slices"

	"go.temporal.io/sdk/activity"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/etcdact"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// nodesPerEtcd is how many reads of the nodes there are for each read of etcd, which needs a connection to every control plane, and
// of its backups.
const nodesPerEtcd = 5

func (in WatchNodesInput) isEtcdsTurn(ctx context.Context) bool {
	return cmp.Or(in.read, activity.GetInfo(ctx).Attempt)%nodesPerEtcd == 1
}

// seeEtcd returns the problems of etcd on which its members agree. It returns the known ones while they do not answer, have no
// leader or differ: that proves nothing. The end of a problem is looked for at each read.
func (w *Watch) seeEtcd(ctx context.Context, in WatchNodesInput) []live.EtcdProblem {
	if !in.Etcd || len(in.Known.Etcd) == 0 && !in.isEtcdsTurn(ctx) {
		return in.Known.Etcd
	}
	rec, bundle, err := activities.OpenCluster(ctx, w.Kube.Store, in.Cluster)
	if err != nil {
		return in.Known.Etcd
	}
	nodes := activities.ControlPlanes(rec.ControlPlanes)
	v, err := etcdact.ReadEtcd(ctx, w.Kube.Machines, bundle, nodes)
	if err != nil || v.Leader == "" || v.Split != "" {
		return in.Known.Etcd
	}
	var out []live.EtcdProblem
	_, absent := v.Compare(activities.NodeNames(nodes))
	for _, name := range absent {
		out = append(out, live.EtcdProblem{Node: name})
	}
	for _, name := range v.Learners {
		if slices.Contains(activities.NodeNames(nodes), name) {
			out = append(out, live.EtcdProblem{Node: name, Learner: true})
		}
	}
	for _, alarm := range v.Alarms {
		out = append(out, live.EtcdProblem{Alarm: alarm, Advice: v.AlarmAdvice(rec.Ref.Name, nodes)})
	}
	return out
}

func hasAlarm(all []live.EtcdProblem) bool {
	return slices.ContainsFunc(all, func(p live.EtcdProblem) bool { return p.Alarm != "" })
}
