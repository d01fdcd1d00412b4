package watch

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/cloudact"
	"github.com/ichor-project/ichor/activities/talosact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/health"
)

const (
	// mostFaults limits those of a group, since its history has them at each read.
	mostFaults = 10
	// nodesPerTurn limits the nodes of a group whose Talos is read in one turn of etcd. Each needs a connection.
	nodesPerTurn = 32
	// silenceLimit is longer than the Node object of a dead machine stays Ready (node-monitor-grace-period), and than a reboot
	// or the restart of a pod.
	silenceLimit = 2 * time.Minute
)

// faultReader finds what the Node objects of a group do not show.
type faultReader struct{ *Watch }

// watched is a node with what is known of it.
type watched struct {
	health.Talos
	hardware, image []live.MachineFault
	// bootID is that of its Node object, if that is Ready.
	bootID string
	// held says that a workflow works on it.
	down, held, due, isUnread bool
}

// seeFaults returns the observations of a read with the faults of its nodes. They are read as often as etcd, those of a large group in turns,
// and those with a fault each time. One that is down or does not answer keeps the known ones. objects is nil if Kubernetes is silent.
func (w faultReader) seeFaults(ctx context.Context, in WatchNodesInput, objects []live.KubeNode, seen NodesSeen) health.Observations {
	out := seen.Observations
	if in.Addresses == nil {
		out.Faults = in.Known.Faults
		return out
	}
	nodes := w.watchedNodes(ctx, in, objects)
	ctx, cancel := attempt.Within(ctx, attempt.FactsTimeout)
	defer cancel()
	_ = attempt.Each([]func(context.Context, WatchNodesInput, []*watched){w.readHardware, w.readTalos},
		func(_ int, read func(context.Context, WatchNodesInput, []*watched)) error {
			read(ctx, in, nodes)
			return nil // no answer is a result
		})
	out.Faults, out.Unread, out.Opened = nil, nil, nil
	spare := mostFaults // another image is harmless, and many nodes may have it, so it gets only the room that is left
	for _, n := range nodes {
		spare -= len(n.hardware) + len(n.Known)
	}
	for _, n := range nodes {
		all := slices.Concat(n.hardware, n.Known, n.image)
		room := min(len(all), mostFaults-len(out.Faults))
		if spare -= len(n.image); spare < 0 {
			room = min(room, len(all)-len(n.image))
		}
		if out.Faults = append(out.Faults, all[:room]...); n.isUnread || room < len(all) {
			out.Unread = append(out.Unread, n.Node)
		}
		for _, id := range n.Opened {
			out.Opened = append(out.Opened, n.MachineID+"/"+id)
		}
	}
	slices.Sort(out.Opened)
	return out
}

// watchedNodes returns them by name.
func (w faultReader) watchedNodes(ctx context.Context, in WatchNodesInput, objects []live.KubeNode) []*watched {
	byName := map[string]live.KubeNode{}
	for _, o := range objects {
		byName[o.Name] = o
	}
	turns := (len(in.Nodes) + nodesPerTurn - 1) / nodesPerTurn
	turn := in.turn(w.Timing, turns)
	out := make([]*watched, len(in.Nodes))
	for i, address := range in.Addresses {
		n := &watched{Talos: health.Talos{Address: address, Pool: in.Cloud.HasPool()}}
		n.Node, n.MachineID = in.identity(i)
		n.recall(in)
		o := byName[n.Node]
		if n.down = objects != nil && !o.Ready; o.Ready {
			n.bootID = o.BootID
		}
		if n.held = o.Holder != "" && o.Holder != cluster.VolumesHolder; n.held {
			n.image = nil
		}
		n.due = in.isEtcdsTurn(ctx) && i%turns == turn || len(n.Known)+len(n.hardware)+len(n.image) > 0 || n.isUnread && turns == 1
		if n.down || n.isUnread {
			w.suspects.Delete(n.key(in))
		}
		out[i] = n
	}
	slices.SortFunc(out, func(a, b *watched) int { return strings.Compare(a.Node, b.Node) })
	return out
}

// turn says whose turn it is, of things that share the turns of etcd.
func (in WatchNodesInput) turn(t wire.Timing, turns int) int {
	return int(cmp.Or(in.at, time.Now()).UnixNano() / int64(max(nodesPerEtcd*t.Nodes, time.Second)) % int64(max(turns, 1)))
}

// lasts reports whether the reads of this worker have found something wrong for silenceLimit. Its key has to be deleted when that ends.
func (w faultReader) lasts(key string) bool {
	since, _ := w.suspects.LoadOrStore(key, time.Now())
	return time.Since(since.(time.Time)) >= silenceLimit
}

func (n *watched) key(in WatchNodesInput) string { return in.Cluster.UID + "/" + n.MachineID }

// recall adds what the previous result has of the node.
func (n *watched) recall(in WatchNodesInput) {
	for _, f := range in.Known.Faults {
		switch {
		case f.MachineID != n.MachineID:
		case f.OfHardware():
			n.hardware = append(n.hardware, f)
		case f.Kind == live.FaultImage:
			n.image = append(n.image, f)
		default:
			n.Known = append(n.Known, f)
		}
	}
	for _, volume := range in.Known.Opened {
		if id, ok := strings.CutPrefix(volume, n.MachineID+"/"); ok {
			n.Opened = append(n.Opened, id)
		}
	}
	_, n.isUnread = slices.BinarySearch(in.Known.Unread, n.Node)
}

// readHardware compares the machines of a pool with their entries.
func (w faultReader) readHardware(ctx context.Context, in WatchNodesInput, nodes []*watched) {
	var due []string
	for _, n := range nodes {
		if n.Pool && n.due && !n.down {
			due = append(due, n.Node)
		}
	}
	if len(due) == 0 {
		return
	}
	found, _ := cloudact.MachineFaults(ctx, w.Clouds, in.Cloud, in.Cluster, due) // an error is no answer
	for _, n := range nodes {
		if faults, answered := found[n.Node]; answered {
			n.hardware = slices.DeleteFunc(faults, func(f live.MachineFault) bool { return !f.OfHardware() })
		}
	}
}

// readTalos reads the nodes that are Ready. An answer counts only if it is of the boot that has reported that: another node may have got the address.
func (w faultReader) readTalos(ctx context.Context, in WatchNodesInput, nodes []*watched) {
	due := slices.DeleteFunc(slices.Clone(nodes), func(n *watched) bool { return !n.due || n.bootID == "" || n.Address == "" })
	if len(due) == 0 {
		return
	}
	rec, bundle, err := activities.OpenCluster(ctx, w.Kube.Store, in.Cluster)
	if err != nil {
		return
	}
	_ = attempt.Each(due, func(_ int, n *watched) (err error) {
		ctx, cancel := context.WithTimeout(ctx, attempt.NodeTimeout)
		defer cancel()
		if n.NodeHealth, err = w.Kube.Machines.Health(ctx, bundle, n.Address); err == nil && n.BootID == n.bootID {
			w.suspects.Delete(n.key(in))
			n.judge(rec)
			n.image, n.isUnread = n.imageFaults(rec, in.Group), false
			return nil
		}
		// The monitor may run on another worker.
		n.isUnread = n.isUnread || in.First != nil && slices.Contains(in.First.Seen.Unread, n.Node) || w.lasts(n.key(in))
		return nil // no answer is a result
	})
}

// judge finds the faults of a node that has answered. One that its turn has left worse also needs what it or its predecessor had before, until
// people accept that.
func (n *watched) judge(rec cluster.Record) {
	wanted := n.Talos
	for _, b := range rec.NodeBaselines {
		if b.Node.MachineID == n.MachineID {
			wanted.Opened = slices.Concat(n.Opened, b.Opened)
		}
	}
	_, n.Opened = n.Faults(time.Now())
	n.Known, _ = wanted.Faults(time.Now())
}

// imageFaults judges the Talos that a node has reported, unless a change is on its way to it.
func (n *watched) imageFaults(rec cluster.Record, group string) []live.MachineFault {
	if n.held || rec.Phase != cluster.PhaseReady || activities.IsUnfinished(rec) || rec.Pending.Has(cluster.WorkImage) {
		return nil
	}
	found := talosact.ImageDrift(rec, group, n.Node, n.BootID, n.System)
	if len(found) == 0 {
		return nil
	}
	f := live.MachineFault{Node: n.Node, MachineID: n.MachineID, Kind: live.FaultImage, What: "its image differs: " + found[0].What, Do: found[0].Remedy}
	if f.Since = time.Now(); len(n.image) > 0 {
		f.Since = n.image[0].Since
	}
	return []live.MachineFault{f}
}
