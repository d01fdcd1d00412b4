package world

import (
	"context"
	"slices"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// Ichor never writes to a disk or a machine that it has not identified as the right one.

// claimOf returns what the store has about a machine; it is zero for none.
func (w *World) claimOf(b *box) cluster.Claim {
	claims, err := w.stores.claims.All(context.Background())
	w.must(err)
	if i := slices.IndexFunc(claims, func(c cluster.Claim) bool { return b.hasClaim(c) }); i >= 0 {
		return claims[i]
	}
	return cluster.Claim{}
}

// rightDisk lets Talos overwrite only a disk that its config names, and that is blank or given up.
func (w *World) rightDisk(m *machine, d Disk, named bool) {
	if !named {
		w.violate(m, "its config names none of its disks, and Talos overwrites %s", d.Serial)
	}
	if d.Data != "" && !d.mayErase {
		w.violate(m, "Talos overwrites the %s on its disk %s", d.Data, d.Serial)
	}
}

// ownConfig lets a machine of a pool get only the config that was rendered for it.
func (w *World) ownConfig(m *machine, c *config) {
	if m.box == nil {
		return
	}
	unnamed := m.first != nil && m.first != c && m.first.provider.NetworkHostnameConfig().Hostname() == "" // as people may have installed it
	if name := c.provider.NetworkHostnameConfig().Hostname(); name != m.Name && (name != "" || !unnamed) {
		w.violate(m, "it gets the config of %s", name)
	}
}

// givenBack lets only a machine be reset whose claim says so.
func (w *World) givenBack(m *machine) {
	if c := w.claimOf(m.box); c.Use.MachineID != m.Ref.ID || c.State != cluster.ClaimReleasing && c.State != cluster.ClaimDirty {
		w.violate(m, "it is reset, although no group has given it back")
	}
}

// notYetMember is for a machine that still runs its ISO.
func (w *World) notYetMember(m *machine) {
	if w.claimOf(m.box).State == cluster.ClaimMember {
		w.violate(m, "it counts as installed before it has booted from its disk")
	}
}

// isWrittenOff reports whether Ichor counts a machine of a pool as gone that was silent when it was given back. A cloud would have deleted it.
func (w *World) isWrittenOff(m *machine) bool {
	if m.box == nil || m.struck.IsZero() {
		return false
	}
	c := w.claimOf(m.box)
	return c.State == cluster.ClaimDirty || c.Free()
}
