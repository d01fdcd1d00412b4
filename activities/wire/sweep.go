package wire

import (
	"time"
)

// SweepMode is the action of a sweep on machines that belong to no node group.
type SweepMode string

// Modes of sweeps.
const (
	SweepOff    SweepMode = "off"
	SweepReport SweepMode = "report" // only list them
	SweepDelete SweepMode = "delete"
)

// SweepSettings are settings of the worker that sweeps.
type SweepSettings struct {
	Mode SweepMode `json:"mode"`
	// Every is the time between two sweeps. Age is how long a machine must have belonged to
	// no node group before it counts as an orphan.
	Every time.Duration `json:"every"`
	Age   time.Duration `json:"age"`
}
