package ops

import (
	"context"
	"slices"

	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/process/connect"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/internal/service/ops/backupfind"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
	"github.com/ichor-project/ichor/workflows/api"
)

// Backup starts a backup, unless one runs.
func (a operator) Backup(ctx context.Context, r ClusterRequest) (Started, error) {
	if err := r.check(); err != nil {
		return Started{}, err
	}
	name := r.Cluster
	t, _, err := a.withRecord(ctx, name, r.Seen)
	if err != nil {
		return Started{}, err
	}
	run, err := t.ExecuteWorkflow(ctx, client.StartWorkflowOptions{
		ID: cluster.SnapshotID(name), TaskQueue: a.queue.Name(), StaticSummary: name + ": backup", Memo: runs.RequestMemo(r.ID),
		WorkflowIDConflictPolicy: enumspb.WORKFLOW_ID_CONFLICT_POLICY_USE_EXISTING, // a running backup will do
	}, api.TypeBackupCluster, api.BackupInput{Cluster: name})
	if err != nil {
		return Started{}, connect.CLI.Fault("start "+api.TypeBackupCluster, err)
	}
	return Started{Run: Run{Cluster: name, Type: api.TypeBackupCluster, RunID: run.GetRunID()}}, nil
}

// BackupsQuery asks for the backups of a cluster.
type BackupsQuery struct {
	Cluster string `json:"cluster"`
	// From is the URL of the backup store, if the cluster's record is lost. It is opened with the installation's key and credentials.
	From string `json:"from,omitempty"`
}

func (r *BackupsQuery) subject() Subject {
	return Subject{Cluster: r.Cluster, OnlyDirect: onlyDirect(r.From != "", "--from", "backups", r.Cluster)}
}

// BackupList has the backups of a cluster, the oldest first.
type BackupList struct {
	// Store has Own, and Former, those of deleted clusters with the same name.
	Store  string                   `json:"store"`
	Own    []cluster.StoredBackup   `json:"own,omitempty"`
	Former []cluster.StoredBackup   `json:"former,omitempty"`
	Moved  []backupfind.FormerStore `json:"moved,omitempty"`
	// Ready says that the cluster can be backed up.
	Ready bool `json:"ready,omitempty"`
	// Snapshot is the newest one that an upgrade has stored, and SnapshotUnread why that is not known. It is no backup, but a restore may
	// choose it.
	Snapshot       string `json:"snapshot,omitempty"`
	SnapshotUnread string `json:"snapshotUnread,omitempty"`
	report.Warned
}

func (a reader) Backups(ctx context.Context, r BackupsQuery) (out BackupList, err error) {
	st, err := runs.StoreOf(ctx, a.in)
	if err != nil {
		return out, err
	}
	rec, missing := runs.ReadRecord(ctx, st, r.Cluster)
	if missing != nil && !fault.Is(missing, fault.NotFound) {
		return out, missing
	}
	if r.From != "" {
		rec.Spec.Backup, rec.Recovery = &cluster.Backup{Where: r.From}, nil
	}
	find := &backupfind.Finder{Installation: a.in}
	defer find.Close()
	backups, err := find.BackupStore(ctx, st, rec)
	if err != nil {
		return out, err
	}
	if missing != nil {
		c, err := backups.Backups().CopiedCluster(ctx, r.Cluster, "")
		switch {
		case fault.Is(err, fault.NotFound) && r.From == "":
			return out, a.in.Explain(ctx, missing)
		case err != nil:
			return out, err
		}
		rec = c.Record
	}
	if out.Own, err = backups.Backups().List(ctx, rec.Ref); err != nil {
		return out, err
	}
	out.Former, err = formerBackups(ctx, backups, rec.Ref)
	out.Store, out.Moved, out.Ready = backups.Location(), find.MovedBackups(ctx, st, rec), missing == nil && rec.Phase == cluster.PhaseReady
	out.readSnapshot(ctx, st, rec.Ref)
	return out, err
}

func (l *BackupList) readSnapshot(ctx context.Context, st *store.Store, ref cluster.Ref) {
	switch found, at, err := st.Streams().Newest(ctx, store.InstancePrefix(ref)+backupfind.SnapshotFolder, api.SecondChoice); {
	case err == nil:
		l.Snapshot = backupfind.Chosen{Stream: found, At: at}.String()
	case !fault.Is(err, fault.NotFound):
		l.SnapshotUnread = err.Error()
	}
}

// formerBackups are those of deleted clusters that had the name before, oldest first.
func formerBackups(ctx context.Context, backups *store.Store, of cluster.Ref) ([]cluster.StoredBackup, error) {
	refs, err := backups.Backups().Clusters(ctx, of.Name)
	if err != nil {
		return nil, err
	}
	var out []cluster.StoredBackup
	for _, ref := range refs {
		if ref == of {
			continue
		}
		list, err := backups.Backups().List(ctx, ref)
		if err != nil {
			return nil, err
		}
		out = append(out, list...)
	}
	slices.SortStableFunc(out, func(a, b cluster.StoredBackup) int { return a.At.Compare(b.At) })
	return out, nil
}
