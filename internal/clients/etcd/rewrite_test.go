package etcd

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.etcd.io/bbolt"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// with returns a snapshot with further entries.
func with(t *testing.T, snapshot []byte, entries ...entry) []byte {
	t.Helper()
	path := filepath.Join(t.TempDir(), "db")
	if err := os.WriteFile(path, snapshot[:len(snapshot)-sha256.Size], 0o600); err != nil {
		t.Fatal(err)
	}
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{NoSync: true})
	if err != nil {
		t.Fatal(err)
	}
	var body bytes.Buffer
	err = errors.Join((&batch{db: db, entries: entries}).flush(), db.View(func(tx *bbolt.Tx) error {
		_, err := tx.WriteTo(&body)
		return err
	}), db.Close())
	if err != nil {
		t.Fatal(err)
	}
	return sealed(body.Bytes())
}

// restored describes what a restore from a snapshot gets.
func restored(t *testing.T, snapshot []byte) cluster.EtcdSnapshot {
	t.Helper()
	files := Files{Dir: t.TempDir()}
	err := files.Raise(t.Context(), writing(snapshot), func(r io.Reader) (err error) {
		snapshot, err = io.ReadAll(r)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	out, err := files.Check(t.Context(), writing(snapshot))
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// A check tells alarms, the version and the revision of a compaction. A restore gets neither the alarms nor what has filled the database.
func TestRaiseLeavesOutAlarmsAndHistory(t *testing.T) {
	var history []change
	for n := range int64(4000) { // more than a window
		history = append(history, change{revision: 2 + n, key: string(rune('a' + n%2))})
	}
	compacted, _ := change{revision: 5000}.encode()
	full := with(t, snapshotOf(t, append([]string{alarmBucket}, all...), history...),
		entry{alarmBucket, []byte{8, 1, 16, 1}, nil}, entry{alarmBucket, []byte{8, 2, 16, 1}, nil}, entry{alarmBucket, []byte{8, 2, 16, 2}, nil},
		entry{metaBucket, []byte(storageVersionKey), []byte("3.7.0")}, entry{metaBucket, []byte(finishedCompactKey), compacted})
	got, err := Files{Dir: t.TempDir()}.Check(t.Context(), writing(full))
	want := cluster.EtcdSnapshot{
		Revision: 5000, Keys: 2, Size: int64(len(full) - sha256.Size), Members: []string{"demo-cp-a", "demo-cp-b"},
		Alarms: []string{cluster.AlarmCorrupt, cluster.AlarmNoSpace}, Storage: "3.7.0",
	}
	if diff := cmp.Diff(want, got); diff != "" || err != nil {
		t.Errorf("%v (-want +got):\n%s", err, diff)
	}
	if got = restored(t, full); got.Alarms != nil || got.Keys != 2 || got.Storage != want.Storage || got.Size > want.Size/10 {
		t.Errorf("restored %+v from %+v", got, want)
	}
}

// A later restore begins above what an earlier one can have reached, whichever snapshot it has.
func TestLaterRestoreHasLaterRevisions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const writes = 100_000 // in a second
		first := snapshotOf(t, all, changes...)
		reached := restored(t, first).Revision + writes
		second := snapshotOf(t, all, change{revision: reached, key: "a"})
		for n, snapshot := range [][]byte{first, second, second, first} {
			time.Sleep(time.Second)
			begins := restored(t, snapshot).Revision
			if begins <= reached {
				t.Errorf("restore %d begins at %d, and clients know %d", n+2, begins, reached)
			}
			reached = begins + writes
		}
	})
}

// Only one small snapshot at a time is in memory.
func TestLargeSnapshotsAreOnTheDisk(t *testing.T) {
	files, small := Files{Dir: t.TempDir()}, snapshotOf(t, all, changes...)
	wantDisk := func(what string, write func(io.Writer) error) {
		err := files.with(t.Context(), write, func(dir string, _ *os.File, _ contents) error {
			if dir != files.Dir {
				t.Errorf("%s is in %s", what, dir)
			}
			return nil
		})
		if err != nil {
			t.Error(err)
		}
	}
	wantDisk("a large one", writing(sealed(append(bytes.Clone(small[:len(small)-sha256.Size]), make([]byte, memoryLimit)...))))
	if err := files.Raise(t.Context(), writing(small), func(io.Reader) error {
		wantDisk("a second one", writing(small))
		return nil
	}); err != nil {
		t.Error(err)
	}
}

// An etcd that is older than the data is not tried.
func TestStartWithOlderPrograms(t *testing.T) {
	files := Files{Dir: t.TempDir(), Programs: t.TempDir()}
	for _, name := range []string{"etcd", "etcdutl"} {
		if err := os.WriteFile(filepath.Join(files.Programs, name), []byte("#!/bin/sh\necho 'etcd Version: 3.6.14'\n"), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	for storage, want := range map[string]fault.Kind{"3.10.0": fault.NotFound, "3.7.0": fault.NotFound, "3.6.0": fault.Invalid, "": fault.Invalid} {
		err := files.with(t.Context(), writing(snapshotOf(t, all, changes...)), func(_ string, file *os.File, has contents) error {
			has.Storage = storage
			return files.start(t.Context(), files.Dir, file, has) // Invalid: this etcd was tried, and has ended
		})
		if !fault.Is(err, want) {
			t.Errorf("data of %q: %v, want %s", storage, err, want)
		}
	}
}
