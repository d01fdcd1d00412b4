package world

import (
	"context"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/talos"
	"github.com/ichor-project/ichor/internal/clients/talos/machineconfig"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets"
)

// boxAt returns the machine that is switched on at an address, or nil.
func (w *World) boxAt(address string) *box {
	return firstOf(w.boxes, func(b *box) bool { return b.address() == address && !b.off })
}

func (a machineAPI) Hardware(ctx context.Context, bundle secrets.Value, address string) (out live.Hardware, err error) {
	const op = "read the hardware"
	var node string
	var client trust
	if !bundle.Empty() {
		if client, err = a.w.configs.client(bundle); err != nil {
			return out, err
		}
	}
	err = a.w.toNode(address).read(ctx, func() error {
		if b := a.w.boxAt(address); b != nil && b.waits {
			out = b.inMaintenance(a.w.worker)
		} else if b != nil && b.answersFromISO() && !bundle.Empty() && b.node.active.talosCAs.admit(client.talosCAs) {
			out = b.onISO()
		} else if b != nil && b.node != nil && b.node.certified {
			node = b.node.Name
		}
		return nil
	})
	switch {
	case err != nil || out.Stage != "":
		return out, err
	case node == "":
		_ = sleep(ctx, dialTime) // the result is the same
		return out, fault.New(fault.Unavailable, op, "%s does not answer", address)
	case !bundle.Empty():
		out, err = readNode(ctx, a, bundle, address, func(m *machine) live.Hardware {
			h := m.box.hardware()
			h.Links = m.links()
			h.Version, h.Build, h.Schematic, h.BootID, h.Stage = m.system.version, m.system.build, m.system.schematic, m.bootID(), "running"
			h.Volumes, h.Static = m.box.reportedVolumes(), talos.StaticAddressesOf(m.active.provider)
			h.Failed, h.LacksVIPLink = m.box.failedVolumes(), machineconfig.LacksVIPLink(m.active.provider, h.Links)
			if m.services == nil || m.controlPlane() && m.etcd == nil && !m.left {
				h.Stage = "booting"
			}
			return h
		})
		if !fault.Is(err, fault.Unauthorized) {
			return out, err
		}
	}
	return out, fault.New(fault.Unauthorized, op, "%s is the node %s of a cluster", address, node)
}

// inMaintenance is what a machine that waits for a config reports to a caller.
func (b *box) inMaintenance(caller netip.Addr) live.Hardware {
	h := b.hardware()
	h.Maintenance, h.Fingerprint, h.Stage = true, b.fingerprint(), "maintenance"
	if v, _ := cluster.ParseVersion(h.Version); v.Minor >= 13 { // the maintenance mode of older versions lacks Netstat
		h.Callers = []netip.Addr{caller}
	}
	return h
}

// answersFromISO reports whether a machine shows the certificate of its cluster before it is installed. A control plane signs that itself.
func (b *box) answersFromISO() bool {
	return b.node != nil && b.node.controlPlane() && time.Since(b.writing) < writeTime
}

// onISO is what it reports then.
func (b *box) onISO() live.Hardware {
	h := b.hardware()
	h.BootID, h.Stage = b.node.bootID(), "installing"
	return h
}

// Configure overwrites the first disk whose serial number is in the config, or else the first of all. An installed Talos ignores the disk and
// the installer of its config (v1alpha1_state.go of machined).
func (a machineAPI) Configure(ctx context.Context, address, fingerprint string, config secrets.Value) error {
	const op = "send a config"
	c, err := a.w.configs.parse(config)
	if err != nil {
		return err
	}
	return a.w.toNode(address).write(ctx, func() error {
		b := a.w.boxAt(address)
		switch {
		case b == nil || !b.waits:
			return fault.New(fault.Unavailable, op, "%s does not answer", address)
		case fingerprint != b.fingerprint():
			return fault.New(fault.Conflict, op, "%s has another certificate", address)
		case strings.Contains(c.text, Refused):
			return fault.New(fault.Invalid, op, "the config is not valid")
		}
		b.waits = false
		b.configs++
		m := a.w.nodeOf(b, c)
		a.w.note(callerOf(ctx), Created, m)
		if b.installed() {
			a.w.restart(m)
			return nil
		}
		named := slices.IndexFunc(b.Disks, func(d Disk) bool { return strings.Contains(c.text, d.Serial) })
		d := &b.Disks[max(0, named)]
		a.w.rightDisk(m, *d, named >= 0)
		d.Data, d.mayErase = talosData, false
		d.Installs++
		m.system, b.writing = c.system(), time.Now()
		a.w.later(m, writeTime, func() { a.w.notYetMember(m) })
		a.w.later(m, writeTime+firmwareTime, func() { a.w.restart(m) })
		return nil
	})
}

// Refused marks a config that a machine in maintenance mode refuses.
const Refused = "refused-by-talos"

// nodeOf adds the machine that a box is with a config. The store must have its claim.
func (w *World) nodeOf(b *box, c *config) *machine {
	claim := w.claimOf(b)
	use := claim.Use
	m := &machine{
		Machine: cloud.Machine{
			Ref:  cloud.MachineRef{Owner: cloud.Owner{Cluster: use.Cluster, Group: use.Group}, ID: use.MachineID, Cloud: b.Name},
			Name: b.Name, ProviderID: "ichor://" + b.Name, Role: use.Role, Flavor: use.Flavor, State: cloud.MachineRunning,
			Public: b.Address, Private: b.Address,
		},
		node: node{system: b.system, first: c, booted: c, active: c, saved: c, pulled: map[string]bool{}},
		box:  b,
	}
	if use.Sent.IsZero() || claim.State != cluster.ClaimTaken {
		w.violate(m, "it gets a config that no claim announces")
	}
	m.takeAddress()
	w.ownConfig(m, c)
	b.node, w.machines = m, append(w.machines, m)
	if m.controlPlane() {
		w.planes = append(w.planes, m)
	}
	w.onlyMachine(m)
	return m
}

// Reset leaves Talos installed, and the partitions of all volumes but some.
func (a machineAPI) Reset(ctx context.Context, bundle secrets.Value, address, bootID string, also ...string) error {
	return a.write(ctx, bundle, address, func(m *machine) error {
		if m.bootID() != bootID {
			return fault.New(fault.Conflict, "reset "+address, "it has rebooted")
		}
		a.w.givenBack(m)
		a.w.stops(ctx, Deleted, m)
		a.w.keepsData(ctx, m)
		a.w.loseState(m.box, m, func(v *volume) bool { return slices.Contains(also, v.id) })
		if m.box.ignoresResets {
			a.w.restart(m)
		} else {
			a.w.leaveCluster(m)
		}
		return nil
	})
}
