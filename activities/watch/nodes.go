package watch

import (
	"context"
	"slices"
	"time"

	"go.temporal.io/sdk/activity"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/notify"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/health"
)

// WatchNodesInput names nodes that have been ready.
type WatchNodesInput struct {
	Cluster cluster.Ref     `json:"cluster"`
	Group   string          `json:"group"`
	Kube    wire.KubeTarget `json:"kube"`
	// Nodes are sorted names without the Prefix of generated names. The name of a machine of a pool is whole.
	Prefix string   `json:"prefix,omitempty"`
	Nodes  []string `json:"nodes"`
	// Addresses are those of the Talos APIs of Nodes, in their order. Without them no faults are read, as in a standalone group.
	Addresses []string `json:"addresses,omitempty"`
	// Names and IDs are their whole names and machine ids. Both are nil if all names are generated, so that Nodes are the ids.
	Names []string `json:"names,omitempty"`
	IDs   []string `json:"ids,omitempty"`
	// Spot has the cloud's ids of the machines of Nodes, in their order, in a group of spot machines. Cloud has them, or is a pool.
	Spot  []string      `json:"spot,omitempty"`
	Cloud cluster.Cloud `json:"cloud,omitzero"`
	// Known is the previous result.
	Known NodesSeen `json:"known,omitzero"`
	// Etcd says that they are control planes, whose etcd and its backups are read now and then, too.
	Etcd bool `json:"etcd,omitempty"`
	// First is the read for which the monitor has woken the group. It stands for the first of the two reads that a change needs.
	First *MonitorReport `json:"first,omitempty"`
	// read is the number of a read by the monitor, which stands for that of the attempt.
	read int32
	// at chooses the nodes of a large group whose Talos is read, so that a second read has the same. Zero means now.
	at time.Time
	// atOnce says that a failure counts before it has lasted, since the caller waits for its end.
	atOnce bool
}

// MonitorReport is a read of the monitor that differs from what the group knows. Its Number says whether it has included etcd.
type MonitorReport struct {
	Seen   NodesSeen `json:"seen"`
	At     time.Time `json:"at"`
	Number int32     `json:"number"`
}

func (in WatchNodesInput) watches(node string) bool { return in.names(in.Nodes, node) }

// names reports whether some of Nodes include the one with a whole name.
func (in WatchNodesInput) names(some []string, node string) bool {
	return slices.ContainsFunc(some, func(name string) bool { return in.Prefix+name == node || name == node })
}

// identity returns the whole name and the machine id of one of Nodes.
func (in WatchNodesInput) identity(i int) (name, id string) {
	if in.IDs != nil {
		return in.Names[i], in.IDs[i]
	}
	return in.Prefix + in.Nodes[i], in.Nodes[i]
}

// NodesSeen is the state of nodes.
type NodesSeen struct {
	// Down are the nodes that are not ready or absent, sorted.
	Down []string `json:"down,omitempty"`
	// Silent means that the Kubernetes API cannot be read; Down is the last known state then. Store is the error of the store, if the
	// API could not be asked for lack of its address and credentials.
	Silent bool   `json:"silent,omitempty"`
	Store  string `json:"store,omitempty"`
	// Receivers are those of the cluster's spec, for control planes. Their group keeps them for times without the store.
	Receivers []cluster.Receiver `json:"receivers,omitempty"`
	health.Observations
	// Ending are the nodes whose spot machine the cloud is about to end, sorted.
	Ending []string `json:"ending,omitempty"`
	// Holds are the first of the nodes that ended workflows have left held, sorted.
	Holds []live.LeftHold `json:"holds,omitempty"`
	// Unchanged stands in the place of all that in the answer to Once. Monitored then says that the group may go on with AwaitChange.
	Unchanged bool `json:"unchanged,omitempty"`
	Monitored bool `json:"monitored,omitempty"`
	// Publish lets the group write its memo of health when it rests. Histories whose results lack it have no such write.
	Publish bool `json:"publish,omitempty"`
}

func (s NodesSeen) same(o NodesSeen) bool {
	return s.Silent == o.Silent && (s.Store == "") == (o.Store == "") && slices.Equal(s.Receivers, o.Receivers) &&
		s.Same(o.Observations) && (s.Silent || slices.Equal(s.Down, o.Down) && slices.Equal(s.Holds, o.Holds))
}

// WatchNodes returns the state of nodes if it differs from the known one. Otherwise the attempt ends with NotYet, unless the input
// asks for one read only. It reads Kubernetes, the etcd, API servers and leaders of control planes, the age of backups, the database of a cluster
// with kine, addons, the faults of machines, and which spot machines the cloud is about to end.
func (w *Watch) WatchNodes(ctx context.Context, in WatchNodesInput) (NodesSeen, error) {
	defer attempt.Heartbeat(ctx, "reading the state of nodes")()
	if ending := w.endingNodes(ctx, in); len(ending) > len(in.Known.Ending) {
		out := in.Known // there is no time to read the nodes, too
		out.Ending = ending
		return out, nil
	}
	first := in.First
	if first != nil && time.Since(first.At) > readTimeout { // the nodes may have been ready in between
		first = nil
	}
	if in.at = time.Now(); first != nil {
		if err := w.awaitSecondRead(ctx, first.At); err != nil {
			return NodesSeen{}, err
		}
		in.read, in.at = first.Number, first.At
	}
	seen, err := w.seeNodes(ctx, in)
	if err == nil && first != nil && seen.same(in.Known) && !in.isEtcdsTurn(ctx) {
		in.read = 1 // the monitor counts anew from here, so changes that pass by themselves would postpone the reads of etcd
		seen, err = w.seeNodes(ctx, in)
	}
	if err != nil {
		return NodesSeen{}, err
	}
	if seen.same(in.Known) {
		if w.Monitored != nil {
			asking, cancel := attempt.Within(ctx, attempt.NodeTimeout)
			defer cancel()
			followed := w.Monitored.IsFollowed(asking, activity.GetInfo(ctx).WorkflowExecution.ID)
			return NodesSeen{Unchanged: true, Monitored: followed, Publish: followed}, nil
		}
		return NodesSeen{}, fault.New(fault.NotYet, opWatchNodes, "%d of %d are ready, as before", len(in.Nodes)-len(seen.Down), len(in.Nodes))
	}
	if first != nil && seen.same(first.Seen) {
		return seen, nil
	}
	if err := w.awaitSecondRead(ctx, time.Now()); err != nil {
		return NodesSeen{}, err
	}
	again, err := w.seeNodes(ctx, in)
	if err == nil && !again.same(seen) {
		err = fault.New(fault.NotYet, opWatchNodes, "their state is changing")
	}
	return again, err
}

const opWatchNodes = "watch nodes"

// awaitSecondRead waits until a change that was seen at a time can be confirmed. A node is not ready for a moment while its kubelet
// restarts, and the API does not answer while its server does.
func (w *Watch) awaitSecondRead(ctx context.Context, first time.Time) error {
	select {
	case <-time.After(min(w.Timing.Nodes/3, 10*time.Second) - max(time.Since(first), 0)): // another worker's clock may be ahead
		return nil
	case <-activity.GetWorkerStopChannel(ctx):
		return fault.New(fault.NotYet, opWatchNodes, "the worker is stopping")
	case <-ctx.Done():
		return ctx.Err()
	}
}

// openNodes returns a client of the Kubernetes API, the record unless the group is standalone, and the receivers for NodesSeen.
func (w *Watch) openNodes(ctx context.Context, in WatchNodesInput) (activities.KubeAPI, cluster.Record, []cluster.Receiver, error) {
	reading, cancel := attempt.Within(ctx, attempt.FactsTimeout) // an attempt that times out reports nothing
	defer cancel()
	if in.Kube.Kubeconfig != "" {
		api, err := w.Kube.Open(reading, in.Kube)
		return api, cluster.Record{}, nil, err
	}
	api, rec, err := w.Kube.API(reading, in.Kube.Ref)
	if err != nil || !in.Etcd || w.Notices == nil {
		return api, rec, nil, err
	}
	notify.Remember(ctx, w.Notices, rec.Spec.Notify)
	return api, rec, rec.Spec.Notify, nil
}

// seeNodes reads everything once, and reports the metrics.
func (w *Watch) seeNodes(ctx context.Context, in WatchNodesInput) (out NodesSeen, err error) {
	unread := in.Known
	unread.Silent, unread.Store = true, ""
	api, rec, receivers, err := w.openNodes(ctx, in)
	switch {
	case err == nil:
	case ctx.Err() != nil, fault.Is(err, fault.NotYet), fault.ReasonOf(err) == fault.OtherCluster:
		return NodesSeen{}, err
	case in.Kube.Kubeconfig == "":
		unread.Store = err.Error()
		return unread, nil
	case fault.Retryable(err): // Temporal would repeat it for a day, and the nodes would seem ready
		return unread, nil
	default:
		return NodesSeen{}, err
	}
	nodes, err := w.Kube.List(ctx, in.Kube, api)
	switch {
	case fault.Is(err, fault.Unauthorized, fault.Invalid):
		return NodesSeen{}, err
	case ctx.Err() != nil:
		return NodesSeen{}, ctx.Err()
	case err != nil:
		unread.Receivers, unread.Backups, unread.Database = receivers, w.seeBackups(ctx, in), w.seeDatabase(ctx, in, true)
		unread.LockedOut = w.seeLockOut(ctx, in, true)
		if in.Etcd { // a control plane's fault may be the cause
			unread.Observations = faultReader{w}.seeFaults(ctx, in, nil, unread)
		}
		return unread, nil // Silent reports the error
	}
	ready := map[string]bool{}
	for _, n := range nodes {
		ready[n.Name] = n.Ready
	}
	out.Etcd, out.Backups, out.Ending = w.seeEtcd(ctx, in), w.seeBackups(ctx, in), in.Known.Ending
	out.Holds, out.Receivers = w.seeHolds(ctx, in, nodes), receivers
	out.Database, out.LockedOut = w.seeDatabase(ctx, in, false), w.seeLockOut(ctx, in, false)
	out.Leaderless, out.Found = w.seeLeaders(ctx, in, api, out), faultReader{w}.seeFound(ctx, in, rec, nodes, out.Etcd)
	for _, name := range in.Nodes {
		if !ready[in.Prefix+name] && !ready[name] {
			out.Down = append(out.Down, name)
		}
	}
	out.Observations = faultReader{w}.seeFaults(ctx, in, nodes, out)
	tags := map[string]string{"cluster": in.Cluster.Name, "group": in.Group}
	w.notReady.Report(ctx, MetricNodesNotReady, tags, float64(len(out.Down)), 4*w.Timing.Nodes)
	return out, nil
}

// activityWatchNodes is the name under which the metrics have all reads of nodes.
const activityWatchNodes = "WatchNodes"

// MetricNodesNotReady is the gauge of nodes that were ready and are not, by cluster and group.
const MetricNodesNotReady = "ichor_nodes_not_ready"
