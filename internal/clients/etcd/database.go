package etcd

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"runtime/debug"
	"slices"
	"syscall"

	"go.etcd.io/bbolt"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// Buckets of etcd's database and keys in them.
//
// Source: server/storage/schema of etcd 3.6 and 3.7.
const (
	keyBucket           = "key"
	metaBucket          = "meta"
	membersBucket       = "members"
	alarmBucket         = "alarm"
	scheduledCompactKey = "scheduledCompactRev"
	finishedCompactKey  = "finishedCompactRev"
	storageVersionKey   = "storageVersion"
)

const (
	// revisionSize is the length of a key in the bucket of keys: two numbers with "_" between them. A "t"
	// follows when the key was deleted.
	revisionSize = 8 + 1 + 8
	keyField     = 1 // of mvccpb.KeyValue
	alarmField   = 2 // of etcdserverpb.AlarmMember
	// window is how many bytes of a database are read or written before its pages leave the memory of this process.
	window = 4 << 20
)

// alarmNames are those of etcdserverpb.AlarmType.
var alarmNames = map[uint64]string{1: cluster.AlarmNoSpace, 2: cluster.AlarmCorrupt}

// open opens the database in a file that stays open when the database is closed.
func open(file *os.File, readOnly bool) (*bbolt.DB, error) {
	return bbolt.Open(file.Name(), 0o600, &bbolt.Options{
		ReadOnly: readOnly, NoSync: true, NoGrowSync: true, NoFreelistSync: true, FreelistType: bbolt.FreelistMapType,
		PageSize: 4096, // of a new one: that of nodes, whatever this machine has
		OpenFile: func(string, int, os.FileMode) (*os.File, error) {
			syscall.ForkLock.RLock() // children must not get the descriptor
			defer syscall.ForkLock.RUnlock()
			fd, err := syscall.Dup(int(file.Fd()))
			if err != nil {
				return nil, err
			}
			syscall.CloseOnExec(fd)
			return os.NewFile(uintptr(fd), file.Name()), nil
		},
	})
}

// release gives back the memory of the pages that were touched. bbolt maps the whole file, and reads them again if it needs them.
func release(tx *bbolt.Tx) { advise(tx, syscall.MADV_DONTNEED) }

// advise calls madvise for the pages of a database.
func advise(tx *bbolt.Tx, advice uintptr) {
	_, _, _ = syscall.Syscall(syscall.SYS_MADVISE, tx.DB().Info().Data, uintptr(tx.Size()), advice) // only advice
}

// walk calls visit for each entry of each bucket, in their order.
func walk(ctx context.Context, tx *bbolt.Tx, visit func(bucket string, k, v []byte) error) error {
	// bbolt turns off the kernel's readahead. A file that is too large for the page cache would be read 4 KiB at a time.
	advise(tx, syscall.MADV_NORMAL)
	read := 0
	return tx.ForEach(func(name []byte, b *bbolt.Bucket) error {
		bucket := string(name)
		return b.ForEach(func(k, v []byte) error {
			if read += len(k) + len(v); read > window {
				read = 0
				release(tx)
				if err := ctx.Err(); err != nil {
					return err
				}
			}
			return visit(bucket, k, v)
		})
	})
}

// contents are what a database has.
type contents struct {
	cluster.EtcdSnapshot
	// live has the revision of the last change of each key that is not deleted, by a digest of the key: the keys of a large
	// cluster would take several times the memory.
	live map[[16]byte][revisionSize]byte
}

// describe reads all pages of a database. Errors: Invalid, naming the damage.
//
// It does not call bbolt's own check, which panics on some damaged files in a goroutine of its own and so
// would end the worker.
func describe(ctx context.Context, file *os.File) (out contents, err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true)) // a page may lead outside the file
	defer func() {
		if r := recover(); r != nil {
			out, err = contents{}, fault.New(fault.Invalid, opRead, "its database is damaged: %v", r)
		}
	}()
	db, err := open(file, true)
	if err != nil {
		return out, fault.New(fault.Invalid, opRead, "it has no database: %v", err)
	}
	defer func() { _ = db.Close() }() // opened for reading
	out.live = map[[16]byte][revisionSize]byte{}
	err = db.View(func(tx *bbolt.Tx) error {
		out.Size = tx.Size()
		for _, name := range []string{keyBucket, metaBucket} {
			if tx.Bucket([]byte(name)) == nil {
				return fmt.Errorf("it has no bucket %q", name)
			}
		}
		return walk(ctx, tx, out.add)
	})
	if ctx.Err() != nil {
		return contents{}, ctx.Err()
	}
	if err != nil {
		return contents{}, fault.New(fault.Invalid, opRead, "its database is damaged: %v", err)
	}
	out.Keys = len(out.live)
	slices.Sort(out.Members)
	slices.Sort(out.Alarms)
	out.Alarms = slices.Compact(out.Alarms)
	return out, nil
}

// add takes note of an entry. The bucket of keys comes before that of compactions.
func (c *contents) add(bucket string, k, v []byte) error {
	switch bucket {
	case keyBucket:
		return c.addChange(k, v)
	case membersBucket:
		return c.addMember(v)
	case alarmBucket:
		value, err := field(k, alarmField, protowire.VarintType)
		if kind, _ := protowire.ConsumeVarint(value); alarmNames[kind] != "" {
			c.Alarms = append(c.Alarms, alarmNames[kind])
		}
		return err
	case metaBucket:
		switch string(k) {
		case storageVersionKey:
			c.Storage = string(v)
		case scheduledCompactKey, finishedCompactKey: // the last changes may have been deletions, of which nothing is left
			main, err := revisionOf(v)
			c.Revision = max(c.Revision, main)
			return err
		}
	}
	return nil
}

// addChange counts a change of a key. The changes must be in the order of their revisions.
func (c *contents) addChange(revision, value []byte) error {
	main, err := revisionOf(revision)
	if err != nil {
		return err
	}
	if main < c.Revision {
		return fmt.Errorf("revision %d follows %d", main, c.Revision)
	}
	c.Revision = main
	key, err := keyOf(value)
	switch {
	case err != nil:
		return fmt.Errorf("revision %d: %w", main, err)
	case len(value) == 0: // that of an earlier restore
	case len(revision) > revisionSize:
		delete(c.live, key)
	default:
		c.live[key] = [revisionSize]byte(revision)
	}
	return nil
}

// isLive reports whether an entry in the bucket of keys is the value that its key has now.
func (c *contents) isLive(revision, value []byte) bool {
	key, err := keyOf(value)
	last, ok := c.live[key]
	return err == nil && ok && string(last[:]) == string(revision)
}

// addMember adds the name of a member of etcd. One that has not started has none.
func (c *contents) addMember(value []byte) error {
	var m struct {
		Name string `json:"name"`
	}
	if err := json.Unmarshal(value, &m); err != nil {
		return fmt.Errorf("a member cannot be read: %w", err)
	}
	if m.Name != "" {
		c.Members = append(c.Members, m.Name)
	}
	return nil
}

// keyOf returns the digest of the key in a mvccpb.KeyValue.
func keyOf(value []byte) ([16]byte, error) {
	key, err := field(value, keyField, protowire.BytesType)
	sum := sha256.Sum256(key)
	return [16]byte(sum[:]), err
}

// field reads a whole message of protobuf, and returns one of its fields as it is encoded; nil if it lacks it.
func field(message []byte, number protowire.Number, kind protowire.Type) (out []byte, err error) {
	for len(message) > 0 {
		n, k, tag := protowire.ConsumeTag(message)
		size := protowire.ConsumeFieldValue(n, k, message[max(tag, 0):])
		if tag < 0 || size < 0 {
			return nil, errors.New("a value cannot be read")
		}
		if n == number && k == kind {
			out = message[tag : tag+size]
		}
		message = message[tag+size:]
	}
	return out, nil
}

// revisionOf reads the main revision of a key in the bucket of keys.
func revisionOf(key []byte) (int64, error) {
	if len(key) < revisionSize || len(key) > revisionSize+1 || key[8] != '_' || key[0] > 0x7f {
		return 0, fmt.Errorf("%x is no revision", key)
	}
	return int64(binary.BigEndian.Uint64(key)), nil
}
