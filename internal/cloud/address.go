package cloud

import (
	"cmp"
	"slices"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// Address returns the address at which the machine is dialled: its public one, or else its private one. It is empty
// while that is not known. Only a machine that runs shows whether it has a public address: AWS assigns it during the
// start, and takes it from a machine that is stopped.
func (m Machine) Address() string {
	if m.Public == "" && m.State == MachineRunning {
		return m.Private
	}
	return m.Public
}

// Moved returns those of some nodes whose machines have other addresses, with these. A stopped machine that has lost its public address gets
// its private one: the other may be a stranger's by now. A node without an address is left out, as is one that has not exactly one machine
// that runs or is stopped.
func Moved(known []cluster.NodeAddress, machines []Machine) (out []cluster.NodeAddress) {
	byID := map[string][]Machine{}
	for _, m := range machines {
		byID[m.Ref.ID] = append(byID[m.Ref.ID], m)
	}
	for _, n := range known {
		own := byID[n.MachineID]
		if n.Address == "" || len(own) != 1 || own[0].Private == "" || !slices.Contains([]MachineState{MachineRunning, MachineStopped}, own[0].State) {
			continue
		}
		now := n
		if now.Address, now.Private = cmp.Or(own[0].Public, own[0].Private), own[0].Private; now != n {
			out = append(out, now)
		}
	}
	return out
}
