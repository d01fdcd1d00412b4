package lives

import (
	"fmt"
	"strings"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

const (
	Planes  = cluster.ControlPlaneGroup
	Workers = "worker"
	Batch   = "batch"
	// jobs is the other name of batch.
	jobs = "jobs"
)

var (
	groups             = []string{Planes, Workers, Batch, jobs}
	TalosVersions      = []string{"v1.13.5", "v1.13.9", "v1.14.1"}
	KubernetesVersions = []string{"v1.35.2", "v1.36.3"}
	Flavors            = []string{"flex-4-2", "flex-8-4"}
)

// Values of file.waits.
const (
	ForApproval = "approve: stage"
	ForWindow   = `windows: [{days: [fri], start: "12:00", length: 2h}]`
	ForEachNode = "approve: node"
	ForSoak     = "canary: true\n    soak: 1h"
)

// File is a spec of the cluster.
type File struct {
	// Indexes of talosVersions, kubernetesVersions, and of flavors for the worker nodes.
	Talos, Kubernetes, Flavor int
	Planes, Max               int
	Batch, renamed            bool
	// Addon is the value of an addon; 0 for none.
	Addon int
	// Values in a patch that takes effect at once, in one for worker nodes that needs a reboot, and in a manifest.
	Sysctl, Env, Manifest int
	// Network is a patch for all nodes.
	Network string
	// Waits is a setting of spec.updates, and limits are those settings by which the invariants judge.
	Waits  string
	Limits limits
	// RepairsPlanes turns the automatic repair of control planes on.
	RepairsPlanes bool
	// OnlyReboots gives the worker nodes repair: reboot.
	OnlyReboots bool
	// Stores is the group whose nodes have the user volume u-store.
	Stores string
	// office counts the changes of the worker's address, which adminCIDRs follow.
	office int
	// Private makes nodes and endpoint private.
	Private bool
	// Translated puts the cluster on a cloud whose machines cannot see their public addresses.
	Translated bool
	// Pool takes the machines from lifePool.
	Pool bool
	// Zones spreads the groups over racksOf on that pool, and otherwise over CloudZones.
	Zones bool
	// volumeKey, unless empty, gives each node an encrypted volume. ephemeral limits EPHEMERAL on control planes and worker nodes, unless 0.
	volumeKey string
	Ephemeral [2]int
	// wave, unless empty, is its label env, and gives it the base of a life with waves. base is a value in that.
	wave string
	base int
	// datastore is empty for etcd.
	datastore string
	// More are further lines of the spec.
	More string
	Flaws
}

// Flaws keep a file from converging.
type Flaws struct {
	// Breaks is the group whose nodes a patch breaks.
	Breaks string
	// typo is invalid, domain is fixed for the life of a cluster, and the cloud has no such flavor.
	typo, Domain, noSuchFlavor bool
	// harms says that the base makes the gate of each cluster fail.
	harms bool
}

// Edit is a change of a file.
type Edit struct {
	Text   string
	weight func(*Life) int
	Change func(*File)
}

var Edits = []Edit{
	{"another sysctl", always(3), func(f *File) { f.Sysctl++ }},
	{"another environment of the worker nodes", func(l *Life) int { return 4 + When(l.faults[world.BudgetBlocks], 20) }, func(f *File) { f.Env++ }},
	{"another manifest", always(1), func(f *File) { f.Manifest++ }},
	{"another flavor", withSpares(2), func(f *File) { f.Flavor = 1 - f.Flavor }},
	{"1 control plane for 3, or 3 for 1", mayAddPlanes, func(f *File) { f.Planes = 4 - f.Planes }},
	{"a node group comes or goes", withSpares(3), func(f *File) { f.Batch = !f.Batch }},
	{"a node group is renamed", func(l *Life) int { return When(l.File.Batch, 4) }, func(f *File) { f.renamed = !f.renamed }},
	{"an addon comes, or gets other values", always(2), func(f *File) { f.Addon++ }},
	{"the addon goes", func(l *Life) int { return When(l.File.Addon > 0, 3) }, func(f *File) { f.Addon = 0 }},
	{"a max of 2 for 3, or 3 for 2", withSpares(1), func(f *File) { f.Max = 5 - f.Max }},
	// Only a healthy cluster gets newer versions.
	{"a newer Talos", func(l *Life) int { return When(!l.Poisoned && l.File.Talos+1 < len(TalosVersions), 2) }, func(f *File) { f.Talos++ }},
	{"a newer Kubernetes", func(l *Life) int { return When(!l.Poisoned && l.File.Kubernetes == 0, 2) }, func(f *File) { f.Kubernetes++ }},
	{"a patch that breaks worker nodes", mayBreak, func(f *File) { f.Breaks = Workers }},
	{"a patch that breaks control planes", mayBreak, func(f *File) { f.Breaks = Planes }},
	{"another DNS domain", always(1), func(f *File) { f.Domain = true }},
}

func mayAddPlanes(l *Life) int { return When(l.File.datastore != cluster.DatastoreSQLite, 2) }

// mayBreak keeps broken patches and dead machines apart, since people would have to choose which to repair first.
func mayBreak(l *Life) int { return When(len(l.Dead) == 0 && !l.Poisoned, 2) }

// most returns how many machines a file allows a group.
func (f File) most(group string) int {
	return map[string]int{Planes: f.Planes, Workers: f.Max, f.batchName(): When(f.Batch, 1)}[group]
}

func (f File) batchName() string {
	if f.renamed {
		return jobs
	}
	return Batch
}

// Settings are texts that the machine configs of a group have.
func (f File) Settings(group string) []string {
	out := []string{fmt.Sprintf(`vm.max_map_count: "%d"`, 262144+f.Sysctl)}
	if group == Workers {
		out = append(out, fmt.Sprintf("EDITION: e%d", f.Env))
	}
	return out
}

// ephemeralOf is the setting that limits EPHEMERAL in a group; empty for none.
func (f File) ephemeralOf(group string) string {
	if n := map[string]int{Planes: f.Ephemeral[0], Workers: f.Ephemeral[1]}[group]; n > 0 {
		return fmt.Sprintf("maxSize: %dGB", 40-n)
	}
	return ""
}

func (f File) patches(group string) string {
	settings := f.Settings(group)
	out := []string{"machine: {sysctls: {" + settings[0] + "}}"}
	if group == Workers {
		out = append(out, "machine: {env: {"+settings[1]+"}}")
	}
	if f.Breaks == group {
		out = append(out, "machine: {kubelet: {extraArgs: {cgroup-root: /"+world.Broken+"}}}")
	}
	if f.Network != "" {
		out = append(out, f.Network)
	}
	if f.volumeKey != "" {
		out = append(out, "{apiVersion: v1alpha1, kind: UserVolumeConfig, name: data, "+strings.Replace(LockedVolume, LockedKey, f.volumeKey, 1)+"}")
	}
	if f.Stores == group {
		out = append(out, "{apiVersion: v1alpha1, kind: UserVolumeConfig, name: store, volumeType: directory}")
	}
	if size := f.ephemeralOf(group); size != "" {
		out = append(out, "{apiVersion: v1alpha1, kind: VolumeConfig, name: EPHEMERAL, provisioning: {"+size+"}}")
	}
	if f.Domain {
		out = append(out, "cluster: {network: {dnsDomain: other.local}}")
	}
	return "[{inline: '" + strings.Join(out, "'}, {inline: '") + "'}]"
}

func (f File) String() string {
	flavor := Flavors[f.Flavor]
	if f.noSuchFlavor {
		flavor = "flex-3-3"
	}
	cp := f.patches(Planes)
	if f.RepairsPlanes {
		cp += ", repair: auto"
	}
	text := fmt.Sprintf(`apiVersion: ichor.dev/v1alpha1
kind: Cluster
metadata: {name: demo}
spec:
  cloud: {provider: cloudscale, zone: lpg1, credentials: "env:TOKEN"}
  talos: {version: %s, contract: v1.13}
  kubernetes: {version: %s}
  network: {cidr: 10.200.0.0/24, adminCIDRs: [127.0.0.0/8]}
  endpoint: {loadBalancer: {}}
  updates:
    singleControlPlane: true
    %s
  cloudControllerManager: none
  manifests:
    - name: settings
      inline: '{apiVersion: v1, kind: ConfigMap, metadata: {name: settings, namespace: default}, data: {edition: e%d}}'
  controlPlane: {replicas: %d, flavor: flex-4-2, patches: %s}
  nodeGroups:
    - {name: worker, flavor: %s, min: 1, max: %d, count: 2, patches: %s}
`, TalosVersions[f.Talos], KubernetesVersions[f.Kubernetes], f.Waits+f.Limits.String(), f.Manifest, f.Planes, cp, flavor, f.Max, f.patches(Workers))
	if f.Batch {
		text += "    - {name: " + f.batchName() + ", flavor: flex-4-2, min: 1, max: 1, patches: " + f.patches(Batch) + "}\n"
	}
	if f.Addon > 0 {
		text += fmt.Sprintf("  addons: [{name: shop, namespace: shop, chart: {file: %s}, values: [{inline: 'edition: e%d'}]}]\n", ChartFile, f.Addon)
	}
	if f.OnlyReboots {
		text = strings.Replace(text, "count: 2,", "count: 2, repair: reboot,", 1)
	}
	if f.Private {
		text = strings.NewReplacer("cidr: 10.200.0.0/24", "privateNodes: true, existing: {network: net, subnet: sub, cidr: 10.0.0.0/24}",
			"loadBalancer: {}", "loadBalancer: {private: true}").Replace(text)
	}
	if f.office > 0 {
		text = strings.Replace(text, "127.0.0.0/8", officeAddress(f.office)+"/32", 1)
	}
	if f.Translated {
		text = strings.Replace(text, "provider: cloudscale", "provider: openstack", 1)
	}
	if f.Zones {
		text = f.inZones(text)
	}
	if f.Pool {
		text = f.onPool(text)
	}
	if f.wave != "" {
		text = strings.NewReplacer("{name: demo}", "{name: demo, labels: {env: "+f.wave+"}}", "v1.13}", "v1.13, "+f.shared().patches()+"}").Replace(text)
	}
	if f.datastore != "" {
		text += KineLines(f.datastore)
	}
	text += f.More
	if f.typo {
		text += "  nodeGruops: []\n"
	}
	return text
}
