//go:build systems

package kine

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"sort"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
	"github.com/jackc/pgx/v5"

	"github.com/ichor-project/ichor/testsuite/promise"
)

// record is what clients were told.
type record struct {
	operations []operation
	deliveries []delivery
}

type outcome string

const (
	wrote      outcome = "wrote"
	conflicted outcome = "conflicted"
	unanswered outcome = "unanswered"
	got        outcome = "got"
	listed     outcome = "listed"
)

// operation is a request with its answer.
type operation struct {
	client       int
	began, ended time.Duration
	kind         outcome
	pod          int
	// former is the revision of the key that a write expects or a get has found, and value is empty for a deletion.
	former int64
	value  string
	// revision is that of the answer's header.
	revision int64
	listing  listing
}

// keepCommitted copies each write in its own transaction, to a table that no compaction shortens. Like the log of etcd in its robustness
// tests, that tells what became of requests without an answer.
const keepCommitted = `
	CREATE TABLE committed (name text, value text, id bigint, prev_revision bigint);
	CREATE FUNCTION keep() RETURNS trigger SECURITY DEFINER LANGUAGE plpgsql AS $$BEGIN
		INSERT INTO committed VALUES (NEW.name, coalesce(rtrim(convert_from(NEW.value, 'UTF8')), ''), NEW.id, NEW.prev_revision);
		RETURN NULL;
	END$$;
	CREATE TRIGGER keep AFTER INSERT ON kine FOR EACH ROW WHEN (NEW.name LIKE '` + pods + `%') EXECUTE FUNCTION keep()`

// commit is a write that the database has.
type commit struct {
	version
	former int64
}

// commits are in the order of their revisions.
type commits []commit

func (d database) committed() commits {
	ctx := d.t.Context()
	conn, err := d.server.Connect(ctx, d.name)
	must(d.t, err)
	defer func() { must(d.t, conn.Close(ctx)) }()
	rows, _ := conn.Query(ctx, `SELECT * FROM committed ORDER BY id`) // rows has the error
	out, err := pgx.CollectRows(rows, func(row pgx.CollectableRow) (c commit, err error) {
		err = row.Scan(&c.Key, &c.Value, &c.Revision, &c.former)
		return c, err
	})
	must(d.t, err)
	return out
}

// upTo counts those up to a revision.
func (all commits) upTo(revision int64) int {
	return sort.Search(len(all), func(i int) bool { return all[i].Revision > revision })
}

func (r record) judge(t *testing.T, all commits) {
	t.Helper()
	counts := map[outcome]int{}
	for _, o := range r.operations {
		counts[o.kind]++
	}
	t.Logf("%d writes, %d conflicts, %d writes without an answer, %d gets, %d lists, %d answers of watches",
		counts[wrote], counts[conflicted], counts[unanswered], counts[got], counts[listed], len(r.deliveries))
	if err := errors.Join(r.checkLists(all), r.checkWatches(all), r.checkOrder(all, idlePods)); err != nil {
		promise.Consistency.Errorf(t, "%v", err)
	}
}

func (r record) checkLists(all commits) error {
	for _, o := range r.operations {
		if o.kind != listed {
			continue
		}
		present := map[string]version{}
		for _, c := range all[:all.upTo(o.revision)] {
			if present[c.Key] = c.version; c.Value == "" {
				delete(present, c.Key)
			}
		}
		has, want := o.listing.versions, slices.SortedFunc(maps.Values(present), func(a, b version) int { return cmp.Compare(a.Key, b.Key) })
		if !slices.Equal(has, want) || o.listing.count != int64(len(want)) {
			lacks := slices.DeleteFunc(want, func(v version) bool { return slices.Contains(has, v) })
			return fmt.Errorf("%s: the list at revision %d has %d of %d keys, counts %d, and lacks %v",
				o.ended, o.revision, len(has), len(present), o.listing.count, lacks)
		}
	}
	return nil
}

func (r record) checkWatches(all commits) error {
	for _, d := range r.deliveries {
		if d.upTo < d.after {
			return fmt.Errorf("a watch goes back from revision %d to %d", d.after, d.upTo)
		}
		want := all[all.upTo(d.after):all.upTo(d.upTo)]
		if !slices.EqualFunc(d.events, want, func(v version, c commit) bool { return v == c.version }) {
			return fmt.Errorf("a watch after revision %d and up to %d has %v, want %v", d.after, d.upTo, d.events, want)
		}
	}
	return nil
}

// store is the state of etcd's model: the keys after a number of commits.
type store struct {
	commits int
	pods    [busyPods]version
}

// step is the model: writes take effect in the order of their revisions, and each read sees all before it.
func (all commits) step(s store, o operation) (bool, store) {
	has := s.pods[o.pod]
	switch o.kind {
	case conflicted:
		return has.Revision != o.former, s
	case got:
		return all.upTo(o.revision) == s.commits && has.Revision == o.former && has.Value == o.value, s
	case listed:
		return all.upTo(o.revision) == s.commits, s
	case wrote, unanswered:
	}
	written := version{Key: busyPod(o.pod), Value: o.value, Revision: o.revision}
	valid := has.Revision == o.former && s.commits < len(all) && all[s.commits].version == written
	if s.commits, s.pods[o.pod] = s.commits+1, written; o.value == "" {
		s.pods[o.pod] = version{}
	}
	return valid, s
}

// checkOrder requires that the operations are linearizable. The first commits were there before the clients.
func (r record) checkOrder(all commits, first int) error {
	unclaimed := slices.DeleteFunc(slices.Clone(all[first:]), func(c commit) bool {
		return slices.ContainsFunc(r.operations, func(o operation) bool { return o.kind == wrote && o.revision == c.Revision })
	})
	var effective []operation
	for _, o := range slices.SortedFunc(slices.Values(r.operations), func(a, b operation) int { return cmp.Compare(a.began, b.began) }) {
		if o.kind == unanswered { // values are unique. Of equal deletions, the first can have taken effect whenever another can
			i := slices.IndexFunc(unclaimed, func(c commit) bool { return c.Value == o.value && (o.value != "" || c.former == o.former) })
			if i < 0 {
				continue
			}
			o.revision, o.ended = unclaimed[i].Revision, math.MaxInt64
			unclaimed = slices.Delete(unclaimed, i, i+1)
		}
		effective = append(effective, o)
	}
	if len(unclaimed) > 0 {
		return fmt.Errorf("writes that were refused or never sent are committed: %v", unclaimed)
	}
	return all.linearize(effective, first)
}

// linearize names the first operation that fits nowhere, if no order of all fits the model.
func (all commits) linearize(operations []operation, first int) error {
	slices.SortFunc(operations, func(a, b operation) int { return cmp.Compare(a.ended, b.ended) })
	history, fits := make([]porcupine.Operation, len(operations)), make([]bool, len(operations))
	for i, o := range operations {
		history[i] = porcupine.Operation{ClientId: o.client, Input: i, Call: int64(o.began), Return: int64(o.ended)}
	}
	if porcupine.CheckOperations(porcupine.Model{
		Init: func() any { return store{commits: first} },
		Step: func(state, input, _ any) (bool, any) {
			s, _ := state.(store)
			i, _ := input.(int)
			valid, next := all.step(s, operations[i])
			fits[i] = fits[i] || valid
			return valid, next
		},
	}, history) {
		return nil
	}
	return fmt.Errorf("the operations are not linearizable; see %+v", operations[max(slices.Index(fits, false), 0)])
}

func TestWrongRecordsAreRejected(t *testing.T) {
	t.Parallel()
	a, b := version{busyPod(0), "a", 2}, version{busyPod(1), "b", 4}
	all := commits{{version: a}, {version: b}}
	for name, spoil := range map[string]func(*record){
		"":                            func(*record) {},
		"a lost write":                func(r *record) { r.operations[4].kind, r.operations[4].revision = wrote, 5 },
		"a refused write that counts": func(r *record) { r.operations[1].kind = conflicted },
		"a conflict without a cause":  func(r *record) { r.operations[4].kind = conflicted },
		"revisions against the time":  func(r *record) { r.operations[0].began, r.operations[0].ended = 20, 21 },
		"a stale get":                 func(r *record) { r.operations[2] = operation{kind: got, revision: 1, began: 4, ended: 5} },
		"a stale list":                func(r *record) { r.operations[3].revision, r.operations[3].listing = 3, listing{3, 1, []version{a}} },
		"a short list":                func(r *record) { r.operations[3].listing = listing{4, 1, []version{a}} },
		"a missing event":             func(r *record) { r.deliveries[0].events = []version{b} },
		"events out of order":         func(r *record) { r.deliveries[0].events = []version{b, a} },
		"progress that goes back":     func(r *record) { r.deliveries[0] = delivery{after: 3, upTo: 2} },
	} {
		r := record{deliveries: []delivery{{after: 1, upTo: 4, events: []version{a, b}}}, operations: []operation{
			{kind: wrote, value: "a", revision: 2, began: 0, ended: 1},
			{kind: unanswered, pod: 1, value: "b", began: 2, ended: 3},
			{kind: got, value: "a", former: 2, revision: 4, began: 4, ended: 5},
			{kind: listed, revision: 4, listing: listing{4, 2, []version{a, b}}, began: 6, ended: 7},
			{kind: unanswered, pod: 2, value: "c", began: 8, ended: 9},
		}}
		spoil(&r)
		if err := errors.Join(r.checkLists(all), r.checkWatches(all), r.checkOrder(all, 0)); (err == nil) != (name == "") {
			t.Errorf("with %s: %v", cmp.Or(name, "nothing wrong"), err)
		}
	}
}
