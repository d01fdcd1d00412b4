package grpcprovider

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/ichor-project/ichor/grpcprovider/snapshot"
)

// metric is one of the snapshot's numbers as a metric.
type metric struct {
	prometheus.Opts
	kind prometheus.ValueType
	// value is negative when it is not known.
	value func(snapshot.Numbers) float64
}

func gauge(name, help string, value func(snapshot.Numbers) int) metric {
	return metric{prometheus.Opts{Name: name, Help: help}, prometheus.GaugeValue, func(n snapshot.Numbers) float64 { return float64(value(n)) }}
}

func counter(name, help string, value func(snapshot.Numbers) int64) metric {
	return metric{prometheus.Opts{Name: name, Help: help}, prometheus.CounterValue, func(n snapshot.Numbers) float64 { return float64(value(n)) }}
}

// snapshotMetrics tell how the groups were read. Package server has the metrics of the groups themselves.
var snapshotMetrics = []metric{
	gauge("ichor_provider_left_out_groups", "Groups that were never read since the start and are not shown.",
		func(n snapshot.Numbers) int { return n.LeftOut }),
	gauge("ichor_provider_silent_groups", "Groups that do not answer queries, for example without a worker, and are read from memo and history.",
		func(n snapshot.Numbers) int { return n.Silent }),
	gauge("ichor_provider_unnamed_instances", "Instances whose machines are not known.",
		func(n snapshot.Numbers) int { return n.Unnamed }),
	gauge("ichor_provider_unconfirmed_requests", "Accepted requests that are not yet reflected in the state read from Temporal.",
		func(n snapshot.Numbers) int { return n.Unconfirmed }),
	gauge("ichor_provider_owed_cancellations", "Requests with an unknown outcome whose cancellation is not durable yet.",
		func(n snapshot.Numbers) int { return n.Cancellations }),
	counter("ichor_provider_refresh_failures_total", "Refreshes that could not read the state.",
		func(n snapshot.Numbers) int64 { return n.RefreshesFailed }),
	counter("ichor_provider_late_discoveries_total", "Refreshes that ended before Temporal had listed all groups.",
		func(n snapshot.Numbers) int64 { return n.Undiscovered }),
	counter("ichor_provider_queries_total", "Queries to groups.",
		func(n snapshot.Numbers) int64 { return n.Queries }),
	counter("ichor_provider_unanswered_queries_total", "Queries that groups did not answer in time.",
		func(n snapshot.Numbers) int64 { return n.QueriesUnanswered }),
	counter("ichor_provider_unchanged_readings_total", "Reads of groups that had not changed, which need no query.",
		func(n snapshot.Numbers) int64 { return n.QueriesSkipped }),
	counter("ichor_provider_recalled_readings_total", "Reads from memo and history instead of a query.",
		func(n snapshot.Numbers) int64 { return n.Replays }),
	counter("ichor_provider_discarded_readings_total", "Reads that were discarded because a newer one was finished.",
		func(n snapshot.Numbers) int64 { return n.Discarded }),
	counter("ichor_provider_cancelled_requests_total", "Requests with an unknown outcome that were cancelled.",
		func(n snapshot.Numbers) int64 { return n.Cancelled }),
	counter("ichor_provider_cloud_lists_total", "Requests to list an account's machines.",
		func(n snapshot.Numbers) int64 { return n.Lists }),
	counter("ichor_provider_cloud_list_failures_total", "Failed requests to list an account's machines.",
		func(n snapshot.Numbers) int64 { return n.ListsFailed }),
	{prometheus.Opts{
		Name: "ichor_provider_discovery_age_seconds",
		Help: "Time since Temporal last listed all groups. Known groups are still read when listing fails.",
	}, prometheus.GaugeValue, func(n snapshot.Numbers) float64 {
		if n.Discovered.IsZero() {
			return -1
		}
		return time.Since(n.Discovered).Seconds()
	}},
}

// snapshotCollector collects the numbers at each scrape.
type snapshotCollector struct{ read func() snapshot.Numbers }

// Describe implements prometheus.Collector.
func (g snapshotCollector) Describe(ch chan<- *prometheus.Desc) {
	for _, n := range snapshotMetrics {
		ch <- n.desc()
	}
}

// Collect implements prometheus.Collector.
func (g snapshotCollector) Collect(ch chan<- prometheus.Metric) {
	now := g.read()
	for _, n := range snapshotMetrics {
		if v := n.value(now); v >= 0 {
			ch <- prometheus.MustNewConstMetric(n.desc(), n.kind, v)
		}
	}
}

func (n metric) desc() *prometheus.Desc { return prometheus.NewDesc(n.Name, n.Help, nil, nil) }
