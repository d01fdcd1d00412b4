package store

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/klauspost/compress/gzip"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
)

// ClusterCopy is what beside the backups of a cluster is needed to recover it: the record and the objects that it
// refers to, by their keys.
type ClusterCopy struct {
	Record  cluster.Record    `json:"record"`
	Objects map[string][]byte `json:"objects"`
}

// storedCopy is a ClusterCopy as it is stored. Its Objects are compressed: rendered charts have megabytes, and shrink to a tenth.
type storedCopy struct {
	ClusterCopy
	// Apart has the SHA-256 of the objects that are stored beside it, by their keys.
	Apart map[string]string `json:"apart,omitempty"`
}

// mostInline limits the compressed objects in a copy. In base64 they leave more than 2 MiB of maxObject for the record.
const mostInline = 10 << 20

// pack leaves the largest objects out that do not fit, which are chart archives and never keys.
func pack(c ClusterCopy) (storedCopy, error) {
	out := storedCopy{ClusterCopy: ClusterCopy{Record: c.Record, Objects: map[string][]byte{}}, Apart: map[string]string{}}
	keys, room := slices.Sorted(maps.Keys(c.Objects)), mostInline
	slices.SortStableFunc(keys, func(a, b string) int { return cmp.Compare(len(c.Objects[a]), len(c.Objects[b])) })
	for _, key := range keys {
		body, err := zipped(c.Objects[key])
		switch {
		case err != nil:
			return out, err
		case len(body) > room:
			out.Apart[key] = cluster.Digest(c.Objects[key])
		default:
			out.Objects[key], room = body, room-len(body)
		}
	}
	return out, nil
}

// documentsOf returns the folder with the objects that are stored beside the copy with a key.
func documentsOf(key string) string {
	return path.Dir(path.Dir(key)) + "/" + backupDocuments + path.Base(key) + "/"
}

// CopyCluster stores a copy of a cluster's record and of its objects beside its backups, unless the last copy is the
// same. at is the time of the backup that it belongs to. Older copies are deleted, unless the store protects them.
func (s Backups) CopyCluster(ctx context.Context, at time.Time, c ClusterCopy) error {
	folder := BackupPrefix(c.Record.Ref) + backupCopies
	packed, err := pack(c)
	if err != nil {
		return fault.Wrap(fault.Internal, "copy the record", err)
	}
	body, err := json.Marshal(packed)
	if err != nil {
		return fault.Wrap(fault.Internal, "copy the record", err)
	}
	keys, err := s.store.List(ctx, folder)
	if err != nil {
		return err
	}
	if len(keys) > 0 {
		last, err := s.store.GetObject(ctx, keys[len(keys)-1])
		if err == nil && cluster.Digest(last.Reveal()) == cluster.Digest(body) {
			return s.ensureApart(ctx, keys[len(keys)-1], c, packed.Apart)
		}
		if err != nil && !fault.Is(err, fault.NotFound, fault.Invalid) {
			return err
		}
	}
	key := folder + at.UTC().Format(backupTime)
	if err := s.ensureApart(ctx, key, c, packed.Apart); err != nil { // first, so that a copy is complete or absent
		return err
	}
	if _, err = s.store.PutObject(ctx, key, secrets.NewValue(body)); err != nil || len(keys) < copiesKept {
		return err
	}
	return s.deleteCopies(ctx, c.Record.Ref, keys[:len(keys)+1-copiesKept])
}

// ensureApart stores the objects beside the copy with a key that are missing or damaged there.
func (s Backups) ensureApart(ctx context.Context, key string, c ClusterCopy, apart map[string]string) error {
	for _, of := range slices.Sorted(maps.Keys(apart)) {
		_, err := s.store.GetBody(ctx, documentsOf(key)+apart[of], apart[of])
		if fault.Is(err, fault.NotFound, fault.Invalid) {
			_, err = s.store.PutObject(ctx, documentsOf(key)+apart[of], secrets.NewValue(c.Objects[of]))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// deleteCopies deletes the oldest copies of a cluster, and all documents up to their time: also those that a killed writer has left.
func (s Backups) deleteCopies(ctx context.Context, ref cluster.Ref, oldest []string) error {
	documents, err := s.store.List(ctx, BackupPrefix(ref)+backupDocuments)
	if err != nil {
		return err
	}
	documents = slices.DeleteFunc(documents, func(key string) bool { return path.Base(path.Dir(key)) > path.Base(oldest[len(oldest)-1]) })
	for _, key := range slices.Concat(oldest, documents) {
		if err := s.store.DeleteObject(ctx, key); err != nil && !fault.Is(err, fault.Unauthorized, fault.Invalid) {
			return err
		}
	}
	return nil
}

func zipped(body []byte) ([]byte, error) {
	var out bytes.Buffer
	zip := gzip.NewWriter(&out)
	_, err := zip.Write(body)
	err = errors.Join(err, zip.Close())
	return out.Bytes(), err
}

func unzipped(body []byte) ([]byte, error) {
	zip, err := gzip.NewReader(bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	return io.ReadAll(zip)
}

// CopiedCluster returns the last copy of the record of a cluster that had a name; of the one with a uid, if that is not
// empty. For a damaged copy it returns the one before. Errors: NotFound; Invalid when all are damaged; Unavailable for a newer schema.
func (s Backups) CopiedCluster(ctx context.Context, name, uid string) (ClusterCopy, error) {
	folder := backupsOf(name)
	if uid != "" {
		folder = BackupPrefix(cluster.Ref{Name: name, UID: uid})
	}
	keys, err := s.store.List(ctx, folder)
	if err != nil {
		return ClusterCopy{}, err
	}
	keys = slices.DeleteFunc(keys, func(key string) bool { return path.Base(path.Dir(key))+"/" != backupCopies })
	if len(keys) == 0 {
		return ClusterCopy{}, fault.New(fault.NotFound, "find a copy of the record", "%s has no backups of a cluster %q", s.store.Location(), name)
	}
	slices.SortStableFunc(keys, func(a, b string) int { return strings.Compare(path.Base(b), path.Base(a)) })
	var damage error
	for _, key := range keys {
		if path.Dir(key) != path.Dir(keys[0]) {
			continue // that of a former cluster with this name
		}
		out, err := s.readCopy(ctx, key, name)
		if !fault.Is(err, fault.Invalid) {
			return out, err
		}
		if damage == nil {
			damage = err
		}
	}
	return ClusterCopy{}, damage
}

// readCopy reads one copy of the record of a cluster with a name.
func (s Backups) readCopy(ctx context.Context, from, name string) (ClusterCopy, error) {
	v, err := s.store.GetObject(ctx, from)
	if err != nil {
		return ClusterCopy{}, err
	}
	var out storedCopy
	if err := json.Unmarshal(v.Reveal(), &out); err != nil {
		return ClusterCopy{}, undecodable("read "+from, err)
	}
	if out.Record.Ref.Name != name {
		return ClusterCopy{}, fault.New(fault.Invalid, "read "+from, "is not a copy of a record of %q", name)
	}
	for key, body := range out.Objects {
		if out.Objects[key], err = unzipped(body); err != nil {
			return ClusterCopy{}, fault.New(fault.Invalid, "read "+from, "%s cannot be decompressed: %v", key, err)
		}
	}
	for key, sha := range out.Apart {
		switch v, err := s.store.GetBody(ctx, documentsOf(from)+sha, sha); {
		case err == nil:
			out.Objects[key] = v.Reveal()
		case !fault.Is(err, fault.NotFound, fault.Invalid): // a lost archive can be published again, but an older copy may lack the keys
			return ClusterCopy{}, err
		}
	}
	return out.ClusterCopy, nil
}
