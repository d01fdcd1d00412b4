package wire

import (
	"fmt"
)

// Observation is the last state that a poll saw. It is the detail of heartbeats, and
// part of the error when the wait ends without success.
type Observation struct {
	Saw       string `json:"saw"`
	LastError string `json:"lastError,omitempty"`
}

func (o Observation) String() string {
	switch {
	case o.LastError == "":
		return o.Saw
	case o.Saw == "":
		return o.LastError
	}
	return fmt.Sprintf("%s (last error: %s)", o.Saw, o.LastError)
}
