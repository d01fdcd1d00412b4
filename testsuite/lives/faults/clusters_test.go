package faults

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// provider has the settings of spec.cloud, and two flavors.
type provider struct {
	name, cloud, cidr string
	flavors           [2]string
}

var (
	cloudscale = provider{"cloudscale", `zone: lpg1, credentials: "env:TOKEN"`, "10.200.0.0/24", [2]string{"flex-4-2", "flex-8-4"}}
	aws        = provider{"aws", `zone: eu-central-1a, credentials: "env:TOKEN"`, "10.200.0.0/16", [2]string{"t3.medium", "t3.large"}}
	openstack  = provider{"openstack", cloudscale.cloud, cloudscale.cidr, cloudscale.flavors}
	pool       = provider{"machines", "", "10.0.0.0/24", [2]string{"small", "large"}}

	clouds = []provider{cloudscale, aws, openstack}
	pools  = []provider{pool}
)

// needs is what a cluster must have for a fault to matter.
type needs struct {
	// datastore is empty for etcd, and gate one of the operations and of the waves.
	datastore, gate string
	// dataDisk gives each machine of a pool a second disk with a volume, and link gives each node secondLink.
	dataDisk, link, addon, private, source bool
	// flags are further ones of the worker.
	flags string
}

const secondLink = "eth1"

// spec is the smallest cluster in which a turn follows that of the victim, and what operations change in it.
type spec struct {
	needs
	on                     provider
	planes, workers, batch int
	// talos and kubernetes are indexes of versions, and the maps have values by group.
	talos, kubernetes int
	flavor            map[string]int
	patch             map[string]string
	updates, pool     string
}

// addBoxes gives the pool machines of the first flavor for all nodes and a spare, and some of the second.
func (s *spec) addBoxes(w *world.World, large int) {
	var entries []string
	for i, b := range lives.Boxes(s.planes + s.workers + s.batch + 1 + large) {
		flavor := s.on.flavors[lives.When(i < large, 1)]
		entries = append(entries, fmt.Sprintf("{name: %s, address: %s, mac: %q, flavor: %s, disk: %q}",
			b.Name, b.Address, b.MAC, flavor, cluster.DiskBySerial+b.Disks[0].Serial))
		if s.dataDisk {
			b.Disks = append(b.Disks, world.Disk{Serial: fmt.Sprintf("DATA-%d-A", i+1)})
		}
		w.AddBox(b)
	}
	s.pool = "pool: {inline: '{apiVersion: ichor.dev/v1alpha1, kind: MachinePool, spec: {machines: [" + strings.Join(entries, ", ") + "]}}'}"
}

// group has the settings of one. Repair is off, so that a fault lasts.
func (s *spec) group(name string) string {
	var patches []string
	if p := s.patch[name]; p != "" {
		patches = append(patches, "{inline: '"+p+"'}")
	}
	if s.dataDisk {
		patches = append(patches, "{inline: '{apiVersion: v1alpha1, kind: UserVolumeConfig, name: data, "+lives.OnDataDisk+"}'}")
	}
	if s.link {
		patches = append(patches, "{inline: 'machine: {network: {interfaces: [{interface: "+secondLink+", dhcp: true}]}}'}")
	}
	return fmt.Sprintf("flavor: %s, repair: never, patches: [%s]", s.on.flavors[s.flavor[name]], strings.Join(patches, ", "))
}

// body is the part of a file that begins with "spec:".
func (s *spec) body() string {
	network, endpoint, more := "cidr: "+s.on.cidr, "loadBalancer: {}", "  cloudControllerManager: none\n"
	switch {
	case s.on == pool:
		endpoint, more = "vip: 10.0.0.200", ""
	case s.private && s.on == aws:
		network, endpoint = "privateNodes: true, existing: {network: vpc, subnet: subnet, cidr: 10.0.0.0/24}", "loadBalancer: {private: true}"
	case s.private:
		network, endpoint = "privateNodes: true, existing: {network: net, subnet: sub, cidr: 10.0.0.0/24}", "loadBalancer: {private: true}"
	}
	text := fmt.Sprintf(`spec:
  cloud: {provider: %s, %s}
  talos: {version: %s, contract: v1.13}
  kubernetes: {version: %s}
  network: {%s, adminCIDRs: [127.0.0.0/8]}
  endpoint: {%s}
  updates: {singleControlPlane: true, drainTimeout: 3m, gates: [%s]%s}
  controlPlane: {replicas: %d, %s}
  nodeGroups:
    - {name: worker, min: 1, max: 3, count: %d, %s}
`, s.on.name, cmp.Or(s.on.cloud, s.pool), lives.TalosVersions[s.talos], lives.KubernetesVersions[s.kubernetes], network, endpoint, s.gate, s.updates,
		s.planes, s.group(lives.Planes), s.workers, s.group(lives.Workers))
	if s.batch > 0 {
		text += fmt.Sprintf("    - {name: batch, min: %d, max: %[1]d, %s}\n", s.batch, s.group(lives.Batch))
	}
	if s.addon {
		more += "  addons: [{name: shop, namespace: shop, chart: {file: " + lives.ChartFile + "}}]\n"
	}
	if s.datastore != "" {
		more += lives.KineLines(s.datastore)
	}
	return text + more
}

func (s *spec) String() string {
	return "apiVersion: ichor.dev/v1alpha1\nkind: Cluster\nmetadata: {name: demo}\n" + s.body()
}

// follower is the cluster in the wave after that of demo.
const follower = "later"

// files are those of a source, whose base has a value in a patch.
func (s *spec) files(value int) map[string]string {
	_, plain, _ := strings.Cut(lives.Member{}.Text(follower), "spec:")
	return map[string]string{
		"demo.yaml":        lives.Member{Env: "test", Own: s.body()}.Text(lives.Demo),
		follower + ".yaml": lives.Member{Env: "prod", Own: "spec:" + strings.Replace(plain, "env:TOKEN", "env:OTHER", 1)}.Text(follower),
		lives.SharedBase:   fmt.Sprintf("%sspec: {talos: {patches: [{inline: 'machine: {sysctls: {vm.swappiness: \"%d\"}}'}]}}\n", lives.BaseHead, value),
		"waves.yaml": fmt.Sprintf("apiVersion: ichor.dev/v1alpha1\nkind: Waves\ngates: [%s]\n"+
			"waves: [{name: test, labels: {env: test}, soak: %s}, {name: prod, soak: 1m}]\n", s.gate, soakTime),
	}
}
