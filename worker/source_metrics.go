package worker

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/internal/model/health"
)

const (
	// sourceMetricsLife is how long scrapes share one reading, which bounds the requests to the store however often anybody scrapes.
	sourceMetricsLife = 10 * time.Second
	// sourceMetricsTimeout is half of Prometheus' default timeout, so that a silent store does not cost the other metrics.
	sourceMetricsTimeout = 5 * time.Second
)

var (
	metricSourcesRead = prometheus.NewDesc("ichor_sources_readable",
		"1 if the worker could read the states of all Git sources from the store.", nil, nil)
	metricSourceProblem = prometheus.NewDesc("ichor_source_problem",
		"1 while the repository is unreachable, its newest commit is refused, or its file of waves cannot be used.", []string{"source", "problem"}, nil)
	metricSourceCondition = prometheus.NewDesc("ichor_source_condition",
		"1 for a condition of a source that is not True.", []string{"source", "type", "status", "reason"}, nil)
	metricSourceUnreachable = prometheus.NewDesc("ichor_source_unreachable_timestamp_seconds",
		"Since when the repository cannot be read; 0 while it can.", []string{"source"}, nil)
	metricSourceClusters = prometheus.NewDesc("ichor_source_clusters",
		"Clusters of a source by their sync state and wave.", []string{"source", "wave", "state"}, nil)
	metricFleetRollout = prometheus.NewDesc("ichor_fleet_rollout_timestamp_seconds",
		"When the fleet rollout began; 0 while there is none.", []string{"source"}, nil)
	metricFleetHalt = prometheus.NewDesc("ichor_fleet_halt_timestamp_seconds",
		"Since when a source is halted by a failure or by an operator; 0 while it is not.", []string{"source", "cause"}, nil)
	metricWaveState = prometheus.NewDesc("ichor_fleet_wave_state",
		"1 for the state that a wave is in.", []string{"source", "wave", "state"}, nil)
	metricWaveClusters = prometheus.NewDesc("ichor_fleet_wave_clusters",
		"Clusters of the fleet rollout by wave and stage.", []string{"source", "wave", "stage"}, nil)
	metricWaveHeld = prometheus.NewDesc("ichor_fleet_wave_held_timestamp_seconds",
		"Since when the longest-held cluster of a wave waits; 0 if none is held.", []string{"source", "wave"}, nil)
)

// storedSources are the methods of store.Sources that metrics need.
type storedSources interface {
	Names(ctx context.Context) ([]string, error)
	Get(ctx context.Context, name string) (gitops.GitSource, error)
	Status(ctx context.Context, src gitops.GitSource) (gitops.SourceStatus, error)
}

// sourceMetrics collects the states of Git sources from the store. So every worker reports the same, whichever has synced a source, and the
// series of a removed source or wave end.
type sourceMetrics struct {
	sources storedSources
	logger  *slog.Logger

	mu      sync.Mutex
	readAt  time.Time
	metrics []prometheus.Metric
}

// Describe implements prometheus.Collector. It names no metric, which makes the collector unchecked.
func (*sourceMetrics) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (m *sourceMetrics) Collect(ch chan<- prometheus.Metric) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if time.Since(m.readAt) >= sourceMetricsLife {
		m.metrics = m.read()
		m.readAt = time.Now()
	}
	for _, metric := range m.metrics {
		ch <- metric
	}
}

// read leaves out the sources that it cannot read, since an old value would pass for a new one.
func (m *sourceMetrics) read() []prometheus.Metric {
	ctx, cancel := context.WithTimeout(context.Background(), sourceMetricsTimeout)
	defer cancel()
	var out sourceGauges
	names, failure := m.sources.Names(ctx)
	for _, name := range names {
		var status gitops.SourceStatus
		src, err := m.sources.Get(ctx, name)
		if err == nil {
			status, err = m.sources.Status(ctx, src)
		}
		switch {
		case err == nil:
			out.addSource(src, status, time.Now())
		case !fault.Is(err, fault.NotFound): // otherwise it was removed in between
			failure = err
		}
	}
	if failure != nil {
		m.logger.Warn("the metrics of Git sources are incomplete", "error", failure)
	}
	out.add(metricSourcesRead, oneIf(failure == nil))
	return out
}

type sourceGauges []prometheus.Metric

func (g *sourceGauges) add(desc *prometheus.Desc, value float64, labels ...string) {
	*g = append(*g, prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, value, labels...))
}

func (g *sourceGauges) addSource(src gitops.GitSource, status gitops.SourceStatus, now time.Time) {
	all := gitops.Conditions(src, status, gitops.Syncs{}, now)
	for _, c := range all.ByType() {
		if c.Status != health.True {
			g.add(metricSourceCondition, 1, src.Name, string(c.Type), string(c.Status), string(c.Reason))
		}
	}
	problem := func(name string, r health.Reason) {
		g.add(metricSourceProblem, oneIf(slices.ContainsFunc(all, func(c health.Condition) bool { return c.Reason == r })), src.Name, name)
	}
	problem("unreachable", health.RepositoryUnreachable)
	problem("refused", health.CommitRefused)
	g.add(metricSourceUnreachable, secondsOf(status.Since), src.Name)
	counts := map[[2]string]float64{}
	for _, c := range status.Clusters {
		counts[[2]string{c.Wave, string(c.State)}]++
	}
	for key, n := range counts {
		g.add(metricSourceClusters, n, src.Name, key[0], key[1])
	}
	if src.Waves == "" {
		return
	}
	f := status.Fleet
	problem("waves", health.WavesInvalid)
	g.add(metricFleetRollout, secondsOf(f.Since), src.Name)
	g.add(metricFleetHalt, oneIf(f.Halt.By == "")*secondsOf(f.Halt.Since), src.Name, "failure")
	g.add(metricFleetHalt, oneIf(f.Halt.By != "")*secondsOf(f.Halt.Since), src.Name, "operator")
	joined := map[string]time.Time{}
	for _, c := range status.Clusters {
		joined[c.Name] = c.Rollout.Since
	}
	for _, w := range gitops.SummariseWaves(status, now) {
		g.addWave(src.Name, w, joined)
	}
}

func (g *sourceGauges) addWave(source string, w gitops.WaveSummary, joined map[string]time.Time) {
	var held time.Time
	counts := map[gitops.FleetStage]float64{}
	for _, c := range w.Clusters {
		if counts[c.Stage]++; c.Stage == gitops.FleetHeld && (held.IsZero() || joined[c.Name].Before(held)) {
			held = joined[c.Name]
		}
	}
	g.add(metricWaveState, 1, source, w.Name, string(w.State))
	g.add(metricWaveHeld, secondsOf(held), source, w.Name)
	for stage, n := range counts {
		g.add(metricWaveClusters, n, source, w.Name, string(stage))
	}
}

func oneIf(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

// secondsOf is a Unix time, and 0 for none.
func secondsOf(t time.Time) float64 { return float64(max(t.Unix(), 0)) }
