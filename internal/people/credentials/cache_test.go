package credentials_test

import (
	"context"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/people/credentials"
)

func TestCache(t *testing.T) {
	f := newFleet(t)
	f.record("demo", nil)
	now := start.Add(72 * time.Hour) // the signer's clock stays at start
	cache := credentials.Cache{Dir: filepath.Join(t.TempDir(), "cache"), Now: func() time.Time { return now }}
	var answer error
	issue := func(ctx context.Context, request []byte) (credentials.Certificate, error) {
		if answer != nil {
			return credentials.Certificate{}, answer
		}
		return f.issueTalos(ctx, request)
	}
	var last credentials.Credential
	get := func(after time.Duration, renewed bool, renewIn time.Duration) {
		t.Helper()
		now = now.Add(after)
		got := must(cache.Get(t.Context(), "demo", issue))
		if is := got.Key.RevealString() != last.Key.RevealString(); is != renewed || got.RenewAt.Sub(now) != renewIn {
			t.Errorf("renewed %t, and again in %s", is, got.RenewAt.Sub(now))
		}
		last = got
	}
	const minute, full = time.Minute, 55 * time.Minute
	get(0, true, full)
	get(54*minute, false, minute)
	get(minute, true, full)
	get(-minute, true, full) // the clock was set back

	answer = fault.New(fault.Unauthorized, "ask", "no grant")
	now = now.Add(full)
	_, err := cache.Get(t.Context(), "demo", issue)
	wantError(t, err, fault.Unauthorized, "no grant")
	answer = fault.New(fault.Unavailable, "ask", "no answer")
	get(0, false, minute)
	get(4*minute+30*time.Second, false, 30*time.Second)
	_, err = cache.Renew(t.Context(), "demo", issue)
	wantError(t, err, fault.Unavailable, "no answer")
	_, err = cache.Get(t.Context(), "another", issue)
	wantError(t, err, fault.Unavailable, "no answer")
	now = now.Add(30 * time.Second)
	_, err = cache.Get(t.Context(), "demo", issue)
	wantError(t, err, fault.Unavailable, "no answer")

	answer = nil
	get(0, true, full)
	file := must(filepath.Glob(filepath.Join(cache.Dir, "*.credential")))[0]
	for _, spoil := range []func() error{
		func() error { return os.WriteFile(file, []byte(`{"renewAt": "2100-01-01T00:00:00Z"}`), 0o600) },
		func() error { return os.Truncate(file, 100) },
		func() error { return os.Chmod(file, 0o644) },
		func() error { must(0, os.Chmod(file, 0o644)); return os.Rename(file, file+".new") },
		cache.Clear,
	} {
		must(0, spoil())
		get(0, true, full)
		if dir, mode := must(os.Stat(cache.Dir)).Mode().Perm(), must(os.Stat(file)).Mode().Perm(); dir != 0o700 || mode != 0o600 {
			t.Errorf("the modes are %o and %o", dir, mode)
		}
	}

	f.record("demo", func(r *cluster.Record) {
		r.Rotation = &cluster.Rotation{Secret: cluster.TalosCA, ControlPlanes: cluster.RotationAccept}
	})
	get(full, true, minute)

	_, err = cache.Renew(t.Context(), "demo", func(context.Context, []byte) (credentials.Certificate, error) { return last.Certificate, nil })
	wantError(t, err, fault.Internal, "no certificate for the key")
}

// Each call opens the lock file itself, so goroutines exclude each other as processes do.
func TestParallelCommandsShareOneCertificate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t)
		f.record("demo", nil)
		cache := credentials.Cache{Dir: t.TempDir(), Now: time.Now}
		var issued atomic.Int32
		slow := func(ctx context.Context, request []byte) (credentials.Certificate, error) {
			issued.Add(1)
			time.Sleep(time.Second)
			return f.issueTalos(ctx, request)
		}
		var all sync.WaitGroup
		for range 8 {
			all.Go(func() { must(cache.Get(t.Context(), "demo", slow)) })
		}
		synctest.Wait()
		hurried, cancel := context.WithTimeout(t.Context(), time.Second/2)
		defer cancel()
		_, err := cache.Get(hurried, "demo", slow)
		wantError(t, err, fault.Unavailable, "another process")
		all.Wait()
		if n := issued.Load(); n != 1 {
			t.Errorf("%d certificates were issued", n)
		}
	})
}
