package activities

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/plan"
	"github.com/ichor-project/ichor/internal/secrets"
)

// SnapshotInput names a snapshot and the node that gives it.
type SnapshotInput struct {
	NodeWorkInput
	// Name is chosen by the workflow. A snapshot that is stored under it is never replaced.
	Name string `json:"name"`
}

// SnapshotResult is a snapshot in the store.
type SnapshotResult struct {
	Key    string `json:"key"`
	SHA256 string `json:"sha256"`
	Bytes  int64  `json:"bytes"`
}

// SnapshotEtcd stores an encrypted snapshot of etcd under a name. If there is one, it returns that.
// The snapshot is streamed, and becomes visible when it is complete.
func (e *Snapshots) SnapshotEtcd(ctx context.Context, in SnapshotInput) (SnapshotResult, error) {
	report, stop := progress(ctx, "storing a snapshot of etcd")
	defer stop()
	_, bundle, err := open(ctx, e.Store, in.Ref)
	if err != nil {
		return SnapshotResult{}, err
	}
	s, err := e.Store.EnsureStream(ctx, in.Ref, "etcd/"+in.Name, func(w io.Writer) error {
		return e.Machines.Snapshot(ctx, bundle, in.Target.Node.Address, &countingWriter{w: w, report: report})
	})
	return s, err
}

// countingWriter reports how much was written.
type countingWriter struct {
	w      io.Writer
	n      int64
	report func(string)
	last   int64
}

func (c *countingWriter) Write(p []byte) (int, error) {
	const mib = 1 << 20
	n, err := c.w.Write(p)
	if c.n += int64(n); c.n/mib != c.last {
		c.last = c.n / mib
		c.report(fmt.Sprintf("%d MiB", c.last))
	}
	return n, err
}

// RemoveEtcdMemberInput names the member of etcd to remove.
type RemoveEtcdMemberInput struct {
	Ref cluster.Ref `json:"ref"`
	// Nodes are all control planes, including the one to remove.
	Nodes []UpgradeTarget `json:"nodes"`
	Name  string          `json:"name"`
	// Alive means that it leaves even if it works. If it does, it takes part in the decision, and one of two may leave.
	Alive bool `json:"alive,omitempty"`
}

// RemoveEtcdMember removes the member of a control plane from etcd. A member that still answers
// is asked to leave, another one is removed by its id through a healthy control plane. An
// absent member is success. Errors: Unsafe when the others have had no quorum for a while; then
// etcd has to be restored from a snapshot.
func (e *Etcd) RemoveEtcdMember(ctx context.Context, in RemoveEtcdMemberInput) error {
	const op = "remove a member of etcd"
	defer heartbeat(ctx, "removing "+in.Name+" from etcd")()
	rec, bundle, err := open(ctx, e.Store, in.Ref)
	if err != nil {
		return err
	}
	var since time.Time // when the others lost quorum
	return poll(ctx, op, e.Timing.Poll, func(ctx context.Context) (bool, string, error) {
		v, err := readEtcd(ctx, e.Machines, bundle, in.Nodes)
		if err != nil {
			return false, "", err
		}
		peer, id, found := v.peer(in.Name)
		if ok, why := v.spares(in); !ok {
			if since.IsZero() {
				since = time.Now()
			}
			if time.Since(since) < e.Timing.settle() {
				return false, why, nil
			}
			others := slices.DeleteFunc(slices.Clone(in.Nodes), func(t UpgradeTarget) bool { return t.Node.Name == in.Name })
			if len(others) == 0 {
				others = in.Nodes // it is the only control plane, so its own state decides
			}
			planes, err := e.etcdPlanes(ctx, rec, bundle, others)
			if err != nil {
				return false, why, err
			}
			return false, "", refused(op, fault.Prove(op, planes.removalProof(in, why)))
		}
		since = time.Time{}
		switch {
		case v.split != "":
			return false, v.split, nil
		case peer == "":
			return false, "no other control plane is an etcd leader or follower", nil
		case !found:
			return true, in.Name + " is not a member", nil
		}
		if own, alive := v.seen[in.Name]; alive && own.Leader != 0 {
			err := e.Machines.Leave(ctx, bundle, address(in.Nodes, in.Name))
			if err == nil || fault.Is(err, fault.Unsafe) {
				return false, in.Name + " was asked to leave", err
			}
		}
		err = e.Machines.RemoveMember(ctx, bundle, address(in.Nodes, peer), id)
		if fault.Is(err, fault.Ambiguous) {
			err = nil // the next check shows whether it was removed
		}
		return false, "its removal was requested through " + peer, err
	})
}

// spares reports whether the others have quorum without the member to remove, and why not. Without a leader
// the members are not known, and every control plane counts as one.
func (v etcdView) spares(in RemoveEtcdMemberInput) (bool, string) {
	learners, voters, healthy := len(v.learners), len(v.voters), v.healthy(in.Name)
	if slices.Contains(v.learners, in.Name) {
		learners-- // the one to remove
	}
	if voters == 0 {
		voters = len(in.Nodes)
	}
	if with := v.healthy(""); in.Alive && with > healthy {
		return plan.QuorumAllowsLeaving(voters, with, learners)
	}
	return plan.QuorumAllowsRemoval(voters, healthy, learners)
}

// removalProof returns why a member cannot be removed: some of the others do not answer though
// their machines run, or they have lost etcd. Only the second is a reason to restore.
func (p etcdPlanes) removalProof(in RemoveEtcdMemberInput, why string) fault.Proof {
	proof := fault.Proof{
		Statement: "the other control planes have quorum without " + in.Name, Source: "etcd", Answer: fault.No,
		Remedy: fmt.Sprintf("%s: %s. Start the machines that are stopped; when there is nothing to start, run: ichor restore %s", why, p, in.Ref.Name),
	}
	switch {
	case len(in.Nodes) == 1 && p.list[0].lost == fault.No:
		proof.Remedy = "It is the only control plane, so all etcd data would be lost"
	case len(p.silent()) > 0:
		proof.Answer, proof.Source, proof.Remedy = fault.NoAnswer, machineAPI(p.silent()), p.remedy
	case slices.ContainsFunc(p.list, func(t etcdPlane) bool { return t.lost == fault.No }):
		proof.Remedy = fmt.Sprintf("%s: %s. Start the machines that are stopped, or wait for them, and try again", why, p)
	}
	return proof
}

// peer returns a healthy control plane other than the given one, preferably the leader, and the
// given one's member id as that peer reports it.
func (v etcdView) peer(name string) (peer string, id uint64, found bool) {
	for _, other := range sortedKeys(v.seen) {
		h := v.seen[other]
		if other == name || h.Learner || h.Leader == 0 || peer != "" && other != v.leader {
			continue
		}
		peer, id, found = other, 0, false
		for _, m := range h.Members {
			if m.Name == name {
				id, found = m.ID, true
			}
		}
	}
	return peer, id, found
}

// nameMembers gives members that have never started the name of the one node with their address. Talos adds
// a member before it starts etcd, and one that is left keeps all other nodes from joining.
func nameMembers(members []cluster.EtcdMember, nodes []UpgradeTarget) {
	for i, m := range members {
		if m.Name != "" || m.Address == "" {
			continue
		}
		owners := slices.DeleteFunc(slices.Clone(nodes), func(t UpgradeTarget) bool { return t.Node.Private != m.Address && t.Node.Address != m.Address })
		if len(owners) == 1 {
			members[i].Name = owners[0].Node.Name
		}
	}
}

func address(nodes []UpgradeTarget, name string) string {
	for _, t := range nodes {
		if t.Node.Name == name {
			return t.Node.Address
		}
	}
	return ""
}

// Restores checks a backup or a snapshot, and starts etcd from it.
type Restores struct {
	Store    Store
	Stores   BackupStores
	Files    SnapshotFiles
	Machines Machines
	// Etcd tells whether other control planes run etcd.
	Etcd   *Etcd
	Timing Timing
	// Now returns the time for records.
	Now func() time.Time
}

// RestoreEtcdInput names a snapshot and the node on which etcd is restored from it.
type RestoreEtcdInput struct {
	NodeWorkInput
	Snapshot SnapshotResult `json:"snapshot"`
	// Peers are the other control planes: none of them may run etcd.
	Peers []UpgradeTarget `json:"peers,omitempty"`
	// Replaces is the bootstrap machine that the record names before.
	Replaces string `json:"replaces"`
}

// RestoreEtcd starts a new etcd cluster on one node from a stored snapshot. It records the node
// first, by compare-and-swap, so that two restores at the same time cannot start two clusters.
// Every other control plane must report that it runs no etcd, or the cloud that its machine
// is off. If the node runs etcd already, that is success. Errors: Unsafe when another control
// plane runs etcd, when the record names another node, and when the node failed while it read
// the snapshot; NotYet or Unavailable, which are final, when it has made no progress for Timing.Bootstrap.
func (e *Restores) RestoreEtcd(ctx context.Context, in RestoreEtcdInput) error {
	const op = "restore etcd"
	report, stop := progress(ctx, "restoring etcd from "+in.Snapshot.Key)
	defer stop()
	machine := in.Target.Node.MachineID
	before := false // whether an earlier attempt may have sent the snapshot
	rec, err := swapRecord(ctx, e.Store, e.Now, in.Ref, func(rec *cluster.Record) (bool, error) {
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
	_, bundle, err := open(ctx, e.Store, in.Ref)
	if err != nil {
		return err
	}
	r := restore{etcd: e, in: in, rec: rec, bundle: bundle, report: report, moved: time.Now()}
	if before {
		r.sent = time.Now()
	}
	if err := poll(ctx, op, e.Timing.Poll, r.checkWhileMoving); err != nil || r.stalled == nil {
		return err
	}
	return final(r.stalled) // another attempt would wait as long again
}

// restore is the state of a running RestoreEtcd.
type restore struct {
	etcd   *Restores
	in     RestoreEtcdInput
	rec    cluster.Record
	bundle secrets.Value
	report func(string)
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
	limit := cmp.Or(r.etcd.Timing.Bootstrap, DefaultTiming().Bootstrap) + r.reading()
	if done || err != nil && !fault.Retryable(err) || time.Since(r.moved) < limit {
		return done, saw, err
	}
	kind, last := fault.NotYet, Observation{Saw: saw}
	if err != nil {
		kind, last.LastError = fault.KindOf(err), err.Error()
	}
	r.stalled = fault.New(kind, "restore etcd", "no progress for %s: %s", limit.Round(time.Second), last)
	return true, saw, nil
}

// reading is the longest time that a node needs to check and unpack the snapshot. At the default
// timing it is a minute, and a second for every 10 MiB.
func (r *restore) reading() time.Duration {
	return time.Duration(3+max(r.size, r.in.Snapshot.Bytes)/(200<<20)) * r.etcd.Timing.settle()
}

// check sends the snapshot unless the node has it. A node confirms a snapshot before it reads it,
// and sending it again would empty the file that it reads. So it is sent again only when etcd has
// failed, or when for a while there has been no sign that an earlier attempt sent it.
func (r *restore) check(ctx context.Context) (bool, string, error) {
	const op = "restore etcd"
	e, node := r.etcd, r.in.Target.Node
	own, err := etcdHealth(ctx, e.Machines, r.bundle, r.in.Target)
	switch {
	case err != nil:
		return false, "asking " + node.Name, err
	case own.Running:
		return true, "etcd runs", nil
	case r.accepted && own.Service != etcdFailed:
		return false, "the node has the snapshot; its etcd is " + own.Service, nil
	case !r.sent.IsZero() && own.Service != etcdFailed && time.Since(r.sent) < r.reading():
		return false, "checking whether the node already has the snapshot", nil
	}
	if err := proveNoEtcd(ctx, e.Etcd, op, r.rec, r.bundle, r.in.Peers); err != nil {
		return false, "", err
	}
	err = r.send(ctx)
	switch {
	case err == nil, fault.Is(err, fault.Ambiguous):
		r.sent, r.accepted = time.Now(), err == nil
		return false, "sent the snapshot", nil
	case fault.Is(err, fault.Unsafe) && own.Service != etcdFailed:
		r.accepted = true // sent by an earlier attempt, since the record names this node
		return false, "the node has the snapshot already", nil
	case fault.Is(err, fault.Unsafe):
		return false, "",
			fault.New(fault.Unsafe, op,
				"%s failed while it read the snapshot, so its data is incomplete. Wipe it, then run the same command again: talosctl -n %s reset "+
					"--system-labels-to-wipe EPHEMERAL --graceful=false --reboot",
				node.Name, node.Address)
	}
	return false, "", err
}

// proveNoEtcd returns nil when each of some control planes reports that it runs no etcd, or the cloud that its machine is off.
// Errors: those of fault.Prove, and Unauthorized.
func proveNoEtcd(ctx context.Context, e *Etcd, op string, rec cluster.Record, bundle secrets.Value, nodes []UpgradeTarget) error {
	planes, err := e.etcdPlanes(ctx, rec, bundle, nodes)
	if err != nil || len(planes.list) == 0 {
		return err
	}
	return fault.Prove(op, planes.noneProofs()...)
}

// noneProofs returns the proofs that no other control plane runs etcd.
func (p etcdPlanes) noneProofs() []fault.Proof {
	out := make([]fault.Proof, len(p.list))
	for i, t := range p.list {
		out[i] = fault.Proof{
			Statement: "no other control plane runs etcd", Source: t.Node.Name, Answer: t.lost,
			Remedy: t.says + "; Ichor does not overwrite a working cluster",
		}
		switch {
		case t.runs:
			out[i].Answer = fault.No
		case t.lost == fault.NoAnswer:
			out[i].Source, out[i].Remedy = machineAPI([]etcdPlane{t}), p.remedy
		}
	}
	return out
}

// send sends the stored snapshot to the node, as SnapshotFiles.Raise prepares it.
func (r *restore) send(ctx context.Context) error {
	e := r.etcd
	read := func(w io.Writer) error {
		return e.readSnapshot(ctx, r.in.Ref, r.in.Snapshot, &countingWriter{w: w, report: r.report})
	}
	sent := &countingWriter{w: io.Discard, report: func(amount string) { r.report("sent " + amount) }}
	err := e.Files.Raise(ctx, read, func(from io.Reader) error {
		return e.Machines.Recover(ctx, r.bundle, r.in.Target.Node.Address, io.TeeReader(from, sent))
	})
	if sent.n > r.size {
		r.size, r.moved = sent.n, time.Now()
	}
	return err
}
