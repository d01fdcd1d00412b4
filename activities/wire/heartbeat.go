package wire

import (
	"fmt"
	"strings"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
)

// Observation is the last state that a poll saw. It is the detail of heartbeats, and
// part of the error when the wait ends without success.
type Observation struct {
	Saw       string `json:"saw"`
	LastError string `json:"lastError,omitempty"`
	// Remedy is that of the last error, which has it in its text, or else of what was seen.
	Remedy remedy.Remedy `json:"remedy,omitempty"`
}

// longestText limits the texts of an observation in a history.
const longestText = 1000

// Clipped returns the observation with texts of a limited length.
func (o Observation) Clipped() Observation {
	o.Saw, o.LastError = fault.Clip(o.Saw, longestText), fault.Clip(o.LastError, longestText)
	return o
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

// Advice returns the remedy, unless the last error or what was seen has it in its text.
func (o Observation) Advice() remedy.Remedy {
	if o.LastError != "" || strings.HasSuffix(o.Saw, string(o.Remedy)) {
		return ""
	}
	return o.Remedy
}
