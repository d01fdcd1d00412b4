// Package cli has what all commands share: settings, the terminal, the way to Temporal, the store or a server, and exit codes.
package cli

import (
	"io"
	"os"

	"github.com/ichor-project/ichor/internal/service/ops"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
)

// App is one run of the command line. Its methods are the bodies of commands, which combine its parts.
type App struct {
	*Terminal
	// Config is complete once the flags are parsed, so the parts point to it.
	Config   Config
	Systems  Systems
	Temporal *Connection
	Queue    *runs.TaskQueue
	Runs     *RunControl
	Store    StoreAccess
}

// NewApp returns a run of the command line whose flags are not parsed yet.
func NewApp(s Systems, in io.Reader, out, errOut io.Writer) *App {
	a := &App{Systems: s}
	a.Terminal = &Terminal{In: in, Getenv: os.Getenv, format: &a.Config.Output}
	a.Out, a.Err = CleanWriter{out, a.IsJSON}, CleanWriter{errOut, a.IsJSON}
	a.Temporal = &Connection{cfg: &a.Config, ui: a.Terminal, dialOptions: s.Temporal}
	a.Store = StoreAccess{cfg: &a.Config, UI: a.Terminal, Conn: a.Temporal, Trail: &directTrail{}}
	own := &installed{StoreAccess: a.Store, systems: s}
	a.Store.Trail.in = own
	service := ops.New(own)
	a.Queue = service.TaskQueue()
	a.Runs = &RunControl{UI: a.Terminal, Temporal: a.Temporal, Queue: a.Queue, Installed: own, service: service}
	return a
}
