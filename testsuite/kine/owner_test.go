//go:build systems

package kine

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/base/fault"
	client "github.com/ichor-project/ichor/internal/clients/postgres"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/postgres"
	"github.com/ichor-project/ichor/testsuite/proc"
)

const countTables = `SELECT count(*) FROM pg_tables WHERE schemaname = 'public'`

func TestClaimAndDrop(t *testing.T) {
	t.Parallel()
	d, ctx := newDatabase(t, shared), t.Context()
	empty := live.DatabaseState{Address: fmt.Sprintf("127.0.0.1:%d/%s", shared.Port, d.name), MayCreate: true, MayUse: true, Connections: 297}
	empty.Risks = []live.DatabaseRisk{live.RiskNoFsync}
	taken := empty
	taken.Owner, taken.Objects, taken.Emptied = demo, true, true
	for i, step := range []struct {
		do   func() error
		want live.DatabaseState
	}{
		{func() error { return client.Drop(ctx, d.Database, demo) }, empty},
		{func() error { return client.Claim(ctx, d.Database, demo) }, taken},
		{func() error { return client.Claim(ctx, d.Database, demo) }, taken},
		{func() error { return client.Drop(ctx, d.Database, other) }, taken},
		{func() error { return client.Drop(ctx, d.Database, cluster.Ref{Name: demo.Name, UID: "later"}) }, taken},
		{func() error { return client.Keep(ctx, d.Database, other) }, taken},
		{func() error { return client.Drop(ctx, d.Database, demo) }, empty},
	} {
		must(t, step.do())
		if diff := cmp.Diff(step.want, d.state()); diff != "" {
			t.Fatalf("after step %d (-want +got):\n%s", i, diff)
		}
	}
	if n := d.number(countTables); n != 0 {
		t.Errorf("%d tables are left", n)
	}

	must(t, client.Claim(ctx, d.Database, demo))
	for range 2 { // the first answer is lost, and a reset run claims again
		must(t, client.Keep(ctx, d.Database, demo))
		must(t, client.Claim(ctx, d.Database, demo))
	}
	must(t, client.Drop(ctx, d.Database, demo))
	if !cmp.Equal(d.state(), taken) {
		t.Error("the tables of a ready cluster were dropped")
	}
}

func TestRefusalsNameTheirCause(t *testing.T) {
	t.Parallel()
	d, stranger := newDatabase(t, shared), newDatabase(t, shared)
	d.exec(`REVOKE CREATE ON SCHEMA public FROM PUBLIC`) // the default since PostgreSQL 15
	untrusting := func(url string) secrets.Database { return secrets.Database{URL: d.at(url).URL} }
	refusing := fmt.Sprintf("postgres://kine:%s@%s/kine", canary, proc.Refusing(t))
	for _, tc := range []struct {
		db    secrets.Database
		kind  fault.Kind
		cause string
	}{
		{d.at(shared.URL(d.name, canary, d.name)), fault.Invalid, "password authentication failed"},
		{d.at(shared.URL(d.name, password, "missing")), fault.Invalid, `database "missing" does not exist`},
		{d.at(refusing), fault.Unavailable, "connection refused"},
		{untrusting(d.url()), fault.Invalid, "unknown authority"},
		{untrusting(d.url() + "?sslmode=verify-ca"), fault.Invalid, "unknown authority"},
		{d.at(d.url() + "?connect_timeout=soon"), fault.Invalid, "parameters of its URL"},
		{d.at(shared.URL(stranger.name, password, d.name)), fault.Invalid, "does not let its user create tables"},
	} {
		wantError(t, client.Claim(t.Context(), tc.db, demo), tc.kind, tc.cause)
	}
	if n := d.number(countTables); n != 0 {
		t.Fatalf("%d tables were created", n)
	}

	stranger.exec(`CREATE TABLE kine (id bigint)`)
	wantError(t, client.Claim(t.Context(), stranger.Database, demo), fault.Invalid, "belongs to no cluster of Ichor")
	must(t, client.Drop(t.Context(), stranger.Database, demo))
	if stranger.number(countTables) != 1 {
		t.Error("the foreign table is gone, or has company")
	}

	must(t, client.Claim(t.Context(), d.at(d.url()+"?sslmode=verify-ca"), demo))
	wantError(t, client.Claim(t.Context(), d.Database, other), fault.Invalid, `belongs to cluster "demo" (uid u1)`)
	d.exec(`GRANT CREATE ON SCHEMA public TO PUBLIC; GRANT ALL ON ALL TABLES IN SCHEMA public TO PUBLIC`)
	wantError(t, client.Claim(t.Context(), d.at(shared.URL(stranger.name, password, d.name)), demo), fault.Invalid, "does not own")
}

func TestDamagedRowsAreNoOutage(t *testing.T) {
	t.Parallel()
	d := claimed(t, shared)
	d.exec(`INSERT INTO kine (name, deleted) VALUES ('/registry/namespaces/default', 0); ALTER TABLE kine RENAME TO stored;
		CREATE FUNCTION unreadable() RETURNS bytea STABLE LANGUAGE plpgsql AS $$BEGIN RAISE 'invalid page' USING ERRCODE = 'data_corrupted'; END$$;
		CREATE VIEW kine AS SELECT id, name, created, deleted, create_revision, lease, unreadable() AS value FROM stored;
		ALTER VIEW kine OWNER TO ` + d.name)
	wantError(t, client.Read(t.Context(), d.Database, demo, func(cluster.StoredKey) error { return nil }), fault.Invalid, "is damaged: invalid page")
}

func TestARepeatedRaiseOnlyRaises(t *testing.T) {
	t.Parallel()
	d := claimed(t, shared)
	must(t, d.replace("first", cluster.StoredKey{Key: "/registry/namespaces/default", Value: []byte("a"), Created: 5, Modified: 7}))
	before := d.keys()
	for range 2 {
		last := d.number(`SELECT max(id) FROM kine`)
		must(t, client.Raise(t.Context(), d.Database, demo))
		marks := d.number(`SELECT count(*) FROM kine WHERE name = 'compact_rev_key'`)
		compacted := d.number(`SELECT max(prev_revision) FROM kine WHERE name = 'compact_rev_key'`)
		if next := d.number(`SELECT nextval('kine_id_seq')`); marks != 1 || compacted <= last || next != compacted+1 {
			t.Fatalf("after revision %d, %d rows mark %d as compacted, and %d is next", last, marks, compacted, next)
		}
		if diff := cmp.Diff(before, d.keys()); diff != "" {
			t.Fatalf("the objects (-want +got):\n%s", diff)
		}
	}
}

func TestOneOfRacingClaimsWins(t *testing.T) {
	t.Parallel()
	d := newDatabase(t, shared)
	errs := make([]error, 6)
	var all sync.WaitGroup
	for i := range errs { // each of three clusters twice
		all.Go(func() {
			errs[i] = client.Claim(t.Context(), d.Database, cluster.Ref{Name: "demo", UID: fmt.Sprint(i / 2)})
		})
	}
	all.Wait()
	winner := d.state().Owner.UID
	for i, err := range errs {
		if fmt.Sprint(i/2) == winner {
			must(t, err)
		} else {
			wantError(t, err, fault.Invalid, "(uid "+winner+")")
		}
	}
}

func TestServers(t *testing.T) {
	t.Parallel()
	s, ctx := postgres.Test(t, postgres.Options{}), t.Context()
	d, beside := claimed(t, s), claimed(t, s)
	replica, err := s.Copy(ctx, t.TempDir())
	must(t, err)
	t.Cleanup(func() { must(t, replica.Stop()) })
	copied := replica.URL(d.name, password, d.name)
	for url, want := range map[string]bool{
		strings.Replace(d.url(), "127.0.0.1", "localhost", 1):            true,
		strings.Replace(d.url(), "@127", "@"+proc.Refusing(t)+",127", 1): true,
		beside.url():            false,
		newDatabase(t, s).url(): false,
		copied:                  false,
	} {
		if same, err := client.Same(ctx, d.Database, d.at(url)); err != nil || same != want {
			t.Errorf("%s is the same: %t, %v", d.at(url).Address(), same, err)
		}
	}

	must(t, replica.Stop())
	replica.NoTLS = true
	must(t, replica.Start(ctx))
	wantError(t, client.Claim(ctx, d.at(copied), demo), fault.Invalid, "add sslmode=disable")
	must(t, client.Claim(ctx, d.at(copied+"?sslmode=disable"), demo))
}

// What works only with the worker's settings would not work on a control plane, and the other way round.
func TestTheWorkersEnvironmentHasNoEffect(t *testing.T) {
	d, home := newDatabase(t, shared), t.TempDir()
	must(t, os.WriteFile(filepath.Join(home, ".pgpass"), []byte("*:*:*:*:"+strings.ReplaceAll(password, ":", `\:`)+"\n"), 0o600))
	for name, value := range map[string]string{
		"HOME": home, "PGPASSFILE": filepath.Join(home, ".pgpass"), "PGSSLROOTCERT": shared.CAFile, "PGSSLMODE": "disable", "PGPORT": "1",
		"PGSSLCERT": "/missing", "PGSSLKEY": "/missing", "PGSSLCERTMODE": "require", "PGSSLNEGOTIATION": "direct", "PGREQUIREAUTH": "md5",
		"PGOPTIONS": "-c default_transaction_read_only=on", "PGTZ": "nowhere", "PGCHANNELBINDING": "always", "PGMINPROTOCOLVERSION": "9",
	} {
		t.Setenv(name, value)
	}
	must(t, client.Claim(t.Context(), d.Database, demo))
	wantError(t, client.Claim(t.Context(), secrets.Database{URL: d.URL}, demo), fault.Invalid, "unknown authority")
	for _, variable := range []string{"", password} {
		t.Setenv("PGPASSWORD", variable)
		wantError(t, client.Claim(t.Context(), d.at(shared.URL(d.name, "", d.name)), demo), fault.Invalid, "password authentication failed")
	}
	t.Setenv("PGSERVICE", "missing")
	wantError(t, client.Claim(t.Context(), d.Database, demo), fault.Invalid, "PGSERVICE")
}
