package machineconfig

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/siderolabs/talos/pkg/machinery/constants"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/secrets"
)

const settingsMiB = 1 << 20

// TestReadNode renders configs of both contracts with patches as users write
// them and reads back what their nodes will report.
func TestReadNode(t *testing.T) {
	type patches struct{ old, multi string } // for v1alpha1, and for documents
	kubelet := func(body string) patches {
		return patches{
			"machine: {kubelet: {extraConfig: {" + body + "}}}",
			"apiVersion: v1alpha1\nkind: KubeletConfig\nconfig: {" + body + "}",
		}
	}
	flag := func(args string) patches {
		return patches{"machine: {kubelet: {extraArgs: {" + args + "}}}", "apiVersion: v1alpha1\nkind: KubeletConfig\nextraArgs: {" + args + "}"}
	}
	ephemeral := func(size string) patches {
		body := "apiVersion: v1alpha1\nkind: VolumeConfig\nname: EPHEMERAL\nprovisioning: {maxSize: " + size + "}"
		return patches{body, body}
	}
	byCores := func(n *plan.NodeSettings) { n.Kubelet.PodsPerCore, n.Kubelet.ReservedCPUs = 10, 3 }
	worker := plan.DefaultKubelet(cluster.RoleWorker)
	for _, tc := range []struct {
		name   string
		patch  patches
		gzip   bool
		change func(*plan.NodeSettings)
	}{
		{name: "as rendered", change: func(*plan.NodeSettings) {}},
		{name: "compressed", gzip: true, change: func(*plan.NodeSettings) {}},
		{name: "fewer pods", patch: kubelet("maxPods: 40"), change: func(n *plan.NodeSettings) { n.Kubelet.MaxPods = 40 }},
		{name: "by cores", patch: kubelet(`podsPerCore: 10, reservedSystemCPUs: "0-1,4"`), change: byCores},
		{name: "by cores and flags", patch: flag(`pods-per-core: "10", reserved-cpus: "0-2"`), change: byCores},
		{name: "pods by flag", patch: flag(`max-pods: "60"`), change: func(n *plan.NodeSettings) { n.Kubelet.MaxPods = 60 }},
		{
			name: "reserves more", patch: kubelet("systemReserved: {memory: 1Gi, cpu: 200m}, kubeReserved: {memory: 512Mi, ephemeral-storage: 1Gi}"),
			change: func(n *plan.NodeSettings) {
				n.Kubelet.SystemReserved = plan.ReservedResources{MilliCPU: 200, MemoryBytes: 1024 * settingsMiB}
				n.Kubelet.KubeReserved = plan.ReservedResources{MemoryBytes: 512 * settingsMiB, StorageBytes: 1024 * settingsMiB}
			},
		},
		{name: "evicts earlier", patch: kubelet(`evictionHard: {memory.available: "5%", nodefs.available: 2Gi}`), change: func(n *plan.NodeSettings) {
			n.Kubelet.EvictionMemory, n.Kubelet.EvictionStorage = plan.Threshold{Fraction: 0.05}, plan.Threshold{Bytes: 2048 * settingsMiB}
		}},
		{name: "evicts by memory only", patch: kubelet(`evictionHard: {memory.available: 200Mi}`), change: func(n *plan.NodeSettings) {
			n.Kubelet.EvictionMemory, n.Kubelet.EvictionStorage = plan.Threshold{Bytes: 200 * settingsMiB}, plan.Threshold{}
		}},
		{
			name: "label and taint by flags", patch: flag(`node-labels: "example.com/a=1,example.com/b=2", system-reserved: "memory=600Mi"`),
			change: func(n *plan.NodeSettings) {
				n.Labels = append([]cluster.Tag{{Key: "example.com/a", Value: "1"}, {Key: "example.com/b", Value: "2"}}, n.Labels...)
				n.Kubelet.SystemReserved = plan.ReservedResources{MemoryBytes: 600 * settingsMiB}
			},
		},
		{name: "huge pages", patch: patches{
			`machine: {sysctls: {vm.nr_hugepages: "1024"}}`,
			"apiVersion: v1alpha1\nkind: SysctlConfig\nparams: {vm.nr_hugepages: \"1024\"}",
		}, change: func(n *plan.NodeSettings) {
			n.Kubelet.ExtraResources = []cluster.Amount{{Name: "hugepages-2Mi", Value: 2048 * settingsMiB}}
		}},
		{name: "huge pages by other names", patch: patches{
			`machine: {sysctls: {vm/nr_hugepages: "8", vm.nr_overcommit_hugepages: "99"}, sysfs: ` + hugeSysfs + `}`,
			"apiVersion: v1alpha1\nkind: SysctlConfig\nparams: {vm/nr_hugepages: \"8\"}\n---\napiVersion: v1alpha1\nkind: SysfsConfig\nparams: " + hugeSysfs,
		}, change: func(n *plan.NodeSettings) {
			n.Kubelet.ExtraResources = []cluster.Amount{
				{Name: "hugepages-2Mi", Value: 16 * settingsMiB},
				{Name: "hugepages-32Mi", Value: 96 * settingsMiB},
				{Name: "hugepages-1Gi", Value: 2048 * settingsMiB},
			}
		}},
		{name: "a smaller volume", patch: ephemeral("20GiB"), change: func(n *plan.NodeSettings) { n.Kubelet.Ephemeral.Bytes = 20 << 30 }},
		{name: "a volume that leaves room", patch: ephemeral("-25%"), change: func(n *plan.NodeSettings) {
			n.Kubelet.Ephemeral = plan.VolumeLimit{Percent: 25, Spare: true}
		}},
		{name: "label by patch", patch: patches{
			"machine: {nodeLabels: {example.com/zone: x}}",
			"apiVersion: v1alpha1\nkind: KubeNodeConfig\nlabels: {example.com/zone: x}",
		}, change: func(n *plan.NodeSettings) {
			n.Labels = append(n.Labels, cluster.Tag{Key: "example.com/zone", Value: "x"})
		}},
	} {
		for _, v := range versions {
			t.Run(tc.name+" "+v.contract, func(t *testing.T) {
				req := testRequest(t, v, cluster.RoleWorker)
				req.Gzip = tc.gzip
				body := tc.patch.old
				if v.contract != "v1.13" {
					body = tc.patch.multi
				}
				if body != "" {
					req.Patches = []cluster.Patch{{Field: "spec.talos.patches[0]", Body: []byte(body)}}
				}
				want := plan.NodeSettings{
					Kubelet: worker, Labels: []cluster.Tag{{Key: "example.com/pool", Value: "workers"}},
					Taints: []cluster.Taint{{Key: "example.com/batch", Value: "yes", Effect: "NoSchedule"}, {Key: "example.com/batch", Effect: "NoExecute"}},
				}
				tc.change(&want)
				got, err := ReadNode(mustRender(t, req).UserData)
				if err != nil {
					t.Fatal(err)
				}
				want.KubeletDigest, want.VolumesDigest = got.KubeletDigest, got.VolumesDigest
				if diff := cmp.Diff(want, got); diff != "" {
					t.Errorf("settings (-want +got):\n%s", diff)
				}
			})
		}
	}
}

func TestReadNodeDigests(t *testing.T) {
	read := func(patch string) plan.NodeSettings {
		req := testRequest(t, versions[0], cluster.RoleWorker)
		req.Patches = []cluster.Patch{{Field: "spec.talos.patches[0]", Body: []byte(patch)}}
		got, err := ReadNode(mustRender(t, req).UserData)
		if err != nil {
			t.Fatal(err)
		}
		return got
	}
	plain := read("machine: {nodeLabels: {example.com/zone: a}}")
	for patch, changes := range map[string]string{
		"machine: {nodeLabels: {example.com/zone: b}, kubelet: {extraArgs: {node-labels: example.com/a=1}}}":                                      "",
		"machine: {kubelet: {extraConfig: {cpuManagerPolicy: static}}}":                                                                           "kubelet",
		"machine: {systemDiskEncryption: {ephemeral: {provider: luks2, keys: [{nodeID: {}, slot: 0}]}}}":                                          "volumes",
		"apiVersion: v1alpha1\nkind: SwapVolumeConfig\nname: a\nprovisioning: {diskSelector: {match: system_disk}, minSize: 1GiB, maxSize: 1GiB}": "volumes",
	} {
		got := read(patch)
		if (got.KubeletDigest != plain.KubeletDigest) != (changes == "kubelet") || (got.VolumesDigest != plain.VolumesDigest) != (changes == "volumes") {
			t.Errorf("%s: %+v, before %+v", patch, got, plain)
		}
	}
}

func TestReadNodeOfAControlPlane(t *testing.T) {
	for _, v := range versions {
		got, err := ReadNode(mustRender(t, testRequest(t, v, cluster.RoleControlPlane)).UserData)
		if err != nil {
			t.Fatal(err)
		}
		if !cmp.Equal(got.Kubelet, plan.DefaultKubelet(cluster.RoleControlPlane)) {
			t.Errorf("%s: %+v", v.contract, got.Kubelet)
		}
	}
}

func TestReadNodeRefusesWhatItCannotRead(t *testing.T) {
	const canary = "c4n4ry"
	for _, setting := range []string{
		"maxPods: " + canary, "systemReserved: {memory: " + canary + "}", `evictionHard: {memory.available: "` + canary + `%"}`,
		"evictionHard: {nodefs.available: " + canary + "}",
	} {
		raw := fmt.Appendf(nil, "version: v1alpha1\nmachine: {type: worker, kubelet: {extraConfig: {%s}}}\ncluster: {}\n", setting)
		_, err := ReadNode(secrets.NewValue(raw))
		if fault.KindOf(err) != fault.Invalid || strings.Contains(err.Error(), canary) {
			t.Errorf("%s: %s: %v", setting, fault.KindOf(err), err)
		}
	}
	for _, raw := range []string{"", "#cloud-config\n", "\x1f\x8bno"} {
		if _, err := ReadNode(secrets.NewValue([]byte(raw))); fault.KindOf(err) != fault.Internal {
			t.Errorf("%q: %v", raw, err)
		}
	}
}

// TestDefaultsAreTalosOwn holds the reservations that plan assumes against those
// that Talos sets.
func TestDefaultsAreTalosOwn(t *testing.T) {
	for role, memory := range map[cluster.Role]string{
		cluster.RoleWorker: constants.KubeletSystemReservedMemoryWorker, cluster.RoleControlPlane: constants.KubeletSystemReservedMemoryControlPlane,
	} {
		want := plan.ReservedResources{}
		if err := reserve("systemReserved", &want, map[string]string{
			"cpu": constants.KubeletSystemReservedCPU, "memory": memory, "ephemeral-storage": constants.KubeletSystemReservedEphemeralStorage,
		}); err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(want, plan.DefaultKubelet(role).SystemReserved); diff != "" {
			t.Errorf("%s (-Talos +plan):\n%s", role, diff)
		}
	}
}

// hugeSysfs reserves pages of one size for the machine, and of another on each of two NUMA nodes.
const hugeSysfs = `{kernel.mm.hugepages.hugepages-1048576kB.nr_hugepages: "2", ` +
	`devices.system.node.node0.hugepages.hugepages-32768kB.nr_hugepages: "1", devices/system/node/node1/hugepages/hugepages-32768kB/nr_hugepages: "2"}`
