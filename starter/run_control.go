package starter

import (
	"github.com/ichor-project/ichor/internal/ops"
)

// runControl hands out the operations, and follows runs.
type runControl struct {
	ui        *terminal
	temporal  *connection
	queue     *ops.TaskQueue
	installed *installed
	service   *ops.Service
}
