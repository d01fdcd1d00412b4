package etcdsim

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"

	"go.etcd.io/bbolt"
	"google.golang.org/protobuf/encoding/protowire"
)

// snapshot is the content of a simulated database: the datastore that holds the keys, and its
// revision.
type snapshot struct {
	Datastore string `json:"datastore"`
	Index     uint64 `json:"index"`
	// keys are the datastore's content, if it has any.
	keys []byte
	// members, minor and term are those of the cluster.
	members []Member
	minor   int
	term    uint64
	// compacted is the revision up to which a restore has marked the data as compacted, or 0.
	compacted int64
}

// Buckets and keys of etcd's database. The objects of Kubernetes are the value of one key, which a real
// etcd can serve, too.
var (
	bucketKey     = []byte("key")
	bucketMeta    = []byte("meta")
	bucketMembers = []byte("members")
	keyScheduled  = []byte("scheduledCompactRev")
	keyContent    = "/devcloud/content"
	keyKeys       = "/devcloud/keys"
)

// revision is a key in the bucket of keys.
func revision(main uint64) []byte {
	out := append(binary.BigEndian.AppendUint64(nil, main), '_')

	return binary.BigEndian.AppendUint64(out, 0)
}

// stored is a mvccpb.KeyValue.
func stored(key string, main uint64, value []byte) []byte {
	out := protowire.AppendString(protowire.AppendTag(nil, 1, protowire.BytesType), key)
	for field, n := range map[protowire.Number]uint64{2: main, 3: main, 4: 1} {
		out = protowire.AppendVarint(protowire.AppendTag(out, field, protowire.VarintType), n)
	}

	return protowire.AppendBytes(protowire.AppendTag(out, 5, protowire.BytesType), value)
}

// fields reads the key and the value of a mvccpb.KeyValue.
func fields(body []byte) (key string, value []byte) {
	for len(body) > 0 {
		field, kind, n := protowire.ConsumeTag(body)
		size := protowire.ConsumeFieldValue(field, kind, body[max(n, 0):])

		if n < 0 || size < 0 {
			return "", nil
		}

		if kind == protowire.BytesType {
			text, _ := protowire.ConsumeBytes(body[n:])

			switch field {
			case 1:
				key = string(text)
			case 5:
				value = text
			}
		}

		body = body[n+size:]
	}

	return key, value
}

// write fills an empty database.
func (s snapshot) write(tx *bbolt.Tx) error {
	content, err := json.Marshal(s)
	if err != nil {
		return err
	}

	values := map[string]map[string][]byte{
		string(bucketKey): {
			string(revision(s.Index + 1)): stored(keyContent, s.Index+1, content),
		},
		string(bucketMeta): {
			"consistent_index": binary.BigEndian.AppendUint64(nil, s.Index), "term": binary.BigEndian.AppendUint64(nil, s.term),
			"storageVersion": fmt.Appendf(nil, "3.%d.0", s.minor),
		},
		string(bucketMembers): {}, "members_removed": {}, "lease": {}, "alarm": {}, "auth": {}, "authUsers": {}, "authRoles": {},
		"cluster": {"clusterVersion": fmt.Appendf(nil, "3.%d.0", s.minor)},
	}

	if len(s.keys) > 0 {
		values[string(bucketKey)][string(revision(s.Index+2))] = stored(keyKeys, s.Index+2, s.keys)
	}

	for _, m := range s.members {
		body, err := json.Marshal(map[string]any{"id": m.ID, "name": m.Name, "peerURLs": []string{m.PeerURL}, "isLearner": m.Learner})
		if err != nil {
			return err
		}

		values[string(bucketMembers)][fmt.Sprintf("%x", m.ID)] = body
	}

	for name, entries := range values {
		b, err := tx.CreateBucketIfNotExists([]byte(name))
		if err != nil {
			return err
		}

		for key, value := range entries {
			if err := b.Put([]byte(key), value); err != nil {
				return err
			}
		}
	}

	return nil
}

// read is the opposite of write.
func (s *snapshot) read(tx *bbolt.Tx) error {
	keys, meta := tx.Bucket(bucketKey), tx.Bucket(bucketMeta)
	if keys == nil || meta == nil {
		return errors.New("no bucket of keys")
	}

	if at := meta.Get(keyScheduled); len(at) >= 8 {
		s.compacted = int64(binary.BigEndian.Uint64(at))
	}

	found := false

	err := keys.ForEach(func(_, body []byte) error {
		switch key, value := fields(body); key {
		case keyContent:
			found = true

			return json.Unmarshal(value, s)
		case keyKeys:
			// What a transaction returns is valid only inside it.
			s.keys = bytes.Clone(value)
		}

		return nil
	})
	if err == nil && !found {
		err = errors.New("it is not of a simulated cluster")
	}

	return err
}

// fill adds objects of 3 KiB and some of 250 KiB until the database has a size. A quarter of each is random. All are of revision 1.
func fill(db *bbolt.DB, size int64) (err error) {
	random := rand.NewChaCha8([32]byte{})

	for full := size == 0; !full && err == nil; {
		err = db.Update(func(tx *bbolt.Tx) error {
			keys, err := tx.CreateBucketIfNotExists(bucketKey)
			if full = tx.Size() >= size; err != nil {
				return err
			}

			keys.FillPercent = 0.9 // as etcd

			for n := 0; n < 400 && !full; n++ {
				value := make([]byte, 3<<10)
				if n == 0 {
					value = make([]byte, 250<<10)
				}

				_, _ = random.Read(value[:len(value)/4]) // never fails
				sub, _ := keys.NextSequence()            // nor in a writable transaction

				if err := keys.Put(binary.BigEndian.AppendUint64(revision(1)[:9], sub), stored(fmt.Sprint("/devcloud/filler/", sub), 1, value)); err != nil {
					return err
				}
			}

			return nil
		})
	}

	return err
}

// empty removes from a database what write has put into it, and another snapshot may lack.
func empty(tx *bbolt.Tx) error {
	keys := tx.Bucket(bucketKey)
	if tx.Bucket(bucketMembers) == nil {
		return nil
	}

	for key, _ := keys.Cursor().Seek(revision(2)); key != nil; key, _ = keys.Cursor().Seek(revision(2)) {
		if err := keys.Delete(key); err != nil {
			return err
		}
	}

	return tx.DeleteBucket(bucketMembers)
}

// filled is a large database. It is kept for the next snapshot, as etcd has its own on the disk, in a file without a name.
type filled struct {
	sync.Mutex
	file *os.File
	size int64
}

// encode writes a database of at least a size in etcd's snapshot format, a bbolt
// file followed by its SHA-256, so that etcd's own tools can check it.
func (s snapshot) encode(w io.Writer, large *filled, least int64) error {
	return withFile(nil, func(path string) (err error) {
		if least > 0 {
			large.Lock()
			defer large.Unlock()

			if large.size != least {
				if large.file, err = os.Create(path); err != nil {
					return err
				}
			}

			large.size, path = least, fmt.Sprint("/proc/self/fd/", large.file.Fd())
		}

		db, err := bbolt.Open(path, 0o600, &bbolt.Options{NoSync: true})
		if err != nil {
			return err
		}

		err = errors.Join(fill(db, least), db.Update(empty), db.Update(s.write))

		// As etcd does it: exactly the pages in use, where the file has spare
		// ones that tools cut off.
		if err == nil {
			err = db.View(func(tx *bbolt.Tx) error {
				sum := sha256.New()
				if _, err := tx.WriteTo(io.MultiWriter(w, sum)); err != nil {
					return err
				}

				_, err := w.Write(sum.Sum(nil))

				return err
			})
		}

		return errors.Join(err, db.Close())
	})
}

// decodeSnapshot checks and reads what encode wrote.
func decodeSnapshot(data []byte, skipHash bool) (s snapshot, err error) {
	// A database is made of whole 512-byte blocks; the hash is the rest.
	body := data[:len(data)-len(data)%512]
	sum := sha256.Sum256(body)

	if !skipHash && string(sum[:]) != string(data[len(body):]) {
		return s, ErrBadSnapshot
	}

	err = withFile(body, func(path string) error {
		db, err := bbolt.Open(path, 0o600, &bbolt.Options{ReadOnly: true})
		if err != nil {
			return err
		}

		err = db.View(s.read)

		return errors.Join(err, db.Close())
	})
	if err != nil {
		return s, fmt.Errorf("%w: %w", ErrBadSnapshot, err)
	}

	return s, nil
}

// withFile calls f with a temporary file, because bbolt works on files only.
func withFile(content []byte, use func(path string) error) error {
	dir, err := os.MkdirTemp("", "devcloud-etcd-")
	if err != nil {
		return err
	}

	path := filepath.Join(dir, "db")
	if content != nil {
		err = os.WriteFile(path, content, 0o600)
	}

	if err == nil {
		err = use(path)
	}

	return errors.Join(err, os.RemoveAll(dir))
}
