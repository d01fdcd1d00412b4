package lives

import (
	"fmt"
	"strings"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

const (
	planes  = cluster.ControlPlaneGroup
	workers = "worker"
	batch   = "batch"
	// jobs is the other name of batch.
	jobs = "jobs"
)

var (
	groups             = []string{planes, workers, batch, jobs}
	talosVersions      = []string{"v1.13.5", "v1.13.9", "v1.14.1"}
	kubernetesVersions = []string{"v1.35.2", "v1.36.3"}
	flavors            = []string{"flex-4-2", "flex-8-4"}
)

// Values of file.waits.
const (
	forApproval = "approve: stage"
	forWindow   = `windows: [{days: [fri], start: "12:00", length: 2h}]`
	forEachNode = "approve: node"
	forSoak     = "canary: true\n    soak: 1h"
)

// file is a spec of the cluster.
type file struct {
	// Indexes of talosVersions, kubernetesVersions, and of flavors for the worker nodes.
	talos, kubernetes, flavor int
	planes, max               int
	batch, renamed            bool
	// addon is the value of an addon; 0 for none.
	addon int
	// Values in a patch that takes effect at once, in one for worker nodes that needs a reboot, and in a manifest.
	sysctl, env, manifest int
	// network is a patch for all nodes.
	network string
	// waits is a setting of spec.updates, and limits are those settings by which the invariants judge.
	waits  string
	limits limits
	// repairsPlanes turns the automatic repair of control planes on.
	repairsPlanes bool
	// onlyReboots gives the worker nodes repair: reboot.
	onlyReboots bool
	// stores is the group whose nodes have the user volume u-store.
	stores string
	// office counts the changes of the worker's address, which adminCIDRs follow.
	office int
	// private makes nodes and endpoint private.
	private bool
	// translated puts the cluster on a cloud whose machines cannot see their public addresses.
	translated bool
	// pool takes the machines from lifePool.
	pool bool
	// volumeKey, unless empty, gives each node an encrypted volume. ephemeral limits EPHEMERAL on control planes and worker nodes, unless 0.
	volumeKey string
	ephemeral [2]int
	// wave, unless empty, is its label env, and gives it the base of a life with waves. base is a value in that.
	wave string
	base int
	// datastore is empty for etcd.
	datastore string
	// more are further lines of the spec.
	more string
	flaws
}

// flaws keep a file from converging.
type flaws struct {
	// breaks is the group whose nodes a patch breaks.
	breaks string
	// typo is invalid, domain is fixed for the life of a cluster, and the cloud has no such flavor.
	typo, domain, noSuchFlavor bool
	// harms says that the base makes the gate of each cluster fail.
	harms bool
}

// edit is a change of a file.
type edit struct {
	text   string
	weight func(*life) int
	change func(*file)
}

var edits = []edit{
	{"another sysctl", always(3), func(f *file) { f.sysctl++ }},
	{"another environment of the worker nodes", func(l *life) int { return 4 + when(l.faults[world.BudgetBlocks], 20) }, func(f *file) { f.env++ }},
	{"another manifest", always(1), func(f *file) { f.manifest++ }},
	{"another flavor", withSpares(2), func(f *file) { f.flavor = 1 - f.flavor }},
	{"1 control plane for 3, or 3 for 1", mayAddPlanes, func(f *file) { f.planes = 4 - f.planes }},
	{"a node group comes or goes", withSpares(3), func(f *file) { f.batch = !f.batch }},
	{"a node group is renamed", func(l *life) int { return when(l.file.batch, 4) }, func(f *file) { f.renamed = !f.renamed }},
	{"an addon comes, or gets other values", always(2), func(f *file) { f.addon++ }},
	{"the addon goes", func(l *life) int { return when(l.file.addon > 0, 3) }, func(f *file) { f.addon = 0 }},
	{"a max of 2 for 3, or 3 for 2", withSpares(1), func(f *file) { f.max = 5 - f.max }},
	// Only a healthy cluster gets newer versions.
	{"a newer Talos", func(l *life) int { return when(!l.poisoned && l.file.talos+1 < len(talosVersions), 2) }, func(f *file) { f.talos++ }},
	{"a newer Kubernetes", func(l *life) int { return when(!l.poisoned && l.file.kubernetes == 0, 2) }, func(f *file) { f.kubernetes++ }},
	{"a patch that breaks worker nodes", mayBreak, func(f *file) { f.breaks = workers }},
	{"a patch that breaks control planes", mayBreak, func(f *file) { f.breaks = planes }},
	{"another DNS domain", always(1), func(f *file) { f.domain = true }},
}

func mayAddPlanes(l *life) int { return when(l.file.datastore != cluster.DatastoreSQLite, 2) }

// mayBreak keeps broken patches and dead machines apart, since people would have to choose which to repair first.
func mayBreak(l *life) int { return when(len(l.dead) == 0 && !l.poisoned, 2) }

// most returns how many machines a file allows a group.
func (f file) most(group string) int {
	return map[string]int{planes: f.planes, workers: f.max, f.batchName(): when(f.batch, 1)}[group]
}

func (f file) batchName() string {
	if f.renamed {
		return jobs
	}
	return batch
}

// settings are texts that the machine configs of a group have.
func (f file) settings(group string) []string {
	out := []string{fmt.Sprintf(`vm.max_map_count: "%d"`, 262144+f.sysctl)}
	if group == workers {
		out = append(out, fmt.Sprintf("EDITION: e%d", f.env))
	}
	return out
}

// ephemeralOf is the setting that limits EPHEMERAL in a group; empty for none.
func (f file) ephemeralOf(group string) string {
	if n := map[string]int{planes: f.ephemeral[0], workers: f.ephemeral[1]}[group]; n > 0 {
		return fmt.Sprintf("maxSize: %dGB", 40-n)
	}
	return ""
}

func (f file) patches(group string) string {
	settings := f.settings(group)
	out := []string{"machine: {sysctls: {" + settings[0] + "}}"}
	if group == workers {
		out = append(out, "machine: {env: {"+settings[1]+"}}")
	}
	if f.breaks == group {
		out = append(out, "machine: {kubelet: {extraArgs: {cgroup-root: /"+world.Broken+"}}}")
	}
	if f.network != "" {
		out = append(out, f.network)
	}
	if f.volumeKey != "" {
		out = append(out, "{apiVersion: v1alpha1, kind: UserVolumeConfig, name: data, "+strings.Replace(lockedVolume, lockedKey, f.volumeKey, 1)+"}")
	}
	if f.stores == group {
		out = append(out, "{apiVersion: v1alpha1, kind: UserVolumeConfig, name: store, volumeType: directory}")
	}
	if size := f.ephemeralOf(group); size != "" {
		out = append(out, "{apiVersion: v1alpha1, kind: VolumeConfig, name: EPHEMERAL, provisioning: {"+size+"}}")
	}
	if f.domain {
		out = append(out, "cluster: {network: {dnsDomain: other.local}}")
	}
	return "[{inline: '" + strings.Join(out, "'}, {inline: '") + "'}]"
}

func (f file) String() string {
	flavor := flavors[f.flavor]
	if f.noSuchFlavor {
		flavor = "flex-3-3"
	}
	cp := f.patches(planes)
	if f.repairsPlanes {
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
`, talosVersions[f.talos], kubernetesVersions[f.kubernetes], f.waits+f.limits.String(), f.manifest, f.planes, cp, flavor, f.max, f.patches(workers))
	if f.batch {
		text += "    - {name: " + f.batchName() + ", flavor: flex-4-2, min: 1, max: 1, patches: " + f.patches(batch) + "}\n"
	}
	if f.addon > 0 {
		text += fmt.Sprintf("  addons: [{name: shop, namespace: shop, chart: {file: %s}, values: [{inline: 'edition: e%d'}]}]\n", chartFile, f.addon)
	}
	if f.onlyReboots {
		text = strings.Replace(text, "count: 2,", "count: 2, repair: reboot,", 1)
	}
	if f.private {
		text = strings.NewReplacer("cidr: 10.200.0.0/24", "privateNodes: true, existing: {network: net, subnet: sub, cidr: 10.0.0.0/24}",
			"loadBalancer: {}", "loadBalancer: {private: true}").Replace(text)
	}
	if f.office > 0 {
		text = strings.Replace(text, "127.0.0.0/8", officeAddress(f.office)+"/32", 1)
	}
	if f.translated {
		text = strings.Replace(text, "provider: cloudscale", "provider: openstack", 1)
	}
	if f.pool {
		text = f.onPool(text)
	}
	if f.wave != "" {
		text = strings.NewReplacer("{name: demo}", "{name: demo, labels: {env: "+f.wave+"}}", "v1.13}", "v1.13, "+f.shared().patches()+"}").Replace(text)
	}
	if f.datastore != "" {
		text += kineLines(f.datastore)
	}
	text += f.more
	if f.typo {
		text += "  nodeGruops: []\n"
	}
	return text
}
