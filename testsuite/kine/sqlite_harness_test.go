//go:build systems

package kine

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"testing"

	"github.com/ichor-project/ichor/internal/clients/sqlite"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/seaweedfs"
)

// s3 is the server of all tests. The first one starts it.
var s3 struct {
	*seaweedfs.Server
	dir   string
	start sync.Once
	err   error
}

func stopS3() error {
	if s3.Server == nil {
		return nil
	}
	return s3.Stop()
}

// aNamespace is what tells the objects of a cluster from an empty database.
var aNamespace = cluster.StoredKey{Key: "/registry/namespaces/default", Value: []byte("default"), Created: 1, Modified: 1}

// bucket is a prefix as the worker sees it.
type bucket struct {
	sqlite.Replica
	t       *testing.T
	prefix  string
	gateway *seaweedfs.Gateway
}

func emptyBucket(t *testing.T) *bucket {
	t.Helper()
	program := tool(t, "weed")
	s3.start.Do(func() { s3.Server, s3.err = seaweedfs.New(context.Background(), program, s3.dir, password) })
	must(t, s3.err)
	b := &bucket{t: t, prefix: fmt.Sprint("clusters/", databases.Add(1))}
	b.gateway = b.newGateway()
	b.Replica = b.open(b.at(b.gateway, seaweedfs.Writer), demo)
	return b
}

// newBucket has a first generation.
func newBucket(t *testing.T, keys ...cluster.StoredKey) *bucket {
	t.Helper()
	b := emptyBucket(t)
	must(t, b.Fill(t.Context(), 1, giving(append([]cluster.StoredKey{aNamespace}, keys...))))
	return b
}

func (b *bucket) newGateway() *seaweedfs.Gateway {
	g, err := s3.Gateway("127.0.0.1")
	must(b.t, err)
	b.t.Cleanup(func() { must(b.t, g.Close()) })
	return g
}

func (b *bucket) at(g *seaweedfs.Gateway, key string) secrets.Database {
	db, err := secrets.ParseBucket(secrets.NewValue([]byte(g.URL(key, b.prefix))), secrets.NewValue(g.CA))
	must(b.t, err)
	return db
}

func (b *bucket) open(db secrets.Database, of cluster.Ref) sqlite.Replica {
	r, err := sqlite.Open(db, of.UID, func() (string, error) { return b.t.TempDir(), nil })
	must(b.t, err)
	return r
}

// folder is that of a generation, with a slash.
func (b *bucket) folder(generation int) string {
	return fmt.Sprintf("%s/%s/%d/", b.prefix, demo.UID, generation)
}

func (b *bucket) objects(prefix string) []string {
	keys, err := s3.Keys(b.t.Context(), prefix)
	must(b.t, err)
	return keys
}

func (b *bucket) state(generation int) cluster.ReplicaState {
	has, err := b.Inspect(b.t.Context(), generation)
	must(b.t, err)
	return has
}

func (b *bucket) values(generation int) (map[string]string, error) {
	out := map[string]string{}
	return out, b.Read(b.t.Context(), generation, func(k cluster.StoredKey) error {
		out[k.Key] = string(k.Value)
		return nil
	})
}

// has returns nil if a generation has a key with a value, or lacks it for none.
func (b *bucket) has(generation int, key, value string) error {
	all, err := b.values(generation)
	if err == nil && all[key] != value {
		err = fmt.Errorf("generation %d has %s as %q, want %q", generation, key, all[key], value)
	}
	return err
}

func (b *bucket) await(generation int, key, value string) {
	b.t.Helper()
	until(b.t, func() error { return b.has(generation, key, value) })
}

func (b *bucket) awaitFinal(generation int) {
	b.t.Helper()
	until(b.t, func() error {
		if !b.state(generation).Final {
			return errors.New("the generation is not final")
		}
		return nil
	})
}

// node is a control plane with SQLite, and its own way to the bucket.
type node struct {
	*plane
	gateway *seaweedfs.Gateway
	db      secrets.Database
}

// node starts nothing.
func (b *bucket) node(generation int) *node {
	n := &node{gateway: b.newGateway(), plane: newPlane(b.t)}
	n.generation, n.db = generation, b.at(n.gateway, seaweedfs.Writer)
	return n
}

func (b *bucket) serving(generation int) *node {
	b.t.Helper()
	n := b.node(generation)
	n.serving(n.db)
	return n
}

func (n *node) restart() {
	n.kill()
	n.start(n.db)
}

// copyDisk returns a function that gives the stopped node the files back that it has now.
func (n *node) copyDisk() (rollBack func()) {
	saved := n.t.TempDir()
	must(n.t, os.CopyFS(saved, os.DirFS(n.data())))
	return func() { must(n.t, errors.Join(os.RemoveAll(n.data()), os.CopyFS(n.data(), os.DirFS(saved)))) }
}

// wantRefusal lets a new API server ask until the log has a cause, and then requires that nothing is served.
func (n *node) wantRefusal(cause string, times int) {
	n.t.Helper()
	n.apiServer = n.connect(n.certificate("kube-apiserver"))
	n.conn.Connect()
	n.awaitLog(cause, times)
	if value, err := n.get(aNamespace.Key, 0); err == nil {
		n.t.Fatalf("it serves %q", value)
	}
}
