package attempt

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"go.temporal.io/sdk/activity"
	"go.temporal.io/sdk/client"
)

// Gauges are metrics that return to 0 after a while, since another worker may report the next value.
type Gauges struct {
	mu     sync.Mutex
	timers map[string]*time.Timer
	// series has the gauges of the same tags by the type of activity, which the SDK adds as a tag. All have the last value.
	series map[string]map[string]client.MetricsGauge
}

// Report sets one of the metrics in an activity.
func (g *Gauges) Report(ctx context.Context, metric string, tags map[string]string, value float64, life time.Duration) {
	g.Set(activity.GetInfo(ctx).ActivityType.Name, activity.GetMetricsHandler(ctx).WithTags(tags).Gauge(metric), tags, value, life)
}

// Set is Report for a gauge that has these tags already. by is the type of its activity; empty outside of one.
func (g *Gauges) Set(by string, gauge client.MetricsGauge, tags map[string]string, value float64, life time.Duration) {
	key := gaugeKey(tags)
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.timers == nil {
		g.timers, g.series = map[string]*time.Timer{}, map[string]map[string]client.MetricsGauge{}
	}
	if t := g.timers[key]; t != nil {
		t.Stop()
	}
	all := map[string]client.MetricsGauge{by: gauge}
	maps.Copy(all, g.series[key])
	set := func(value float64) {
		for _, gauge := range all {
			gauge.Update(value)
		}
	}
	if set(value); value == 0 {
		delete(g.timers, key)
		delete(g.series, key)
		return
	}
	g.timers[key], g.series[key] = time.AfterFunc(life, func() { set(0) }), all
}

// Prolong keeps the last value of a gauge for another life, if it still has it.
func (g *Gauges) Prolong(tags map[string]string, life time.Duration) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if t := g.timers[gaugeKey(tags)]; t != nil && t.Stop() {
		t.Reset(life)
	}
}

func gaugeKey(tags map[string]string) string {
	key := ""
	for _, k := range slices.Sorted(maps.Keys(tags)) {
		key += k + "=" + tags[k] + " "
	}
	return key
}
