package store

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/klauspost/compress/gzip"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
)

// Folders of a cluster's backups. They are not below ClusterPrefix, so that they outlive the cluster.
const (
	backupData   = "etcd/"
	backupProofs = "proofs/"
	backupCopies = "cluster/"
	// backupDocuments has a folder for each copy, of its name, with the objects that are too large for it.
	backupDocuments = "documents/"
	// backupTime is the time in the names of backups and copies.
	backupTime = "20060102T150405.000Z"
	// copiesKept is how many copies of a record stay. A recovery uses the newest one.
	copiesKept = 3
)

// Backups are the backups of etcd in a store, with the results of their checks and the copies of records that a recovery needs.
type Backups struct {
	store     *Store
	requested time.Time
}

// Backups returns the backups in the store.
func (s *Store) Backups() Backups { return Backups{store: s} }

// For returns the same backups, whose Ensure notes the time of a request.
func (s Backups) For(requested time.Time) Backups { return Backups{s.store, requested} }

// BackupPrefix is the folder of the backups of a cluster.
func BackupPrefix(ref cluster.Ref) string { return backupsOf(ref.Name) + ref.UID + "/" }

// backupsOf is the folder of the backups of all clusters that have had a name.
func backupsOf(name string) string { return "backups/" + name + "/" }

// BackupKey is the key of a backup.
func BackupKey(ref cluster.Ref, name string) string { return BackupPrefix(ref) + backupData + name }

// IsBackup reports whether a key is that of a backup, which is compressed.
func IsBackup(key string) bool {
	_, ok := BackupOf(key)
	return ok
}

// BackupOf returns the cluster that the backup with a key is of.
func BackupOf(key string) (cluster.Ref, bool) {
	parts := strings.Split(key, "/")
	if len(parts) != 5 || parts[0] != "backups" || parts[3]+"/" != backupData {
		return cluster.Ref{}, false
	}
	return cluster.Ref{Name: parts[1], UID: parts[2]}, true
}

// Ensure stores what write writes, compressed, unless there is a backup with this name already. Concurrent
// callers get the same one.
func (s Backups) Ensure(ctx context.Context, ref cluster.Ref, name string, write func(io.Writer) error) (cluster.StoredBackup, error) {
	st, err := s.store.Streams().ensure(ctx, BackupKey(ref, name), s.requested, func(w io.Writer) error {
		zip, err := gzip.NewWriterLevel(w, gzip.BestSpeed)
		if err != nil {
			return fault.Wrap(fault.Internal, "compress a backup", err)
		}
		if err := overlap(zip, write); err != nil {
			return err // half a backup is not stored
		}
		return zip.Close()
	})
	if err != nil {
		return cluster.StoredBackup{}, err
	}
	return s.Get(ctx, st.Key)
}

// Get returns a backup by its key. NotFound is proof of absence.
func (s Backups) Get(ctx context.Context, key string) (cluster.StoredBackup, error) {
	if !IsBackup(key) {
		return cluster.StoredBackup{}, fault.New(fault.Invalid, "read "+key, "is not the key of a backup")
	}
	head, err := s.store.Streams().head(ctx, key)
	if err != nil {
		return cluster.StoredBackup{}, err
	}
	name := path.Base(key)
	out := cluster.StoredBackup{Name: name, At: timeOf(name, head.At), Requested: head.Requested, Key: key, SHA256: head.SHA256, Bytes: head.Bytes}
	out.Proof, err = s.proof(ctx, key)
	if fault.Is(err, fault.Invalid) { // the data may be whole, and another check replaces this result
		out.Proof, err = &cluster.BackupProof{Damage: err.Error()}, nil
	}
	return out, err
}

// timeOf reads the time in the name of a backup, which has words before and after it.
func timeOf(name string, otherwise time.Time) time.Time {
	for part := range strings.SplitSeq(name, "-") {
		if at, err := time.Parse(backupTime, part); err == nil {
			return at
		}
	}
	return otherwise
}

func proofKey(key string) string {
	return path.Dir(path.Dir(key)) + "/" + backupProofs + path.Base(key)
}

// proof reads what is known of a backup, nil if it was not checked.
func (s Backups) proof(ctx context.Context, key string) (*cluster.BackupProof, error) {
	v, err := s.store.GetObject(ctx, proofKey(key))
	if fault.Is(err, fault.NotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	var out cluster.BackupProof
	if err := json.Unmarshal(v.Reveal(), &out); err != nil {
		return nil, fault.New(fault.Invalid, "read "+proofKey(key), "is not the result of a check")
	}
	return &out, nil
}

// PutProof stores what is known of a backup.
func (s Backups) PutProof(ctx context.Context, key string, proof cluster.BackupProof) error {
	body, err := json.Marshal(proof)
	if err != nil {
		return fault.Wrap(fault.Internal, "write "+proofKey(key), err)
	}
	_, err = s.store.PutObject(ctx, proofKey(key), secrets.NewValue(body))
	return err
}

// Read writes the snapshot in a backup to w. Errors: NotFound; Invalid when it is damaged or not the one
// that is meant, after what was read of it has been written; those of w.
func (s Backups) Read(ctx context.Context, b cluster.StoredBackup, w io.Writer) error {
	r, pipe := io.Pipe()
	ended := make(chan error, 1)
	go func() {
		err := s.store.Streams().Read(ctx, Stream{Key: b.Key, SHA256: b.SHA256}, pipe)
		_ = pipe.CloseWithError(err) // never fails; the reader gets err or io.EOF
		ended <- err
	}()
	err := overlap(w, func(w io.Writer) error { return unzip(b.Key, r, w) })
	_ = r.Close() // never fails; the writer ends
	// The error of the store says more than that of the archive, which is then incomplete.
	if stored := <-ended; stored != nil && !errors.Is(stored, io.ErrClosedPipe) {
		return stored
	}
	return err
}

func unzip(key string, from io.Reader, w io.Writer) error {
	zip, err := gzip.NewReader(from)
	if err != nil {
		return fault.New(fault.Invalid, "read "+key, "is not compressed: %v", err)
	}
	to := &recorded{w: w}
	if _, err := io.Copy(to, zip); err != nil && to.err == nil { // authenticated, so Ichor has compressed it
		return fault.New(fault.Invalid, "read "+key, "cannot be decompressed: %v", err)
	}
	return to.err
}

// recorded remembers the error of a writer, so that it can be told from one of the reader.
type recorded struct {
	w   io.Writer
	err error
}

func (r *recorded) Write(p []byte) (int, error) {
	n, err := r.w.Write(p)
	if err != nil {
		r.err = err
	}
	return n, err
}

// List returns the backups of a cluster, oldest first. One that is damaged is listed with the damage, and hides no
// others.
func (s Backups) List(ctx context.Context, ref cluster.Ref) ([]cluster.StoredBackup, error) {
	keys, err := s.store.Streams().Keys(ctx, BackupPrefix(ref)+backupData)
	if err != nil {
		return nil, err
	}
	out := make([]cluster.StoredBackup, 0, len(keys))
	for _, key := range keys {
		b, err := s.listed(ctx, key)
		if err != nil {
			return nil, err
		}
		if b != nil {
			out = append(out, *b)
		}
	}
	slices.SortStableFunc(out, func(a, b cluster.StoredBackup) int { return a.At.Compare(b.At) })
	return out, nil
}

// listed reads a backup that was in a list; nil if it was deleted since then.
func (s Backups) listed(ctx context.Context, key string) (*cluster.StoredBackup, error) {
	b, err := s.Get(ctx, key)
	switch {
	case fault.Is(err, fault.NotFound):
		return nil, nil
	case fault.Is(err, fault.Invalid):
		name := path.Base(key)
		return &cluster.StoredBackup{Name: name, At: timeOf(name, time.Time{}), Key: key, Proof: &cluster.BackupProof{Damage: err.Error()}}, nil
	}
	return &b, err
}

// Last returns the newest backup of a cluster that is wanted, nil if there is none. It reads no older ones.
func (s Backups) Last(ctx context.Context, ref cluster.Ref, wanted func(cluster.StoredBackup) bool) (*cluster.StoredBackup, error) {
	keys, err := s.store.Streams().Keys(ctx, BackupPrefix(ref)+backupData)
	if err != nil {
		return nil, err
	}
	at := func(key string) time.Time { return timeOf(path.Base(key), time.Time{}) }
	slices.SortStableFunc(keys, func(a, b string) int { return at(b).Compare(at(a)) })
	for _, key := range keys {
		if b, err := s.listed(ctx, key); err != nil || b != nil && wanted(*b) {
			return b, err
		}
	}
	return nil, nil
}

// Clusters returns all clusters of a name that have backups. Clusters that were deleted have others than their successors.
func (s Backups) Clusters(ctx context.Context, name string) ([]cluster.Ref, error) {
	keys, err := s.store.List(ctx, backupsOf(name))
	var out []cluster.Ref
	for _, key := range keys {
		ref := cluster.Ref{Name: name, UID: strings.Split(key, "/")[2]}
		if strings.HasPrefix(key, BackupPrefix(ref)+backupData) && !slices.Contains(out, ref) {
			out = append(out, ref)
		}
	}
	return out, err
}

// Delete deletes a backup; an absent one is success.
func (s Backups) Delete(ctx context.Context, key string) error {
	if !IsBackup(key) {
		return fault.New(fault.Invalid, "delete "+key, "is not the key of a backup")
	}
	if err := s.store.Streams().Delete(ctx, key); err != nil {
		return err
	}
	return s.store.DeleteObject(ctx, proofKey(key))
}

// DeleteAll deletes all backups of a cluster, and the copies of its record.
func (s Backups) DeleteAll(ctx context.Context, ref cluster.Ref) error {
	if ref.Name == "" || ref.UID == "" {
		return fault.New(fault.Invalid, "delete backups", "no cluster is specified")
	}
	return s.store.DeletePrefix(ctx, BackupPrefix(ref))
}
