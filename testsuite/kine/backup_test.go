//go:build systems

package kine

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/etcd"
	client "github.com/ichor-project/ichor/internal/clients/postgres"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

var objects = []cluster.StoredKey{
	{Key: "/registry/a", Value: []byte("\x00a"), Created: 2, Modified: 2},
	{Key: "/registry/b", Value: []byte("b"), Created: 3, Modified: 9},
	{Key: "/registry/events/c", Value: []byte("c"), Created: 12, Modified: 12, Lease: 3660},
}

func wantKeys(t *testing.T, d database, want ...cluster.StoredKey) {
	t.Helper()
	if diff := cmp.Diff(want, d.keys()); diff != "" {
		t.Fatalf("keys (-want +got):\n%.2000s", diff)
	}
}

func writing(b []byte) func(io.Writer) error {
	return func(w io.Writer) error {
		_, err := w.Write(b)
		return err
	}
}

func TestReplaceIsAllOrNothing(t *testing.T) {
	t.Parallel()
	d, ctx := newDatabase(t, shared), t.Context()
	nowhere := func(cluster.StoredKey) error { return nil }
	wantError(t, client.Read(ctx, d.Database, demo, nowhere), fault.Invalid, "does not have the objects")
	wantError(t, d.replace("first"), fault.Invalid, "has no objects")
	if d.number(countTables) != 0 {
		t.Fatal("a failed restore has claimed the database")
	}
	must(t, d.replace("first", objects...))
	wantKeys(t, d, objects...)
	wantError(t, client.Read(ctx, d.Database, other, nowhere), fault.Invalid, `belongs to cluster "demo"`)
	wantError(t, client.Replace(ctx, d.Database, other, "second", giving(objects[:1])), fault.Invalid, `belongs to cluster "demo"`)
	epoch := d.number(`SELECT epoch FROM ichor_cluster`)

	lost := errors.New("the snapshot ends early")
	err := client.Replace(ctx, d.Database, demo, "second", func(visit func(cluster.StoredKey) error) error { return errors.Join(visit(objects[0]), lost) })
	wantError(t, err, fault.Unavailable, lost.Error())
	// This one fails when the revision is raised already.
	d.exec(`ALTER TABLE kine ADD CONSTRAINT late CHECK (name <> 'compact_rev_key') NOT VALID`)
	wantError(t, d.replace("second", objects[0]), fault.Unavailable, "late")
	d.exec(`ALTER TABLE kine DROP CONSTRAINT late`)
	must(t, d.replace("first", objects[0]))
	wantKeys(t, d, objects...)
	if next := d.number(`SELECT nextval('kine_id_seq')`); next != epoch+1 {
		t.Errorf("after failed restores, revision %d follows %d", next, epoch)
	}

	must(t, d.replace("second", objects[0]))
	wantKeys(t, d, objects[0])
	if later := d.number(`SELECT epoch FROM ichor_cluster`); later <= epoch+1 {
		t.Errorf("the second restore has revision %d, the first %d", later, epoch)
	}
}

func TestReadHasOneMoment(t *testing.T) {
	t.Parallel()
	d := newDatabase(t, shared)
	var keys []cluster.StoredKey
	for i := range int64(32) { // more than the buffers of a connection hold
		keys = append(keys, cluster.StoredKey{Key: fmt.Sprint("/registry/", i), Value: bytes.Repeat([]byte{byte(i)}, 1<<19), Created: i + 2, Modified: i + 2})
	}
	must(t, d.replace("first", keys...))
	read := 0
	must(t, client.Read(t.Context(), d.Database, demo, func(k cluster.StoredKey) error {
		if read == 0 { // all keys are changed, and compacted
			d.exec(`INSERT INTO kine (name, created, deleted, create_revision, prev_revision, lease, value)
				SELECT name, 0, id % 2, id, id, 0, 'new' FROM kine WHERE id < 100; DELETE FROM kine WHERE id < 100`)
		}
		if read++; k.Key != keys[read-1].Key || !bytes.Equal(k.Value, keys[read-1].Value) {
			return fmt.Errorf("%s of revision %d is not of the first moment", k.Key, k.Modified)
		}
		return nil
	}))
	if later := d.keys(); read != len(keys) || len(later) != len(keys)/2 || string(later[0].Value) != "new" {
		t.Errorf("read %d of %d keys, and then %d", read, len(keys), len(later))
	}
	full := errors.New("the disk is full")
	if err := client.Read(t.Context(), d.Database, demo, func(cluster.StoredKey) error { return full }); !errors.Is(err, full) {
		t.Errorf("a failed visit: %v", err)
	}
}

func TestBackupAndRestoreUnderTheProgram(t *testing.T) {
	t.Parallel()
	d, ctx := claimed(t, shared), t.Context()
	files := etcd.Files{Dir: t.TempDir(), Programs: filepath.Dir(tool(t, "newest/etcdutl"))}
	p := startPlane(t, d.Database)
	created := p.put("/registry/a", "first", 0)
	a, b := p.put("/registry/a", "second", created), p.put("/registry/b", "b", 0)
	p.remove("/registry/gone", p.put("/registry/gone", "gone", 0))
	before := d.keys()
	want := cluster.StoredKey{Key: "/registry/a", Value: []byte("second"), Created: created, Modified: a}
	if len(before) != 3 || !cmp.Equal(before[1], want) {
		t.Fatalf("beside kine's health, want %v and /registry/b: %v", want, before)
	}

	var backup bytes.Buffer
	must(t, files.Compose(ctx, func(visit func(cluster.StoredKey) error) error { return client.Read(ctx, d.Database, demo, visit) }, &backup))
	must(t, files.Start(ctx, writing(backup.Bytes()), func(cluster.EtcdSnapshot) (bool, error) { return true, nil }))
	restore := func(snapshot []byte) error {
		return files.Keys(ctx, writing(snapshot), func(keys cluster.StoredKeys) error { return client.Replace(ctx, d.Database, demo, "first", keys) })
	}
	last := p.put("/registry/later", "later", 0)
	damaged := slices.Clone(backup.Bytes())
	damaged[len(damaged)/2]++
	wantError(t, restore(damaged), fault.Invalid, "")
	p.want("/registry/later", "later")

	must(t, restore(backup.Bytes()))
	p.restartKilled()
	wantKeys(t, d, before...)
	p.want("/registry/later", "")
	p.wantCompacted(last)
	if went := d.state().WentBack; !went.IsZero() {
		t.Errorf("a restore counts as going back, at %v", went)
	}

	// Restored keys are changed, deleted, created again and compacted like others.
	if next := p.put("/registry/a", "third", a); next <= last {
		t.Errorf("revision %d follows %d", next, last)
	}
	p.remove("/registry/b", b)
	p.put("/registry/b", "again", 0)
	p.compact(p.churn("/registry/lease", 0, retained+10))
	if n := d.number(`SELECT count(*) FROM kine WHERE name IN ('/registry/a', '/registry/b')`); n != 2 {
		t.Errorf("%d rows of two keys after a compaction", n)
	}
	must(t, restore(backup.Bytes())) // a repetition
	p.want("/registry/a", "third")
	p.want("/registry/b", "again")
	p.wantRestarts(1)
}
