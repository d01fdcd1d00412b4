package catalog

import "github.com/ichor-project/ichor/internal/model/cluster"

// Capabilities say how the machines of a provider differ from those of a cloud, which has the zero value. Code above the providers asks
// for these, and never which provider it is. Workflows do, too: so a change of a released entry needs a version gate.
type Capabilities struct {
	// ReusesNames says that a new machine may get the name, the address and the provider ID of an earlier one.
	ReusesNames bool
	// NoPowerControl says that the provider can neither turn a machine on or off, nor see which it is.
	NoPowerControl bool
	// NoController says that there is no cloud controller manager. Ichor sets the provider IDs, and people the labels of regions.
	NoController bool
	// NoPlacement says that machines are where people have put them: a zone is only a name, and there is no anti-affinity.
	NoPlacement bool
	// Installs says that a machine installs Talos on its disk. No image is imported.
	Installs bool
	// Resets says that a machine is reset instead of deleted. It keeps its user volumes, and their loss needs a consent.
	Resets bool
}

// Of returns the capabilities of a cluster's provider; those of a cloud if it is not known.
func Of(c cluster.Cloud) Capabilities {
	k, _ := Named(c.Provider)
	return k.Capabilities
}
