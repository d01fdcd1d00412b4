package machinecmd

import (
	"errors"
	"fmt"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"unicode"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/decode"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan/poolplan"
	"github.com/ichor-project/ichor/starter/cli"
)

// LinksOf returns the links of a machine: first that with its address, then others with addresses. Behind address translation none has it.
func LinksOf(m Inspected) []live.Link {
	rank := func(l live.Link) int {
		switch {
		case slices.ContainsFunc(l.Addresses, func(p netip.Prefix) bool { return p.Addr().String() == m.Address }):
			return 0
		case len(l.Addresses) > 0:
			return 1
		}
		return 2
	}
	return slices.SortedStableFunc(slices.Values(m.Hardware.Links), func(a, b live.Link) int { return rank(a) - rank(b) })
}

// entryOf returns the required fields of a machine's entry. Its name comes from its MAC address, so that it is the same at any address.
func entryOf(m Inspected, others []Inspected) (cluster.PoolMachine, error) {
	h, links := m.Hardware, LinksOf(m)
	i := slices.IndexFunc(links, func(l live.Link) bool { return l.MAC != "" })
	if i < 0 {
		return cluster.PoolMachine{}, errors.New("it reports no permanent MAC address, by which Ichor would identify it")
	}
	digits := strings.ReplaceAll(links[i].MAC, ":", "")
	e := cluster.PoolMachine{
		Name: "node-" + digits[len(digits)/2:], Address: m.Address, MAC: links[i].MAC, Arch: h.Arch, CPUs: h.CPUs, MemoryMiB: h.MemoryMiB,
		Flavor: fmt.Sprintf("%dcpu-%dgb", h.CPUs, (h.MemoryMiB+1023)/1024),
	}
	if h.Arch != cluster.DefaultArch {
		e.Flavor += "-" + h.Arch
	}
	for _, o := range others {
		if o.Hardware.Is(cluster.Identity{MAC: e.MAC}) {
			return e, fmt.Errorf("it has the MAC address %s, as %s has; it is the same machine, or a clone that needs another one", e.MAC, o.Address)
		}
		if o.Entry.Name == e.Name {
			e.Name = "node-" + digits
		}
	}
	return e, CheckEntry(e)
}

// addOptional adds to entries the UUIDs and serial numbers that no other machine has, the schematic, and the disk if the choice is clear.
// A value that a pool cannot hold is left out.
func addOptional(all []Inspected) {
	uuids, serials := map[string]int{}, map[string]int{}
	for _, m := range all {
		uuids[strings.ToLower(m.Hardware.UUID)]++
		serials[m.Hardware.Serial]++
	}
	for i := range all {
		h, e := all[i].Hardware, &all[i].Entry
		set := func(field *string, value string) {
			if *field = value; CheckEntry(*e) != nil {
				*field = ""
			}
		}
		if uuid := strings.ToLower(h.UUID); uuids[uuid] == 1 {
			set(&e.UUID, uuid)
		}
		if serials[h.Serial] == 1 {
			set(&e.Serial, h.Serial)
		}
		if h.Schematic != cluster.PlainSchematic {
			set(&e.Schematic, h.Schematic)
		}
		// The only blank disk of several is no clear choice: one with a format that Talos does not know looks blank.
		if d, why := poolplan.SystemDisk(*e, h, ""); why == "" {
			set(&e.Disk, h.DiskID(d))
		}
	}
}

// HasData reports whether installing Talos on a disk needs the setting erase.
func HasData(d live.Disk) bool { return !d.System && len(d.Contents) > 0 }

// CheckEntry returns an error unless an entry is valid, and is read back as it was written.
func CheckEntry(e cluster.PoolMachine) error {
	pool, err := decode.Pool([]byte(poolHead + renderEntry(e)))
	if err == nil && !reflect.DeepEqual(pool.Spec.Machines, []cluster.PoolMachine{e}) {
		err = errors.New("it has a value that a pool cannot hold")
	}
	return err
}

const poolHead = "apiVersion: " + cluster.APIVersion + "\nkind: " + cluster.PoolKind + "\nspec:\n  machines:\n"

// RenderPool returns the file of a pool, with what else the machines have reported as comments.
func RenderPool(all []Inspected) []byte {
	out := poolHead
	for _, m := range all {
		h := m.Hardware
		out += renderEntry(m.Entry) + entryComment("Talos %s, fingerprint %s", h.Version, h.Fingerprint)
		if h.Schematic == "" && slices.ContainsFunc(h.Disks, func(d live.Disk) bool { return d.System }) {
			out += entryComment("No Image Factory has built its Talos. If it needs its own build, add: installer: IMAGE")
		}
		for _, d := range h.Disks {
			out += entryComment("disk %s", strings.TrimSpace(poolplan.DescribeDisks(h, []live.Disk{d})+" "+DiskRemarks(d)))
		}
		if _, why := poolplan.SystemDisk(m.Entry, h, ""); why != "" {
			out += entryComment("Not usable yet: %s", why)
		}
	}
	return []byte(out)
}

// DiskRemarks says what else is known of a disk.
func DiskRemarks(d live.Disk) string {
	var out []string
	add := func(has bool, remark string) {
		if has {
			out = append(out, remark)
		}
	}
	add(d.Model != "", d.Model)
	add(d.System, "has Talos")
	add(d.USB, "USB")
	add(d.ReadOnly, "read-only")
	return strings.Join(out, ", ")
}

func renderEntry(e cluster.PoolMachine) string {
	out := "    - name: " + cli.YAMLScalar(e.Name) + "\n"
	for _, f := range [][2]string{
		{"address", e.Address},
		{"staticAddress", e.StaticAddress},
		{"mac", e.MAC},
		{"uuid", e.UUID},
		{"serial", e.Serial},
		{"disk", e.Disk},
		{"erase", e.Erase},
		{"flavor", e.Flavor},
		{"arch", e.Arch},
		{"schematic", e.Schematic},
	} {
		if f[1] != "" {
			out += "      " + f[0] + ": " + cli.YAMLScalar(f[1]) + "\n"
		}
	}
	return out + fmt.Sprintf("      cpus: %d\n      memoryMiB: %d\n", e.CPUs, e.MemoryMiB)
}

// entryComment is one line of comment, whatever a machine has reported. YAML refuses more characters than a terminal does, and a
// setting after several spaces would be taken for a line that has lost its break.
func entryComment(format string, args ...any) string {
	words := strings.FieldsFunc(strings.ToValidUTF8(fmt.Sprintf(format, args...), "\ufffd"), func(r rune) bool { return r == ' ' || !unicode.IsPrint(r) })
	return "      # " + strings.Join(words, " ") + "\n"
}
