package activities

import (
	"cmp"
	"context"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/secrets"
)

// FindBackupInput names a cluster and a backup of it.
type FindBackupInput struct {
	Name string `json:"name"`
	Key  string `json:"key"`
	// Where is the store of the backup, for a cluster without a record; empty for that of the worker.
	Where string `json:"where,omitempty"`
}

// FindBackupResult is the cluster as it is recorded.
type FindBackupResult struct {
	Record cluster.Record       `json:"record"`
	Backup cluster.StoredBackup `json:"backup"`
	Etcd   cluster.EtcdSnapshot `json:"etcd"`
	// FromCopy means that the record and the secrets were lost, or deleted with the cluster, and are those that
	// were copied beside the backups.
	FromCopy bool `json:"fromCopy,omitempty"`
	// Outdated means that the store had an older record, which the copy has replaced.
	Outdated bool `json:"outdated,omitempty"`
}

// whileRecovering is how long the backups of a deleted cluster stay at least when its recovery begins.
const whileRecovering = 7 * 24 * time.Hour

// FindBackup reads a whole backup, and the record of its cluster. If the store has no record or an older one, or the
// cluster was deleted, it first puts back what was copied beside the backups. Safe to repeat. Errors: NotFound; Unauthorized when
// the key does not open the backup; Invalid, naming the damage or the other cluster that it is of; Conflict when another
// cluster has the name.
func (b *Backups) FindBackup(ctx context.Context, in FindBackupInput) (FindBackupResult, error) {
	defer heartbeat(ctx, "reading "+in.Key)()
	const op = "find the backup"
	var out FindBackupResult
	ref, err := backedUp(in.Key)
	if err != nil || ref.Name != in.Name {
		return out, fault.New(fault.Unsafe, op, "%s is not the key of a backup of cluster %q", in.Key, in.Name)
	}
	rec, rev, err := b.Store.Record(ctx, in.Name)
	if err != nil && !fault.Is(err, fault.NotFound) {
		return out, err
	}
	deleted := err == nil && rec.Phase == cluster.PhaseDeleted
	out.FromCopy = err != nil || deleted
	if !out.FromCopy && rec.Ref != ref {
		return out, fault.New(fault.Conflict, op,
			"the backup belongs to a deleted cluster (uid %s), and another cluster now has its name (uid %s); delete that one first: "+
				"ichor delete %s", ref.UID, rec.Ref.UID, ref.Name)
	}
	backups, err := b.Stores.Open(ctx, cmp.Or(in.Where, rec.RestoresFrom()))
	if err != nil {
		return out, err
	}
	var objects map[string]secrets.Value
	last := rec
	if out.FromCopy {
		if err := b.Stores.Prolong(ctx, ref, b.Now().Add(whileRecovering)); err != nil {
			return out, err
		}
		rec, objects, err = backups.CopiedRecord(ctx, ref.Name, ref.UID)
	} else if out.Outdated, err = (recordCopies{b.Store, b.Stores, backups}).catchUp(ctx, ref, isLater); out.Outdated {
		rec, _, err = b.Store.Record(ctx, in.Name)
	}
	if err != nil {
		return out, err
	}
	if out.Backup, err = backups.Backup(ctx, in.Key); err != nil {
		return out, err
	}
	out.Etcd, err = b.Files.Check(ctx, func(w io.Writer) error { return backups.ReadBackup(ctx, out.Backup, w) })
	if err == nil {
		err = ofCluster(rec, out.Etcd.Members)
	}
	err = markDamaged(ctx, backups, in.Key, b.Now(), err)
	out.Record = rec
	if err != nil || !out.FromCopy {
		return out, err
	}
	out.Record.Recovery = nil // an unfinished one, during which the copy was made
	out.Record.Owner = recoveredOwner(rec, last)
	if deleted {
		// Nothing but a recovery, or its deletion, may continue from here.
		out.Record.Phase, out.Record.Failure = cluster.PhaseFailed, "it was deleted, and its recovery has not begun"
		out.Record.Recovery = &cluster.Recovery{Key: in.Key, Where: in.Where}
	}
	// The record comes last, so that one that can be read has its secrets.
	if err := b.Stores.PutBack(ctx, ref, objects); err != nil {
		return out, err
	}
	_, err = b.Store.PutRecord(ctx, out.Record, rev)
	return out, err
}

// recoveredOwner returns the owner for the copy of a record. last is the record in the store, if any: another source may have
// adopted the cluster since the copy was made.
func recoveredOwner(copied, last cluster.Record) cluster.Owner {
	owner := copied.Owner
	if last.Ref == copied.Ref {
		owner = last.Owner
	}
	owner.Recovered = owner.Source != ""
	return owner
}

// backedUp returns the cluster that a backup with a key is of.
func backedUp(key string) (cluster.Ref, error) {
	parts := strings.Split(key, "/")
	if len(parts) != 5 || parts[0] != "backups" || parts[1] == "" || parts[2] == "" {
		return cluster.Ref{}, fault.New(fault.Invalid, "read "+key, "is not the key of a backup")
	}
	return cluster.Ref{Name: parts[1], UID: parts[2]}, nil
}

// ReopenRecordInput names a cluster that is created again from a backup.
type ReopenRecordInput struct {
	Ref      cluster.Ref      `json:"ref"`
	Recovery cluster.Recovery `json:"recovery"`
	// TakenBy is the latest time of the data in the backup.
	TakenBy time.Time `json:"takenBy,omitzero"`
}

// ReopenRecord prepares a record for new machines: it forgets the addresses and the bootstrap of the lost ones, and the
// configs that name the old endpoint. Keys, also former ones, the spec and versions stay, except those that are ahead of the backup.
// From then on the backups of a deleted cluster stay, and workers of other Temporal namespaces leave the cluster alone.
// Safe to repeat; another backup may take the place of the first one until etcd is restored.
func (r *Records) ReopenRecord(ctx context.Context, in ReopenRecordInput) (cluster.Record, error) {
	defer heartbeat(ctx, "preparing the record")()
	var namespace string
	if r.Namespace != nil {
		var err error
		if namespace, err = r.Namespace(ctx); err != nil {
			return cluster.Record{}, err
		}
	}
	rec, err := swapRecord(ctx, r.Store, r.Now, in.Ref, func(rec *cluster.Record) (bool, error) {
		moved := rec.MoveTo(namespace, r.Now())
		switch {
		case rec.Phase == cluster.PhaseDeleting:
			return false, fault.New(fault.Conflict, "recover the cluster", "it is partially deleted; run: ichor delete %s", in.Ref.Name)
		case rec.Recovers():
			changed := moved || rec.Phase != cluster.PhaseCreating
			rec.Phase = cluster.PhaseCreating
			next := in.Recovery
			if rec.BootstrapMachine == "" && (next.Key != rec.Recovery.Key || next.Where != "" && next.Where != rec.Recovery.Where) {
				rec.Recovery = &cluster.Recovery{ID: rec.Recovery.ID, Key: next.Key, Where: cmp.Or(next.Where, rec.Recovery.Where)}
				changed = true
			}
			return changed, nil
		}
		dropAhead(rec, in.TakenBy)
		keepSecrets(rec, in.Recovery.ID, r.Now())
		rec.Phase, rec.Recovery, rec.Failure = cluster.PhaseCreating, &in.Recovery, ""
		rec.Endpoint, rec.BootstrapMachine, rec.ControlPlanes, rec.Pinned.BaseConfig = "", "", nil, nil
		return true, nil
	})
	if err != nil || r.Backups == nil {
		return rec, err
	}
	return rec, r.Backups.ForgetEnded(ctx, in.Ref)
}

// DeleteLostNodesInput names a restored cluster.
type DeleteLostNodesInput struct {
	Ref cluster.Ref `json:"ref"`
}

// DeleteLostNodesResult lists the deleted Node objects.
type DeleteLostNodesResult struct {
	Deleted []string `json:"deleted,omitempty"`
}

// DeleteLostNodes deletes the Node objects of a restored cluster whose machines are gone, so that their pods start on
// other nodes. A complete list of the cluster's account is the proof; nodes that have another name than Ichor gives
// stay. The objects are as old as the backup, so it waits until Kubernetes has noticed that the nodes are silent. One that
// is still ready after half of the time stays. Safe to repeat.
func (e *Etcd) DeleteLostNodes(ctx context.Context, in DeleteLostNodesInput) (DeleteLostNodesResult, error) {
	var out DeleteLostNodesResult
	begun := time.Now()
	until, bounded := ctx.Deadline()
	err := poll(ctx, "delete Node objects of lost machines", e.Timing.Poll, func(ctx context.Context) (bool, string, error) {
		ready, err := e.deleteLost(ctx, in.Ref, &out)
		if err != nil || len(ready) == 0 {
			return err == nil, "", err
		}
		return !bounded || time.Since(begun) > time.Until(until), "Kubernetes has not noticed yet that these nodes are gone: " + listed(ready), nil
	})
	return out, err
}

// deleteLost deletes the Node objects of lost machines that are not ready, and returns the names of the others.
func (e *Etcd) deleteLost(ctx context.Context, ref cluster.Ref, out *DeleteLostNodesResult) (ready []string, err error) {
	api, rec, err := e.Kube.api(ctx, ref)
	if err != nil {
		return nil, err
	}
	nodes, err := e.Kube.list(ctx, KubeTarget{Ref: ref}, api)
	if err != nil {
		return nil, err
	}
	// After the nodes, so that the machine of each new node is in the list.
	have, err := readAccount(ctx, e.Clouds, e.Store, rec)
	if err != nil {
		return nil, err
	}
	if err := have.prove(ctx); err != nil {
		return nil, err
	}
	for _, n := range nodes {
		exists := slices.ContainsFunc(have.machines, func(m cloud.Machine) bool { return m.Name == n.Name })
		switch {
		case exists || !strings.HasPrefix(n.Name, rec.Ref.Name+"-"):
			continue
		case n.Ready:
			ready = append(ready, n.Name)
			continue
		}
		ctx, cancel := within(ctx, nodeTimeout)
		err := api.DeleteNode(ctx, cluster.NodeID{Name: n.Name})
		cancel()
		if err != nil {
			return nil, err
		}
		out.Deleted = append(out.Deleted, n.Name)
	}
	return ready, nil
}
