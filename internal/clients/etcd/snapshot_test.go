package etcd

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"io"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.etcd.io/bbolt"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// change is one revision of a key in a test's database.
type change struct {
	revision int64
	key      string
	deleted  bool
}

func (c change) encode() (key, value []byte) {
	key = binary.BigEndian.AppendUint64(nil, uint64(c.revision))
	key = binary.BigEndian.AppendUint64(append(key, '_'), 0)
	if c.deleted {
		key = append(key, 't')
	}
	value = protowire.AppendBytes(protowire.AppendTag(nil, keyField, protowire.BytesType), []byte(c.key))
	value = protowire.AppendVarint(protowire.AppendTag(value, 2, protowire.VarintType), uint64(c.revision))
	return key, protowire.AppendBytes(protowire.AppendTag(value, 5, protowire.BytesType), bytes.Repeat([]byte("value"), 300))
}

// snapshotOf is a snapshot as etcd makes it.
func snapshotOf(t *testing.T, buckets []string, changes ...change) []byte {
	t.Helper()
	path := filepath.Join(t.TempDir(), "db")
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{NoFreelistSync: true})
	if err != nil {
		t.Fatal(err)
	}
	err = db.Update(func(tx *bbolt.Tx) error {
		for _, name := range buckets {
			if _, err := tx.CreateBucket([]byte(name)); err != nil {
				return err
			}
		}
		for _, c := range changes {
			if err := tx.Bucket([]byte(keyBucket)).Put(c.encode()); err != nil {
				return err
			}
		}
		if b := tx.Bucket([]byte(membersBucket)); b != nil {
			return errors.Join(b.Put([]byte("1"), []byte(`{"id":1,"name":"demo-cp-b"}`)), b.Put([]byte("2"), []byte(`{"id":2,"name":"demo-cp-a"}`)),
				b.Put([]byte("3"), []byte(`{"id":3}`)))
		}
		return nil
	})
	var body bytes.Buffer // the pages in use, as etcd sends them
	if err == nil {
		err = db.View(func(tx *bbolt.Tx) error {
			_, err := tx.WriteTo(&body)
			return err
		})
	}
	if err := errors.Join(err, db.Close()); err != nil {
		t.Fatal(err)
	}
	return sealed(body.Bytes())
}

func sealed(body []byte) []byte {
	sum := sha256.Sum256(body)
	return append(body, sum[:]...)
}

func writing(b []byte) func(io.Writer) error {
	return func(w io.Writer) error {
		_, err := w.Write(b)
		return err
	}
}

var (
	all     = []string{"key", "meta", "members"}
	changes = []change{{2, "a", false}, {3, "b", false}, {4, "a", true}, {7, "c", false}, {8, "b", false}}
)

// A database that does not fit into memory goes to the other folder.
func TestFullFolder(t *testing.T) {
	good, tries := snapshotOf(t, all, changes...), 0
	got, err := Files{Dir: t.TempDir()}.Check(t.Context(), func(w io.Writer) error {
		if tries++; tries == 1 {
			return errors.Join(writing(good[:100])(w), &os.PathError{Op: "write", Err: syscall.ENOSPC})
		}
		return writing(good)(w)
	})
	if err != nil || got.Keys != 2 || tries != 2 {
		t.Errorf("%+v after %d tries, %v", got, tries, err)
	}
}

func TestCheck(t *testing.T) {
	good := snapshotOf(t, all, changes...)
	files := Files{Dir: t.TempDir()}
	got, err := files.Check(t.Context(), writing(good))
	if err != nil {
		t.Fatal(err)
	}
	want := cluster.EtcdSnapshot{Revision: 8, Keys: 2, Size: int64(len(good) - sha256.Size), Members: []string{"demo-cp-a", "demo-cp-b"}}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	flipped := bytes.Clone(good)
	flipped[len(flipped)/2] ^= 1
	broken := func(change func(body []byte)) []byte {
		body := bytes.Clone(good[:len(good)-sha256.Size])
		change(body)
		return sealed(body)
	}
	for name, snapshot := range map[string][]byte{
		"nothing":           nil,
		"a flipped bit":     flipped,
		"cut short":         good[:len(good)/2],
		"without checksum":  good[:len(good)-sha256.Size],
		"no database":       sealed(bytes.Repeat([]byte("x"), 4096)),
		"another program's": snapshotOf(t, []string{"meta"}),
		"a damaged value":   snapshotOf(t, all, change{2, "a", false}, change{revision: 1 << 62, key: "b"}, change{revision: -5, key: "c"}),
		"pages that lead outside": broken(func(body []byte) {
			for i := 2 * os.Getpagesize(); i < len(body); i++ {
				body[i] = 0xff
			}
		}),
	} {
		t.Run(name, func(t *testing.T) {
			if got, err := files.Check(t.Context(), writing(snapshot)); !fault.Is(err, fault.Invalid) {
				t.Errorf("%+v, %v", got, err)
			}
		})
	}
	lost := fault.New(fault.Unauthorized, "read", "the key is the wrong one")
	if _, err := files.Check(t.Context(), func(io.Writer) error { return lost }); !errors.Is(err, lost) {
		t.Errorf("the error of the store became %v", err)
	}
	if left, err := os.ReadDir(files.Dir); err != nil || len(left) > 0 {
		t.Errorf("left behind: %v %v", left, err)
	}
	full := func(io.Writer) error { return syscall.ENOSPC }
	if _, err := (Files{Dir: filepath.Join(files.Dir, "none")}).Check(t.Context(), full); !fault.Is(err, fault.Unavailable) {
		t.Errorf("without room: %v", err)
	}
}

// A raised snapshot has all keys, and is as etcd makes it. It can be raised again, also while the clock stands still.
func TestRaise(t *testing.T) { synctest.Test(t, testRaise) }

func testRaise(t *testing.T) {
	files, snapshot := Files{Dir: t.TempDir()}, snapshotOf(t, all, changes...)
	for n := range 2 {
		err := files.Raise(t.Context(), writing(snapshot), func(r io.Reader) (err error) {
			snapshot, err = io.ReadAll(r)
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
		got, err := files.Check(t.Context(), writing(snapshot))
		if want := time.Now().UnixMicro() + int64(n*raisedBy); err != nil || got.Revision != want || got.Keys != 2 {
			t.Fatalf("%+v, %v; want revision %d", got, err, want)
		}
		path := filepath.Join(t.TempDir(), "db")
		if err := os.WriteFile(path, snapshot[:len(snapshot)-sha256.Size], 0o600); err != nil {
			t.Fatal(err)
		}
		db, err := bbolt.Open(path, 0o600, nil)
		if err != nil {
			t.Fatal(err)
		}
		err = db.View(func(tx *bbolt.Tx) error {
			for err := range tx.Check() {
				t.Error(err)
			}
			last, _ := tx.Bucket([]byte(keyBucket)).Cursor().Last()
			if compacted := tx.Bucket([]byte(metaBucket)).Get([]byte(scheduledCompactKey)); !bytes.Equal(compacted, last) {
				t.Errorf("compacted up to %x, the last revision is %x", compacted, last)
			}
			return nil
		})
		if err := errors.Join(err, db.Close()); err != nil {
			t.Fatal(err)
		}
	}
	refused := errors.New("refused")
	if err := files.Raise(t.Context(), writing(snapshot), func(io.Reader) error { return refused }); !errors.Is(err, refused) {
		t.Errorf("the error of the node became %v", err)
	}
}

func always(cluster.EtcdSnapshot) (bool, error) { return true, nil }

// A test that waits for another one has given up its database, and reads it again.
func TestStartWaitsWithoutItsDatabase(t *testing.T) {
	snapshot := snapshotOf(t, all, changes...)
	synctest.Test(t, func(t *testing.T) {
		defer func(was chan struct{}) { starting = was }(starting)
		starting = make(chan struct{}, 1) // of this bubble
		starting <- struct{}{}
		reads, ended := 0, make(chan error)
		go func() {
			ended <- Files{Dir: t.TempDir(), Programs: t.TempDir()}.Start(t.Context(), func(w io.Writer) error {
				reads++
				return writing(snapshot)(w)
			}, always)
		}()
		if synctest.Wait(); inMemory.TryLock() {
			inMemory.Unlock()
		} else {
			t.Error("it waits with its database")
		}
		<-starting
		if err := <-ended; !errors.Is(err, ErrNoProgram) || reads != 2 || len(starting) > 0 {
			t.Errorf("after %d reads, with %d tests running: %v", reads, len(starting), err)
		}
	})
}

// Without the programs of etcd nothing is started, which is no damage.
func TestStartWithoutPrograms(t *testing.T) {
	err := Files{Dir: t.TempDir(), Programs: t.TempDir()}.Start(t.Context(), writing(snapshotOf(t, all, changes...)), always)
	if !fault.Is(err, fault.NotFound) || !errors.Is(err, ErrNoProgram) {
		t.Error(err)
	}
}
