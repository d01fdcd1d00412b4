package runs

import (
	"context"
	"sync/atomic"
	"time"

	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/converter"

	"github.com/ichor-project/ichor/workflows/api"
)

// Monitors keeps the last answer about a monitor for a moment: it names all groups, and a list asks for each of them.
type Monitors struct{ last atomic.Pointer[askedMonitor] }

type askedMonitor struct {
	api.MonitorView
	queue string
	at    time.Time
}

// Of returns the monitor of a task queue; without an answer, one that has read nothing.
func (m *Monitors) Of(ctx context.Context, t client.Client, payloads converter.DataConverter, queue string) api.MonitorView {
	if last := m.last.Load(); last != nil && last.queue == queue && time.Since(last.at) < time.Second {
		return last.MonitorView
	}
	v, err := api.DescribeMonitor(ctx, t, payloads, queue)
	if err == nil {
		m.last.Store(&askedMonitor{v, queue, time.Now()})
	}
	return v
}
