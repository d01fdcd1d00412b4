package store_test

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets/store"
)

var demo = cluster.Ref{Name: "demo", UID: "u1"}

func writing(body []byte) func(io.Writer) error {
	return func(w io.Writer) error {
		_, err := w.Write(body)
		return err
	}
}

func TestBackups(t *testing.T) {
	each(t, func(t *testing.T, s *store.Store) {
		ctx, body := t.Context(), bytes.Repeat([]byte("the same again and again "), 400_000)
		broken := errors.New("the node has stopped")
		if _, err := s.Backups().Ensure(ctx, demo, "asked-20260101T000000.000Z", func(w io.Writer) error {
			return errors.Join(writing(body[:1000])(w), broken)
		}); !errors.Is(err, broken) {
			t.Fatal(err)
		}
		if all, err := s.Backups().List(ctx, demo); err != nil || len(all) > 0 {
			t.Fatalf("half a backup is listed: %+v, %v", all, err)
		}
		later, err := s.Backups().Ensure(ctx, demo, "asked-20260102T000000.000Z", writing(body))
		if err != nil || later.Bytes == 0 || later.Bytes > int64(len(body)/50) || !later.At.Equal(time.Date(2026, 1, 2, 0, 0, 0, 0, time.UTC)) {
			t.Fatalf("%+v, %v", later, err)
		}
		first, err := s.Backups().Ensure(ctx, demo, "scheduled-20260101T000000.000Z-leaderless", writing([]byte("first")))
		if err != nil {
			t.Fatal(err)
		}
		var got bytes.Buffer
		if err := s.Backups().Read(ctx, later, &got); err != nil || !bytes.Equal(got.Bytes(), body) {
			t.Errorf("read %d bytes, %v", got.Len(), err)
		}
		if err := s.Backups().Read(ctx, later, failing{broken}); !errors.Is(err, broken) {
			t.Errorf("the error of the reader became %v", err)
		}
		proof := cluster.BackupProof{At: time.Unix(1767312000, 0).UTC(), EtcdSnapshot: cluster.EtcdSnapshot{Revision: 7, Members: []string{"demo-cp-a"}}}
		if err := s.Backups().PutProof(ctx, later.Key, proof); err != nil {
			t.Fatal(err)
		}
		later.Proof = &proof
		all, err := s.Backups().List(ctx, demo)
		if diff := cmp.Diff([]cluster.StoredBackup{first, later}, all); err != nil || diff != "" {
			t.Errorf("%v (-want +got):\n%s", err, diff)
		}
		if others, err := s.Backups().List(ctx, cluster.Ref{Name: "demo", UID: "u2"}); err != nil || len(others) > 0 {
			t.Errorf("of another cluster: %v, %v", others, err)
		}
		if refs, err := s.Backups().Clusters(ctx, "demo"); err != nil || !slices.Equal(refs, []cluster.Ref{demo}) {
			t.Errorf("clusters with backups: %v, %v", refs, err)
		}
		var asked []string
		last, err := s.Backups().Last(ctx, demo, func(b cluster.StoredBackup) bool {
			asked = append(asked, b.Name)
			return b.Proven()
		})
		if err != nil || last == nil || last.Key != later.Key || len(asked) != 1 {
			t.Errorf("the newest proven one is %+v after %v, %v", last, asked, err)
		}
		for range 2 {
			if err := s.Backups().Delete(ctx, first.Key); err != nil {
				t.Fatal(err)
			}
		}
		wantKind(t, s.Backups().Delete(ctx, "clusters/demo/instances/u1/bundle"), fault.Invalid)
		if err := s.Backups().DeleteAll(ctx, demo); err != nil {
			t.Fatal(err)
		}
		if left, err := s.List(ctx, "backups"); err != nil || len(left) > 0 {
			t.Errorf("left are %v, %v", left, err)
		}
	})
}

type failing struct{ err error }

func (f failing) Write([]byte) (int, error) { return 0, f.err }

// Whatever happens to the files of a backup, reading it fails and names it.
func TestDamagedBackups(t *testing.T) {
	for name, damage := range map[string]func(t *testing.T, files []string){
		"a flipped bit": func(t *testing.T, files []string) {
			edit(t, files[1], func(b []byte) []byte { b[len(b)/2] ^= 1; return b })
		},
		"cut short": func(t *testing.T, files []string) {
			edit(t, files[len(files)-1], func(b []byte) []byte { return b[:len(b)/2] })
		},
		"a part is lost": func(t *testing.T, files []string) {
			if err := os.Remove(files[1]); err != nil {
				t.Fatal(err)
			}
		},
		"parts are exchanged": func(t *testing.T, files []string) {
			edit(t, files[1], func([]byte) []byte {
				other, err := os.ReadFile(files[2])
				if err != nil {
					t.Fatal(err)
				}
				return other
			})
		},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			s := mustOpen(t, store.Options{URL: dirURL(dir), Key: key(1)})
			// It does not get smaller by compression, so it has several parts.
			body := make([]byte, 10<<20)
			for i, x := 0, uint64(1); i < len(body); i++ {
				x = x*6364136223846793005 + 1442695040888963407
				body[i] = byte(x >> 56)
			}
			b, err := s.Backups().Ensure(t.Context(), demo, "asked-20260102T000000.000Z", writing(body))
			if err != nil {
				t.Fatal(err)
			}
			damage(t, filesBelow(t, filepath.Join(dir, "backups")))
			err = s.Backups().Read(t.Context(), b, io.Discard)
			if !fault.Is(err, fault.Invalid) || !strings.Contains(err.Error(), b.Key) {
				t.Errorf("got %v", err)
			}
		})
	}
}

// The files of another cluster's backup are not read as this one's, and without the key none is.
func TestBackupsOfOthers(t *testing.T) {
	dir := t.TempDir()
	s := mustOpen(t, store.Options{URL: dirURL(dir), Key: key(1)})
	if _, err := s.Backups().Ensure(t.Context(), cluster.Ref{Name: "other", UID: "u9"}, "asked-20260102T000000.000Z", writing([]byte("x"))); err != nil {
		t.Fatal(err)
	}
	if err := os.CopyFS(filepath.Join(dir, "backups", "demo", "u1"), os.DirFS(filepath.Join(dir, "backups", "other", "u9"))); err != nil {
		t.Fatal(err)
	}
	own, err := s.Backups().Ensure(t.Context(), demo, "asked-20260103T000000.000Z", writing([]byte("y")))
	if err != nil {
		t.Fatal(err)
	}
	all, err := s.Backups().List(t.Context(), demo)
	if err != nil || len(all) != 2 || all[0].Proof == nil || all[0].Proof.Damage == "" || all[1] != own {
		t.Errorf("the other cluster's is not listed as damaged beside the own one: %+v, %v", all, err)
	}
	_, err = store.Open(t.Context(), store.Options{URL: dirURL(dir), Key: key(2)})
	wantKind(t, err, fault.Unauthorized)
}

func filesBelow(t *testing.T, dir string) []string {
	t.Helper()
	var out []string
	if err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			out = append(out, path)
		}
		return err
	}); err != nil {
		t.Fatal(err)
	}
	slices.Sort(out)
	return out
}

func edit(t *testing.T, path string, change func([]byte) []byte) {
	t.Helper()
	body, err := os.ReadFile(path)
	if err == nil {
		err = os.WriteFile(path, change(body), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// A copy of the record is stored when it has changed. The last one is found without the record.
func TestCopiesOfTheRecord(t *testing.T) {
	each(t, func(t *testing.T, s *store.Store) {
		ctx := t.Context()
		_, err := s.Backups().CopiedCluster(ctx, "demo", "")
		wantKind(t, err, fault.NotFound)
		at := time.Date(2026, 1, 2, 3, 0, 0, 0, time.UTC)
		c := store.ClusterCopy{Record: cluster.Record{Ref: demo}, Objects: map[string][]byte{store.BundleKey(demo): []byte("keys")}}
		for i, endpoint := range []string{"https://192.0.2.1:6443", "https://192.0.2.1:6443", "https://192.0.2.2:6443", "3", "4", "5"} {
			c.Record.Endpoint = endpoint
			if err := s.Backups().CopyCluster(ctx, at.Add(time.Duration(i)*time.Hour), c); err != nil {
				t.Fatal(err)
			}
		}
		if keys, err := s.List(ctx, store.BackupPrefix(demo)); err != nil || len(keys) != 3 || !strings.HasSuffix(keys[0], "20260102T060000.000Z") {
			t.Errorf("stored are %v, %v", keys, err)
		}
		// A later cluster of the name has copies of its own.
		later := store.ClusterCopy{Record: cluster.Record{Ref: cluster.Ref{Name: "demo", UID: "u2"}}, Objects: map[string][]byte{}}
		if err := s.Backups().CopyCluster(ctx, at.AddDate(0, 0, 1), later); err != nil {
			t.Fatal(err)
		}
		for uid, want := range map[string]store.ClusterCopy{"": later, "u1": c, "u2": later} {
			got, err := s.Backups().CopiedCluster(ctx, "demo", uid)
			if diff := cmp.Diff(want, got); err != nil || diff != "" {
				t.Errorf("%q: %v (-want +got):\n%s", uid, err, diff)
			}
		}
	})
}

// The first end of a cluster's backups counts.
func TestEndedBackups(t *testing.T) {
	each(t, func(t *testing.T, s *store.Store) {
		first := store.EndedBackups{Ref: demo, Where: "s3://bucket", Until: time.Date(2026, 2, 1, 0, 0, 0, 0, time.UTC)}
		second := first
		second.Until = first.Until.AddDate(1, 0, 0)
		for _, e := range []store.EndedBackups{first, second} {
			if err := s.Backups().End(t.Context(), e); err != nil {
				t.Fatal(err)
			}
		}
		got, err := s.Backups().Ended(t.Context())
		if diff := cmp.Diff([]store.EndedBackups{first}, got); err != nil || diff != "" {
			t.Errorf("%v (-want +got):\n%s", err, diff)
		}
		first.Until = first.Until.AddDate(0, 0, 7)
		for _, until := range []time.Time{first.Until, first.Until.AddDate(0, 0, -8)} {
			if err := s.Backups().Prolong(t.Context(), demo, until); err != nil {
				t.Fatal(err)
			}
		}
		if got, err := s.Backups().Ended(t.Context()); err != nil || len(got) != 1 || !got[0].Until.Equal(first.Until) {
			t.Errorf("prolonged: %v, %v", got, err)
		}
		if err := s.Backups().ForgetEnded(t.Context(), demo); err != nil {
			t.Fatal(err)
		}
		if got, err := s.Backups().Ended(t.Context()); err != nil || len(got) > 0 {
			t.Errorf("%v, %v", got, err)
		}
	})
}

// A damaged copy of the record, or snapshot, does not hide the one before.
func TestDamageHidesNoOthers(t *testing.T) {
	dir := t.TempDir()
	s := mustOpen(t, store.Options{URL: dirURL(dir), Key: key(1)})
	at := time.Date(2026, 1, 2, 3, 0, 0, 0, time.UTC)
	const folder = "clusters/demo/instances/u1/etcd/"
	for i, name := range []string{"first", "second"} {
		c := store.ClusterCopy{Record: cluster.Record{Ref: demo, Endpoint: name}, Objects: map[string][]byte{}}
		if err := s.Backups().CopyCluster(t.Context(), at.Add(time.Duration(i)*time.Hour), c); err != nil {
			t.Fatal(err)
		}
		if _, err := s.Streams().Ensure(t.Context(), folder+name, writing([]byte(name))); err != nil {
			t.Fatal(err)
		}
	}
	copies := filesBelow(t, filepath.Join(dir, "backups"))
	for i, want := range []string{"second", "first", ""} {
		got, err := s.Backups().CopiedCluster(t.Context(), "demo", "")
		if got.Record.Endpoint != want || fault.Is(err, fault.Invalid) != (want == "") {
			t.Errorf("the copy is %q, %v; want %q", got.Record.Endpoint, err, want)
		}
		snapshot, _, err := s.Streams().Newest(t.Context(), folder, nil)
		if strings.TrimPrefix(snapshot.Key, folder) != want || fault.Is(err, fault.Invalid) != (want == "") {
			t.Errorf("the snapshot is %q, %v; want %q", snapshot.Key, err, want)
		}
		if want == "" {
			return
		}
		cut := func(b []byte) []byte { return b[:len(b)/2] }
		edit(t, copies[len(copies)-1-i], cut)
		edit(t, filepath.Join(dir, folder, want), cut)
		edit(t, filepath.Join(dir, "copies", folder, want), cut)
	}
}
