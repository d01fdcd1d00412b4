package starter

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/internal/service/ops/backupfind"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/testsuite/fixture/opstest"
)

// Until a new store has a backup, a restore uses the newest one in a former store, and not the older snapshot of an upgrade. If the
// former store does not answer, people decide.
func TestRestoreFromFormerStores(t *testing.T) {
	recorded(t, specNamed(t, "demo"))
	key := os.Getenv("ICHOR_STORE") + ".key"
	own, err := store.Open(t.Context(), store.Options{URL: os.Getenv("ICHOR_STORE")})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = own.Close() }() // nothing is buffered
	dir := t.TempDir()
	made := func(name string) *store.Store {
		t.Helper()
		st, err := store.Create(t.Context(), store.Options{URL: "file://" + filepath.Join(dir, name), Key: key})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = st.Close() }) // nothing is buffered
		return st
	}
	former, present := made("former"), made("present")
	rec, revision, err := own.Record(t.Context(), "demo")
	if err != nil {
		t.Fatal(err)
	}
	rec.Spec.Backup, rec.Former.Backups = &cluster.Backup{Where: "file://" + dir + "/present"}, []string{"", "file://" + dir + "/former"}
	if _, err := own.PutRecord(t.Context(), rec, revision); err != nil {
		t.Fatal(err)
	}
	write := func(w io.Writer) error {
		_, err := io.WriteString(w, "objects")
		return err
	}
	upgrade := store.InstancePrefix(rec.Ref) + "etcd/upgrade-1"
	if _, err := own.Streams().Ensure(t.Context(), upgrade, write); err != nil {
		t.Fatal(err)
	}
	listed, _ := ichor(t, report.ExitOK, "backups", "demo")
	opstest.WantText(t, listed, "has no backups", upgrade, "ichor restore demo --snapshot latest")
	backup := func(st *store.Store, name string) string { // later than the snapshot of the upgrade
		t.Helper()
		b, err := st.Backups().Ensure(t.Context(), rec.Ref, name, write)
		if err == nil {
			err = st.Backups().PutProof(t.Context(), b.Key, cluster.BackupProof{})
		}
		if err != nil {
			t.Fatal(err)
		}
		return b.Key
	}
	oldest, newest := backup(own, "scheduled-21000101T000000.000Z"), backup(former, "scheduled-21000102T000000.000Z")
	chooses := func(key, want string) {
		t.Helper()
		if found, err := describeRestore(t, key); err != nil || found.Key != want {
			t.Errorf("%s means %q, %v; want %s", key, found.Key, err, want)
		}
	}
	chooses(backupfind.NewestSnapshot, newest)
	chooses(newest, newest)
	chooses(oldest, oldest)
	absent := store.BackupKey(rec.Ref, "scheduled-21000105T000000.000Z")
	if _, err := describeRestore(t, absent); !fault.Is(err, fault.NotFound) {
		t.Errorf("a backup that no store has: %v", err)
	}
	alone := backup(present, "scheduled-21000103T000000.000Z-leaderless") // may have old data
	chooses(backupfind.NewestSnapshot, newest)

	if err := os.Rename(filepath.Join(dir, "former"), filepath.Join(dir, "gone")); err != nil {
		t.Fatal(err)
	}
	chooses(backupfind.NewestSnapshot, alone)
	if err := present.Backups().Delete(t.Context(), alone); err != nil {
		t.Fatal(err)
	}
	_, err = describeRestore(t, backupfind.NewestSnapshot)
	if !fault.Is(err, fault.Unavailable) {
		t.Fatalf("the newest backup cannot be read: %v", err)
	}
	for _, words := range []string{dir + "/former", "ichor restore demo --snapshot KEY", "ichor backups demo", upgrade} {
		if !strings.Contains(err.Error(), words) {
			t.Errorf("%q lacks %q", err, words)
		}
	}
	chooses(oldest, oldest)
	if _, err := describeRestore(t, newest); !fault.Is(err, fault.Unavailable) {
		t.Errorf("a backup that may be in the store that is gone: %v", err)
	}
	chooses(backupfind.NewestSnapshot, backup(present, "scheduled-21000104T000000.000Z"))
}
