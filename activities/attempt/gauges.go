package attempt

import (
	"maps"
	"slices"
	"sync"
	"time"

	"go.temporal.io/sdk/client"
)

// Gauges are metrics that return to 0 after a while, since another worker may report the next value.
type Gauges struct {
	mu     sync.Mutex
	timers map[string]*time.Timer
}

// Report sets one of the metrics.
func (g *Gauges) Report(to client.MetricsHandler, metric string, tags map[string]string, value float64, life time.Duration) {
	gauge, key := to.WithTags(tags).Gauge(metric), gaugeKey(tags)
	g.mu.Lock()
	defer g.mu.Unlock()
	if t := g.timers[key]; t != nil {
		t.Stop()
		delete(g.timers, key)
	}
	gauge.Update(value)
	if value == 0 {
		return
	}
	if g.timers == nil {
		g.timers = map[string]*time.Timer{}
	}
	g.timers[key] = time.AfterFunc(life, func() { gauge.Update(0) })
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
