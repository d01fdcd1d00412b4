package worker

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/people/audit"
	"github.com/ichor-project/ichor/internal/people/signin"
	"github.com/ichor-project/ichor/internal/process/local"
	"github.com/ichor-project/ichor/internal/secrets/store"
)

// storedFormats has the releases in testsuite/replay/stored, with the formats that each adds to those before it.
var storedFormats = []struct {
	release string
	adds    []string
}{
	{"0.1.0", []string{"records"}},
	{"0.5.0", []string{"pending work", "backups", "sources"}},
	{"0.7.0", []string{"ichor up", "claims", "audit trail"}},
	{"0.8.0", []string{"tokens"}},
}

// fixture is a copy of what a release has stored.
type fixture struct {
	t     *testing.T
	dir   string
	store *store.Store
}

func openFixture(t *testing.T, release string) *fixture {
	t.Helper()
	f := &fixture{t: t, dir: t.TempDir()}
	f.must(os.CopyFS(f.dir, os.DirFS(filepath.Join("..", "testsuite", "replay", "stored", release))))
	f.must(os.Chmod(filepath.Join(f.dir, "store.key"), 0o600)) // Git keeps no modes
	var err error
	f.store, err = store.Open(t.Context(), store.Options{URL: "file://" + filepath.Join(f.dir, "store")})
	f.must(err)
	t.Cleanup(func() { f.must(f.store.Close()) })
	return f
}

func (f *fixture) must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f *fixture) file(name string) []byte {
	f.t.Helper()
	body, err := os.ReadFile(filepath.Join(f.dir, name))
	f.must(err)
	return body
}

// table reads a file that maps names to values.
func (f *fixture) table(name string) (out map[string]string) {
	f.t.Helper()
	f.must(json.Unmarshal(f.file(name), &out))
	return out
}

func (f *fixture) keys(folder string) []string {
	f.t.Helper()
	keys, err := f.store.List(f.t.Context(), folder)
	f.must(err)
	return keys
}

func (f *fixture) object(key string) []byte {
	f.t.Helper()
	v, err := f.store.GetObject(f.t.Context(), key)
	f.must(err)
	return v.Reveal()
}

func (f *fixture) records() []cluster.Record {
	f.t.Helper()
	all, err := f.store.Records(f.t.Context())
	f.must(err)
	for _, s := range all {
		f.must(s.Err)
	}
	return store.Readable(all)
}

// TestStoredOpensWhole reads all that releases have stored, and requires that no value is lost on the way.
func TestStoredOpensWhole(t *testing.T) {
	var formats []string
	for _, tc := range storedFormats {
		formats = append(formats, tc.adds...)
		t.Run(tc.release, func(t *testing.T) {
			f := openFixture(t, tc.release)
			if damaged, err := f.store.Maintenance().Check(t.Context()); err != nil || len(damaged) > 0 {
				t.Errorf("damaged: %+v, %v", damaged, err)
			}
			read := map[string]int{
				"backups": f.readBackups(), "sources": f.readSources(), "ichor up": f.readLocal(), "claims": f.readClaims(),
				"audit trail": f.readTrail(), "tokens": f.readTokens(),
			}
			read["records"], read["pending work"] = f.readRecords() // last, since it deletes them
			for _, format := range formats {
				if read[format] == 0 {
					t.Errorf("nothing was read of the format %q: %v", format, read)
				}
			}
		})
	}
}

// readRecords reads the documents and keys of each cluster, and then each version of its record as the latest one.
func (f *fixture) readRecords() (versions, pending int) {
	ctx := f.t.Context()
	for _, rec := range f.records() {
		f.object(rec.Pinned.Bundle)
		for _, s := range (&cluster.Cluster{Spec: rec.Spec}).Sources() {
			_, err := f.store.GetBody(ctx, s.Source.Ref, s.Source.SHA256)
			f.must(err)
		}
		for _, key := range slices.Backward(f.keys(store.ClusterPrefix(rec.Ref.Name) + "record")) {
			got, _, err := f.store.Record(ctx, rec.Ref.Name)
			f.must(err)
			stored := f.object(key)
			f.wantWhole(key, stored, got)
			if versions++; strings.Contains(string(stored), `"due":`) && strings.Contains(string(stored), `"formerManifests":`) {
				pending++
			}
			f.must(f.store.DeleteObject(ctx, key))
		}
	}
	return versions, pending
}

// readBackups reads each backup, and the copy of its cluster.
func (f *fixture) readBackups() (n int) {
	ctx, backups := f.t.Context(), f.store.Backups()
	for _, rec := range f.records() {
		all, err := backups.List(ctx, rec.Ref)
		if f.must(err); len(all) == 0 {
			continue
		}
		for _, b := range all {
			if f.must(backups.Read(ctx, b, io.Discard)); !b.Usable() {
				f.t.Errorf("the backup is not usable: %+v", b)
			}
			n++
		}
		copied, err := backups.CopiedCluster(ctx, rec.Ref.Name, "")
		f.must(err)
		var stored struct{ Record json.RawMessage }
		key := slices.Max(f.keys(store.BackupPrefix(rec.Ref) + "cluster"))
		f.must(json.Unmarshal(f.object(key), &stored))
		f.wantWhole(key, stored.Record, copied.Record)
		needed := []string{rec.Pinned.Bundle}
		for _, s := range (&cluster.Cluster{Spec: rec.Spec}).Sources() {
			needed = append(needed, s.Source.Ref)
		}
		for _, key := range needed {
			if !slices.Equal(copied.Objects[key], f.object(key)) {
				f.t.Errorf("the backup lacks %s, or has other bytes", key)
			}
		}
	}
	return n
}

func (f *fixture) readSources() (n int) {
	ctx, sources := f.t.Context(), f.store.Sources()
	names, err := sources.Names(ctx)
	f.must(err)
	for _, name := range names {
		src, err := sources.Get(ctx, name)
		f.must(err)
		f.wantWhole(name, f.object("sources/"+name+"/source"), src)
		status, err := sources.Status(ctx, src)
		f.must(err)
		own := "sources/" + name + "/" + src.UID
		f.wantWhole(own, f.object(own+"/status"), status)
		for _, key := range f.keys(own + "/specs") {
			spec, err := sources.Spec(ctx, src, path.Base(key))
			f.must(err)
			f.wantWhole(key, f.object(key), spec)
		}
		n += len(status.Clusters)
	}
	return n
}

func (f *fixture) readLocal() int {
	c, err := local.Folder(filepath.Join(f.dir, "up")).Config()
	if f.must(err); c == nil {
		return 0
	}
	f.wantWhole("local.json", f.file("up/local.json"), c)
	return len(c.Env)
}

func (f *fixture) readClaims() int {
	claims, err := f.store.Claims().All(f.t.Context())
	if f.must(err); len(claims) > 0 { // the pool has one machine
		key := slices.Max(f.keys("machines"))
		f.wantWhole(key, f.object(key), claims[0])
	}
	return len(claims)
}

func (f *fixture) readTrail() int {
	page, err := audit.New(f.store, slog.New(slog.DiscardHandler), time.Now).Read(f.t.Context(), audit.Query{})
	if f.must(err); page.Damaged > 0 {
		f.t.Errorf("%d entries of the trail are damaged", page.Damaged)
	}
	for _, key := range f.keys("audit") {
		// A request is stored when it begins, and again with its outcome. Readers get one entry.
		f.wantWhole(key, bytes.Replace(f.object(key), []byte(`"outcome":"unknown"`), []byte(`"outcome":""`), 1), page.Entries)
	}
	return len(page.Entries)
}

func (f *fixture) readTokens() int {
	tokens, err := signin.Tokens(f.t.Context(), f.store)
	f.must(err)
	for _, token := range tokens {
		f.wantWhole(token.Name, f.object("tokens/"+token.Name), token, "hash")
	}
	return len(tokens)
}

// wantWhole requires that what was read has each value of a stored object, under the same name. Migrations give other names to pending work
// and to former settings, and take paths apart. Some names are left out.
func (f *fixture) wantWhole(what string, stored []byte, read any, except ...string) {
	f.t.Helper()
	again, err := json.Marshal(read)
	f.must(err)
	has := map[string]bool{}
	f.eachValue(again, func(at []string, value any) { has[fmt.Sprint(at[len(at)-1], "=", value)] = true })
	f.eachValue(stored, func(at []string, value any) {
		name := at[len(at)-1]
		switch migrated := at[0] == "due" || strings.HasPrefix(at[0], "former"); {
		case name == "schema", slices.Contains(except, name), has[fmt.Sprint(name, "=", value)]:
		case migrated && strings.Contains(string(again), path.Base(fmt.Sprint(value))):
		default:
			f.t.Errorf("%s: %s is lost, which was %v", what, strings.Join(at, "."), value)
		}
	})
}

// eachValue visits the values of a JSON document that are not zero, with the names of the fields that lead to each.
func (f *fixture) eachValue(document []byte, visit func(at []string, value any)) {
	f.t.Helper()
	var walk func(at []string, v any)
	walk = func(at []string, v any) {
		switch v := v.(type) {
		case map[string]any:
			for name, field := range v {
				walk(append(slices.Clip(at), name), field)
			}
		case []any:
			for _, item := range v {
				walk(at, item)
			}
		default:
			if !slices.Contains([]any{nil, false, 0.0, "", "0001-01-01T00:00:00Z"}, v) {
				visit(at, v)
			}
		}
	}
	var root any
	f.must(json.Unmarshal(document, &root))
	walk(nil, root)
}
