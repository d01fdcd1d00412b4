package etcd

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"os"

	"go.etcd.io/bbolt"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

const opCompose = "write keys as a snapshot of etcd"

// Further fields of mvccpb.KeyValue.
const (
	createdField  = 2
	modifiedField = 3
	versionField  = 4
	valueField    = 5
	leaseField    = 6
)

// Compose writes keys from another datastore as a snapshot of an etcd without members, so that one format is stored, verified and tested. The
// keys pass through a file without a name. Errors: those of keys and of to; Unavailable when the folder lacks room.
func (f Files) Compose(ctx context.Context, keys cluster.StoredKeys, to io.Writer) error {
	noRoom := func(err error) error {
		if err == nil {
			return nil
		}
		return fault.New(fault.Unavailable, opCompose, "the folder %s cannot take them (%v); name another with --scratch", f.disk(), err)
	}
	file, err := unnamed(f.disk())
	if err != nil {
		return noRoom(err)
	}
	defer func() { _ = file.Close() }() // its content is not needed
	var unread error
	size, err := putKeys(file, func(put func(cluster.StoredKey) error) (err error) {
		unread = keys(func(k cluster.StoredKey) error {
			err = put(k)
			return cmp.Or(err, ctx.Err())
		})
		return err
	})
	if err == nil {
		err = file.Truncate(size)
	}
	if err := cmp.Or(noRoom(err), unread); err != nil {
		return err
	}
	if err := seal(file); err != nil {
		return err
	}
	_, err = io.Copy(to, file)
	return err
}

// putKeys writes a new database, and returns its size.
func putKeys(file *os.File, keys cluster.StoredKeys) (size int64, err error) {
	db, err := open(file, false)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	if err := db.Update(createBuckets); err != nil {
		return 0, err
	}
	b := batch{db: db}
	err = keys(func(k cluster.StoredKey) error {
		revision := binary.BigEndian.AppendUint64(make([]byte, 0, revisionSize), uint64(k.Modified))
		return b.put(keyBucket, append(revision, "_\x00\x00\x00\x00\x00\x00\x00\x00"...), encodeKey(k))
	})
	if err := cmp.Or(err, b.flush()); err != nil {
		return 0, err
	}
	err = db.View(func(tx *bbolt.Tx) error {
		size = tx.Size()
		return nil
	})
	return size, err
}

// createBuckets creates those that a restore by etcdutl reads.
func createBuckets(tx *bbolt.Tx) error {
	for _, name := range []string{keyBucket, metaBucket, membersBucket, alarmBucket, "members_removed", "cluster", "lease", "auth", "authUsers", "authRoles"} {
		if _, err := tx.CreateBucket([]byte(name)); err != nil {
			return err
		}
	}
	return nil
}

func encodeKey(k cluster.StoredKey) []byte {
	out := make([]byte, 0, len(k.Key)+len(k.Value)+64)
	out = protowire.AppendString(protowire.AppendTag(out, keyField, protowire.BytesType), k.Key)
	for _, n := range []struct {
		field protowire.Number
		value int64
	}{{createdField, k.Created}, {modifiedField, k.Modified}, {versionField, 1}, {leaseField, k.Lease}} {
		out = protowire.AppendVarint(protowire.AppendTag(out, n.field, protowire.VarintType), uint64(n.value))
	}
	return protowire.AppendBytes(protowire.AppendTag(out, valueField, protowire.BytesType), k.Value)
}

// Keys reads a whole snapshot, which write writes, and then gives use its keys. Errors as of Check, and those of use.
func (f Files) Keys(ctx context.Context, write func(io.Writer) error, use func(cluster.StoredKeys) error) error {
	return f.with(ctx, write, func(_ string, file *os.File, has contents) error {
		db, err := open(file, true)
		if err != nil {
			return fault.Wrap(fault.Unavailable, opRead, err)
		}
		defer func() { _ = db.Close() }() // opened for reading
		return use(func(visit func(cluster.StoredKey) error) error {
			return db.View(func(tx *bbolt.Tx) error {
				return walk(ctx, tx, func(bucket string, k, v []byte) error {
					if bucket != keyBucket || !has.isLive(k, v) {
						return nil
					}
					return visit(decodeKey(v))
				})
			})
		})
	})
}

// decodeKey reads a mvccpb.KeyValue that describe has accepted.
func decodeKey(message []byte) cluster.StoredKey {
	number := func(n protowire.Number) int64 {
		raw, _ := field(message, n, protowire.VarintType)
		value, _ := protowire.ConsumeVarint(raw)
		return int64(value)
	}
	text := func(n protowire.Number) []byte {
		raw, _ := field(message, n, protowire.BytesType)
		value, _ := protowire.ConsumeBytes(raw)
		return value
	}
	return cluster.StoredKey{
		Key: string(text(keyField)), Value: text(valueField), Created: number(createdField), Modified: number(modifiedField),
		Lease: number(leaseField),
	}
}
