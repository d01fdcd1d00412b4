package talosnode

import (
	"errors"
	"fmt"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/constants"
	"github.com/siderolabs/talos/pkg/machinery/resources/runtime"
)

// slot is one of the two installed systems.
type slot struct {
	version   string // "v1.14.1"
	schematic string
	// copies is the number in the name of its UKI, which tells it from another one of the same version.
	copies int
}

func (s slot) empty() bool { return s.version == "" }

// uki is the name of the file that sd-boot starts.
func (s slot) uki() string {
	if s.copies > 0 {
		return fmt.Sprintf("Talos-%s~%d.efi", s.version, s.copies)
	}

	return "Talos-" + s.version + ".efi"
}

// bootLoader has the systems of a disk. Neither GRUB nor sd-boot knows which of them runs: an
// installation keeps the default and replaces the other, so the second one in a boot replaces
// the running system.
//
// Source: grub/upgrade.go and sdboot/sdboot.go of Talos' package bootloader.
type bootLoader struct {
	grub  bool // or else sd-boot
	slots [2]slot
	// active is the default, which boots next.
	active int
	// chosen says that Talos has set the default; a cloud's image has only one system.
	chosen bool
}

// install adds a system as the default. One that does not fit has destroyed the other slot all the same.
func (b *bootLoader) install(next slot, fits bool) {
	for _, s := range b.slots {
		if s.version == next.version {
			next.copies = max(next.copies, s.copies+1)
		}
	}

	b.slots[1-b.active] = slot{}
	if fits {
		b.active, b.chosen = 1-b.active, true
		b.slots[b.active] = next
	}
}

// revert makes the other system the default, also if that is the running one.
func (b *bootLoader) revert() error {
	switch {
	case !b.slots[1-b.active].empty():
		b.active = 1 - b.active

		return nil
	case b.grub:
		return errors.New(`cannot rollback to "", label does not exist`)
	}

	return errors.New("previous UKI not found")
}

// UseGRUB gives the machine GRUB instead of sd-boot, and resets it.
func (n *Node) UseGRUB() {
	n.write(func(d *disk) { d.grub = true })
	n.Reboot()
}

// Systems returns the Talos versions on the disk: the one that boots next, and the other one or nothing.
func (n *Node) Systems() (next, other string) {
	d := n.read()

	return d.slots[d.active].version, d.slots[1-d.active].version
}

// publishBootLoader publishes the entry that sd-boot has started.
func (p *resourcePublisher) publishBootLoader() {
	if !p.s.node.read().grub {
		publish(p.s, runtime.NewBootedEntrySpec(), func(r *runtime.BootedEntry) { r.TypedSpec().BootedEntry = strings.ToLower(p.s.slot.uki()) })
	}
}

// addBootFiles adds what the kernel shows of the boot loader: the traffic of its partition in this
// boot, and sd-boot's default, an EFI variable with four bytes of attributes and a text in UTF-16.
func (s *session) addBootFiles(files map[string]string) {
	d, writes := s.node.read(), s.images.writes.Load()
	if system := d.drives.system(); system != nil {
		files["/sys/class/block/"+system.partition(0)+"/stat"] = fmt.Sprintf("     212        0     9120       31 %8d        0 %8d 0 0 40 31 0 0 0 0 0 0\n",
			writes*400, writes*200000)
	}

	if !d.grub && d.chosen {
		name := strings.Join(strings.Split(d.slots[d.active].uki()+"\x00", ""), "\x00") + "\x00"
		files[constants.EFIVarsMountPoint+"/LoaderEntryDefault-4a67b082-0a4c-41cf-b6c7-440b29bb8c4f"] = "\x07\x00\x00\x00" + name
	}
}
