//go:build systems

package kine

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	client "github.com/ichor-project/ichor/internal/clients/postgres"
)

// latePod is a write of another control plane.
const latePod = `INSERT INTO kine (name, created, deleted, create_revision, prev_revision, lease, value) VALUES ('` + pods + `late', 1, 0, 0, 0, 0, 'a')`

// wantKeys requires the keys of the events after one revision and up to another, from a watch that is resumed after errors.
func (a *apiServer) wantKeys(w *watch, upTo int64, want ...string) {
	a.t.Helper()
	var keys []string
	until(a.t, func() error {
		events, err := w.eventsUpTo(upTo)
		for _, e := range events {
			keys = append(keys, e.Key[len(pods):])
		}
		if err != nil {
			w = a.watchPods(w.after)
		}
		return err
	})
	if diff := cmp.Diff(want, keys); diff != "" {
		a.t.Errorf("the events (-want +got):\n%s", diff)
	}
}

func (a *apiServer) watchPods(after int64) (w *watch) {
	a.t.Helper()
	ctx, cancel := context.WithTimeout(a.t.Context(), patience)
	a.t.Cleanup(cancel)
	until(a.t, func() (err error) {
		w, err = a.watch(ctx, pods, after)
		return err
	})
	return w
}

// awaitSessions waits until the user has a session in a state, or has none.
func (d database) awaitSessions(some bool, condition string) {
	d.t.Helper()
	until(d.t, func() error {
		if n := d.number(`SELECT count(*) FROM pg_stat_activity WHERE usename = '` + d.name + `' AND ` + condition); n > 0 != some {
			return fmt.Errorf("%d sessions have %s", n, condition)
		}
		return nil
	})
}

func TestAListIsWholeOrFails(t *testing.T) {
	t.Parallel()
	const all = 1000
	d := claimed(t, shared)
	d.addPods(all)
	m := d.member(shared)
	for name, read := range map[string]func() ([]version, error){
		"list":   func() ([]version, error) { l, err := m.list("Range", 10*all); return l.versions, err },
		"stream": func() ([]version, error) { l, err := m.list("RangeStream", 0); return l.versions, err },
		"watch":  func() ([]version, error) { d, err := m.watchPods(1).next(); return d.events, err },
	} {
		m.awaitServing()
		m.link.cutAfter.Store(1500 * all)
		if got, err := read(); err == nil && len(got) < all-1 || m.link.cutAfter.Load() > 0 {
			t.Errorf("a %s whose connection breaks in the middle has %d of %d pods: %v", name, len(got), all, err)
		}
	}
}

func TestReadsWaitForAnEarlierWrite(t *testing.T) {
	t.Parallel()
	d := claimed(t, shared)
	p := startPlane(t, d.Database)
	first := p.put(pods+"first", "a", 0)
	running := p.watchPods(first)
	commit := d.begin(latePod)
	last := p.put(pods+"last", "a", 0)
	starting := newPlane(t)
	starting.start(d.Database)
	for _, a := range []apiServer{*p.apiServer, *starting.connect(starting.certificate("kube-apiserver"))} {
		a.timeout = 3 * time.Second
		if l, err := a.list("Range", 0); err == nil {
			t.Errorf("while the write of revision %d is open, a list at %d has %v", first+1, l.revision, l.versions)
		}
	}
	commit()
	p.wantKeys(running, last, "late", "last")
	p.wantKeys(p.watchPods(first), last, "late", "last")
}

func TestNoProgressIsReportedBeforeAWatch(t *testing.T) {
	t.Parallel()
	p := startPlane(t, claimed(t, shared).Database)
	stream, err := p.openWatches(t.Context())
	must(t, err)
	w := &watch{stream: stream}
	must(t, w.requestProgress())
	revision := p.put(pods+"a", "a", 0)
	must(t, stream.SendMsg(message{}.text(1, withKey(pods+"a").number(3, revision)).wire()))
	if answer, err := receive(stream); answer.integer(3) == 0 {
		t.Fatalf("the first answer, at revision %d, is not that the watch was created: %v", answer.revision(), err)
	}
	p.wantKeys(w, revision, "a")
	must(t, w.requestProgress())
	if d, err := w.next(); d.upTo != revision {
		t.Errorf("the progress is at %d, want %d: %v", d.upTo, revision, err)
	}
}

// creating begins the creation of a key, and returns when that waits for a lock.
func (d database) creating(a *apiServer, key string) <-chan error {
	result := make(chan error, 1)
	go func() {
		_, err := a.tryPut(key, "held", 0)
		result <- err
	}()
	d.awaitSessions(true, `wait_event_type = 'Lock'`)
	return result
}

// holdCreation stops one after its INSERT.
func (d database) holdCreation(a *apiServer, key string) (result <-chan error, release func()) {
	d.exec(`CREATE FUNCTION hold() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN PERFORM pg_advisory_xact_lock(1); RETURN NULL; END$$;
		CREATE TRIGGER hold AFTER INSERT ON kine FOR EACH ROW WHEN (NEW.value = 'held') EXECUTE FUNCTION hold()`)
	release = d.begin(`SELECT pg_advisory_xact_lock(1)`)
	return d.creating(a, key), release
}

func TestAKeyIsCreatedWhileItsDeletionIsCompacted(t *testing.T) {
	t.Parallel()
	d := claimed(t, shared)
	p := startPlane(t, d.Database)
	p.remove(pods+"a", p.put(pods+"a", "old", 0))
	last := d.skipRetained(p.apiServer)
	first, release := d.holdCreation(p.apiServer, pods+"a")
	hasty := *p.apiServer
	hasty.timeout = 2 * time.Second
	_, _ = hasty.call("Compact", message{}.number(1, last)) // it may wait
	_, second := hasty.tryPut(pods+"a", "second", 0)
	release()
	if must(t, <-first); second == nil {
		t.Fatal("two creations of one key are confirmed")
	}

	p.remove(pods+"b", p.put(pods+"b", "old", 0))
	p.want(pods+"b", "")
	p.awaitCheck(p.put(pods+"c", "later", 0))
	compact := d.begin(`DELETE FROM kine WHERE name = '` + pods + `b'`)
	created := d.creating(p.apiServer, pods+"b")
	compact()
	must(t, <-created)
}

func TestAControlPlaneIsLostInAWrite(t *testing.T) {
	t.Parallel()
	d := claimed(t, shared)
	alive, lost := startPlane(t, d.Database), d.member(shared)
	w := alive.watchPods(alive.put(pods+"first", "a", 0))
	_, release := d.holdCreation(lost.apiServer, pods+"lost")
	lost.link.lose()
	lost.kill()
	release()

	alive.wantKeys(w, alive.put(pods+"last", "a", 0), "last")
	must(t, startPlane(t, d.Database).seesOwnWrite())
	must(t, client.Raise(t.Context(), d.Database, demo))
}

// A margin is a usual last step of a logical replication.
func TestSequenceIsFarAhead(t *testing.T) {
	t.Parallel()
	d := claimed(t, shared)
	p := startPlane(t, d.Database)
	first := p.put(pods+"a", "old", 0)
	w := p.watchPods(first)
	d.exec(`SELECT setval('kine_id_seq', 1e12::bigint)`)
	last := p.put(pods+"a", "new", first)
	p.wantKeys(w, last, "a")
	p.compact(last)
	p.wantCompacted(last - retained - 1)
	p.wantRestarts(0)

	d.exec(`ALTER SEQUENCE kine_id_seq CACHE 20`)
	const advice = `ALTER SEQUENCE kine_id_seq CACHE 1`
	p.awaitLog(advice, 1)
	p.awaitUnavailable()
	d.exec(advice)
	until(t, p.seesOwnWrite)
}

// skipRetained writes a key at a revision up to which a compaction includes all writes before.
func (d database) skipRetained(a *apiServer) int64 {
	d.t.Helper()
	d.exec(`SELECT setval('kine_id_seq', max(id) + $1) FROM kine`, retained)
	return a.put(fmt.Sprint("/registry/probes/", probes.Add(1)), "a", 0)
}

func TestACompactionKeepsThePresentValues(t *testing.T) {
	t.Parallel()
	d := claimed(t, shared)
	d.addPods(2500) // more than two batches
	p := startPlane(t, d.Database)
	kept, gone := p.churn(pods+"kept", 0, 5), p.put(pods+"gone", "a", 0)
	p.remove(pods+"again", p.put(pods+"again", "old", 0))
	p.put(pods+"again", "new", 0)
	p.remove(pods+"gone", gone)
	before, err := p.list("Range", 1000)
	must(t, err)
	p.compact(d.skipRetained(p.apiServer))
	after, err := p.list("Range", 1000)
	must(t, err)
	rows := d.number(`SELECT count(*) FROM kine WHERE name LIKE '` + pods + `%'`)
	if diff := cmp.Diff(before.versions, after.versions); diff != "" || rows != 2502 {
		t.Errorf("%d rows are left, and the list is (-before +after):\n%s", rows, diff)
	}
	if _, err := p.tryRemove(pods+"gone", gone); !errors.Is(err, errConflict) {
		t.Errorf("a second deletion returns: %v", err)
	}
	p.put(pods+"gone", "b", 0)
	p.put(pods+"kept", "b", kept)
}

func TestAWatchThatACompactionOvertakesFails(t *testing.T) {
	t.Parallel()
	d := claimed(t, shared)
	slow, other := startPlane(t, d.Database), startPlane(t, d.Database)
	first := other.put(pods+"a", "a", 0)
	w := slow.watchPods(first)
	slow.whileStopped(func() {
		other.remove(pods+"a", other.churn(pods+"a", first, 5))
		other.compact(d.skipRetained(other.apiServer))
	})
	if events, err := w.eventsUpTo(other.put(pods+"b", "b", 0)); err == nil {
		t.Fatalf("the watch goes on without the deletion: %v", events)
	}
	slow.awaitServing()
	if _, err := slow.watchPods(w.after).next(); !errors.Is(err, errCompacted) {
		t.Errorf("its resumption returns: %v", err)
	}
}

func TestKeysWithALeaseExpire(t *testing.T) {
	t.Parallel()
	d := claimed(t, shared)
	d.addPods(1200) // more than a page of the first list
	d.exec(latePod + `; UPDATE kine SET lease = 1 WHERE name LIKE '%/late'`)
	p := startPlane(t, d.Database)
	_, err := p.swap(pods+"leased", 0, message{}.text(2, withKey(pods+"leased").text(2, []byte("a")).number(3, 1)))
	must(t, err)
	until(t, func() error {
		if l, err := p.list("Range", 1000); len(l.versions) != 1200 {
			return errors.Join(fmt.Errorf("there are %d keys", len(l.versions)), err)
		}
		return nil
	})
}
