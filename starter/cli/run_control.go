package cli

import (
	"github.com/ichor-project/ichor/internal/ops"
	"github.com/ichor-project/ichor/internal/ops/runs"
)

// RunControl hands out the operations, and follows runs.
type RunControl struct {
	UI        *Terminal
	Temporal  *Connection
	Queue     *runs.TaskQueue
	Installed *installed
	service   *ops.Service
}
