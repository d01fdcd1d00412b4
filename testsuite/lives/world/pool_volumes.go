package world

import (
	"cmp"
	"slices"

	blockpb "github.com/siderolabs/talos/pkg/machinery/api/resource/definitions/block"
	"github.com/siderolabs/talos/pkg/machinery/cel/celenv"
	talosconfig "github.com/siderolabs/talos/pkg/machinery/config/config"
	"github.com/siderolabs/talos/pkg/machinery/constants"
	"github.com/siderolabs/talos/pkg/machinery/resources/block"

	"github.com/ichor-project/ichor/internal/clients/talos"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// Talos creates a volume once, on the first disk that its selector matches. Later it finds it by its label, whatever the config says of disk and
// size, and opens it only with the same file system, and with one of the keys that it had at its last opening.
//
// Source: controllers/block/internal/volumes of machined, and internal/pkg/encryption.

// volume is a user volume, a raw volume or a swap volume on a box.
type volume struct {
	volumeConfig
	// disk is the index of its disk, and salt that of the STATE with which its keys were written.
	disk, salt int
	// board counts the mainboards that its box had before then.
	board int
	// openIn is the id of the boot in which it is open.
	openIn string
	// data says that people have data on it that can be read.
	data bool
}

// volumeConfig is what a machine config says of a volume.
type volumeConfig struct {
	id           string
	kind         block.VolumeType
	filesystem   block.FilesystemType
	keys         []volumeKey
	provisioning talosconfig.VolumeProvisioningConfig
}

type volumeKey struct {
	slot       int
	kind       block.EncryptionKeyType
	passphrase string
	locked     bool
}

func (c *config) volumes() (out []volumeConfig) {
	add := func(v volumeConfig, e talosconfig.EncryptionConfig) {
		if e != nil {
			for _, k := range e.Keys() {
				key := volumeKey{slot: k.Slot(), kind: talos.KeyType(k), locked: k.LockToSTATE()}
				if k.Static() != nil {
					key.passphrase = string(k.Static().Key())
				}
				v.keys = append(v.keys, key)
			}
		}
		out = append(out, v)
	}
	const partition = block.VolumeTypePartition
	for _, v := range c.provider.UserVolumeConfigs() {
		add(volumeConfig{constants.UserVolumePrefix + v.Name(), v.Type().ValueOr(partition), v.Filesystem().Type(), nil, v.Provisioning()}, v.Encryption())
	}
	for _, v := range c.provider.RawVolumeConfigs() {
		add(volumeConfig{constants.RawVolumePrefix + v.Name(), partition, block.FilesystemTypeNone, nil, v.Provisioning()}, v.Encryption())
	}
	for _, v := range c.provider.SwapVolumeConfigs() {
		add(volumeConfig{constants.SwapVolumePrefix + v.Name(), partition, block.FilesystemTypeSwap, nil, v.Provisioning()}, v.Encryption())
	}
	return out
}

func (b *box) volume(id string) *volume {
	return firstOf(b.volumes, func(v *volume) bool { return v.id == id })
}

func (b *box) isOpen(v *volume) bool {
	return b.node != nil && b.node.up() && !b.node.gone && v.openIn == b.node.bootID()
}

func (v *volume) locked() bool {
	return len(v.keys) > 0 && !slices.ContainsFunc(v.keys, func(k volumeKey) bool { return !k.locked })
}

// opens reports whether a box can still make a key of a volume.
func (b *box) opens(v *volume, k volumeKey) bool {
	ofBoard := k.kind == block.EncryptionKeyNodeID || k.kind == block.EncryptionKeyTPM
	return slices.Contains(v.keys, k) && (!k.locked || v.salt == b.salt) && (!ofBoard || v.board == b.board)
}

// openVolumes creates, opens and closes the volumes of a box, as its active config says. An open one stays as it is.
func (w *World) openVolumes(m *machine) {
	b := m.box
	if b == nil {
		return
	}
	wanted := m.active.volumes()
	for _, v := range b.volumes {
		if !slices.ContainsFunc(wanted, func(c volumeConfig) bool { return c.id == v.id }) {
			v.openIn = ""
		}
	}
	for _, c := range wanted {
		v := b.volume(c.id)
		if v == nil {
			v = w.provision(b, c)
		}
		if v == nil || b.isOpen(v) || v.kind != c.kind || v.filesystem != c.filesystem {
			continue
		}
		if len(v.keys)+len(c.keys) == 0 || slices.ContainsFunc(c.keys, func(k volumeKey) bool { return b.opens(v, k) }) {
			v.keys, v.salt, v.board, v.openIn = c.keys, b.salt, b.board, m.bootID()
		}
	}
}

// provision returns nil if no disk suits the volume.
func (w *World) provision(b *box, c volumeConfig) *volume {
	const gpt = "gpt"
	i := slices.IndexFunc(b.Disks, func(d Disk) bool {
		if c.kind == block.VolumeTypeDirectory {
			return d.Data == talosData
		}
		selector, ok := c.provisioning.DiskSelector().Get()
		if !ok || d.Data != "" && (c.kind == block.VolumeTypeDisk || d.Data != gpt && d.Data != talosData) {
			return false
		}
		matches, err := selector.EvalBool(celenv.DiskLocator(),
			map[string]any{"disk": &blockpb.DiskSpec{Serial: d.Serial, Size: diskBytes}, "system_disk": d.Data == talosData})
		w.must(err)
		return matches
	})
	if i < 0 {
		return nil
	}
	format := gpt
	if c.kind == block.VolumeTypeDisk {
		format = c.filesystem.String()
	}
	b.Disks[i].Data = cmp.Or(b.Disks[i].Data, format)
	b.volumes = append(b.volumes, &volume{volumeConfig: c, disk: i, salt: b.salt, board: b.board})
	return b.volume(c.id)
}

// reportedVolumes are those of the active config that exist.
func (b *box) reportedVolumes() (out []live.Volume) {
	for _, c := range b.node.active.volumes() {
		if v := b.volume(c.id); v != nil {
			out = append(out, live.Volume{
				ID: v.id, Partition: v.kind == block.VolumeTypePartition, Directory: v.kind == block.VolumeTypeDirectory,
				Swap: v.filesystem == block.FilesystemTypeSwap, Locked: v.locked(), Open: b.isOpen(v),
			})
		}
	}
	return out
}

// failedVolumes are those of the active config that Talos has tried to open, in vain.
func (b *box) failedVolumes() (out []live.FailedVolume) {
	for _, c := range b.node.active.volumes() {
		switch v := b.volume(c.id); {
		case b.node.services != b.node.active:
		case v == nil:
			out = append(out, live.FailedVolume{ID: c.id, Error: "no disk suits it"})
		case !b.isOpen(v):
			out = append(out, live.FailedVolume{ID: c.id, Error: "it has another key or format", Located: true, Undecrypted: len(c.keys) > 0})
		}
	}
	return out
}

// dataPartitions are those on a disk that has Talos.
func (b *box) dataPartitions(disk int) (out []string) {
	for _, v := range b.volumes {
		if v.disk == disk && v.kind == block.VolumeTypePartition && b.Disks[disk].Data == talosData {
			out = append(out, v.id)
		}
	}
	return out
}

// Loss is data that has become unreadable.
type Loss struct {
	Box, Volume string
	// Reset says that a reset has caused it, and not a fault or a person.
	Reset bool
}

// loseState takes STATE and EPHEMERAL from a box, and the volumes that are wiped with them. A reset by Ichor, which has its machine m, may
// destroy only what people have given up.
func (w *World) loseState(b *box, m *machine, wiped func(*volume) bool) {
	b.volumes = slices.DeleteFunc(b.volumes, func(v *volume) bool {
		gone := wiped(v) || v.kind == block.VolumeTypeDirectory
		if v.data && (gone || v.locked()) {
			v.data, w.losses = false, append(w.losses, Loss{b.Name, v.id, m != nil})
			if m != nil && !slices.Contains(b.mayLose, v.id) {
				w.violate(m, "its reset destroys the data of the volume %s without a consent", v.id)
			}
		}
		return gone
	})
	b.salt, b.mayLose = b.salt+1, nil
}

// Losses returns all, in their order.
func (w *World) Losses() []Loss {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.losses)
}

// AllowLoss notes that people accept the loss of some volumes at the next reset of a machine.
func (w *World) AllowLoss(name string, ids ...string) {
	w.change(func() { w.box(name).mayLose = append(w.box(name).mayLose, ids...) })
}

// FillVolumes writes data to each volume that is mounted.
func (w *World) FillVolumes() {
	w.change(func() {
		for _, b := range w.boxes {
			for _, v := range b.volumes {
				v.data = v.data || b.isOpen(v) && v.filesystem != block.FilesystemTypeSwap
			}
		}
	})
}

// WipeVolume is talosctl wipe disk with some flags. It reports false for a volume that is open, or in the config unless that check is skipped.
// Talos then creates it again.
//
// Source: validateDeviceForWipe of storaged.
func (w *World) WipeVolume(name, id string, flags ...string) (wiped bool) {
	w.change(func() {
		b := w.box(name)
		v := b.volume(id)
		m := b.node
		wanted := m != nil && slices.ContainsFunc(m.active.volumes(), func(c volumeConfig) bool { return c.id == id })
		if wiped = v != nil && !b.isOpen(v) && (!wanted || slices.Contains(flags, "--skip-volume-check")); !wiped {
			return
		}
		if v.kind == block.VolumeTypeDisk {
			b.Disks[v.disk].Data = ""
		}
		if wanted {
			defer w.openVolumes(m)
		}
		if b.volumes = slices.DeleteFunc(b.volumes, func(o *volume) bool { return o == v }); v.data {
			w.losses = append(w.losses, Loss{Box: name, Volume: id})
		}
	})
	return wiped
}

// VolumeState is what a test sees of a volume.
type VolumeState struct {
	// Disk is the serial number of its disk; empty if the volume does not exist.
	Disk               string
	Mounted, Encrypted bool
	// Data says that it has what FillVolumes has written, and that a key can still open it.
	Data bool
}

// Volume returns the state of a volume with an id such as u-data.
func (w *World) Volume(name, id string) VolumeState {
	w.mu.Lock()
	defer w.mu.Unlock()
	b := w.box(name)
	if v := b.volume(id); v != nil {
		return VolumeState{Disk: b.Disks[v.disk].Serial, Mounted: b.isOpen(v), Encrypted: len(v.keys) > 0, Data: v.data}
	}
	return VolumeState{}
}
