package validate

import (
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"strings"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
)

// The grammar of github.com/distribution/reference. Talos needs the registry's host.
var (
	repositoryForm = regexp.MustCompile(`^(localhost(:[0-9]+)?|[a-zA-Z0-9-]+((\.[a-zA-Z0-9-]+)+(:[0-9]+)?|:[0-9]+))(/[a-z0-9]+((\.|__?|-+)[a-z0-9]+)*)+$`)
	tagForm        = regexp.MustCompile(`^\w[\w.-]{0,127}$`)
	digestForm     = regexp.MustCompile(`^sha256:[0-9a-f]{64}$`)
)

// checkMachineImage checks the schematic and the installer of an entry.
func checkMachineImage(m cluster.PoolMachine, field string, p *input.Problems) {
	if m.Schematic != "" && m.Installer != "" {
		p.Add(field+".installer", "cannot be given together with schematic, since each names the machine's whole system; remove one")
		return
	}
	checkImage(field, cluster.Talos{Schematic: m.Schematic}, p)
	if why := BadInstaller(m.Installer); m.Installer != "" && why != "" {
		p.Add(field+".installer", "%s", why)
	}
}

// BadInstaller returns why an entry cannot have an installer, empty if it can.
func BadInstaller(image string) string {
	switch i := cluster.ParseInstaller(image); {
	case !repositoryForm.MatchString(i.Repository) || i.Tag != "" && !tagForm.MatchString(i.Tag) || strings.HasSuffix(image, ":"):
		return "must be a container image with its registry and without https://, such as registry.example.com/boards/installer"
	case strings.Contains(image, "@") && !digestForm.MatchString(i.Digest):
		return "must have sha256: and 64 hex digits after the @"
	case i.Version() == "" && i.Tag+i.Digest != "":
		return fmt.Sprintf("does not say which version of Talos it installs; write %s, which gets the cluster's version as its tag, "+
			"or give it a tag that begins with the version, such as v1.13.5-rpi5", i.Repository)
	}
	return ""
}

// MaxPoolMachines limits a pool, so that it fits into MaxDocument and all its machines can be asked within a minute.
const MaxPoolMachines = 1000

// PoolMachines is the path of the entries in the file of a pool.
const PoolMachines = "spec.machines"

// Pool returns the problems of a pool. It also brings the values of the entries into their canonical form.
func Pool(p cluster.Pool) input.Problems {
	var out input.Problems
	if p.APIVersion != cluster.APIVersion {
		out.Add("apiVersion", "must be %s", cluster.APIVersion)
	}
	if p.Kind != cluster.PoolKind {
		out.Add("kind", "must be %s", cluster.PoolKind)
	}
	if len(p.Spec.Machines) == 0 {
		out.Add(PoolMachines, "needs at least one machine, with name, address, mac and flavor")
	}
	v := poolCheck{problems: &out, first: map[[2]string]string{}, flavors: map[string]cluster.PoolMachine{}}
	v.network(p.Spec.Network)
	names := map[string]int{}
	for i := range p.Spec.Machines {
		m, field := &p.Spec.Machines[i], input.Indexed(PoolMachines, i)
		Name(&out, PoolMachines, i, m.Name, 63, names)
		v.identity(field, m)
		v.links(field, m, p.Spec.Network)
		v.placement(field, *m)
		v.disks(field, *m)
		checkMachineImage(*m, field, &out)
		checkSources(field+".patches", m.Patches, &out)
	}
	return out
}

// poolCheck checks the entries of a pool one after the other.
type poolCheck struct {
	problems *input.Problems
	// first has the field in which each address was seen, by its kind and value.
	first map[[2]string]string
	// flavors has the first machine of each.
	flavors map[string]cluster.PoolMachine
}

// unique replaces a value by its canonical form, and reports it if it has none or was seen before.
func (v poolCheck) unique(field, kind string, value *string, parse func(string) (canonical, why string)) {
	canonical, why := parse(*value)
	key := [2]string{kind, canonical}
	switch first, twice := v.first[key]; {
	case why != "":
		v.problems.Add(field, "%s", why)
	case twice:
		v.problems.Add(field, "is used twice, first as %s", first)
	default:
		*value, v.first[key] = canonical, field
	}
}

func (v poolCheck) identity(field string, m *cluster.PoolMachine) {
	v.unique(field+".address", "IP", &m.Address, machineAddress)
	if static, _ := machineAddress(m.StaticAddress); static != "" && static == m.Address {
		m.StaticAddress = static
	} else if m.StaticAddress != "" {
		v.unique(field+".staticAddress", "IP", &m.StaticAddress, machineAddress)
	}
	v.unique(field+".mac", "MAC", &m.MAC, machineMAC)
	const placeholder = "is a placeholder of the firmware, which Ichor ignores, so no machine would match; remove it, since mac identifies the machine"
	switch m.UUID = strings.ToLower(m.UUID); {
	case m.UUID != "" && !uuidForm.MatchString(m.UUID):
		v.problems.Add(field+".uuid", "must be a UUID such as 4c4c4544-0042-3510-8052-b4c04f4e3232; or remove it, since mac identifies the machine")
	case PlausibleUUID(m.UUID) != m.UUID:
		v.problems.Add(field+".uuid", placeholder)
	}
	if PlausibleSerial(m.Serial) != m.Serial {
		v.problems.Add(field+".serial", placeholder)
	}
}

func (v poolCheck) placement(field string, m cluster.PoolMachine) {
	if m.Flavor == "" {
		v.problems.Add(field+".flavor", "is required: any name for machines that can replace each other, for example small")
	}
	for _, f := range []struct{ name, value string }{{"flavor", m.Flavor}, {"zone", m.Zone}} {
		if why := badLabelValue(f.value); why != "" {
			v.problems.Add(field+"."+f.name, "%s", why)
		}
	}
	switch first, known := v.flavors[m.Flavor]; {
	case m.Arch != "" && m.Arch != cluster.DefaultArch && m.Arch != "arm64":
		v.problems.Add(field+".arch", "must be amd64 (for x86_64) or arm64 (for aarch64)")
	case m.HasImage(): // an installer has all architectures
	case !known:
		v.flavors[m.Flavor] = m
	case m.Flavor != "" && (first.Arch == "arm64") != (m.Arch == "arm64"):
		v.problems.Add(field+".arch", "differs from that of %s, which has the same flavor; give each architecture a flavor of its own", first.Name)
	}
	for _, f := range []struct {
		name  string
		value int
	}{{"cpus", m.CPUs}, {"memoryMiB", m.MemoryMiB}} {
		if f.value < 0 {
			v.problems.Add(field+"."+f.name, "must not be negative")
		}
	}
}

func (v poolCheck) disks(field string, m cluster.PoolMachine) {
	for _, f := range []struct{ name, id string }{{"disk", m.Disk}, {"erase", m.Erase}} {
		if why := badDiskID(f.id); f.id != "" && why != "" {
			v.problems.Add(field+"."+f.name, "%s", why)
		}
	}
	if why := BadClusterName(m.DataDisksFor); m.DataDisksFor != "" && why != "" {
		v.problems.Add(field+".dataDisksFor", "is the name of a cluster, which %s", why)
	}
}

func badDiskID(id string) string {
	const write = `write "` + cluster.DiskByWWID + `", "` + cluster.DiskBySerial + `" or "` + cluster.DiskByPath +
		`" followed by the disk's WWID, serial number or bus path`
	kind, value, _ := strings.Cut(id, ":")
	switch kind += ":"; {
	case strings.HasPrefix(id, "/dev/") || strings.HasPrefix(value, "/dev/"):
		return "is the name of a device, which may be another disk after the next boot; " + write
	case kind != cluster.DiskByWWID && kind != cluster.DiskBySerial && kind != cluster.DiskByPath || value == "":
		return "must identify one disk; " + write
	case strings.Contains(value, "*"):
		return "has a *, with which Talos could match another disk; write the whole identifier, or another one of this disk"
	case input.Trim(value) != value:
		return "has a space after the colon; remove it"
	}
	return ""
}

var (
	uuidForm = regexp.MustCompile(`^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$`)
	// bareMAC is the spelling of labels and BMCs.
	bareMAC = regexp.MustCompile(`^([0-9a-fA-F]{4})([0-9a-fA-F]{4})([0-9a-fA-F]{4})$`)
)

func machineMAC(text string) (canonical, why string) {
	mac, err := net.ParseMAC(bareMAC.ReplaceAllString(text, "$1.$2.$3"))
	switch {
	case text == "":
		return "", "is required: the permanent address of a network interface, such as 52:54:00:12:34:56"
	case err != nil || len(mac) != 6:
		return "", "must be a MAC address of six bytes, such as 52:54:00:12:34:56"
	case mac[0]&1 == 1 || [6]byte(mac) == [6]byte{}:
		return "", "is a multicast address or zero, which no network interface has; write the permanent address of one"
	}
	return mac.String(), ""
}

func machineAddress(text string) (canonical, why string) {
	a, err := netip.ParseAddr(text)
	a = a.Unmap()
	prefix, notPrefix := netip.ParsePrefix(text)
	switch {
	case text == "":
		return "", "is required: the IP address that the machine's console shows, such as 192.168.1.11"
	case notPrefix == nil:
		return "", "must be an IP address without a prefix length; write " + prefix.Addr().String()
	case err != nil:
		return "", "must be an IP address such as 192.168.1.11, without a port or leading zeros; host names are not resolved"
	case a.IsLinkLocalUnicast() || a.Zone() != "":
		return "", "is a link-local address, which a machine has when DHCP has not answered; give it a routed one"
	case !a.IsGlobalUnicast() && !a.IsLoopback():
		return "", "is an unspecified, multicast or broadcast address; write the one that the machine's console shows"
	}
	return a.String(), ""
}
