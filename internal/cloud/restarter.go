package cloud

import "context"

// Restarter is implemented by clouds that can restart a machine whose operating system does not answer.
type Restarter interface {
	// RestartMachine requests a restart of the machine with the cloud's id in ref, which keeps its disk and addresses. Success means
	// that the cloud has accepted the request. It may ask the guest first, and reset it minutes later or not at all. Each call
	// restarts the machine again. Errors: those of GetMachine; NotYet when the request may have taken effect.
	RestartMachine(ctx context.Context, ref MachineRef) error
}

// Starter is implemented by clouds that can start a stopped machine.
type Starter interface {
	// StartMachine requests the start of the machine with the cloud's id in ref, and does nothing unless that is MachineStopped. The machine
	// keeps its disk and private address, and may get another public one. Success means that the cloud has accepted the request. Errors:
	// those of GetMachine; Conflict or Invalid if the machine is still stopping, or is held in another way, such as by a rescue system;
	// Quota and Capacity; NotYet when the request may have taken effect.
	StartMachine(ctx context.Context, ref MachineRef) error
}
