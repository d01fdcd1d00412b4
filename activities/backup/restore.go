package backup

import (
	"cmp"
	"context"
	"io"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/etcdact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
)

// Restores checks a backup or a snapshot, and starts etcd from it.
type Restores struct {
	Store    activities.Store
	Stores   BackupStores
	Files    SnapshotFiles
	Machines activities.Machines
	// Databases are needed for kine only.
	Databases *activities.DatabaseClients
	// Etcd tells whether other control planes run etcd.
	Etcd   *etcdact.Etcd
	Timing wire.Timing
	// Now returns the time for records.
	Now func() time.Time
}

// RestoreEtcdInput names a snapshot and the node on which etcd is restored from it.
type RestoreEtcdInput struct {
	activities.NodeWorkInput
	Snapshot wire.SnapshotResult `json:"snapshot"`
	// Peers are the other control planes: none of them may run etcd.
	Peers []wire.UpgradeTarget `json:"peers,omitempty"`
	// Replaces is the bootstrap machine that the record names before.
	Replaces string `json:"replaces"`
}

// RestoreEtcd starts a new etcd cluster on one node from a stored snapshot; with kine, an empty one. It records the node
// first, by compare-and-swap, so that two restores at the same time cannot start two clusters.
// Every other control plane must report that it runs no etcd, or the cloud that its machine
// is off. If the node runs etcd already, that is success. Errors: Unsafe when another control
// plane runs etcd, when the record names another node, and when the node failed while it read
// the snapshot; NotYet or Unavailable, which are final, when it has made no progress for Timing.Bootstrap.
func (rs *Restores) RestoreEtcd(ctx context.Context, in RestoreEtcdInput) error {
	const op = "restore etcd"
	report, stop := attempt.Progress(ctx, "starting etcd on "+in.Target.Node.Name)
	defer stop()
	machine := in.Target.Node.MachineID
	before := false // whether an earlier attempt may have sent the snapshot
	rec, err := activities.SwapRecord(ctx, rs.Store, rs.Now, in.Ref, func(rec *cluster.Record) (bool, error) {
		switch rec.BootstrapMachine {
		case machine:
			before = true
			return false, nil
		case in.Replaces:
			rec.BootstrapMachine = machine
			return true, nil
		}
		return false, fault.New(fault.Unsafe, op, "the record names machine %s for the bootstrap of etcd; %s would make a second cluster", rec.BootstrapMachine,
			machine)
	})
	if err != nil {
		return err
	}
	_, bundle, err := activities.OpenCluster(ctx, rs.Store, in.Ref)
	if err != nil {
		return err
	}
	r := restore{restores: rs, in: in, rec: rec, bundle: bundle, report: report, moved: time.Now()}
	if before {
		r.sent = time.Now()
	}
	if err := attempt.Poll(ctx, op, rs.Timing.Poll, r.checkWhileMoving); err != nil || r.stalled == nil {
		return err
	}
	return attempt.Final(r.stalled) // another attempt would wait as long again
}

// restore is the state of a running RestoreEtcd.
type restore struct {
	restores *Restores
	in       RestoreEtcdInput
	rec      cluster.Record
	bundle   secrets.Value
	report   func(string)
	// sent is when the snapshot was, or may have been, sent; accepted means that the node
	// confirmed it.
	sent     time.Time
	accepted bool
	// size is the most bytes that an upload has sent, and moved when that has grown last.
	size  int64
	moved time.Time
	// stalled says why the wait has ended without success.
	stalled error
}

// checkWhileMoving is check with a limit of time that begins anew whenever an upload gets further than those before.
func (r *restore) checkWhileMoving(ctx context.Context) (bool, string, error) {
	done, saw, err := r.check(ctx)
	limit := cmp.Or(r.restores.Timing.Bootstrap, wire.DefaultTiming().Bootstrap) + r.reading()
	if done || err != nil && !fault.Retryable(err) || time.Since(r.moved) < limit {
		return done, saw, err
	}
	kind, last := fault.NotYet, wire.Observation{Saw: saw}
	if err != nil {
		kind, last.LastError = fault.KindOf(err), err.Error()
	}
	r.stalled = fault.New(kind, "restore etcd", "no progress for %s: %s", limit.Round(time.Second), last)
	return true, saw, nil
}

// reading is the longest time that a node needs to check and unpack the snapshot. At the default
// timing it is a minute, and a second for every 10 MiB.
func (r *restore) reading() time.Duration {
	return time.Duration(3+max(r.size, r.in.Snapshot.Bytes)/(200<<20)) * r.restores.Timing.Settle()
}

// check sends the snapshot unless the node has it. A node confirms a snapshot before it reads it,
// and sending it again would empty the file that it reads. So it is sent again only when etcd has
// failed, or when for a while there has been no sign that an earlier attempt sent it.
func (r *restore) check(ctx context.Context) (bool, string, error) {
	const op = "restore etcd"
	rs, node := r.restores, r.in.Target.Node
	own, err := etcdact.MemberHealth(ctx, rs.Machines, r.bundle, r.in.Target)
	switch {
	case err != nil:
		return false, "asking " + node.Name, err
	case own.Running:
		return true, "etcd runs", nil
	case r.accepted && own.Service != etcdact.EtcdFailed:
		return false, "the node has the snapshot; its etcd is " + own.Service, nil
	case !r.sent.IsZero() && own.Service != etcdact.EtcdFailed && time.Since(r.sent) < r.reading():
		return false, "checking whether the node already has the snapshot", nil
	}
	if err := etcdact.ProveNoEtcd(ctx, rs.Etcd, op, r.rec, r.bundle, r.in.Peers); err != nil {
		return false, "", err
	}
	if err := r.raise(ctx); err != nil {
		return false, "raising the revision of the database", err
	}
	return r.deliver(ctx, own.Service)
}

// deliver sends the snapshot, and notes whether the node may have it. service is the state of its etcd before.
func (r *restore) deliver(ctx context.Context, service string) (bool, string, error) {
	const op = "restore etcd"
	node, err := r.in.Target.Node, r.send(ctx)
	switch {
	case err == nil, fault.Is(err, fault.Ambiguous), r.rec.Spec.HasDatabase() && fault.Is(err, fault.Unavailable):
		r.sent, r.accepted = time.Now(), err == nil
		return false, "sent the snapshot", nil
	case fault.Is(err, fault.Unsafe) && service != etcdact.EtcdFailed:
		r.accepted = true // sent by an earlier attempt, since the record names this node
		return false, "the node has the snapshot already", nil
	case fault.Is(err, fault.Unsafe):
		return false, "",
			fault.New(fault.Unsafe, op,
				"%s failed while it read the snapshot, so its data is incomplete. Wipe it, then run the same command again: %s",
				node.Name, remedy.WipeEtcd(node.Address))
	}
	return false, "", err
}

// send sends the stored snapshot to the node, as SnapshotFiles.Raise prepares it. With kine it asks for an empty etcd, which takes the same
// care: a second request restarts one that has no data yet.
func (r *restore) send(ctx context.Context) error {
	rs := r.restores
	if err := activities.Identify(ctx, rs.Machines, r.bundle, r.in.Target.Node); err != nil {
		return err
	}
	if r.rec.Spec.HasDatabase() {
		return rs.Machines.Bootstrap(ctx, r.bundle, r.in.Target.Node.Address)
	}
	read := func(w io.Writer) error {
		return rs.readSnapshot(ctx, r.in.Ref, r.in.Snapshot, &countingWriter{w: w, report: r.report})
	}
	sent := &countingWriter{w: io.Discard, report: func(amount string) { r.report("sent " + amount) }}
	err := rs.Files.Raise(ctx, read, func(from io.Reader) error {
		return rs.Machines.Recover(ctx, r.bundle, r.in.Target.Node.Address, io.TeeReader(from, sent))
	})
	if sent.n > r.size {
		r.size, r.moved = sent.n, time.Now()
	}
	return err
}

// raise raises the revision of kine's database before etcd starts. It may be an earlier copy, which no new control plane can notice, while
// kubelets know later revisions.
func (r *restore) raise(ctx context.Context) error {
	if !r.rec.Spec.HasDatabaseServer() { // each generation begins with a raised one
		return nil
	}
	k, err := r.restores.Databases.Recorded(ctx, r.rec)
	if err != nil {
		return err
	}
	return r.restores.Databases.Raise(ctx, k.Database, r.in.Ref)
}
