package cluster

import "time"

// ClaimState is the state of a machine of a pool.
type ClaimState string

// States of claims.
const (
	// ClaimFree is also the state of a machine without a claim.
	ClaimFree ClaimState = "free"
	// ClaimTaken lasts until the machine runs the config and the system of its cluster.
	ClaimTaken  ClaimState = "claimed"
	ClaimMember ClaimState = "member"
	// ClaimReleasing lasts until the machine is seen in maintenance mode.
	ClaimReleasing ClaimState = "releasing"
	// ClaimDirty is a machine that no group has, and that may still have the secrets of its cluster.
	ClaimDirty ClaimState = "dirty"
)

// Claim ties a machine of a pool to a cluster. The store has one for each MAC address, whichever pools list it. It is written before
// anything is sent to the machine.
type Claim struct {
	Identity
	// Revision counts the writes. It is not stored in the claim.
	Revision int64      `json:"-"`
	Name     string     `json:"name"`
	State    ClaimState `json:"state"`
	Since    time.Time  `json:"since"`
	// Note says what the machine waits for, or why it is dirty.
	Note string `json:"note,omitempty"`
	// MACs are those of all its interfaces, so that it is known if another pool lists it by another one.
	MACs []string `json:"macs,omitempty"`

	// Use is zero for a free machine.
	Use MachineUse `json:"use,omitzero"`

	// LastCluster is the name of the last cluster whose node it was.
	LastCluster string `json:"lastCluster,omitempty"`
	// Erased is the value of PoolMachine.Erase that has served.
	Erased string `json:"erased,omitempty"`
	// Trusted is the fingerprint that a person has read on its console at TrustedAt.
	Trusted   string    `json:"trusted,omitempty"`
	TrustedAt time.Time `json:"trustedAt,omitzero"`
}

// MachineUse is the time of a machine in one cluster.
type MachineUse struct {
	Cluster   Ref       `json:"cluster"`
	Group     string    `json:"group"`
	Role      Role      `json:"role"`
	MachineID string    `json:"machineID"`
	Zone      string    `json:"zone,omitempty"`
	Flavor    string    `json:"flavor"`
	Began     time.Time `json:"began"`
	// Address is where the machine last answered, and Private its address in the cluster's network.
	Address string `json:"address"`
	Private string `json:"private,omitempty"`
	// ProviderID is the one that its node had at an import, if it had one.
	ProviderID string `json:"providerID,omitempty"`
	// Disk is the identifier of its system disk, and Erase the entry's permission to overwrite that.
	Disk  string `json:"disk"`
	Erase string `json:"erase,omitempty"`
	// Sent is when it was last sent a config in maintenance mode. Held says that this config keeps it out of the cluster until it has another system.
	Sent time.Time `json:"sent,omitzero"`
	Held bool      `json:"held,omitempty"`
	// Copied says that only a backup knows that the machine was given back. It may have been taken again since.
	Copied bool `json:"copied,omitempty"`
	// Reset is when it was last asked to reset, in the boot ResetBoot. Resets counts such boots.
	Reset     time.Time `json:"reset,omitzero"`
	ResetBoot string    `json:"resetBoot,omitempty"`
	Resets    int       `json:"resets,omitempty"`
}

// Free reports whether no cluster has the machine.
func (c Claim) Free() bool { return c.State == "" || c.State == ClaimFree }

// Freed returns the claim without its cluster.
func (c Claim) Freed(now time.Time) Claim {
	c.State, c.Since, c.Note, c.Use = ClaimFree, now.UTC(), "", MachineUse{}
	return c
}
