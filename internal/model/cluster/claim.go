package cluster

import (
	"cmp"
	"strings"
	"time"
)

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

	// Reserved is set before a reinstallation in place, and lasts until the machine is taken again.
	Reserved Reservation `json:"reserved,omitzero"`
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
	// InstalledIn is the boot in which it has got that system.
	InstalledIn string `json:"installedIn,omitempty"`
	// Fallback is what it had before its custom installer, if that identifies the former system.
	Fallback System `json:"fallback,omitzero"`
	// Copied says that only a backup knows that the machine was given back. It may have been taken again since.
	Copied bool `json:"copied,omitempty"`
	// Reset is when it was last asked to reset, in the boot ResetBoot. Resets counts such boots.
	Reset     time.Time `json:"reset,omitzero"`
	ResetBoot string    `json:"resetBoot,omitempty"`
	Resets    int       `json:"resets,omitempty"`
	// Consent ends with the use, so it covers one reset.
	Consent ResetConsent `json:"consent,omitzero"`
}

// ResetConsent is what a person allows for the reset of a machine.
type ResetConsent struct {
	// Lose are the ids of the volumes whose data may be lost.
	Lose []string `json:"lose,omitempty"`
	// Retire says that Ichor need not be able to take the machine again.
	Retire bool `json:"retire,omitempty"`
	// SameAddress says that it has the static address of its config in maintenance mode, too.
	SameAddress bool `json:"sameAddress,omitempty"`
}

// IsZero reports whether nothing is allowed.
func (c ResetConsent) IsZero() bool { return len(c.Lose) == 0 && !c.Retire && !c.SameAddress }

func (c ResetConsent) String() string {
	var out []string
	if len(c.Lose) > 0 {
		out = append(out, "its next reset may destroy "+strings.Join(c.Lose, ", "))
	}
	if c.Retire {
		out = append(out, "it need not return to the pool")
	}
	if c.SameAddress {
		out = append(out, "it keeps its address after a reset")
	}
	return cmp.Or(strings.Join(out, "; "), "no consent is stored")
}

// Free reports whether no cluster has the machine.
func (c Claim) Free() bool { return c.State == "" || c.State == ClaimFree }

// Freed returns the claim without its cluster.
func (c Claim) Freed(now time.Time) Claim {
	c.State, c.Since, c.Note, c.Use = ClaimFree, now.UTC(), "", MachineUse{}
	return c
}

// ResetVerdict says what a reset does to a node. Its texts follow the name of the node.
type ResetVerdict struct {
	Node string
	// Refusal is why the node must not be reset, with the way out; empty if it may.
	Refusal string
	// Loss names the volumes that are lost with a consent; empty for none.
	Loss string
	// Wipe are the ids of the partitions that no key opens afterwards. Left in place, they would keep Talos from creating their volumes again.
	Wipe []string
}

// Reservation names the group that gives a machine back in order to take it again.
type Reservation struct {
	Cluster string `json:"cluster"`
	Group   string `json:"group"`
}

// reservationLife is how long a free machine waits for that group, which may be paused or lack a worker.
const reservationLife = time.Hour

// ReservedUntil returns until when only the group of Reserved may take a free machine; zero if there is no such group.
func (c Claim) ReservedUntil() time.Time {
	if !c.Free() || c.Reserved == (Reservation{}) {
		return time.Time{}
	}
	return c.Since.Add(reservationLife)
}
