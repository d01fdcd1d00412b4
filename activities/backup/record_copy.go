package backup

import (
	"cmp"
	"context"
	"slices"
	"time"

	"go.temporal.io/sdk/activity"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
)

// recordCopies compares the record of a cluster with its copy beside the backups. That is newer if the store was restored from an archive.
type recordCopies struct {
	store   activities.Store
	stores  BackupStores
	backups BackupStore
}

// isLater reports whether a copy was made of a later version of a record.
func isLater(copied, rec cluster.Record) bool {
	return cmp.Or(cmp.Compare(copied.Epoch, rec.Epoch), copied.UpdatedAt.Compare(rec.UpdatedAt)) > 0
}

// hasLaterSecrets reports whether the secrets of a record were replaced, or its cluster has moved, before a copy was made. Workers of older
// releases count no epochs.
func hasLaterSecrets(copied, rec cluster.Record) bool {
	return copied.Epoch > rec.Epoch || isLater(copied, rec) && copied.Pinned.Bundle != rec.Pinned.Bundle
}

// catchUp replaces the record and the secrets in the store by their copies if these are newer, and reports whether it has. Without
// a readable copy nothing changes. Safe to repeat. Errors: Conflict when the record was written meanwhile; those of the stores.
func (c recordCopies) catchUp(ctx context.Context, ref cluster.Ref, newer func(copied, rec cluster.Record) bool) (bool, error) {
	copied, objects, err := c.backups.CopiedRecord(ctx, ref.Name, ref.UID)
	if fault.Is(err, fault.NotFound, fault.Invalid) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	// After the copy, which a backup may write at any time: a store that has lost nothing is never behind it then.
	rec, rev, err := activities.ReadRecord(ctx, c.store, ref)
	if err != nil || rec.Phase == cluster.PhaseDeleting || !rec.Phase.Managed() || !newer(copied, rec) {
		return false, err
	}
	copied.Recovery = nil                                // an unfinished one, during which the copy was made
	if rec.Temporal.Since.After(copied.Temporal.Since) { // it was taken over with the outdated store
		copied.MoveTo(rec.Temporal.ID, rec.Temporal.Since)
	}
	if rec.Temporal.Since.Equal(copied.Temporal.Since) { // its namespace may have been lost since
		copied.Temporal = rec.Temporal
	}
	delete(objects, claimsObject)
	if err := c.stores.PutBack(ctx, ref, objects); err != nil {
		return false, err
	}
	if _, err := c.store.PutRecord(ctx, copied, rev); err != nil {
		return false, err
	}
	activity.GetLogger(ctx).Warn(outdatedStore, "cluster", ref.Name, "had", rec.UpdatedAt, "has", copied.UpdatedAt)
	return true, nil
}

const outdatedStore = "the store's cluster record was older than the copy kept with the backups, and was replaced by that copy"

// refuseOutdated is catchUp for a caller that has read the record already. It only minds secrets, with which a backup or a restore
// would do harm. Errors: of the given kind if the record was replaced; those of catchUp.
func (c recordCopies) refuseOutdated(ctx context.Context, ref cluster.Ref, kind fault.Kind) error {
	replaced, err := c.catchUp(ctx, ref, hasLaterSecrets)
	if replaced {
		return fault.New(kind, "compare the record with its copy", "%s; run the command again", outdatedStore)
	}
	return err
}

// copyRecord stores what beside the data of etcd is needed to recover the cluster, should its record be lost or
// the cluster be deleted.
func (b *Backups) copyRecord(ctx context.Context, backups BackupStore, at time.Time, rec cluster.Record, bundle secrets.Value) error {
	objects := map[string]secrets.Value{rec.Pinned.Bundle: bundle}
	var keys []string
	for _, c := range slices.Concat(rec.Pinned.BaseConfig, rec.Former.Keys) {
		keys = append(keys, c.Ref)
	}
	if r := rec.Rotation; r != nil {
		keys = append(keys, r.Old, r.New)
	}
	for _, key := range keys {
		body, err := b.Store.Object(ctx, rec.Ref, key)
		if err != nil {
			return err
		}
		objects[key] = body
	}
	spec := cluster.Cluster{Metadata: cluster.Metadata{Name: rec.Ref.Name}, Spec: rec.Spec}
	documents := spec.Sources()
	former := slices.Clone(rec.Former.Manifests)
	for _, f := range rec.Former.Addons {
		if f.Ref != "" {
			former = append(former, f.Manifest)
		}
	}
	for _, m := range former { // they tell what to delete
		documents = append(documents, cluster.NamedSource{Field: "former manifest " + m.Name, Source: &m.Source})
	}
	for _, s := range rec.Imported.Withheld { // the file of the pool cannot be applied without them
		documents = append(documents, cluster.NamedSource{Field: "a withheld patch", Source: &s})
	}
	for _, s := range documents {
		body, err := b.Store.Body(ctx, rec.Ref, s.Source.Ref, s.Source.SHA256)
		if fault.Is(err, fault.NotFound) { // the backup must not fail for it
			activity.GetLogger(ctx).Warn("a document of the spec is missing from the store", "field", s.Field)
			continue
		}
		if err != nil {
			return err
		}
		objects[s.Source.Ref] = body
	}
	if err := b.copyClaims(ctx, rec, objects); err != nil {
		return err
	}
	rec.Replica.PendingLoss = false // the copy outlasts the operation that reports the loss
	return backups.CopyRecord(ctx, at, rec, objects)
}

// CopyReleasedRecordInput names a released cluster.
type CopyReleasedRecordInput struct {
	Ref cluster.Ref `json:"ref"`
}

// CopyReleasedRecord replaces the copy of a record beside the backups, if there is one, so that no recovery takes the cluster back. Safe to
// repeat. Errors: those of the stores.
func (b *Backups) CopyReleasedRecord(ctx context.Context, in CopyReleasedRecordInput) error {
	defer attempt.Heartbeat(ctx, "copying the record")()
	rec, bundle, err := activities.OpenCluster(ctx, b.Store, in.Ref)
	if err != nil {
		return err
	}
	backups, err := b.Stores.Open(ctx, rec.Spec.Backup.Store())
	if err != nil {
		return err
	}
	if _, _, err := backups.CopiedRecord(ctx, in.Ref.Name, in.Ref.UID); fault.Is(err, fault.NotFound) {
		return nil
	}
	return b.copyRecord(ctx, backups, rec.Released.At, rec, bundle)
}
