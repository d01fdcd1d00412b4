package worker

import (
	"context"
	"log/slog"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/internal/secrets/store"
)

// bindingsKube opens one cluster, whose API is ready from a time on.
type bindingsKube struct {
	activities.Kubernetes
	api bindingsAPI
}

type bindingsAPI struct {
	activities.KubeAPI
	readyAt time.Time
	applied chan string
}

func (k bindingsKube) Open(context.Context, cluster.Record, secrets.Value, string) (activities.KubeAPI, error) {
	return k.api, nil
}

func (a bindingsAPI) Ready(context.Context) error {
	if time.Now().Before(a.readyAt) {
		return fault.New(fault.NotYet, "check the Kubernetes API", "not ready")
	}
	return nil
}

func (a bindingsAPI) Apply(_ context.Context, _ string, manifest []byte) error {
	a.applied <- string(manifest)
	return nil
}

func TestWorkersApplyBindingsOutsideActivities(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		st, err := store.Create(t.Context(), store.Options{URL: "file://" + filepath.Join(t.TempDir(), "store")})
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = st.Close() }()
		ref := cluster.Ref{Name: "demo", UID: "uid"}
		rec := cluster.Record{Ref: ref, Phase: cluster.PhaseReady, Endpoint: "https://127.0.0.1:6443"}
		rec.Pinned.Bundle = store.BundleKey(ref)
		if _, err := st.PutObject(t.Context(), rec.Pinned.Bundle, secrets.NewValue([]byte("keys"))); err != nil {
			t.Fatal(err)
		}
		if _, err := st.PutRecord(t.Context(), rec, 0); err != nil {
			t.Fatal(err)
		}
		api := bindingsAPI{readyAt: time.Now().Add(90 * time.Second), applied: make(chan string, 10)}
		stop := keepBindings(t.Context(), st, bindingsKube{api: api}, slog.New(slog.DiscardHandler))
		time.Sleep(5 * time.Minute)
		stop()
		if n := len(api.applied); n != 1 || !strings.Contains(<-api.applied, "ichor:viewers") {
			t.Errorf("%d manifests were applied, or not the bindings", n)
		}
	})
}
