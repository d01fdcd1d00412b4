package cloud

import (
	"errors"

	"github.com/ichor-project/ichor/internal/base/fault"
)

// Refusal says why a cloud has not started a machine whose create it had accepted. A provider reports one only if the machine has
// never run: it is deleted without a drain, and a control plane without a look at etcd.
type Refusal struct {
	// Kind and Reason are those that a refused create would have: Capacity, Quota or Invalid. Internal stands for an error of the cloud,
	// after which the same request may succeed.
	Kind   fault.Kind   `json:"kind"`
	Reason fault.Reason `json:"reason,omitempty"`
	// Message is one line without secrets.
	Message string `json:"message"`
}

// Error returns the message. Where the cloud deletes such a machine itself, its Refusal is the cause of GetMachine's NotFound.
func (r Refusal) Error() string { return r.Message }

// RefusalIn returns the Refusal among the causes of an error, or the zero value.
func RefusalIn(err error) Refusal {
	r, _ := errors.AsType[Refusal](err)
	return r
}

// CompareFailed orders machines that have failed after the others. Of duplicates, the oldest of the others is kept.
func CompareFailed(a, b MachineState) int {
	switch {
	case a == MachineFailed && b != MachineFailed:
		return 1
	case a != MachineFailed && b == MachineFailed:
		return -1
	}
	return 0
}
