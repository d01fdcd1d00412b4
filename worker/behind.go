package worker

import (
	"context"
	"errors"
	"log/slog"
	"reflect"
	"slices"
	"sync"
	"time"

	"go.temporal.io/sdk/client"

	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/notify"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/outdated"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/workflows/api"
)

const (
	// metricBehind is the gauge that is 1 for each reason for which a cluster is behind.
	metricBehind = "ichor_cluster_behind"

	// behindEvery is the time between two passes over all clusters. The first comes after behindFirst, as does the next one while
	// there is no ready cluster.
	behindEvery = time.Hour
	behindFirst = 5 * time.Minute
	// behindTimeout limits a pass.
	behindTimeout = 10 * time.Minute
	// releasesEvery is the age at which the stored releases of Talos are read again.
	releasesEvery = 24 * time.Hour
)

// behindWatch finds the clusters that are behind. It runs in each worker and outside Temporal, so that it costs no actions while there is
// no news. Two workers may publish the same notice, which its workflow recognises.
type behindWatch struct {
	store *store.Store
	// releases asks the Image Factory.
	releases func(context.Context) ([]string, error)
	notices  notify.NoticeQueue
	// notifies says that the settings have receivers for all clusters.
	notifies bool
	metrics  client.MetricsHandler
	gauges   attempt.Gauges
	// reported are the series that the last pass has set to 1.
	reported map[behindSeries]bool
}

type behindSeries struct {
	cluster string
	reason  outdated.BehindReason
}

// start repeats the pass until stop is called.
func (w *behindWatch) start(ctx context.Context, log *slog.Logger) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() {
		for pause := behindFirst; ; {
			select {
			case <-ctx.Done():
				return
			case <-time.After(pause):
			}
			ready, err := w.pass(ctx, time.Now())
			if ready {
				pause = behindEvery
			}
			if err != nil && ctx.Err() == nil {
				log.Warn("cannot determine which clusters are behind", "error", err, "retryIn", pause)
			}
		}
	})
	return func() { cancel(); running.Wait() }
}

// pass renews the releases of Talos, the metric and the notices, and reports whether a cluster is ready. What fails does not stop the rest.
func (w *behindWatch) pass(ctx context.Context, now time.Time) (ready bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, behindTimeout)
	defer cancel()
	all, err := w.store.Records(ctx)
	if err != nil {
		return false, err
	}
	records := store.Readable(all)
	var talos live.TalosReleases
	if ready = slices.ContainsFunc(records, func(r cluster.Record) bool { return r.Phase == cluster.PhaseReady }); ready {
		talos, err = w.talosReleases(ctx, now)
	}
	following, statuses := w.store.Sources().Following(ctx, records...), map[string]outdated.SupportStatus{}
	for _, rec := range records {
		statuses[rec.Ref.Name] = outdated.SupportStatusOf(rec, following[rec.Ref.Name], talos, now)
	}
	w.report(statuses)
	return ready, errors.Join(err, w.tell(ctx, records, statuses, len(records) == len(all), now))
}

// talosReleases returns the newest list that can be had, also with an error.
func (w *behindWatch) talosReleases(ctx context.Context, now time.Time) (live.TalosReleases, error) {
	known, err := w.store.Versions().Talos(ctx)
	if age := now.Sub(known.Read); err == nil && age.Abs() < releasesEvery {
		return known, nil
	}
	versions, err := w.releases(ctx)
	if err == nil && len(versions) == 0 {
		err = fault.New(fault.Unavailable, "list Talos releases", "the Image Factory has none")
	}
	if err != nil {
		return known, err
	}
	known = live.TalosReleases{Versions: versions, Read: now.UTC()}
	return known, w.store.Versions().PutTalos(ctx, known)
}

// report sets the metric. A series returns to 0 with the pass that lacks it, or when passes have failed for three hours.
func (w *behindWatch) report(statuses map[string]outdated.SupportStatus) {
	set := func(s behindSeries, value float64) {
		tags := map[string]string{"cluster": s.cluster, "reason": string(s.reason)}
		w.gauges.Set("", w.metrics.WithTags(tags).Gauge(metricBehind), tags, value, 3*behindEvery)
	}
	behind := map[behindSeries]bool{}
	for name, status := range statuses {
		for _, l := range status.Behind {
			s := behindSeries{name, l.Reason}
			behind[s] = true
			set(s, 1)
		}
	}
	for s := range w.reported {
		if !behind[s] {
			set(s, 0)
		}
	}
	w.reported = behind
}

// tell publishes the notices that are due, and then stores that it has. Clusters are forgotten only if the records are complete.
func (w *behindWatch) tell(ctx context.Context, records []cluster.Record, statuses map[string]outdated.SupportStatus, complete bool, now time.Time) error {
	was, err := w.store.Versions().BehindNotices(ctx)
	if err != nil {
		return err
	}
	told := map[string]cluster.BehindNotice{}
	for uid, t := range was {
		if !complete {
			told[uid] = t
		}
	}
	for _, rec := range records {
		if !rec.Phase.Managed() { // that has ended its notices
			continue
		}
		last := was[rec.Ref.UID]
		notices, next, publish := outdated.NextBehindNotice(rec, statuses[rec.Ref.Name], last, now)
		if publish && err == nil && (len(notices) == 0 || w.notifies || len(rec.Spec.Notify) > 0) {
			u := plan.NoticesUpdate{Cluster: rec.Ref.Name, Subject: api.SubjectVersions, Notices: notices, At: now}
			if err = w.notices.Publish(ctx, u); err == nil {
				last = next
			}
		}
		if len(last.Keys) > 0 {
			told[rec.Ref.UID] = last
		}
	}
	if len(was)+len(told) == 0 || reflect.DeepEqual(was, told) {
		return err
	}
	return errors.Join(err, w.store.Versions().PutBehindNotices(ctx, told))
}
