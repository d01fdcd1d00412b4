package cli

import (
	"github.com/ichor-project/ichor/internal/service/ops"
	"github.com/ichor-project/ichor/internal/service/ops/runs"
)

// RunControl hands out the operations, and follows runs.
type RunControl struct {
	UI        *Terminal
	Temporal  *Connection
	Queue     *runs.TaskQueue
	Installed *installed
	service   *ops.Service
}
