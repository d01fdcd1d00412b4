package world

import (
	"context"
	"slices"
	"time"

	blockpb "github.com/siderolabs/talos/pkg/machinery/api/resource/definitions/block"
	"github.com/siderolabs/talos/pkg/machinery/cel/celenv"
	"github.com/siderolabs/talos/pkg/machinery/resources/block"

	"github.com/ichor-project/ichor/internal/clients/talos/machineconfig"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets"
)

// AgentWaits keeps all nodes in the stage booting, although their kubelets work. Talos reboots them after bootTimeout.
const AgentWaits Fault = "the guest agent has no channel"

const guestAgent = "ext-qemu-guest-agent"

// awaitsAgent reports whether AgentWaits holds for a machine. It does not after an upgrade that has removed its extensions.
func (w *World) awaitsAgent(m *machine) bool {
	return w.faults[AgentWaits] && (m.system.schematic != plainSchematic || m.other.schematic == "" || m.other.schematic == plainSchematic)
}

// Health implements activities.Machines.
func (a machineAPI) Health(ctx context.Context, bundle secrets.Value, address string) (live.NodeHealth, error) {
	return readNode(ctx, a, bundle, address, func(m *machine) live.NodeHealth {
		h := live.NodeHealth{BootID: m.bootID(), Stage: "booting", Uptime: time.Since(m.since), Failed: a.w.failedVolumes(m)}
		h.System = cluster.System{Version: m.system.version, Build: m.system.build, Schematic: m.system.schematic}
		h.Links = machineconfig.NamedLinks(m.active.provider, m.links())
		switch service, why := a.w.awaitedService(m); {
		case m.services == nil:
			h.Down = []live.DownService{{ID: "kubelet", Why: "Waiting for service \"cri\" to be \"up\"", For: h.Uptime}}
		case m.controlPlane() && m.etcd == nil && !m.left:
			h.Down = []live.DownService{{ID: "etcd", Why: "Running pre state", For: h.Uptime}}
		case service != "":
			h.Down = []live.DownService{{ID: service, Why: why, For: h.Uptime}}
		default:
			h.Stage = "running"
		}
		for _, c := range m.active.volumes() {
			switch {
			case slices.ContainsFunc(h.Failed, func(v live.FailedVolume) bool { return v.ID == c.id }):
			case m.services != m.active:
				h.Pending = append(h.Pending, c.id)
			default:
				h.Open = append(h.Open, c.id)
			}
		}
		return h
	})
}

// failedVolumes are those of the active config that Talos has tried in vain.
func (w *World) failedVolumes(m *machine) (out []live.FailedVolume) {
	if m.box != nil {
		return m.box.failedVolumes()
	}
	for _, c := range m.active.volumes() {
		if c.kind == block.VolumeTypeDirectory || m.services != m.active {
			continue
		}
		selector, _ := c.provisioning.DiskSelector().Get()
		suits := func(bytes uint64, system bool) bool {
			matches, err := selector.EvalBool(celenv.DiskLocator(), map[string]any{"disk": &blockpb.DiskSpec{Size: bytes}, "system_disk": system})
			w.must(err)
			return matches
		}
		if !suits(diskBytes, true) && !slices.ContainsFunc(m.dataDisks, func(gib int) bool { return suits(uint64(gib)<<30, false) }) {
			out = append(out, live.FailedVolume{ID: c.id, Error: "no disk suits it"})
		}
	}
	return out
}

// links are eth0, by which a machine is reached, and those of SetLinks.
func (m *machine) links() []live.Link {
	first := []live.Link{{Name: "eth0", MAC: "02:00:00:00:00:01"}}
	if m.box != nil {
		first = m.box.hardware().Links
	}
	return append(first, m.otherLinks...)
}

// SetLinks gives a node links beside eth0, in place of those that it had. They carry nothing that is simulated.
func (w *World) SetLinks(name string, links ...live.Link) {
	w.change(func() {
		for _, m := range w.existing() {
			if m.Name == name {
				m.otherLinks = links
			}
		}
	})
}

// BootOtherTalos reboots a node into another version of Talos, as after talosctl upgrade or rollback.
func (w *World) BootOtherTalos(name, version string) {
	w.strike(name, func(m *machine) {
		m.other = m.system
		m.system.version = version
		w.restart(m)
	})
}

// HideDataDisk takes the last disk of a pool's machine away, as its death does, or a Talos that no longer detects it.
func (w *World) HideDataDisk(name string) {
	w.change(func() {
		b := w.box(name)
		last := len(b.Disks) - 1
		b.Disks, b.volumes = b.Disks[:last], slices.DeleteFunc(b.volumes, func(v *volume) bool { return v.disk == last })
	})
}

// ShowFailed lets the cloud show a machine as failed, as Nova does after a live migration that broke off. With dead, it also stops answering.
func (w *World) ShowFailed(name string, dead bool) {
	w.strike(name, func(m *machine) {
		if dead {
			w.halt(m)
		}
		m.State, m.Note = cloud.MachineFailed, "the cloud reports ERROR: the live migration has failed"
	})
}

// HardReboot restarts a machine that the cloud shows as failed, as a person does in the cloud's panel.
func (w *World) HardReboot(name string) {
	w.change(func() {
		for _, m := range w.existing() {
			if m.Name == name && m.State == cloud.MachineFailed {
				m.State, m.Note, m.struck = cloud.MachineRunning, "", time.Now()
				w.restart(m)
			}
		}
	})
}
