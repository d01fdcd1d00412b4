package starter

import (
	"io"
	"os"

	"github.com/ichor-project/ichor/internal/ops"
	"github.com/ichor-project/ichor/internal/ops/runs"
)

// app is one run of the command line. Its methods are the bodies of commands, which combine its parts.
type app struct {
	*terminal
	// cfg is complete once the flags are parsed, so the parts point to it.
	cfg      config
	systems  outside
	temporal *connection
	queue    *runs.TaskQueue
	runs     *runControl
	store    storeAccess
}

func newApp(s outside, in io.Reader, out, errOut io.Writer) *app {
	a := &app{systems: s}
	a.terminal = &terminal{in: in, getenv: os.Getenv, format: &a.cfg.Output}
	a.out, a.err = cleanWriter{out, a.isJSON}, cleanWriter{errOut, a.isJSON}
	a.temporal = &connection{cfg: &a.cfg, ui: a.terminal, dialOptions: s.Temporal}
	a.store = storeAccess{cfg: &a.cfg, ui: a.terminal, conn: a.temporal, trail: &directTrail{}}
	own := &installed{storeAccess: a.store, systems: s}
	a.store.trail.in = own
	service := ops.New(own)
	a.queue = service.TaskQueue()
	a.runs = &runControl{ui: a.terminal, temporal: a.temporal, queue: a.queue, installed: own, service: service}
	return a
}
