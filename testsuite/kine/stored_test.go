//go:build systems

package kine

import (
	"compress/gzip"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	client "github.com/ichor-project/ichor/internal/clients/postgres"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/postgres"
	"github.com/ichor-project/ichor/testsuite/seaweedfs"
)

// stored has what releases have stored; see its README.
const stored = "../replay/stored"

// TestStoredTablesAreServed loads the tables that the worker and the image of a release have written.
func TestStoredTablesAreServed(t *testing.T) {
	t.Parallel()
	for _, release := range []string{"0.7.0", "0.8.0"} {
		t.Run(release, func(t *testing.T) {
			t.Parallel()
			packed, err := os.Open(filepath.Join(stored, release, "kine.sql.gz"))
			must(t, err)
			defer func() { must(t, packed.Close()) }()
			z, err := gzip.NewReader(packed)
			must(t, err)
			dump, err := io.ReadAll(z)
			must(t, err)
			d, p := newDatabase(t, shared), newPlane(t)
			d.exec("SET ROLE " + d.name + ";" + string(dump))
			p.uid, err = postgres.Value[string](t.Context(), d.server, d.name, "SELECT uid FROM ichor_cluster")
			must(t, err)
			values := map[string]string{}
			must(t, client.Read(t.Context(), d.Database, cluster.Ref{Name: "home", UID: p.uid}, func(k cluster.StoredKey) error {
				values[k.Key] = string(k.Value)
				return nil
			}))
			const live = `SELECT count(*) FROM kine WHERE name LIKE '/registry/%' AND deleted = 0 AND id IN (SELECT max(id) FROM kine GROUP BY name)`
			if n := d.number(live); n > int64(len(values)) {
				t.Errorf("a backup would have %d of %d objects", len(values), n)
			}
			p.serving(d.Database).wantStored(values)
		})
	}
}

// TestStoredReplicaIsServed restores a new node from the replica that the image of 0.8.0 has written.
func TestStoredReplicaIsServed(t *testing.T) {
	t.Parallel()
	b, files := emptyBucket(t), os.DirFS(filepath.Join(stored, "0.8.0", "replica", "edge"))
	var uid string
	must(t, fs.WalkDir(files, ".", func(name string, file fs.DirEntry, err error) error {
		if err != nil || file.IsDir() {
			return err
		}
		uid, _, _ = strings.Cut(name, "/")
		body, err := fs.ReadFile(files, name)
		must(t, err)
		return s3.Put(t.Context(), b.prefix+"/"+name, body)
	}))
	b.Replica = b.open(b.at(b.gateway, seaweedfs.Writer), cluster.Ref{UID: uid})
	must(t, b.Verify(t.Context(), 1))
	values, err := b.values(1)
	must(t, err)
	n := b.node(1)
	n.uid = uid
	n.serving(n.db).wantStored(values)
}

// wantStored requires the objects of a cluster that have no lease, and that a write follows them.
func (p *plane) wantStored(values map[string]string) {
	p.t.Helper()
	if values[aNamespace.Key] == "" {
		p.t.Fatalf("%d keys lack %s", len(values), aNamespace.Key)
	}
	for key, value := range values {
		if !slices.ContainsFunc([]string{"/registry/events/", "/registry/masterleases/"}, func(folder string) bool { return strings.HasPrefix(key, folder) }) {
			p.want(key, value)
		}
	}
	p.put(pods+"a", "a", 0)
	p.want(pods+"a", "a")
}
