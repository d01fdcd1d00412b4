// Package kinetest is the harness of clusters with kine: a system of package e2e with a real PostgreSQL or S3 server, whose certificate is
// verified. devcloud runs the real ichor-kine on each control plane, beside an API server of its own.
package kinetest

import (
	"context"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/ichor-project/ichor/internal/clients/etcd"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/canary"
	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/postgres"
	"github.com/ichor-project/ichor/testsuite/proc"
	"github.com/ichor-project/ichor/testsuite/promise"
	"github.com/ichor-project/ichor/testsuite/stack"
	"github.com/ichor-project/ichor/workflows/api"
)

const (
	// Name is that of the cluster.
	Name = e2e.EditedName
	// Database is the name of its first database, and of the user that owns it.
	Database = "kubernetes"
	// Image is in the spec. devcloud runs the program of bin/tools for every image.
	Image = "registry.example.com/ichor-kine:v1"
)

// Main is e2e.Main with the program of the datastore.
func Main(m *testing.M, extra ...string) { e2e.Main(m, append(extra, "tools/ichor-kine")...) }

// System has a spec in a file, which Edit changes and Apply applies.
type System struct {
	*e2e.Edited
	Postgres *postgres.Server
	// URL is that of Database, with its first password.
	URL string
	// URLFile and CAFile are what the references of the spec name.
	URLFile, CAFile string
	// Secrets has the passwords of NewDatabase and NewPassword. A test may add others.
	Secrets canary.Set
}

// Start runs a system with a worker and an empty database, and writes the spec of a cluster with some control planes and one worker node, on the
// older versions of package e2e. Create creates it.
func Start(t *testing.T, o e2e.Options, controlPlanes int) *System {
	t.Helper()
	s := StartWithoutWorker(t, o, controlPlanes)
	s.StartWorker()
	return s
}

// StartWithoutWorker is Start without the worker.
func StartWithoutWorker(t *testing.T, o e2e.Options, controlPlanes int) *System {
	t.Helper()
	s := StartWithoutServer(t, o, cluster.DatastoreKine, controlPlanes)
	s.Postgres = postgres.Test(t, postgres.Options{Durable: true})
	ca, err := os.ReadFile(s.Postgres.CAFile)
	s.Must(err)
	s.Must(os.WriteFile(s.CAFile, ca, 0o600))
	s.URL = s.NewDatabase(Database)
	s.SetURL(s.URL)
	return s
}

// StartWithoutServer is StartWithoutWorker for a datastore whose server the caller starts, and names in URLFile and CAFile.
func StartWithoutServer(t *testing.T, o e2e.Options, datastore string, controlPlanes int) *System {
	t.Helper()
	s := &System{Edited: e2e.NewEdited(e2e.StartWithoutWorker(t, o))}
	t.Cleanup(func() {
		for _, log := range s.Logs() {
			stack.WantNoCrashIn(t, log)
			if t.Failed() {
				t.Logf("--- %s\n%s", filepath.Base(log), proc.Tail(log, 15))
			}
		}
	})
	s.URLFile, s.CAFile = filepath.Join(s.Dir(), "database-url"), filepath.Join(s.Dir(), "database-ca.pem")
	spec := s.Upgradable(Name, 1)
	spec.Spec.ControlPlane.Replicas, spec.Spec.Datastore = controlPlanes, datastore
	spec.Spec.Kine = cluster.Kine{URL: "file:" + s.URLFile, CA: "file:" + s.CAFile, Image: Image}
	s.Save(spec)
	return s
}

// Must ends the test after an error.
func (s *System) Must(err error) {
	s.T.Helper()
	if err != nil {
		s.T.Fatal(err)
	}
}

// Step runs a subtest on the system, and ends the test if it fails.
func (s *System) Step(name string, step func(s *System)) {
	s.Run(s.T, name, func(*e2e.Edited) { step(s) })
}

// Create creates the cluster of the file.
func (s *System) Create() {
	s.T.Helper()
	s.Ichor(e2e.OK, []string{"is ready"}, "apply", "-f", s.Path, "--yes")
}

// NewDatabase creates an empty database and its owner, and returns the URL.
func (s *System) NewDatabase(name string) string {
	s.T.Helper()
	url, err := s.Postgres.CreateDatabase(s.T.Context(), name, s.Secrets.Plant("the password of "+name))
	s.Must(err)
	return url
}

// NewPassword changes the password of Database, and returns the URL with it. Open sessions stay.
func (s *System) NewPassword() string {
	s.T.Helper()
	password := s.Secrets.Plant("a later password of " + Database)
	s.Must(s.Postgres.Exec(s.T.Context(), postgres.Admin, "ALTER ROLE "+Database+" PASSWORD '"+password+"'"))
	return s.Postgres.URL(Database, password, Database)
}

// SetURL gives the reference of the spec another value.
func (s *System) SetURL(url string) {
	s.T.Helper()
	s.Must(os.WriteFile(s.URLFile+".new", []byte(url+"\n"), 0o600))
	s.Must(os.Rename(s.URLFile+".new", s.URLFile))
}

// Rows counts the rows of the table kine in Database whose keys match a pattern of LIKE. Each version of an object has one, until it is compacted.
func (s *System) Rows(pattern string) int {
	s.T.Helper()
	n, err := postgres.Value[int](s.T.Context(), s.Postgres, Database, "SELECT count(*) FROM kine WHERE name LIKE $1", pattern)
	s.Must(err)
	return n
}

// ControlPlanes returns their names, sorted.
func (s *System) ControlPlanes() []string {
	s.T.Helper()
	return s.NodesOf(Name, cluster.ControlPlaneGroup)
}

// EtcdKeys counts the keys below /registry in the etcd of a machine, by its id in devcloud.
func (s *System) EtcdKeys(machine string) int {
	s.T.Helper()
	var out struct{ RegistryKeys int }
	stack.Eventually(s.T, "etcd counts its keys", func(ctx context.Context) error {
		return s.Cloud(ctx, http.MethodGet, "_devcloud/guests/"+machine+"/etcd", nil, &out)
	})
	return out.RegistryKeys
}

// WantEmptyEtcd requires that no API server has written to the cluster's etcd.
func (s *System) WantEmptyEtcd() {
	s.T.Helper()
	if n := s.EtcdKeys(s.MachinesOf(Name)[s.ControlPlanes()[0]].ID); n != 0 {
		s.T.Errorf("etcd has %d keys below /registry", n)
	}
}

// BackedUp returns the keys in the newest complete backup.
func (s *System) BackedUp() (keys []string) {
	s.T.Helper()
	ctx, st := s.T.Context(), s.Store()
	rec, _, err := st.Record(ctx, Name)
	s.Must(err)
	last, err := st.Backups().Last(ctx, rec.Ref, cluster.StoredBackup.Usable)
	if s.Must(err); last == nil {
		s.T.Fatal("there is no complete backup")
	}
	read := func(w io.Writer) error { return st.Backups().Read(ctx, *last, w) }
	s.Must(etcd.Files{Dir: s.Dir()}.Keys(ctx, read, func(all cluster.StoredKeys) error {
		return all(func(k cluster.StoredKey) error {
			keys = append(keys, k.Key)
			return nil
		})
	}))
	return keys
}

// Logs returns the log files of ichor-kine, one for each control plane that there has been.
func (s *System) Logs() []string {
	logs, _ := filepath.Glob(filepath.Join(s.Dir(), "devcloud", "containers", "*.log")) // the pattern is right
	return logs
}

// WantNoPassword requires that none of Secrets is in Temporal, in the files of the store, in the output of a command, or in a log of Ichor's programs.
func (s *System) WantNoPassword() {
	s.T.Helper()
	s.WantNoSecret(&s.Secrets, canary.TemporalOptions{Queries: []string{api.QueryProgress, api.QueryGroup, api.QueryUpgrade}}, "the passwords")
	if len(s.Logs()) == 0 {
		s.T.Error("ichor-kine has written no log")
	}
	for _, log := range s.Logs() {
		text, err := os.ReadFile(log)
		s.Must(err)
		s.WantNoPasswordIn(filepath.Base(log), text)
	}
}

// WantNoPasswordIn requires that a text has none of Secrets, in any encoding.
func (s *System) WantNoPasswordIn(what string, text []byte) {
	s.T.Helper()
	if err := canary.Error(s.Secrets.Scan(what, text)); err != nil {
		promise.Secret.Errorf(s.T, "%v", err)
	}
}
