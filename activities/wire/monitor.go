package wire

import "time"

// Monitor is the state of the node monitor of a task queue: the input of its workflow, and the heartbeats and the result of its activity.
type Monitor struct {
	// Heartbeat is the time between two heartbeats; zero for the default.
	Heartbeat time.Duration `json:"heartbeat,omitempty"`
	// Read has the workflow ids of the groups that it follows, each with the Unix time at which it last found the nodes unchanged, or 0.
	Read map[string]int64 `json:"read,omitempty"`
}
