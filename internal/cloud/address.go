package cloud

// Address returns the address at which the machine is dialled: its public one, or else its private one. It is empty
// while that is not known. Only a machine that runs shows whether it has a public address: AWS assigns it during the
// start, and takes it from a machine that is stopped.
func (m Machine) Address() string {
	if m.Public == "" && m.State == MachineRunning {
		return m.Private
	}
	return m.Public
}
