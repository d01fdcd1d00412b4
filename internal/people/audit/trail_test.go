package audit_test

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/people/access"
	"github.com/ichor-project/ichor/internal/people/audit"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/internal/secrets/store"
)

const day = 24 * time.Hour

var ann = access.Person{Issuer: "https://issuer", Subject: "1", Email: "ann@example.com", EmailVerified: true, Groups: []string{"shop"}}

// world is a real store that counts calls, and refuses the write with the number failAt.
type world struct {
	*store.Store
	t             *testing.T
	now           time.Time
	calls, writes atomic.Int64
	failAt        int64
}

func newWorld(t *testing.T) *world {
	s, err := store.Create(t.Context(), store.Options{URL: "file://" + t.TempDir() + "/store"})
	w := &world{Store: s, t: t, now: time.Date(2030, 1, 1, 23, 59, 0, 0, time.UTC)}
	w.must(err)
	t.Cleanup(func() { w.must(s.Close()) })
	return w
}

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) GetObject(ctx context.Context, key string) (secrets.Value, error) {
	w.calls.Add(1)
	return w.Store.GetObject(ctx, key)
}

func (w *world) List(ctx context.Context, prefix string) ([]string, error) {
	w.calls.Add(1)
	return w.Store.List(ctx, prefix)
}

func (w *world) CreateObject(ctx context.Context, key string, v secrets.Value) error {
	if w.writes.Add(1) == w.failAt {
		return fault.New(fault.Unavailable, "write", "refused")
	}
	return w.Store.CreateObject(ctx, key, v)
}

// server returns the trail of a process that has just started.
func (w *world) server() *audit.Trail { return audit.New(w, nil, func() time.Time { return w.now }) }

// want reads all pages, and compares "action outcome" of their entries.
func (w *world) want(q audit.Query, want ...string) {
	w.t.Helper()
	var got []string
	for more := true; more; more = q.After != "" {
		page, err := w.server().Read(w.t.Context(), q)
		w.must(err)
		for _, e := range page.Entries {
			got = append(got, fmt.Sprint(e.Action, " ", e.Outcome))
		}
		q.After = page.Next
	}
	if diff := cmp.Diff(want, got); diff != "" {
		w.t.Fatal(diff)
	}
}

func pause() audit.Entry {
	return audit.Entry{Actor: audit.Verified(ann), Action: access.Pause, Cluster: "shop", RequestID: "r1"}
}

func TestRepetitionCountsOnceWhicheverWriteFails(t *testing.T) {
	const outcomeWrite = 5
	for failAt := int64(1); failAt <= outcomeWrite+1; failAt++ {
		w, sent := newWorld(t), 0
		w.failAt = failAt
		send := func(audit.Entry) (audit.Run, error) { sent++; return audit.Run{}, nil }
		if _, err := w.server().Do(t.Context(), pause(), send); (err != nil) != (failAt < outcomeWrite) || (err != nil) != (sent == 0) {
			t.Fatalf("write %d: sent %d times with %v", failAt, sent, err)
		}
		want := 1
		if failAt == outcomeWrite {
			w.want(audit.Query{}, "pause unknown")
			want = 2
		}
		w.now = w.now.Add(time.Hour) // the next day
		_, err := w.server().Do(t.Context(), pause(), send)
		w.must(err)
		w.want(audit.Query{Cluster: "shop"}, "pause done")
		if sent != want {
			t.Errorf("write %d: sent %d times", failAt, sent)
		}
	}
}

func TestOutcomesAndRuns(t *testing.T) {
	w, ctx := newWorld(t), t.Context()
	do := func(a access.Action, run audit.Run, failure error) {
		w.now = w.now.Add(time.Second)
		e := pause()
		e.Action = a
		if _, err := w.server().Do(ctx, e, func(audit.Entry) (audit.Run, error) { return run, failure }); (err == nil) != (failure == nil) {
			t.Fatal(err)
		}
	}
	w.must(w.server().Refuse(ctx, pause(), fault.New(fault.Unauthorized, "", "no role")))
	do(access.Pause, audit.Run{RunID: "by-hand"}, nil)
	do(access.Backup, audit.Run{RunID: "ours", Started: true}, nil)
	do(access.Scale, audit.Run{}, fault.New(fault.Invalid, "", "too many"))
	do(access.Skip, audit.Run{}, fault.New(fault.Ambiguous, "", "no reply"))
	known := []string{"skip unknown", "scale failed", "backup done", "pause done", "pause refused"}
	started := w.now.Add(time.Second)
	observe := func() {
		var all sync.WaitGroup
		for _, id := range []string{"ours", "by-hand", "by-hand", "by-hand"} {
			all.Go(func() {
				e := audit.Entry{Time: started, Action: "upgrade", Cluster: "shop", Result: audit.Result{Run: audit.Run{RunID: id}}}
				if err := w.server().Observe(ctx, e); err != nil {
					t.Error(err)
				}
			})
		}
		all.Wait()
	}
	observe()
	w.want(audit.Query{}, known...)
	w.now = started.Add(audit.RunGrace)
	observe()
	w.must(w.DeletePrefix(ctx, store.ClusterPrefix("shop")))
	w.want(audit.Query{Limit: 2}, slices.Insert(known, 0, "upgrade done")...)
	w.want(audit.Query{User: "ANN@example.com"}, known...)

	w.now = w.now.Add(audit.Retention - day)
	w.must(w.server().Expire(ctx))
	observe()
	w.want(audit.Query{User: "unknown"}, "upgrade done")
	w.now = w.now.Add(2 * day)
	w.must(w.server().Expire(ctx))
	observe()
	if left, err := w.List(ctx, ""); err != nil || len(left) != 1 {
		t.Errorf("more than the store's marker is left: %v, %v", left, err)
	}
}

func TestPagesCostLittleAndShowOnlyWhatIsVisible(t *testing.T) {
	w, ctx := newWorld(t), t.Context()
	first := w.now
	for i := range 30 {
		e := audit.Entry{Actor: audit.Direct("bob"), Action: access.Action(fmt.Sprint(i)), Cluster: "bank"}
		if i < 2 {
			e.Cluster, e.Labels = "shop", map[string]string{"team": "shop"}
		}
		_, err := w.server().Begin(ctx, e)
		w.must(err)
		w.now = w.now.Add(13 * day)
	}
	rights := access.File{Grants: []access.Grant{{Groups: ann.Groups, Role: access.Viewer, Labels: map[string]string{"team": "shop"}}}}.For(ann)
	for most, q := range map[int64]audit.Query{7: {Limit: 3}, 5: {Cluster: "shop"}, 21: {Limit: 1, Visible: audit.VisibleTo(rights, nil)}} {
		w.calls.Store(0)
		if _, err := w.server().Read(ctx, q); err != nil || w.calls.Load() > most {
			t.Errorf("%+v: %d calls, %v", q, w.calls.Load(), err)
		}
	}
	w.want(audit.Query{Limit: 1, Visible: audit.VisibleTo(rights, nil)}, "1 unknown", "0 unknown")
	w.want(audit.Query{Visible: audit.VisibleTo(rights, func(string, string) (map[string]string, bool) { return nil, true })})
	w.want(audit.Query{Since: first.Add(13 * day), Until: first.Add(39 * day)}, "2 unknown", "1 unknown")
	if _, err := w.server().Read(ctx, audit.Query{After: "page 2"}); !fault.Is(err, fault.Invalid) {
		t.Error(err)
	}
}

func TestTextIsBoundedAndLogged(t *testing.T) {
	w, e := newWorld(t), pause()
	e.Reason, e.Origin.Signer = "\x1b[2J\n"+strings.Repeat("ä", 1<<16), "release-key"
	var log strings.Builder
	got, err := audit.New(w, slog.New(slog.NewTextHandler(&log, nil)), func() time.Time { return w.now }).Begin(t.Context(), e)
	w.must(err)
	if len(got.Reason) > audit.MaxText+len("…") || strings.ContainsAny(got.Reason, "\x1b\n") || !strings.Contains(log.String(), "signer=release-key") {
		t.Errorf("%.50q\n%.300s", got.Reason, &log)
	}
}
