package plan

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// TestMemoryErrsLow compares the estimate with what kernels have reported. Sources: Talos 1.13.5 with Debian's
// kernel in QEMU; a guest of KVM; and instances of EC2 on Xen, which keeps none of their memory, from the table
// memoryOverheadBytes of Karpenter's provider for AWS.
func TestMemoryErrsLow(t *testing.T) {
	for name, tc := range map[string]struct{ guest, reported int }{ // MiB
		"Talos in QEMU": {4096, 3917},
		"KVM":           {24576, 24102},
		"t2.small":      {2048, 1952},
		"t2.medium":     {4096, 3900},
		"m4.large":      {8192, 7926},
		"i3.large":      {15616, 15222},
		"m4.4xlarge":    {65536, 64264},
		"m4.16xlarge":   {262144, 257896},
	} {
		capacity, _ := EstimateNodeResources(MachineSize{MemoryMiB: tc.guest}, Kubelet{})
		if got := int(capacity.MemoryBytes / mib); got >= tc.reported || got < tc.reported-tc.guest/100-128 {
			t.Errorf("%s: %d MiB are promised, and it has %d", name, got, tc.reported)
		}
	}
}

func TestResources(t *testing.T) {
	worker := func(change func(*Kubelet)) Kubelet {
		k := DefaultKubelet(cluster.RoleWorker)
		change(&k)
		return k
	}
	limited := func(l VolumeLimit) Kubelet { return worker(func(k *Kubelet) { k.Ephemeral = l }) }
	for name, tc := range map[string]struct {
		k    Kubelet
		want [4]int64 // MiB: capacity and allocatable of memory, then of storage
	}{
		"worker":        {DefaultKubelet(cluster.RoleWorker), [4]int64{3850, 3366, 46892, 41946}},
		"control plane": {DefaultKubelet(cluster.RoleControlPlane), [4]int64{3850, 3238, 46892, 41946}},
		"huge pages": {worker(func(k *Kubelet) {
			k.ExtraResources = []cluster.Amount{{Name: "hugepages-1Gi", Value: 2 * gib}, {Name: "a.b/c", Value: gib}}
		}), [4]int64{3850, 1318, 46892, 41946}},
		"a volume of 20 GiB": {limited(VolumeLimit{Bytes: 20 * gib}), [4]int64{3850, 3366, 20390, 18094}},
		"more than the disk": {limited(VolumeLimit{Bytes: 90 * gib}), [4]int64{3850, 3366, 46892, 41946}},
		"half of the disk":   {limited(VolumeLimit{Percent: 50}), [4]int64{3850, 3366, 23406, 20809}},
		"all but 20 GiB":     {limited(VolumeLimit{Bytes: 20 * gib, Spare: true}), [4]int64{3850, 3366, 26422, 23523}},
	} {
		c, a := EstimateNodeResources(MachineSize{VCPUs: 2, MemoryMiB: 4096, DiskGiB: 50}, tc.k)
		got := [4]int64{c.MemoryBytes / mib, a.MemoryBytes / mib, c.StorageBytes / mib, a.StorageBytes / mib}
		if got != tc.want || c.MilliCPU != 2000 || a.MilliCPU != 1950 || a.Pods != 110 {
			t.Errorf("%s: %v, want %v; capacity %+v, allocatable %+v", name, got, tc.want, c, a)
		}
	}
}

func TestResourcesFollowTheKubelet(t *testing.T) {
	size := MachineSize{VCPUs: 2, MemoryMiB: 4096, DiskGiB: 50, GPUs: 1, GPUResource: "nvidia.com/gpu"}
	capacity, _ := EstimateNodeResources(size, DefaultKubelet(cluster.RoleWorker))
	for _, tc := range []struct {
		name string
		k    Kubelet
		want cluster.NodeResources // less than capacity
	}{
		{"keeps nothing", Kubelet{MaxPods: 110}, cluster.NodeResources{}},
		{"fewer pods", Kubelet{MaxPods: 30}, cluster.NodeResources{}},
		{"more pods", Kubelet{MaxPods: 250}, cluster.NodeResources{}},
		{"both reservations", Kubelet{
			MaxPods: 110, SystemReserved: ReservedResources{100, 10 * mib, 20 * mib}, KubeReserved: ReservedResources{200, 30 * mib, 40 * mib},
			EvictionMemory: Threshold{Bytes: 5 * mib}, EvictionStorage: Threshold{Bytes: 6 * mib},
		}, cluster.NodeResources{MilliCPU: 300, MemoryBytes: 45 * mib, StorageBytes: 66 * mib}},
		{"shares", Kubelet{MaxPods: 110, EvictionMemory: Threshold{Fraction: 0.25}, EvictionStorage: Threshold{Fraction: 1}}, cluster.NodeResources{
			MemoryBytes: capacity.MemoryBytes/4 + 1, StorageBytes: capacity.StorageBytes,
		}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			_, got := EstimateNodeResources(size, tc.k)
			want := cluster.NodeResources{
				MilliCPU: capacity.MilliCPU - tc.want.MilliCPU, MemoryBytes: capacity.MemoryBytes - tc.want.MemoryBytes,
				StorageBytes: capacity.StorageBytes - tc.want.StorageBytes, Pods: tc.k.MaxPods, GPUs: 1, GPUResource: "nvidia.com/gpu",
			}
			if diff := cmp.Diff(want, got); diff != "" {
				t.Errorf("allocatable (-want +got):\n%s", diff)
			}
		})
	}
}

// amounts are the figures of a resource list that can be compared.
func amounts(r cluster.NodeResources) [5]int64 {
	return [5]int64{r.MilliCPU, r.MemoryBytes, r.StorageBytes, r.Pods, r.GPUs}
}

// TestResourcesNeverPromiseTooMuch: nothing above what the cloud sells, nothing
// allocatable above capacity, nothing negative, and a larger machine has no less.
func TestResourcesNeverPromiseTooMuch(t *testing.T) {
	size := func(t *rapid.T, name string) int64 { return rapid.Int64Range(0, 2<<40).Draw(t, name) }
	threshold := func(t *rapid.T, name string) Threshold {
		return Threshold{Bytes: rapid.Int64Range(-1, 1<<40).Draw(t, name), Fraction: rapid.Float64Range(-1, 2).Draw(t, name+" share")}
	}
	sizes := rapid.Custom(func(t *rapid.T) MachineSize {
		return MachineSize{
			VCPUs: rapid.IntRange(0, 256).Draw(t, "vcpus"), MemoryMiB: rapid.IntRange(0, 4<<20).Draw(t, "memory"),
			DiskGiB: rapid.IntRange(0, 20_000).Draw(t, "disk"), GPUs: rapid.IntRange(0, 16).Draw(t, "gpus"), GPUResource: "nvidia.com/gpu",
		}
	})
	rapid.Check(t, func(t *rapid.T) {
		g := sizes.Draw(t, "size")
		k := Kubelet{
			MaxPods:        rapid.Int64Range(-1, 500).Draw(t, "pods"),
			SystemReserved: ReservedResources{size(t, "cpu"), size(t, "mem"), size(t, "disk")},
			KubeReserved:   ReservedResources{size(t, "cpu"), size(t, "mem"), size(t, "disk")},
			EvictionMemory: threshold(t, "evict mem"), EvictionStorage: threshold(t, "evict disk"),
		}
		capacity, allocatable := EstimateNodeResources(g, k)
		nominal := [5]int64{int64(g.VCPUs) * 1000, int64(g.MemoryMiB) * mib, int64(g.DiskGiB) * gib, max(k.MaxPods, 0), int64(g.GPUs)}
		for i, have := range amounts(capacity) {
			if have > nominal[i] || have < 0 {
				t.Fatalf("capacity %+v, nominal %v", capacity, nominal)
			}
			if got := amounts(allocatable)[i]; got > have || got < 0 {
				t.Fatalf("allocatable %+v, capacity %+v", allocatable, capacity)
			}
		}
		larger := g
		larger.VCPUs, larger.DiskGiB = g.VCPUs+1, g.DiskGiB+1
		more, _ := EstimateNodeResources(larger, k)
		for i, have := range amounts(capacity) {
			if amounts(more)[i] < have {
				t.Fatalf("%+v has %+v, a larger machine %+v", g, capacity, more)
			}
		}
	})
}

func TestSettingsByCores(t *testing.T) {
	k := DefaultKubelet(cluster.RoleWorker)
	k.PodsPerCore, k.ReservedCPUs, k.KubeReserved.MilliCPU = 10, 2, 500
	for cpus, pods := range map[int]int64{4: 40, 16: 110} {
		capacity, allocatable := EstimateNodeResources(MachineSize{VCPUs: cpus}, k)
		if capacity.Pods != pods || allocatable.Pods != pods || allocatable.MilliCPU != capacity.MilliCPU-2000 {
			t.Errorf("%d CPUs: %+v, %+v", cpus, capacity, allocatable)
		}
	}
}
