package starter

import (
	"github.com/ichor-project/ichor/internal/ops"
	"github.com/ichor-project/ichor/internal/ops/runs"
)

// runControl hands out the operations, and follows runs.
type runControl struct {
	ui        *terminal
	temporal  *connection
	queue     *runs.TaskQueue
	installed *installed
	service   *ops.Service
}
