package openstack

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
)

var flavors = collection[flavor]{of: nova, what: "flavor", path: "flavors", many: "flavors", detail: "/detail"}

// flavor is a size of servers.
type flavor struct {
	record
	VCPUs     int               `json:"vcpus"`
	MemoryMiB int               `json:"ram"`
	DiskGiB   int               `json:"disk"`
	Extra     map[string]string `json:"extra_specs"`
}

// bootsFromVolume reports whether a machine needs a volume in the place of the flavor's own disk.
func (f flavor) bootsFromVolume(diskGiB int, volumeType string) bool {
	return volumeType != "" || f.DiskGiB == 0 || f.DiskGiB < diskGiB
}

// convert reads the architecture and the GPUs from the extra specs that Nova documents. PCI devices need not be GPUs, so they do not count.
func (f flavor) convert() cloud.Flavor {
	out := cloud.Flavor{Name: f.Name, VCPUs: f.VCPUs, MemoryMiB: f.MemoryMiB, Arch: "amd64"}
	if f.Extra["trait:HW_ARCH_AARCH64"] == "required" || strings.Contains(f.Extra["capabilities:cpu_arch"]+f.Extra["capabilities:cpu_info:arch"], "aarch64") {
		out.Arch = "arm64"
	}
	out.GPUs, _ = strconv.Atoi(cmp.Or(f.Extra["resources:VGPU"], f.Extra["resources:PGPU"]))
	return out
}

// smallestMiB leaves out the flavors that clouds have for tests, on which Talos does not start.
const smallestMiB = 512

// flavorCache keeps flavors for creates, which need their ids.
type flavorCache struct {
	mu   sync.Mutex
	all  []flavor
	read time.Time
}

const flavorLife = time.Minute

func (m *machines) listFlavors(ctx context.Context) ([]flavor, error) {
	all, err := flavors.list(ctx, m.client, nil)
	if err != nil {
		return nil, err
	}
	all = slices.DeleteFunc(all, func(f flavor) bool { return f.MemoryMiB < smallestMiB })
	slices.SortFunc(all, func(a, b flavor) int { return cmp.Or(strings.Compare(a.Name, b.Name), strings.Compare(a.ID, b.ID)) })
	m.flavors.mu.Lock()
	defer m.flavors.mu.Unlock()
	m.flavors.all, m.flavors.read = all, time.Now()
	return all, nil
}

// flavorNamed returns a flavor, from a recent list if that has it. The error is Invalid if the cloud has none.
func (m *machines) flavorNamed(ctx context.Context, name string) (flavor, error) {
	named := func(f flavor) bool { return f.Name == name }
	m.flavors.mu.Lock()
	all, age := m.flavors.all, time.Since(m.flavors.read)
	m.flavors.mu.Unlock()
	if age > flavorLife || !slices.ContainsFunc(all, named) {
		var err error
		if all, err = m.listFlavors(ctx); err != nil {
			return flavor{}, err
		}
	}
	if i := slices.IndexFunc(all, named); i >= 0 {
		return all[i], nil
	}
	return flavor{}, fault.New(fault.Invalid, "find flavor", "the project has no flavor %q", name)
}

// Flavors implements cloud.Provider. Nova does not say in which zones a flavor is offered.
func (m *machines) Flavors(ctx context.Context) ([]cloud.Flavor, error) {
	all, err := m.listFlavors(ctx)
	var out []cloud.Flavor
	for _, f := range all {
		out = append(out, f.convert())
	}
	return out, err
}
