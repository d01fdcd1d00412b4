package store_test

import (
	"errors"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/testsuite/devcloud/aws/s3"
	"github.com/ichor-project/ichor/testsuite/devcloud/faults"
)

// machine has a store in a directory, with a mirror in a bucket.
type machine struct {
	*store.Store
	t           *testing.T
	bucket      objects
	root, where string
}

var mirrored = cluster.Ref{Name: "shop", UID: "u1"}

func succeeds(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func errorOf[T any](_ T, err error) error { return err }

// newMachine has a cluster with a key, a backup and a claim, and two sources. All is in the mirror.
func newMachine(t *testing.T) machine {
	t.Helper()
	m, ctx := machine{t: t, bucket: serve(t, s3.Honoured), root: filepath.Join(t.TempDir(), "store")}, t.Context()
	m.Store, m.where = mustOpen(t, store.Options{URL: dirURL(m.root)}), m.bucket.at("&prefix=mirror")
	var claim cluster.Claim
	claim.MAC = "02:00:00:00:00:01"
	succeeds(t,
		errorOf(m.PutObject(ctx, store.BundleKey(mirrored), value(canary))),
		errorOf(m.PutRecord(ctx, cluster.Record{Ref: mirrored, Phase: cluster.PhaseReady}, 0)),
		errorOf(m.Claims().Put(ctx, claim)),
		m.Sources().Put(ctx, gitops.GitSource{Name: "fleet", UID: "s1"}), m.Sources().Put(ctx, gitops.GitSource{Name: "old", UID: "s2"}),
		m.backUp("first"), m.Mirror().Set(ctx, m.where), m.Mirror().Sync(ctx),
	)
	return m
}

func (m machine) backUp(name string) error {
	return errorOf(m.Backups().Ensure(m.t.Context(), mirrored, name, func(w io.Writer) error { return errorOf(io.WriteString(w, name)) }))
}

// contents are those of the objects that a mirror is for, by their keys.
func contents(t *testing.T, s *store.Store) map[string]string {
	t.Helper()
	out := map[string]string{}
	for _, folder := range []string{"clusters", "machines", "sources", "backups"} {
		keys, err := s.List(t.Context(), folder)
		succeeds(t, err)
		for _, key := range keys {
			v, err := s.GetObject(t.Context(), key)
			succeeds(t, err)
			out[key] = v.RevealString()
		}
	}
	return out
}

// restoreTo restores the mirror into a directory, with the recovery key that was saved on the machine.
func (m machine) restoreTo(root string) (store.Restored, error) {
	return store.Restore(m.t.Context(), store.Options{URL: dirURL(root)}, m.where, store.RecoveryKeyOf(m.Store).Text)
}

// wantRestored requires what a new machine gets from the mirror, and returns that machine.
func (m machine) wantRestored(want map[string]string) machine {
	m.t.Helper()
	m.root = filepath.Join(m.t.TempDir(), "home", "store")
	succeeds(m.t, errorOf(m.restoreTo(m.root)))
	m.Store = mustOpen(m.t, store.Options{URL: dirURL(m.root)})
	if diff := cmp.Diff(want, contents(m.t, m.Store)); diff != "" {
		m.t.Fatal(diff)
	}
	return m
}

func TestMirrorFollowsTheStore(t *testing.T) {
	m, ctx := newMachine(t), t.Context()
	succeeds(t,
		errorOf(m.PutRecord(ctx, cluster.Record{Ref: mirrored, Phase: cluster.PhaseReady, Endpoint: "later"}, 1)),
		m.Sources().Delete(ctx, "old"), m.Sources().Delete(ctx, "fleet"), m.Sources().Put(ctx, gitops.GitSource{Name: "fleet", UID: "s3"}),
		errorOf(m.PutObject(ctx, store.BundleKey(mirrored), value(canary+"2"))),
		m.backUp("second"), m.Backups().Delete(ctx, store.BackupKey(mirrored, "first")),
	)
	var workers sync.WaitGroup
	errs := make([]error, 3)
	for i := range errs {
		workers.Go(func() { errs[i] = m.Mirror().Sync(ctx) })
	}
	workers.Wait()
	succeeds(t, errs...)
	sealed, err := m.bucket.Body(ctx, bucket, "mirror/"+store.BundleKey(mirrored))
	if err != nil || strings.Contains(string(sealed), canary) {
		t.Fatalf("the bucket has %q, %v", sealed, err)
	}
	next := m.wantRestored(contents(t, m.Store))

	t.Log("The mirror belongs to the new machine, also if the former one comes back.")
	succeeds(t, m.Sources().Delete(ctx, "fleet"), next.backUp("third"))
	wantKind(t, m.Mirror().Sync(ctx), fault.Conflict)
	if s, err := m.Mirror().Status(ctx); err != nil || !s.Superseded {
		t.Errorf("status %+v, %v", s, err)
	}
	succeeds(t, next.Mirror().Sync(ctx))
	if again, err := next.restoreTo(next.root); err != nil || again.Created {
		t.Errorf("a second restore: %+v, %v", again, err)
	}
	next.wantRestored(contents(t, next.Store))
}

// change changes the record of the cluster, and returns it.
func (m machine) change(change func(*cluster.Record)) cluster.Record {
	m.t.Helper()
	rec, _, err := m.ChangeRecord(m.t.Context(), mirrored, change)
	succeeds(m.t, err)
	return rec
}

func (m machine) isOutdated() bool { return m.change(func(*cluster.Record) {}).Temporal.Outdated }

// The former machine may be unable to reach the clusters and their marks.
func TestMirrorBarsTheFormerMachine(t *testing.T) {
	m, ctx := newMachine(t), t.Context()
	next := m.wantRestored(contents(t, m.Store))
	wantKind(t, m.Mirror().Sync(ctx), fault.Conflict)
	succeeds(t, next.Mirror().Sync(ctx))
	if !m.isOutdated() || next.isOutdated() {
		t.Fatalf("the former store is outdated: %t, and the new one: %t", m.isOutdated(), next.isOutdated())
	}
	m.change(func(r *cluster.Record) { r.MoveTo("former", r.CreatedAt) })
	wantKind(t, m.Mirror().Sync(ctx), fault.Conflict)
	if m.isOutdated() {
		t.Error("a takeover does not last")
	}
}

func TestOutdatedStoreLeavesTheMirrorAlone(t *testing.T) {
	m, ctx := newMachine(t), t.Context()
	m.change(func(r *cluster.Record) { r.Temporal.Outdated = true })
	wantKind(t, m.Mirror().Sync(ctx), fault.Conflict)
	m.change(func(r *cluster.Record) { r.MoveTo("own", r.CreatedAt) })
	succeeds(t, m.Mirror().Sync(ctx))
	m.wantRestored(contents(t, m.Store))
}

func TestMirrorKeepsWhatTheStoreLoses(t *testing.T) {
	for name, lose := range map[string]func(m machine) error{
		"folders vanish": func(m machine) error {
			return errors.Join(os.RemoveAll(filepath.Join(m.root, "backups")), os.RemoveAll(filepath.Join(m.root, "clusters")))
		},
		"an object and its copy rot": func(m machine) error {
			return errors.Join(os.WriteFile(filepath.Join(m.root, store.BundleKey(mirrored)), []byte("rot"), 0o600),
				os.WriteFile(filepath.Join(m.root, "copies", store.BundleKey(mirrored)), []byte("rot"), 0o600))
		},
	} {
		t.Run(name, func(t *testing.T) {
			m := newMachine(t)
			want := contents(t, m.Store)
			succeeds(t, lose(m), m.Mirror().Sync(t.Context()))
			m.wantRestored(want)
		})
	}
}

func TestOlderCopyOfTheStoreLeavesTheMirrorAlone(t *testing.T) {
	m, ctx := newMachine(t), t.Context()
	older := filepath.Join(t.TempDir(), "store")
	succeeds(t, os.CopyFS(older, os.DirFS(m.root)))
	wantKind(t, mustOpen(t, store.Options{URL: dirURL(older), Key: dirURL(m.root + ".key")}).Mirror().Sync(ctx), fault.Conflict) // it is not even older yet
	succeeds(t, errorOf(m.PutObject(ctx, store.BundleKey(mirrored), value("rotated"))), m.Mirror().Sync(ctx))
	want := contents(t, m.Store)
	succeeds(t, os.RemoveAll(m.root), os.Rename(older, m.root))

	wantKind(t, m.Mirror().Sync(ctx), fault.Conflict)
	done, err := store.Restore(ctx, store.Options{URL: dirURL(m.root)}, m.where, nil) // its key is there
	succeeds(t, err, errorOf(os.Stat(filepath.Join(done.Former, "clusters"))), m.Mirror().Sync(ctx))
	if diff := cmp.Diff(want, contents(t, m.Store)); diff != "" {
		t.Error(diff)
	}
}

// Whichever write fails, the mirror has no record without its key and no backup without its data, and the next pass completes it.
func TestMirrorAfterAFailedPass(t *testing.T) {
	other := cluster.Ref{Name: "other", UID: "u2"}
	for _, route := range []string{"store/**", "clusters/other/instances/**", "clusters/other/record/**", "backups/shop/u1/etcd/second.parts/**"} {
		t.Run(route, func(t *testing.T) {
			m, ctx := newMachine(t), t.Context()
			succeeds(t, errorOf(m.PutObject(ctx, store.BundleKey(other), value("key"))), m.backUp("second"),
				errorOf(m.PutRecord(ctx, cluster.Record{Ref: other}, 0)))
			m.bucket.add(t, faults.Fault{Route: "PUT /" + bucket + "/mirror/" + route, Effect: "status", Status: http.StatusServiceUnavailable, Count: 1})
			failed := m.Mirror().Sync(ctx)
			if s, err := m.Mirror().Status(ctx); failed == nil || err != nil || s.Failure == "" || s.Superseded {
				t.Fatalf("status %+v, %v after %v", s, err, failed)
			}
			has := contents(t, mustOpen(t, store.Options{URL: m.where, Key: dirURL(m.root + ".key")}))
			if has["clusters/other/record/000000000001"] != "" && has[store.BundleKey(other)] == "" || has[store.BackupKey(mirrored, "second")] != "" {
				t.Errorf("the mirror has %v", has)
			}
			succeeds(t, m.Mirror().Sync(ctx))
			m.wantRestored(contents(t, m.Store))
		})
	}
}

func TestMirrorRefuses(t *testing.T) {
	m, ctx := newMachine(t), t.Context()
	sameKey := mustOpen(t, store.Options{URL: dirURL(filepath.Join(t.TempDir(), "store")), Key: dirURL(m.root + ".key")})
	otherRoot := filepath.Join(t.TempDir(), "store")
	otherKey := mustOpen(t, store.Options{URL: dirURL(otherRoot)})
	wantKind(t, m.Mirror().Set(ctx, dirURL(filepath.Join(m.root+"-beside", "mirror"))), fault.Invalid)
	wantKind(t, m.Mirror().Set(ctx, "s3://user:"+canary+"@"+bucket), fault.Invalid)
	wantKind(t, m.bucket.open(t).Mirror().Set(ctx, m.where), fault.Invalid)
	wantKind(t, sameKey.Mirror().Set(ctx, m.where), fault.Conflict)
	wantKind(t, otherKey.Mirror().Set(ctx, m.where), fault.Unauthorized)
	if s, err := m.Mirror().Status(ctx); err != nil || s.URL != m.where {
		t.Errorf("status %+v, %v", s, err)
	}

	home := t.TempDir()
	empty := store.Options{URL: dirURL(filepath.Join(home, "store"))}
	wantKind(t, errorOf(store.Restore(ctx, empty, m.where, store.RecoveryKeyOf(otherKey).Text)), fault.Unauthorized)
	wantKind(t, errorOf(store.Restore(ctx, empty, m.where, func() (secrets.Value, error) { return value(canary), nil })), fault.Invalid)
	wantKind(t, errorOf(store.Restore(ctx, empty, m.bucket.at("&prefix=typo"), store.RecoveryKeyOf(m.Store).Text)), fault.NotFound)
	if left, err := os.ReadDir(home); err != nil || len(left) > 0 {
		t.Errorf("refused restores have left %v, %v", left, err)
	}

	t.Log("A new store gives way, with its key. One with clusters does not.")
	succeeds(t, errorOf(sameKey.PutRecord(ctx, cluster.Record{Ref: mirrored}, 0)))
	wantKind(t, errorOf(m.restoreTo(strings.TrimPrefix(sameKey.Location(), "file://"))), fault.Conflict)
	done, err := m.restoreTo(otherRoot)
	succeeds(t, err, errorOf(store.Open(ctx, store.Options{URL: dirURL(done.Former)})))
	if names, err := mustOpen(t, store.Options{URL: dirURL(otherRoot)}).Sources().Names(ctx); err != nil || !slices.Contains(names, "fleet") {
		t.Errorf("sources %v, %v", names, err)
	}
}

// People move a store, or its backups, to a larger disk, and leave a link. The root of a disk has a folder that only root can read.
func TestMirrorOfAStoreOnAnotherDisk(t *testing.T) {
	for _, moved := range []string{".", "backups"} {
		t.Run(moved, func(t *testing.T) {
			m, ctx := newMachine(t), t.Context()
			link, disk := filepath.Join(m.root, moved), filepath.Join(t.TempDir(), "disk")
			succeeds(t, os.Rename(link, disk), os.Symlink(disk, link), m.backUp("second"))
			want := contents(t, m.Store)
			succeeds(t, os.Mkdir(filepath.Join(disk, "lost+found"), 0o700), os.WriteFile(filepath.Join(disk, "lost+found", "12"), nil, 0o600))
			succeeds(t, m.Mirror().Sync(ctx))
			keys, err := m.List(ctx, "")
			if err != nil || want[store.BackupKey(mirrored, "second")] == "" || strings.Contains(strings.Join(keys, " "), "lost") {
				t.Errorf("the store lists %v, %v", keys, err)
			}
			m.wantRestored(want)
		})
	}
}

func TestMirrorFollowsTheCopyThatHasAllClusters(t *testing.T) {
	m, ctx := newMachine(t), t.Context()
	other := cluster.Ref{Name: "other", UID: "u2"}
	succeeds(t, errorOf(m.PutRecord(ctx, cluster.Record{Ref: other, Phase: cluster.PhaseReady}, 0)), m.Mirror().Sync(ctx))
	copied := m
	copied.root = filepath.Join(t.TempDir(), "store")
	succeeds(t, os.CopyFS(copied.root, os.DirFS(m.root)))
	copied.Store = mustOpen(t, store.Options{URL: dirURL(copied.root), Key: dirURL(m.root + ".key")})
	for _, ref := range []cluster.Ref{mirrored, other} {
		wantKind(t, copied.Mirror().Sync(ctx), fault.Conflict)
		_, _, err := copied.ChangeRecord(ctx, ref, func(r *cluster.Record) { r.Temporal.Store = copied.Place() }) // as its worker does after a takeover
		succeeds(t, err)
	}
	succeeds(t, copied.Mirror().Sync(ctx))
	if wantKind(t, m.Mirror().Sync(ctx), fault.Conflict); !m.isOutdated() {
		t.Error("the original goes on")
	}
	m.wantRestored(contents(t, copied.Store))
}

func TestRestorePutsBackALostKeyFile(t *testing.T) {
	m := newMachine(t)
	succeeds(t, m.backUp("later"), os.Remove(m.root+".key"))
	want := contents(t, m.Store)
	succeeds(t, errorOf(m.restoreTo(m.root)))
	if diff := cmp.Diff(want, contents(t, mustOpen(t, store.Options{URL: dirURL(m.root)}))); diff != "" {
		t.Error(diff)
	}
}

// After a rotation of the CAs, a restored store cannot read the marks in its clusters.
func TestMirrorBarsARestoredStore(t *testing.T) {
	for name, takenOver := range map[string]bool{"at its first pass": false, "unless it was adopted before that": true} {
		t.Run(name, func(t *testing.T) {
			m, ctx := newMachine(t), t.Context()
			older := filepath.Join(t.TempDir(), "store")
			succeeds(t, os.CopyFS(older, os.DirFS(m.root)), errorOf(m.PutObject(ctx, store.BundleKey(mirrored), value("rotated"))), m.Mirror().Sync(ctx))
			succeeds(t, os.RemoveAll(m.root), os.Rename(older, m.root))
			if s, err := m.Mirror().Status(ctx); takenOver {
				succeeds(t, err)
				m.change(func(r *cluster.Record) { r.MoveTo("own", s.Copied.Add(time.Second)) })
			}
			if wantKind(t, m.Mirror().Sync(ctx), fault.Conflict); m.isOutdated() == takenOver {
				t.Errorf("it is outdated: %t", m.isOutdated())
			}
		})
	}
}

// Two disks take turns as the mirror, or its own backup stands in for a time.
func TestMirrorThatGoesBackBarsNobody(t *testing.T) {
	const key = "store/mirror-generation"
	m, ctx := newMachine(t), t.Context()
	mirror := mustOpen(t, store.Options{URL: m.where, Key: dirURL(m.root + ".key")})
	older, err := mirror.GetObject(ctx, key)
	succeeds(t, err, m.backUp("a"), m.Mirror().Sync(ctx), m.backUp("b"), m.Mirror().Sync(ctx))
	newer, err := mirror.GetObject(ctx, key)
	succeeds(t, err, errorOf(mirror.PutObject(ctx, key, older)), m.backUp("c"), m.Mirror().Sync(ctx), errorOf(mirror.PutObject(ctx, key, newer)))
	if err := m.Mirror().Sync(ctx); err != nil || m.isOutdated() {
		t.Fatalf("it is outdated: %t, after %v", m.isOutdated(), err)
	}
}
