package credentials_test

import (
	"context"
	"log/slog"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/people/credentials"
	"github.com/ichor-project/ichor/internal/secrets/store"
)

func (f fleet) worker(apply func(context.Context, cluster.Ref, []byte) error) (stop func()) {
	ctx, cancel := context.WithCancel(f.Context())
	var running sync.WaitGroup
	running.Go(func() { credentials.Binder{Store: f.Store, Apply: apply, Log: slog.New(slog.DiscardHandler)}.Run(ctx) })
	return func() { cancel(); running.Wait() }
}

// wantSigning requires a certificate, or a refusal with a text.
func (f fleet) wantSigning(name, refusal string) {
	f.Helper()
	if _, err := f.Kubernetes(f.Context(), refOf(name), eve, newRequest()); refusal != "" {
		wantError(f.T, err, fault.NotYet, refusal)
	} else if err != nil {
		f.Error(err)
	}
}

const noWorker = "check that a worker of this release runs: ichor doctor"

func TestBindingsThroughTheLifeOfClusters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t)
		var mu sync.Mutex
		var calls []string
		away := ""
		apply := func(_ context.Context, ref cluster.Ref, _ []byte) error {
			mu.Lock()
			defer mu.Unlock()
			if calls = append(calls, ref.UID); ref.Name == away {
				return fault.New(fault.Unavailable, "apply", "no answer")
			}
			return nil
		}
		after := func(d time.Duration, want, nowAway string) {
			t.Helper()
			time.Sleep(d)
			synctest.Wait()
			mu.Lock()
			defer mu.Unlock()
			if got := strings.Join(slices.Sorted(slices.Values(calls)), " "); got != want {
				t.Errorf("applied to %q, want %q", got, want)
			}
			calls, away = nil, nowAway
		}
		const tick = 15 * time.Second
		f.record("old", func(r *cluster.Record) { r.Pause.Since = start })
		f.record("new", func(r *cluster.Record) { r.Phase = cluster.PhaseCreating })
		f.record("failed", func(r *cluster.Record) { r.Phase = cluster.PhaseFailed })
		f.record("imported", func(r *cluster.Record) { r.Imported.At = start })
		f.record("released", func(r *cluster.Record) { r.Phase = cluster.PhaseReleased })
		f.wantSigning("old", noWorker)
		defer f.worker(apply)()
		after(0, "failed-1 old-1", "")
		f.wantSigning("old", "")
		f.wantSigning("new", "phase creating")

		f.record("new", func(r *cluster.Record) { r.Phase = cluster.PhaseReady })
		f.record("old", func(r *cluster.Record) { r.Pause.Ended = true })
		f.record("failed", func(r *cluster.Record) { r.Phase = cluster.PhaseDeleting })
		after(tick, "new-1", "")
		f.wantSigning("new", "")
		f.wantSigning("failed", "") // a deletion may need a person's help

		f.wantSigning("imported", noWorker)
		after(tick, "imported-1", "old")
		f.wantSigning("imported", "")

		f.record("old", func(r *cluster.Record) { r.Survivors.Since = time.Now() }) // a restore begins
		f.wantSigning("old", noWorker)
		after(tick, "old-1", "old")
		f.wantSigning("old", "apply: no answer; see: ichor status old")
		after(time.Minute, "old-1", "")
		after(time.Minute, "old-1", "")
		f.wantSigning("old", "")

		f.record("imported", func(r *cluster.Record) { r.Phase = cluster.PhaseReleased })
		f.record("old", func(r *cluster.Record) { r.Phase = cluster.PhaseDeleted })
		after(57*time.Minute, "", "new")
		after(30*time.Second, "new-1", "")
		f.wantSigning("new", "") // silence does not show that the bindings are gone

		f.record("old", func(r *cluster.Record) { r.Phase, r.Ref.UID = cluster.PhaseReady, "old-2" })
		after(tick, "old-2", "")
	})
}

func TestWorkersAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t)
		for _, name := range []string{"demo", "deleted", "restored", "silent"} {
			f.record(name, nil)
		}
		// One worker reaches no cluster, and learns that after the other has succeeded.
		defer f.worker(func(ctx context.Context, _ cluster.Ref, _ []byte) error { <-ctx.Done(); return ctx.Err() })()
		stop := f.worker(func(ctx context.Context, ref cluster.Ref, _ []byte) error {
			if ref.Name == "silent" {
				<-ctx.Done()
				return ctx.Err()
			}
			time.Sleep(2 * time.Second)
			return nil
		})
		time.Sleep(time.Second)
		f.record("deleted", func(r *cluster.Record) { r.Phase = cluster.PhaseDeleted })
		if err := f.Store.DeletePrefix(t.Context(), store.InstancePrefix(refOf("deleted"))); err != nil {
			t.Fatal(err)
		}
		f.record("restored", func(r *cluster.Record) { r.Survivors.Since = time.Now() })
		time.Sleep(2 * time.Second)
		stop()
		f.wantSigning("restored", noWorker) // what was applied before the restore does not count
		time.Sleep(time.Minute)
		f.wantSigning("demo", "")
		f.wantSigning("silent", "deadline exceeded")
		if left := must(f.Store.List(t.Context(), store.InstancePrefix(refOf("deleted")))); len(left) > 0 {
			t.Errorf("a deleted cluster has left %v", left)
		}
	})
}

// Workers die before and after their apply. The next one finishes the work, and so does one that finds it done.
func TestAnotherWorkerFinishesWhatAKilledOneBegan(t *testing.T) {
	for when, sent := range map[string]int32{"before the apply": 0, "after the apply": 1} {
		t.Run(when, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFleet(t)
				f.record("demo", nil)
				var applied atomic.Int32
				run := func(apply func()) {
					defer f.worker(func(context.Context, cluster.Ref, []byte) error { apply(); return nil })()
					time.Sleep(time.Second)
				}
				run(func() {
					applied.Add(sent)
					runtime.Goexit() // so nothing is written
				})
				f.wantSigning("demo", noWorker)
				for i := range int32(2) {
					run(func() { applied.Add(1) })
					f.wantSigning("demo", "")
					notes := must(f.Store.List(t.Context(), store.InstancePrefix(refOf("demo"))+"bindings/"))
					if got, want := applied.Load(), sent+i+1; got != want || len(notes) != 1 {
						t.Errorf("%d applies and the notes %v, want %d and one note", got, notes, want)
					}
				}
			})
		})
	}
}
