package plan

import (
	"maps"
	"slices"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// Units of memory and storage.
const (
	mib = int64(1) << 20
	gib = int64(1) << 30
)

// ReservedResources are resources that pods on a node cannot use.
type ReservedResources struct {
	MilliCPU     int64
	MemoryBytes  int64
	StorageBytes int64
}

// Threshold is an amount that must stay free: bytes, or a fraction of the capacity.
type Threshold struct {
	Bytes    int64
	Fraction float64 // of the capacity, 0 to 1; used when Bytes is 0
}

func (t Threshold) bytesOf(capacity int64) int64 {
	if t.Bytes > 0 {
		return t.Bytes
	}
	if t.Fraction <= 0 {
		return 0
	}
	// Rounded up, so that the node never offers more than it has.
	return int64(float64(capacity)*min(t.Fraction, 1)) + 1
}

// VolumeLimit is the largest size of a volume, as in Talos' VolumeConfig. The zero value is no limit.
type VolumeLimit struct {
	Bytes   int64
	Percent int64 // of the free space of the disk; used instead of Bytes unless it is 0
	// Spare means that the amount is what the volume leaves free.
	Spare bool
}

func (l VolumeLimit) bytesOf(free int64) int64 {
	amount := l.Bytes
	if l.Percent > 0 {
		amount = free * l.Percent / 100
	}
	if l.Spare || amount == 0 {
		return subtract(free, amount)
	}
	return min(free, amount)
}

// Kubelet are the settings of a node that decide what its kubelet offers to pods.
type Kubelet struct {
	MaxPods         int64
	SystemReserved  ReservedResources
	KubeReserved    ReservedResources
	EvictionMemory  Threshold
	EvictionStorage Threshold
	// ExtraResources are resources beside CPU, memory, storage and pods. Huge pages count for the capacity of memory, too,
	// and are not allocatable as such.
	ExtraResources []cluster.Amount
	// Ephemeral limits the volume EPHEMERAL.
	Ephemeral VolumeLimit
	// PodsPerCore lowers MaxPods, and ReservedCPUs replace the CPU of both reservations, unless they are 0.
	PodsPerCore, ReservedCPUs int64
}

// DefaultKubelet returns the defaults: the reservations of Talos (constants KubeletSystemReserved…), and
// the kubelet's own 110 pods and eviction below 100Mi of memory and 10 % of the disk (Kubernetes,
// pkg/kubelet/apis/config/v1beta1 and eviction/defaults).
func DefaultKubelet(role cluster.Role) Kubelet {
	k := Kubelet{
		MaxPods:         110,
		SystemReserved:  ReservedResources{MilliCPU: 50, MemoryBytes: 384 * mib, StorageBytes: 256 * mib},
		EvictionMemory:  Threshold{Bytes: 100 * mib},
		EvictionStorage: Threshold{Fraction: 0.1},
	}
	if role == cluster.RoleControlPlane {
		k.SystemReserved.MemoryBytes = 512 * mib
	}
	return k
}

// MachineSize has the resources of a machine as its guest gets them.
type MachineSize struct {
	VCPUs     int
	MemoryMiB int
	DiskGiB   int
	GPUs      int
	// GPUResource counts the GPUs in Kubernetes, for example "nvidia.com/gpu".
	GPUResource string
}

// EstimateNodeResources returns the capacity and the allocatable resources that a node on a machine will
// report. Both are rather too low than too high: if the Cluster Autoscaler expected more than a node
// has, it would add nodes for pods that never fit.
func EstimateNodeResources(g MachineSize, k Kubelet) (capacity, allocatable cluster.NodeResources) {
	capacity = cluster.NodeResources{
		MilliCPU: 1000 * int64(g.VCPUs), MemoryBytes: visibleMemory(int64(g.MemoryMiB) * mib),
		StorageBytes: ephemeralStorage(g, k.Ephemeral), Pods: max(k.MaxPods, 0), GPUs: int64(g.GPUs),
	}
	if g.GPUs > 0 {
		capacity.GPUResource = g.GPUResource
	}
	if k.PodsPerCore > 0 {
		capacity.Pods = min(capacity.Pods, k.PodsPerCore*int64(g.VCPUs))
	}
	if k.ReservedCPUs > 0 {
		k.SystemReserved.MilliCPU, k.KubeReserved.MilliCPU = 1000*k.ReservedCPUs, 0
	}
	allocatable = capacity
	allocatable.MilliCPU = subtract(capacity.MilliCPU, k.SystemReserved.MilliCPU, k.KubeReserved.MilliCPU)
	allocatable.MemoryBytes = subtract(capacity.MemoryBytes, k.SystemReserved.MemoryBytes, k.KubeReserved.MemoryBytes,
		k.EvictionMemory.bytesOf(capacity.MemoryBytes), hugePagesBytes(k.ExtraResources))
	allocatable.StorageBytes = subtract(capacity.StorageBytes, k.SystemReserved.StorageBytes, k.KubeReserved.StorageBytes,
		k.EvictionStorage.bytesOf(capacity.StorageBytes))
	return capacity, allocatable
}

func hugePagesBytes(further []cluster.Amount) (sum int64) {
	for _, a := range further {
		if a.IsHugePages() {
			sum += a.Value
		}
	}
	return sum
}

// FurtherResources joins lists of resources, of which later ones win, and sorts them by name. A kubelet reports each size
// of huge pages that its kernel has, also with none reserved, and the autoscaler balances only nodes with the same
// resources. The sizes are those of Linux with pages of 4 KiB (admin-guide/mm/hugetlbpage, arch/arm64/hugetlbpage).
func FurtherResources(arch string, lists ...[]cluster.Amount) []cluster.Amount {
	all := map[string]int64{cluster.HugePages(2 * mib): 0, cluster.HugePages(gib): 0}
	if arch == "arm64" {
		all[cluster.HugePages(64<<10)], all[cluster.HugePages(32*mib)] = 0, 0
	}
	for _, a := range slices.Concat(lists...) {
		all[a.Name] = a.Value
	}
	var out []cluster.Amount
	for _, name := range slices.Sorted(maps.Keys(all)) {
		out = append(out, cluster.Amount{Name: name, Value: all[name]})
	}
	return out
}

// subtract returns amount without less, at least 0.
func subtract(amount int64, less ...int64) int64 {
	for _, l := range less {
		amount -= max(l, 0)
	}
	return max(amount, 0)
}

// visibleMemory returns at most the memory that the kernel of a virtual machine reports. The kernel keeps a
// 64th for its table of pages, 64 MiB of bounce buffers, and amounts for its code and the firmware that
// differ between builds. The constants leave a margin above the measurements in TestMemoryErrsLow.
func visibleMemory(guest int64) int64 { return subtract(guest, guest/48, 160*mib) }

// TalosPartitions is the part of the root volume beside EPHEMERAL. Images for amd64 have two boot loaders:
// EFI 2101, BIOS 1, BOOT 2000, META 1, STATE 100 and the partition tables 2 MiB (Talos 1.12 to 1.14,
// bootloader/dual and imager/quirks). Others have no BIOS and BOOT, and so 2 GiB more than is promised.
const TalosPartitions = 4205 * mib

// LeastTalosPartitions is that part with one boot loader, as on arm64 or by the choice of a schematic.
const LeastTalosPartitions = TalosPartitions - 2001*mib

// ephemeralStorage returns at most the size of the file system below /var: its volume without the log of XFS.
// mkfs.xfs gives the log 64 MiB, a 2048th of the volume or about 3 MiB for each CPU, whichever is most
// (xfstests, xfs/614). Their sum, with 8 MiB for a CPU, leaves a margin.
func ephemeralStorage(g MachineSize, limit VolumeLimit) int64 {
	volume := limit.bytesOf(subtract(int64(g.DiskGiB)*gib, TalosPartitions))
	return subtract(volume, 64*mib, volume/2048, int64(g.VCPUs)*8*mib)
}

// NodeSettings are the properties of a Node object that follow from its machine config.
type NodeSettings struct {
	Kubelet Kubelet
	Labels  []cluster.Tag   // sorted by key
	Taints  []cluster.Taint // in the order of the config
	// KubeletDigest and VolumesDigest cover all settings of the kubelet but labels and taints, and all of volumes. So they
	// also change with those whose effect on the size of a node is not estimated.
	KubeletDigest, VolumesDigest string
	// Volumes are the ids of the user and raw volumes.
	Volumes []string
	// PodSecurity is that of a control plane's API server.
	PodSecurity cluster.PodSecurity `json:"-"`
	// Issuer is the one that it names in the tokens of service accounts.
	Issuer string `json:"-"`
}
