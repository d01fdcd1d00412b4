package etcd

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"io"
	"math"
	"os"
	"time"

	"go.etcd.io/bbolt"

	"github.com/ichor-project/ichor/internal/base/fault"
)

const opRewrite = "prepare a snapshot for a restore"

// raisedBy is what etcd's own documentation proposes to add to the revision for a restore.
const raisedBy = 1_000_000_000

// raised returns the revision at which a restored etcd begins. Its clients may know the revisions of an earlier restore, of which
// the snapshot says nothing. So it is the time in microseconds, which grows faster than any etcd writes.
func raised(revision int64, now time.Time) int64 {
	if now.UnixMicro() > revision {
		return now.UnixMicro()
	}
	return revision + raisedBy // this clock or an earlier one is wrong
}

// rewrite writes the database for a restore into an empty file, from one that describe has read. It lacks
//   - the alarms, which etcd would raise again in the name of members that are gone, and then refuse all writes;
//   - former values of keys and unused pages, which count against etcd's quota and would raise NOSPACE at the first write.
//
// Its revision is raised, and all up to it are marked as compacted.
//
// Source: modifyLatestRevision in etcdutl/snapshot, and restoreAlarms in server/etcdserver/apply of etcd 3.6.
func rewrite(ctx context.Context, from *os.File, has contents, to *os.File) error {
	size, err := copyLive(ctx, from, has, to)
	if err == nil {
		err = to.Truncate(size)
	}
	return fault.Wrap(fault.Unavailable, opRewrite, err)
}

// seal appends the checksum to a database, which makes it a snapshot, and rewinds the file.
func seal(to *os.File) error {
	sum := sha256.New()
	size, err := io.Copy(sum, io.NewSectionReader(to, 0, math.MaxInt64))
	if err == nil {
		_, err = to.WriteAt(sum.Sum(nil), size)
	}
	if err == nil {
		_, err = to.Seek(0, io.SeekStart)
	}
	return fault.Wrap(fault.Unavailable, opRewrite, err)
}

// copyLive writes the new database, and returns its size.
func copyLive(ctx context.Context, from *os.File, has contents, to *os.File) (size int64, err error) {
	old, err := open(from, true)
	if err != nil {
		return 0, err
	}
	defer func() { _ = old.Close() }() // opened for reading
	db, err := open(to, false)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	b := batch{db: db}
	err = old.View(func(tx *bbolt.Tx) error { // the entries of the batch are valid until it ends
		if err := db.Update(func(next *bbolt.Tx) error { return copyBuckets(tx, next) }); err != nil {
			return err
		}
		err := walk(ctx, tx, func(bucket string, k, v []byte) error {
			if bucket == alarmBucket || bucket == keyBucket && !has.isLive(k, v) {
				return nil
			}
			return b.put(bucket, k, v)
		})
		if err != nil {
			return err
		}
		revision := make([]byte, revisionSize)
		binary.BigEndian.PutUint64(revision, uint64(raised(has.Revision, time.Now())))
		revision[8] = '_'
		b.entries = append(b.entries, entry{keyBucket, revision, []byte{}}, entry{metaBucket, []byte(scheduledCompactKey), revision})
		return b.flush()
	})
	if err != nil {
		return 0, err
	}
	err = db.View(func(tx *bbolt.Tx) error {
		size = tx.Size()
		return nil
	})
	return size, err
}

// copyBuckets creates all buckets: etcd needs the empty ones, too.
func copyBuckets(from, to *bbolt.Tx) error {
	return from.ForEach(func(name []byte, _ *bbolt.Bucket) error {
		_, err := to.CreateBucket(name)
		return err
	})
}

// batch writes entries in transactions of a limited size, since bbolt has all pages of one in memory.
type batch struct {
	db      *bbolt.DB
	entries []entry
	size    int
}

type entry struct {
	bucket string
	k, v   []byte
}

func (b *batch) put(bucket string, k, v []byte) error {
	b.entries = append(b.entries, entry{bucket, k, v})
	if b.size += len(k) + len(v); b.size < window {
		return nil
	}
	return b.flush()
}

func (b *batch) flush() error {
	defer func() { b.entries, b.size = b.entries[:0], 0 }()
	return b.db.Update(func(tx *bbolt.Tx) error {
		release(tx)
		for _, e := range b.entries {
			bucket := tx.Bucket([]byte(e.bucket))
			bucket.FillPercent = 1 // the keys come in their order
			if err := bucket.Put(e.k, e.v); err != nil {
				return err
			}
		}
		return nil
	})
}
