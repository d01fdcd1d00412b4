//go:build systems

package kine

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	client "github.com/ichor-project/ichor/internal/clients/postgres"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/postgres"
	"github.com/ichor-project/ichor/testsuite/promise"
	"github.com/ichor-project/ichor/testsuite/stack"
)

// The default search_path is "$user", public.
func TestANewSchemaHidesNothing(t *testing.T) {
	t.Parallel()
	d := claimed(t, shared)
	p := startPlane(t, d.Database)
	p.put(pods+"a", "a", 0)
	d.exec(`CREATE SCHEMA AUTHORIZATION ` + d.name)
	must(t, client.Claim(t.Context(), d.Database, demo))
	startPlane(t, d.Database).want(pods+"a", "a")
	if n := d.number(`SELECT count(*) FROM pg_class WHERE relname IN ('kine', 'ichor_cluster')`); n != 2 {
		t.Fatalf("there are %d tables", n)
	}

	d.exec(`CREATE TABLE ` + d.name + `.kine (LIKE kine)`) // as an older image does
	startPlane(t, d.Database).want(pods+"a", "a")
	wantError(t, client.Read(t.Context(), d.Database, demo, func(cluster.StoredKey) error { return nil }), fault.Invalid, "a table kine in the schema "+d.name)
	d.exec(`DROP TABLE ` + d.name + `.kine`)
	if !slices.ContainsFunc(d.keys(), func(k cluster.StoredKey) bool { return k.Key == pods+"a" }) {
		t.Error("a backup lacks the pod")
	}
}

func TestAFailedWriteIsLoggedWithoutItsValue(t *testing.T) {
	t.Parallel()
	const value = "DB_PASSWORD=hunter2"
	d := claimed(t, shared)
	p := startPlane(t, d.Database)
	d.exec(`ALTER TABLE kine ADD CONSTRAINT no_pods CHECK (name NOT LIKE '` + pods + `%')`)
	put := withKey(pods+"a").text(2, []byte(value))
	_, created := p.tryPut(pods+"a", value, 0)
	_, plain := p.call("Put", put)
	_, unsupported := p.call("Txn", message{}.text(2, message{}.text(2, put)))
	if log := p.log(); created == nil || plain == nil || unsupported == nil || !strings.Contains(log, pods+"a") || !strings.Contains(log, "no_pods") {
		t.Errorf("the log lacks the key or the cause of these failures: %v", errors.Join(created, plain, unsupported))
	}
	if strings.Contains(p.log(), value) {
		promise.Secret.Errorf(t, "the log has the value")
	}
}

func TestAStartDuringMaintenance(t *testing.T) {
	t.Parallel()
	d := claimed(t, shared)
	p := startPlane(t, d.Database)
	d.begin(vacuumLock)
	must(t, startPlane(t, d.Database).seesOwnWrite())
	must(t, p.seesOwnWrite())
}

func TestASessionEndsInACompaction(t *testing.T) {
	t.Parallel()
	d := claimed(t, shared)
	p := startPlane(t, d.Database)
	first := p.put(pods+"a", "a", 0)
	last := d.skipRetained(p.apiServer)
	unlock := d.begin(`SELECT FROM kine WHERE name = 'compact_rev_key' FOR UPDATE`)
	failed := make(chan error, 1)
	go func() {
		_, err := p.call("Compact", message{}.number(1, last))
		failed <- err
	}()
	d.awaitSessions(true, `wait_event_type = 'Lock'`)
	d.exec(`SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = $1 AND wait_event_type = 'Lock'`, d.name)
	if <-failed == nil {
		t.Error("the compaction reports success")
	}
	unlock()
	p.want(pods+"a", "a")
	p.compact(last)
	p.wantCompacted(first)
}

// silentHost never answers, like a machine that is switched off.
func silentHost(t *testing.T) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	t.Cleanup(func() { must(t, l.Close()) })
	return l.Addr().String()
}

func TestThePrimaryIsAfterSilentHosts(t *testing.T) {
	t.Parallel()
	d := claimed(t, shared)
	url := strings.Replace(d.url(), "@127", "@"+silentHost(t)+","+silentHost(t)+",127", 1)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	endless := d.at(url + "?connect_timeout=3600")
	if same, err := client.Same(ctx, endless, endless); !same {
		t.Errorf("the worker does not find it: %v", err)
	}
	must(t, startPlane(t, d.at(url)).seesOwnWrite())
}

func TestAnAddressTakesNoNewConnections(t *testing.T) {
	t.Parallel()
	d, l := claimed(t, shared), &link{t: t}
	first := l.to(shared)
	p := startPlane(t, d.atHosts(first, l.to(shared)))
	l.draining.Store(first)
	until(t, func() error { // the pool loses its sessions, while the check and the poll keep theirs
		d.exec(`SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = $1 AND query = 'commit'`, d.name)
		if err := p.seesOwnWrite(); err != nil || !strings.Contains(p.log(), "not serving the database") {
			return errors.Join(errors.New("the program does not use the second address"), err)
		}
		return nil
	})
}

// awaitStall waits until the worker's probe names a cause. On a busy machine, its time may end before it has come that far.
func (d database) awaitStall(why fault.Reason, cause string) (text string) {
	d.t.Helper()
	until(d.t, func() error {
		ctx, cancel := context.WithTimeout(d.t.Context(), 2*time.Second)
		defer cancel()
		_, err := client.Inspect(ctx, d.Database)
		if err == nil {
			err = client.Probe(ctx, d.Database)
		}
		if text = fmt.Sprint(err); fault.ReasonOf(err) != why || !strings.Contains(text, cause) {
			return fmt.Errorf("the probe returns %q, want %s with %q", text, why, cause)
		}
		return nil
	})
	return text
}

func TestTheProbeNeedsAWriteThatWatchesCanSee(t *testing.T) {
	t.Parallel()
	s, ctx := postgres.Test(t, postgres.Options{}), t.Context()
	d := claimed(t, s)
	probe := func() error { return client.Probe(ctx, d.Database) }
	must(t, probe())

	must(t, s.Set(ctx, "synchronous_standby_names", "gone"))
	d.awaitStall(fault.NoWrites, "its synchronous standby may be gone")
	d.awaitSessions(false, "true") // or one would be left each minute
	must(t, s.Set(ctx, "synchronous_standby_names", ""))

	must(t, s.Set(ctx, "default_transaction_read_only", "on"))
	d.awaitStall(fault.NoWrites, "read-only")
	must(t, s.Set(ctx, "default_transaction_read_only", "off"))
	until(t, probe)

	for _, mode := range []string{"SHARE", "ACCESS EXCLUSIVE"} {
		unlock := d.begin(`LOCK TABLE kine IN ` + mode + ` MODE`)
		d.awaitStall(fault.NoWrites, "the table kine may be locked")
		unlock()
	}

	p := startPlane(t, d.Database)
	d.begin(latePod)
	written := d.creating(p.apiServer, pods+"late") // its session is older than the one that it waits for
	_, advice, _ := strings.Cut(d.awaitStall(fault.OpenWrite, "stops all watches"), "as by ")
	d.exec(advice)
	must(t, <-written)
	d.begin(vacuumLock)
	must(t, probe())
}

func TestPoolers(t *testing.T) {
	t.Parallel()
	d, ctx := claimed(t, shared), t.Context()
	must(t, client.RequireSessions(ctx, d.Database))
	for _, order := range []string{"server_round_robin = 0", "server_round_robin = 1"} {
		db := d.at(shared.Pooler(t, d.name, password, "pool_mode = transaction", order))
		_, err := client.Same(ctx, db, db) // now it has two sessions
		must(t, err)
		wantError(t, client.RequireSessions(ctx, db), fault.Invalid, "set the pooler to session mode")
	}
	db := d.at(shared.Pooler(t, d.name, password, "pool_mode = session"))
	must(t, errors.Join(client.RequireSessions(ctx, db), client.Probe(ctx, db), startPlane(t, db).seesOwnWrite()))
}

func TestTheLowestLimitOfConnectionsCounts(t *testing.T) {
	t.Parallel()
	d := newDatabase(t, shared)
	for i, of := range []string{"DATABASE", "ROLE"} {
		d.exec(fmt.Sprintf(`ALTER %s %s CONNECTION LIMIT %d`, of, d.name, 9-i))
		if got := d.state().Connections; got != 9-i {
			t.Errorf("got %d, want the %d of the %s", got, 9-i, of)
		}
	}
}

// The first user of a managed database is no superuser.
func TestTheSQLOfTheGuide(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../docs/guides/datastore.md")
	must(t, err)
	_, statements, _ := strings.Cut(string(page), "```sql\n")
	statements, _, _ = strings.Cut(statements, "```")
	s, ctx := postgres.Test(t, postgres.Options{}), t.Context()
	conn, err := s.Connect(ctx, postgres.Admin)
	must(t, err)
	defer func() { must(t, conn.Close(ctx)) }()
	for line := range strings.Lines("CREATE ROLE master CREATEROLE CREATEDB; SET SESSION AUTHORIZATION master\n" + statements) {
		_, err := conn.Exec(ctx, strings.Replace(line, "…", password, 1))
		must(t, err)
	}
	d := database{t: t, server: s, name: "kubernetes"}
	must(t, client.Claim(ctx, d.at(d.url()), demo))
}

// Control planes get a new image one after the other, and some people keep the old one.
func TestTheReleasedImageWorksBesideThisOne(t *testing.T) {
	t.Parallel()
	d, older := claimed(t, shared), newPlane(t)
	newer := startPlane(t, d.Database)
	const countIndexes = `SELECT count(*) FROM pg_indexes WHERE tablename = 'kine'`
	indexes := d.number(countIndexes)
	older.path = stack.Released(t, "../../bin", "ichor-kine")
	older.serving(d.Database)
	if n := d.number(countIndexes); n != indexes {
		t.Errorf("it has added %d indexes", n-indexes)
	}
	revision := older.put(pods+"a", "a", 0)
	watches := map[*plane]*watch{older: older.watchPods(revision), newer: newer.watchPods(revision)}
	for _, p := range []*plane{newer, older, newer} {
		d.exec(`BEGIN; ` + latePod + `; ROLLBACK`)
		revision = p.put(pods+"a", "b", revision)
	}
	for p, w := range watches {
		p.wantKeys(w, revision, "a", "a", "a")
	}
	must(t, errors.Join(client.Probe(t.Context(), d.Database), client.Raise(t.Context(), d.Database, demo)))
	for p := range watches {
		p.restartKilled()
		p.want(pods+"a", "b")
	}
}
