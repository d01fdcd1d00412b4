package starter

import (
	"fmt"
	"io"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/internal/service/ops"
	"github.com/ichor-project/ichor/internal/service/ops/backupfind"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/testsuite/fixture/opstest"
)

// storedBackup stores a backup of a cluster that was checked.
func storedBackup(t *testing.T, st *store.Store, ref cluster.Ref, day int, damage string) (key string) {
	t.Helper()
	b, err := st.Backups().Ensure(t.Context(), ref, fmt.Sprintf("asked-202601%02dT000000.000Z", day), func(w io.Writer) error {
		_, err := io.WriteString(w, "objects")
		return err
	})
	if err == nil {
		err = st.Backups().PutProof(t.Context(), b.Key, cluster.BackupProof{Damage: damage})
	}
	if err != nil {
		t.Fatal(err)
	}
	return b.Key
}

// A recovery uses the newest backup that is not damaged. One that has begun continues with its own, unless another one is named.
func TestRecoverChoosesABackup(t *testing.T) {
	recorded(t, specNamed(t, "demo"))
	st, err := store.Open(t.Context(), store.Options{URL: os.Getenv("ICHOR_STORE")})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = st.Close() }() // nothing is buffered
	ref := cluster.Ref{Name: "demo", UID: "0123456789ab"}
	older, newer, damaged := storedBackup(t, st, ref, 1, ""), storedBackup(t, st, ref, 2, ""), storedBackup(t, st, ref, 3, "a page is missing")
	chooses := func(key, want string) {
		t.Helper()
		found, err := describeRecovery(t, "demo", key, "")
		if err != nil || found.Key != want || strings.Contains(found.Text, "a page is missing") != (want == damaged) {
			t.Errorf("%s means %s, %v; want %s: %s", key, found.Key, err, want, found.Text)
		}
	}
	chooses(backupfind.NewestSnapshot, newer)
	chooses(older, older)
	chooses(damaged, damaged)

	rec, revision, err := st.Record(t.Context(), "demo")
	if err != nil {
		t.Fatal(err)
	}
	begun := func(key, machine string) {
		t.Helper()
		rec.Phase, rec.BootstrapMachine, rec.Recovery = cluster.PhaseCreating, machine, &cluster.Recovery{ID: "run", Key: key}
		if revision, err = st.PutRecord(t.Context(), rec, revision); err != nil {
			t.Fatal(err)
		}
	}
	begun(older, "")
	chooses(backupfind.NewestSnapshot, older)
	chooses(newer, newer)
	// One that turns out to be damaged is replaced until etcd is restored.
	begun(damaged, "")
	chooses(backupfind.NewestSnapshot, newer)
	begun(damaged, "m1")
	chooses(backupfind.NewestSnapshot, damaged)
}

// With the store of the backups alone, they are listed and one is found.
func TestRecoverWithoutARecord(t *testing.T) {
	recorded(t, specNamed(t, "demo"))
	remote := "file://" + t.TempDir() + "/backups"
	st, err := store.Create(t.Context(), store.Options{URL: remote, Key: os.Getenv("ICHOR_STORE") + ".key"})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = st.Close() }() // nothing is buffered
	lost := cluster.Ref{Name: "lost", UID: "u1"}
	key := storedBackup(t, st, lost, 1, "")
	held := store.ClusterCopy{Record: cluster.Record{Ref: lost}, Objects: map[string][]byte{}}
	if err := st.Backups().CopyCluster(t.Context(), time.Now(), held); err != nil {
		t.Fatal(err)
	}
	out, _ := ichor(t, report.ExitOK, "backups", "lost", "--from", remote)
	opstest.WantText(t, out, key, "complete")
	found, err := describeRecovery(t, "lost", backupfind.NewestSnapshot, remote)
	if err != nil || found.Key != key || found.Seen.UID != lost.UID {
		t.Errorf("found %s of %+v, %v", found.Key, found.Seen, err)
	}

	// The cluster that now has the name is to be deleted only for a backup that can be used.
	held.Record.Ref = cluster.Ref{Name: "demo", UID: "u1"}
	if err := st.Backups().CopyCluster(t.Context(), time.Now(), held); err != nil {
		t.Fatal(err)
	}
	sound, damaged := storedBackup(t, st, held.Record.Ref, 1, ""), storedBackup(t, st, held.Record.Ref, 2, "a page is missing")
	for _, key := range []string{sound, damaged, store.BackupKey(held.Record.Ref, "asked-20260103T000000.000Z")} {
		_, err := describeRecovery(t, "demo", key, remote)
		if !fault.Is(err, fault.Conflict) || (fault.RemedyOf(err) == "ichor delete demo") != (key == sound) {
			t.Errorf("%s: %v", key, err)
		}
	}
}

// Before a restore people see how old a snapshot is, also one that an upgrade has stored.
func TestRestoreSaysWhatIsLost(t *testing.T) {
	recorded(t, specNamed(t, "demo"))
	st, err := store.Open(t.Context(), store.Options{URL: os.Getenv("ICHOR_STORE")})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = st.Close() }() // nothing is buffered
	key := store.InstancePrefix(cluster.Ref{Name: "demo", UID: "0123456789ab"}) + "etcd/upgrade-1"
	if _, err := st.Streams().Ensure(t.Context(), key, func(io.Writer) error { return nil }); err != nil {
		t.Fatal(err)
	}
	found, err := describeRestore(t, key)
	if err != nil || !strings.Contains(found.Text, "The changes in Kubernetes of the last ") {
		t.Errorf("%q, %v", found.Text, err)
	}
}

// After a change of spec.backup.where people see what the former stores still have, and which of them cannot be read.
func TestBackupsInFormerStores(t *testing.T) {
	recorded(t, specNamed(t, "demo"))
	st, err := store.Open(t.Context(), store.Options{URL: os.Getenv("ICHOR_STORE")})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = st.Close() }() // nothing is buffered
	rec, revision, err := st.Record(t.Context(), "demo")
	if err != nil {
		t.Fatal(err)
	}
	present, gone := "file://"+t.TempDir()+"/present", "file://"+t.TempDir()+"/gone"
	remote, err := store.Create(t.Context(), store.Options{URL: present, Key: os.Getenv("ICHOR_STORE") + ".key"})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = remote.Close() }() // nothing is buffered
	older, newer := storedBackup(t, st, rec.Ref, 1, ""), storedBackup(t, remote, rec.Ref, 2, "")
	rec.Spec.Backup, rec.Former.Backups = &cluster.Backup{Where: present}, []string{"", gone}
	if _, err := st.PutRecord(t.Context(), rec, revision); err != nil {
		t.Fatal(err)
	}
	out, _ := ichor(t, report.ExitOK, "backups", "demo")
	opstest.WantText(t, out, newer, "In the previous store "+st.Location()+", until newer ones replace them", older,
		"The previous store "+gone+" cannot be read")
	out, _ = ichor(t, report.ExitOK, "backups", "demo", "-o", "json")
	opstest.WantText(t, out, newer, older, `"store": "`+st.Location())

	// The newest one counts, also while the new store has none.
	if err := remote.Backups().Delete(t.Context(), newer); err != nil {
		t.Fatal(err)
	}
	_, err = describeRecovery(t, "demo", backupfind.NewestSnapshot, "")
	if !fault.Is(err, fault.NotFound) || !strings.Contains(err.Error(), "ichor recover demo --from URL") {
		t.Errorf("people are not told of the former stores: %v", err)
	}
	changeRecord(t, func(rec *cluster.Record) { rec.Phase = cluster.PhaseReady })
	s, err := ops.GetStatus.Call(t.Context(), operationsWithStore(t), ops.ClusterQuery{Cluster: "demo"})
	if err != nil || s.Backup == nil || s.Backup.Last == nil || s.Backup.Last.Key != older {
		t.Errorf("the newest backup is %+v, %v", s.Backup, s.Unknown)
	}
}

func operationsWithStore(t *testing.T) ops.API {
	t.Helper()
	a := appWithStore()
	t.Cleanup(a.Runs.Installed.Close)
	return a.Runs.Operations()
}

func describeRestore(t *testing.T, key string) (ops.Preview, error) {
	t.Helper()
	return ops.DescribeRestore.Call(t.Context(), operationsWithStore(t), ops.RestoreRequest{ClusterRequest: ops.ClusterRequest{Cluster: "demo"}, Snapshot: key})
}

func describeRecovery(t *testing.T, name, key, from string) (ops.Preview, error) {
	t.Helper()
	r := ops.RecoverRequest{ClusterRequest: ops.ClusterRequest{Cluster: name}, Backup: key, From: from}
	return ops.DescribeRecovery.Call(t.Context(), operationsWithStore(t), r)
}
