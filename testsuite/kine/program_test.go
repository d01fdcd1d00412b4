//go:build systems

package kine

import (
	"crypto/tls"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/ichor-project/ichor/internal/base/fault"
	client "github.com/ichor-project/ichor/internal/clients/postgres"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/postgres"
)

// awaitUnavailable waits for the answer of a program that has a connection, and no database.
func (a *apiServer) awaitUnavailable() {
	a.t.Helper()
	until(a.t, func() error {
		if _, err := a.get("/registry/health", 0); !errors.Is(err, status.Error(codes.Unavailable, "ichor-kine cannot use the database")) {
			return errors.Join(errors.New("the program does not say that it has no database"), err)
		}
		return nil
	})
}

func TestOnlyTheAPIServerIsServed(t *testing.T) {
	t.Parallel()
	d := claimed(t, shared)
	p := startPlane(t, d.Database)
	p.put("/registry/a", "a", 0)
	var strangers []*apiServer
	for cause, certificates := range map[string][]tls.Certificate{
		"didn't provide a certificate": nil,
		"unknown authority":            newPlane(t).certificate("kube-apiserver"),
		"is not kube-apiserver":        p.certificate("talos"),
	} {
		a := p.connect(certificates)
		strangers = append(strangers, a)
		until(t, func() error {
			if got, err := a.get("/registry/a", 0); err == nil {
				t.Fatalf("a client that should fail with %q reads %q", cause, got)
			}
			if !strings.Contains(p.log(), cause) {
				return fmt.Errorf("the log does not say %q", cause)
			}
			return nil
		})
	}

	// While a restart is due, only they connect.
	must(t, p.process.Kill())
	must(t, d.replace("first", objects...))
	p.awaitLog("its revision was raised", 1)
	refused := strings.Count(p.log(), "refused a connection")
	until(t, func() error {
		for _, a := range strangers {
			if _, err := a.get("/registry/a", 0); err == nil || !a.process.Running() {
				t.Fatalf("a refused client is served or killed: %v", a.process.Err())
			}
		}
		if strings.Count(p.log(), "refused a connection") < refused+2*len(strangers) {
			return errors.New("the clients have not connected again")
		}
		return nil
	})
	p.apiServer = p.connect(p.certificate("kube-apiserver"))
	p.restartKilled()
	p.wantRestarts(1)
}

// The check and the poll for watches both wait for a restore, and either may end the session.
func TestTheLogNamesEachRaise(t *testing.T) {
	t.Parallel()
	d := claimed(t, shared)
	p := startPlane(t, d.Database)
	must(t, p.process.Kill())
	for n := 1; n <= 10; n++ {
		must(t, client.Replace(t.Context(), d.Database, demo, fmt.Sprint(n), func(visit func(cluster.StoredKey) error) error {
			d.awaitSessions(true, `wait_event_type = 'Lock' AND query LIKE '%ichor_cluster%'`)
			return giving(objects)(visit)
		}))
		until(t, func() error {
			if after := strings.Split(p.log(), "its revision was raised"); len(after) != 1+n || !strings.Contains(after[n], `msg="serving the database"`) {
				return fmt.Errorf("the log names %d of %d raises, or no session follows", len(after)-1, n)
			}
			return nil
		})
	}
}

func TestOnlyTheClustersDatabaseIsServed(t *testing.T) {
	t.Parallel()
	d, p := newDatabase(t, shared), newPlane(t)
	p.start(d.at(shared.URL(d.name, canary, d.name)))
	p.apiServer = p.connect(p.certificate("kube-apiserver"))
	p.awaitLog("password authentication failed", 1)
	must(t, p.program.Stop())

	p.start(d.Database)
	p.awaitLog("does not exist", 1)
	must(t, client.Claim(t.Context(), d.Database, other))
	p.awaitLog("belongs to the cluster with the uid", 1)
	p.awaitUnavailable()
	if n := d.number(`SELECT count(*) FROM kine`); n != 0 {
		t.Errorf("%d rows were written into the database of another cluster", n)
	}
	d.exec(`UPDATE ichor_cluster SET uid = $1`, demo.UID)
	p.awaitServing()
	d.exec(`DELETE FROM ichor_cluster`)
	p.awaitLog("names no cluster", 1)
	p.awaitUnavailable()
	p.wantRestarts(0)
}

func TestNoFalseAlarm(t *testing.T) {
	t.Parallel()
	d := claimed(t, shared)
	planes := []*plane{startPlane(t, d.Database), startPlane(t, d.Database)}
	var all sync.WaitGroup
	errs := make([]error, 6)
	for i := range errs {
		all.Go(func() {
			p, key, revision := planes[i%2], fmt.Sprint("/registry/", i), int64(0)
			for n := 0; n < retained/4 && errs[i] == nil; n++ {
				if revision, errs[i] = p.tryPut(key, "a", revision); n%50 == 0 && errs[i] == nil {
					if _, err := p.tryPut(key, "stale", 0); !errors.Is(err, errConflict) {
						errs[i] = errors.Join(errors.New("a key is created twice"), err)
					}
				}
			}
		})
	}
	for range 5 { // a failed transaction leaves a gap
		d.exec(`BEGIN; INSERT INTO kine (name) VALUES ('/registry/failed'); ROLLBACK`)
	}
	all.Wait()
	must(t, errors.Join(errs...))
	last := planes[0].put("/registry/last", "a", 0)
	planes[1].compact(last)
	for _, p := range planes {
		p.awaitCheck(last)
	}

	// The rows that a stopped program knows are compacted.
	must(t, planes[0].program.Stop())
	planes[1].compact(planes[1].churn("/registry/last", last, retained+10))
	planes[0].start(d.Database)
	for _, p := range planes {
		p.awaitServing()
		p.wantCompacted(last)
		p.wantRestarts(0)
	}
	if d.number(`SELECT epoch FROM ichor_cluster`) != 0 {
		t.Error("the revision was raised")
	}
}

func TestDatabaseIsAwayAndBack(t *testing.T) {
	t.Parallel()
	s := postgres.Test(t, postgres.Options{})
	p := startPlane(t, claimed(t, s).Database)
	revision := p.put("/registry/a", "a", 0)
	must(t, s.Stop())
	p.awaitUnavailable()
	p.awaitLog("failed to connect", 1)
	p.awaitUnavailable()
	// Each of these answers takes as long as a new attempt to connect. kine's own loops log each failure.
	before := strings.Count(p.log(), "\n")
	p.awaitUnavailable()
	p.awaitUnavailable()
	if more := strings.Count(p.log(), "\n") - before; more > 3 {
		t.Errorf("%d more lines in the log during the outage", more)
	}
	must(t, s.Start(t.Context()))
	p.awaitServing()
	p.awaitCheck(p.put("/registry/a", "b", revision))
	p.wantRestarts(0)
}

func TestDatabaseGoesBack(t *testing.T) {
	t.Parallel()
	s, ctx := postgres.Test(t, postgres.Options{}), t.Context()
	d := claimed(t, s)
	planes := []*plane{startPlane(t, d.Database), startPlane(t, d.Database)}
	first := planes[0]
	first.put("/registry/kept", "new", first.put("/registry/kept", "old", 0))
	first.remove("/registry/deleted", first.put("/registry/deleted", "a", 0))
	for round, story := range []struct {
		down      bool
		meanwhile string
	}{
		{},
		{down: true},
		{down: true, meanwhile: `INSERT INTO kine (name, created, deleted, create_revision, prev_revision, lease, value)
			SELECT '/registry/reused/' || n, 1, 0, 0, 0, 0, 'a' FROM generate_series(1, 100) AS n`},
	} {
		earlier, err := s.Copy(ctx, t.TempDir())
		must(t, err)
		t.Cleanup(func() { must(t, earlier.Stop()) })
		until(t, func() error { // while the program connects again, an answer may get lost
			if _, err := first.tryPut("/registry/lost", "a", 0); !errors.Is(err, errConflict) {
				return errors.Join(errors.New("the key did not exist yet"), err)
			}
			return nil
		})
		var lost, polls int64
		until(t, func() error {
			lost = d.number(`SELECT max(id) FROM kine WHERE name = '/registry/lost'`)
			err := errors.Join(first.checked(lost), planes[1].checked(lost))
			if polls++; err != nil && polls%200 == 0 { // a program that has connected after the write notes only the next one
				_, unwritten := first.tryPut("/registry/lost", "a", lost)
				return errors.Join(err, unwritten)
			}
			return err
		})
		before := d.state().WentBack
		for _, p := range planes {
			if story.down {
				must(t, p.program.Stop())
			}
		}
		must(t, s.GoBackTo(ctx, earlier))
		if story.meanwhile != "" {
			d.exec(story.meanwhile)
		}
		for _, p := range planes {
			if story.down {
				p.start(d.Database)
			}
		}
		for _, p := range planes {
			p.restartKilled()
			p.want("/registry/lost", "")
			p.want("/registry/kept", "new")
			p.want("/registry/deleted", "")
			p.wantCompacted(lost)
			p.awaitCheck(p.put(fmt.Sprint("/registry/later/", round, p.dir), "a", 0))
			p.wantRestarts(round + 1)
		}
		if d.state().WentBack.Equal(before) {
			t.Fatalf("round %d: the database does not say that it went back", round)
		}
	}
}

// Logical replication copies rows, and no sequence.
func TestSequenceIsBehindTheRows(t *testing.T) {
	t.Parallel()
	d := newDatabase(t, shared)
	must(t, d.replace("first", objects...))
	d.exec(`ALTER SEQUENCE kine_id_seq RESTART`)
	p := newPlane(t)
	p.start(d.Database)
	p.apiServer = p.connect(p.certificate("kube-apiserver"))
	p.restartKilled()
	p.put("/registry/b", "new", objects[1].Modified)
	p.want("/registry/b", "new")
}

func TestAnEmptiedDatabaseIsNeitherServedNorBackedUp(t *testing.T) {
	t.Parallel()
	const namespace = "/registry/namespaces/default"
	d := claimed(t, shared)
	p := startPlane(t, d.Database)
	p.put(namespace, "a", 0)
	until(t, func() error {
		if d.number(`SELECT count(*) FROM ichor_cluster WHERE filled`) == 0 {
			return errors.New("the program has not noted the namespace")
		}
		return nil
	})
	backup := d.keys()
	d.exec(`DELETE FROM kine`)
	for _, p := range []*plane{p, newPlane(t)} { // also a new control plane, which knows no rows
		if p.program == nil {
			p.start(d.Database)
			p.apiServer = p.connect(p.certificate("kube-apiserver"))
		}
		p.awaitLog("has lost the cluster's objects", 1)
		p.awaitUnavailable()
		p.wantRestarts(0)
	}
	wantError(t, client.Read(t.Context(), d.Database, demo, func(cluster.StoredKey) error { return nil }), fault.Invalid, "does not have the objects")

	must(t, d.replace("first", backup...))
	p.restartKilled()
	p.want(namespace, "a")
}

func TestARaiseKeepsTheObjectsAndTheLastRestore(t *testing.T) {
	t.Parallel()
	const kept, gone = "/registry/namespaces/default", "/registry/namespaces/gone"
	d := claimed(t, shared)
	restored := cluster.StoredKey{Key: kept, Value: []byte("a"), Created: 5, Modified: 5}
	must(t, d.replace("first", restored))
	p := startPlane(t, d.Database)
	p.remove(gone, p.put(gone, "a", 0))
	last := p.put(kept, "b", restored.Modified)

	wantError(t, client.Raise(t.Context(), d.Database, other), fault.Invalid, "belongs to cluster")
	must(t, client.Raise(t.Context(), d.Database, demo))
	p.restartKilled()
	must(t, d.replace("first", restored))
	p.wantCompacted(last)
	p.want(kept, "b")
	p.want(gone, "")
	if next := p.put(kept, "c", last); next < last+1_000_000_000 {
		t.Errorf("revision %d follows %d", next, last)
	}
	if at := d.state().WentBack; !at.IsZero() {
		t.Errorf("it counts as gone back at %s", at)
	}
}
