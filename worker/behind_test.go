package worker

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/outdated"
	"github.com/ichor-project/ichor/internal/secrets/store"
)

// behindWorld is the Image Factory, Temporal and Prometheus of a behindWatch.
type behindWorld struct {
	mu       sync.Mutex
	releases []string
	away     bool
	events   []string
	series   map[string]float64
}

func (w *behindWorld) locked(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
}

func (w *behindWorld) talos(context.Context) (out []string, _ error) {
	w.locked(func() { w.events, out = append(w.events, "factory"), w.releases })
	return out, nil
}

func (w *behindWorld) Publish(_ context.Context, u plan.NoticesUpdate) (err error) {
	w.locked(func() {
		switch {
		case w.away:
			err = errors.New("no answer")
		case len(u.Notices) == 0:
			w.events = append(w.events, u.Cluster+": over")
		default:
			w.events = append(w.events, fmt.Sprintf("%s: %s, info %t", u.Cluster, u.Notices[0].What, u.Notices[0].Info))
		}
	})
	return err
}

// behindGauge is a handler of metrics, and its gauge.
type behindGauge struct {
	client.MetricsHandler
	world *behindWorld
	name  string
}

func (g behindGauge) WithTags(tags map[string]string) client.MetricsHandler {
	g.name = tags["cluster"] + " " + tags["reason"]
	return g
}

func (g behindGauge) Gauge(name string) client.MetricsGauge {
	g.name = name + " " + g.name
	return g
}

func (g behindGauge) Update(value float64) {
	g.world.locked(func() { g.world.series[g.name] = value })
}

func TestClustersThatAreBehind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		st, err := store.Create(t.Context(), store.Options{URL: "file://" + filepath.Join(t.TempDir(), "store")})
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = st.Close() }()
		record := func(name, talos string, notify ...cluster.Receiver) {
			_, rev, _ := st.Record(t.Context(), name) // there may be none
			if _, err := st.PutRecord(t.Context(), cluster.Record{
				Ref: cluster.Ref{Name: name, UID: name}, Phase: cluster.PhaseReady, Spec: cluster.Spec{Notify: notify},
				Pinned: cluster.Pinned{TalosVersion: talos, KubernetesVersion: outdated.NewestKubernetes(36)},
			}, rev); err != nil {
				t.Fatal(err)
			}
		}
		w := &behindWorld{releases: []string{"v1.14.0", "v1.14.1"}, series: map[string]float64{}}
		start := func() func() {
			return (&behindWatch{store: st, releases: w.talos, notices: w, metrics: behindGauge{world: w}}).start(t.Context(), slog.New(slog.DiscardHandler))
		}
		after := func(d time.Duration, events ...string) {
			t.Helper()
			time.Sleep(d)
			synctest.Wait()
			w.locked(func() {
				if diff := cmp.Diff(events, w.events); diff != "" {
					t.Errorf("after %s:\n%s", d, diff)
				}
				w.events = nil
			})
		}
		stop := start()
		after(time.Hour) // without clusters

		chat := cluster.Receiver{Kind: cluster.ReceiverSlack, URL: "env:CHAT"}
		record("new", "v1.14.1", chat)
		record("old", "v1.14.0", chat)
		record("unheard", "v1.14.0")
		w.locked(func() { w.away = true })
		after(5*time.Minute, "factory")
		w.locked(func() { w.away = false })
		after(time.Hour, "old: Talos v1.14.0 has the newer patch v1.14.1, info true")
		stop()
		defer start()() // another worker knows what was told
		after(2*time.Hour, "old: over")

		w.locked(func() { w.releases = nil }) // which proves nothing
		record("old", "v1.14.1", chat)
		after(21*time.Hour+6*time.Minute, "factory")
		w.locked(func() {
			want := map[string]float64{"ichor_cluster_behind old talos-patch": 0, "ichor_cluster_behind unheard talos-patch": 1}
			if diff := cmp.Diff(want, w.series); diff != "" {
				t.Error(diff)
			}
		})
	})
}
