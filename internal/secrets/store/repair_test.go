package store_test

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/internal/secrets/store"
)

// filled is a store with two versions of a record and of a claim, a bundle, a document and a source.
type filled struct {
	*store.Store
	t         *testing.T
	root, doc string
	rec       cluster.Record
	src       gitops.GitSource
}

const newestRecord = "clusters/demo/record/000000000002"

func fill(t *testing.T) filled {
	f := filled{t: t, root: filepath.Join(t.TempDir(), "store"), rec: record("demo", "first"), src: gitops.GitSource{Name: "git", UID: "u"}}
	f.Store = mustOpen(t, store.Options{URL: dirURL(f.root)})
	ctx := t.Context()
	f.must(f.PutRecord(ctx, f.rec, 0))
	f.rec.Labels, f.rec.UpdatedAt = map[string]string{"version": "2"}, f.rec.UpdatedAt.Add(time.Hour)
	f.must(f.PutRecord(ctx, f.rec, 1))
	_, _, err := f.EnsureBundle(ctx, f.rec.Ref, func() (secrets.Value, error) { return value("keys"), nil })
	f.must(nil, err)
	f.doc, _, err = f.PutBody(ctx, "demo", value("patch"))
	f.must(nil, err)
	for i, name := range []string{"free", "taken"} {
		f.must(f.Claims().Put(ctx, cluster.Claim{Identity: cluster.Identity{MAC: "02:00:00:00:00:01"}, Name: name, Revision: int64(i)}))
		f.must(nil, f.Sources().PutStatus(ctx, f.src, gitops.SourceStatus{Head: name}))
	}
	f.must(nil, f.Sources().Put(ctx, f.src))
	return f
}

func (f filled) must(_ any, err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f filled) cut(keys ...string) {
	f.t.Helper()
	for _, key := range keys {
		f.must(nil, os.Truncate(filepath.Join(f.root, key), 100))
	}
}

// contents returns all objects but their copies.
func (f filled) contents() map[string]string {
	keys, err := f.List(f.t.Context(), "")
	f.must(nil, err)
	out := map[string]string{}
	for _, key := range keys {
		if !strings.HasPrefix(key, "copies/") && !strings.HasPrefix(key, "store/") {
			v, err := f.GetObject(f.t.Context(), key)
			f.must(nil, err)
			out[key] = v.RevealString()
		}
	}
	return out
}

// repairs wants one object to be damaged, and Repair to say something of it.
func (f filled) repairs(key, says string) {
	f.t.Helper()
	found, err := f.Maintenance().Repair(f.t.Context(), func(context.Context, string) (*store.Store, error) { return f.Store, nil })
	if err != nil || len(found) != 1 || found[0].Key != key || !strings.Contains(found[0].Done+found[0].Failed, says) {
		f.t.Fatalf("got %+v, %v; want %q of %s", found, err, says, key)
	}
	if left, err := f.Maintenance().Check(f.t.Context()); err != nil || (len(left) > 0) != (found[0].Failed != "") {
		f.t.Fatalf("after %+v, these are damaged: %+v, %v", found, left, err)
	}
}

func TestADamagedObjectLosesNothing(t *testing.T) {
	for _, release := range []string{"this", "one without copies"} {
		f := fill(t)
		if release != "this" {
			f.must(nil, os.RemoveAll(filepath.Join(f.root, "copies")))
			f.must(nil, f.Maintenance().EnsureCopies(t.Context()))
		}
		want := f.contents()
		for _, key := range []string{
			newestRecord, store.BundleKey(f.rec.Ref), f.doc, "machines/02-00-00-00-00-01/000000000002", "sources/git/source", "sources/git/u/status",
		} {
			f.cut("copies/" + key)
			f.repairs("copies/"+key, "copied again")
			f.cut(key)
			if diff := cmp.Diff(want, f.contents()); diff != "" {
				t.Errorf("with %s cut short: %s", key, diff)
			}
			f.repairs(key, "from its copy")
		}
		if diff := cmp.Diff(want, f.contents()); diff != "" {
			t.Error(diff)
		}
	}
}

func (f filled) lose(keys ...string) {
	f.t.Helper()
	for _, key := range keys {
		f.must(nil, os.Remove(filepath.Join(f.root, key)))
	}
}

func TestAMissingObjectIsPutBack(t *testing.T) {
	f := fill(t)
	want := f.contents()
	for _, key := range []string{newestRecord, store.BundleKey(f.rec.Ref), f.doc, "machines/02-00-00-00-00-01/000000000002", "sources/git/source"} {
		f.lose(key)
		f.repairs(key, "from its copy")
	}
	if diff := cmp.Diff(want, f.contents()); diff != "" {
		t.Error(diff)
	}
	f.lose(newestRecord)
	f.cut("copies/" + newestRecord)
	f.repairs(newestRecord, "its last intact version")
}

func TestWhatIsDeletedIsNotMissing(t *testing.T) {
	f := fill(t)
	f.lose(store.BundleKey(f.rec.Ref), "clusters/demo/record/000000000001")
	f.must(nil, f.DeletePrefix(t.Context(), store.InstancePrefix(f.rec.Ref)))
	f.must(nil, f.Sources().Delete(t.Context(), "git"))
	// A deletion that stops at the copy has not touched the object.
	f.lose("copies/" + f.doc)
	f.must(nil, os.MkdirAll(filepath.Join(f.root, "copies", f.doc, "in-the-way"), 0o700))
	wantKind(t, f.DeleteObject(t.Context(), f.doc), fault.Conflict)
	f.must(nil, os.RemoveAll(filepath.Join(f.root, "copies", f.doc)))
	f.must(f.GetObject(t.Context(), f.doc))
	if found, err := f.Maintenance().Check(t.Context()); err != nil || len(found) > 0 {
		t.Errorf("found %+v, %v", found, err)
	}
}

func TestRepairWithoutACopy(t *testing.T) {
	bundle := store.BundleKey(record("demo", "").Ref)
	for name, tc := range map[string]struct {
		key, says, version string
		backup             bool
	}{
		"a record":                 {key: newestRecord, says: "its last intact version"},
		"a record with a backup":   {key: newestRecord, says: "the cluster's backups", backup: true, version: "2"},
		"a bundle":                 {key: bundle, says: "no intact copy", version: "2"},
		"a bundle with a backup":   {key: bundle, says: "the cluster's backups", backup: true, version: "2"},
		"a claim is never guessed": {key: "machines/02-00-00-00-00-01/000000000002", says: "no intact copy", version: "2"},
	} {
		t.Run(name, func(t *testing.T) {
			f := fill(t)
			if tc.backup {
				copied := store.ClusterCopy{Record: f.rec, Objects: map[string][]byte{bundle: []byte("keys")}}
				f.must(nil, f.Backups().CopyCluster(t.Context(), time.Time{}, copied))
			}
			f.cut(tc.key, "copies/"+tc.key)
			if _, err := f.GetObject(t.Context(), tc.key); fault.ReasonOf(err) != fault.Damaged || fault.RemedyOf(err) == "" {
				t.Errorf("error = %v", err)
			}
			f.repairs(tc.key, tc.says)
			if rec, _, err := f.Record(t.Context(), "demo"); err != nil || rec.Labels["version"] != tc.version {
				t.Errorf("the record has %v, %v", rec.Labels, err)
			}
		})
	}
}

func TestADamagedMarkerStopsOnlyAnotherKey(t *testing.T) {
	f := fill(t)
	f.cut("store/key-check")
	_, err := store.Open(t.Context(), store.Options{URL: dirURL(f.root), Key: key(7)})
	wantKind(t, err, fault.Unauthorized)
	f.Store = mustOpen(t, store.Options{URL: dirURL(f.root)})
	f.repairs("store/key-check", "written again")
}

func TestCopiesGoWithTheirObjects(t *testing.T) {
	f := fill(t)
	f.must(nil, f.DeletePrefix(t.Context(), "clusters"))
	if left, err := f.List(t.Context(), "copies/clusters"); err != nil || len(left) > 0 {
		t.Errorf("left: %v, %v", left, err)
	}
}
