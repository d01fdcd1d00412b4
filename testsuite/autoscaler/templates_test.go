//go:build systems

package autoscaler

import (
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/preset"
	"github.com/ichor-project/ichor/testsuite/autoscaler/wire"
	"github.com/ichor-project/ichor/testsuite/stack"
)

// TestTemplates compares the templates of the groups of all examples and presets with their nodes. Then the autoscaler, with the
// flags of the example values, decides by templates. It has a make target of its own.
func TestTemplates(t *testing.T) {
	s := startSystem(t, map[string]string{"ICHOR_PROVISION_DEADLINE": "14m", "ICHOR_DRAIN_DEADLINE": "1h"})
	spec, compared := s.smallSpec(), s.exampleGroups()
	cases := templateCases()
	spec.Spec.NodeGroups = slices.Concat(compared, groupsOf(cases))
	s.fault("smaller", "out-of-stock", map[string]any{"count": 1})
	s.provision(spec)
	s.startProvider()
	s.startProxy()
	s.installDrivers()
	stack.Step(t, "a template equals its node", func(t *testing.T) { equalsNodes(s.on(t), compared) })

	s.startAutoscaler(oldWire, append(s.balancingFlags(), "--max-node-provision-time=15m")...)
	run := func(t *testing.T, sc scenario) {
		defer report(s.on(t))
		sc.run(s.on(t))
	}
	for _, sc := range cases {
		if sc.alone { // it applies a spec, or lets loops fail
			t.Run(sc.name, func(t *testing.T) { run(t, sc) })
		}
	}
	t.Run("groups", func(t *testing.T) {
		for _, sc := range cases {
			if !sc.alone {
				t.Run(sc.name, func(t *testing.T) { t.Parallel(); run(t, sc) })
			}
		}
	})
}

// nodePlugins has, for each preset, the image of its driver on nodes. The charts of the others run nothing that labels
// nodes or gives them resources. Tests reach no repository, so the charts themselves are not installed.
var nodePlugins = map[string]string{
	"aws-ebs-csi-driver": "public.ecr.aws/ebs-csi-driver/aws-ebs-csi-driver:v1", "csi-cloudscale": "quay.io/cloudscalech/cloudscale-csi-plugin:v4",
	"csi-cinder": "registry.k8s.io/provider-os/cinder-csi-plugin:v1",
	"argo-cd":    "", "aws-load-balancer-controller": "", "cert-manager": "", "cilium": "", "external-dns": "", "flux": "", "gateway-api": "",
	"kube-prometheus-stack": "", "kubelet-csr-approver": "", "metrics-server": "", "snapshot-controller": "", "traefik": "",
	"gpu-operator": "", "longhorn": "",
}

// cloudPresets are those of the chosen cloud, sorted.
func cloudPresets() []string {
	all := preset.All()
	maps.DeleteFunc(all, func(_ string, p preset.Preset) bool {
		return len(p.Clouds) > 0 && !slices.Contains(p.Clouds, chosen.Name)
	})
	return slices.Sorted(maps.Keys(all))
}

// installDrivers runs the drivers of the cloud's presets on all nodes.
func (s *system) installDrivers() {
	s.t.Helper()
	for _, name := range cloudPresets() {
		image, known := nodePlugins[name]
		if !known {
			s.t.Fatalf("read in the chart of the preset %s whether it changes nodes, and add it to nodePlugins", name)
		}
		if image == "" {
			continue
		}
		labels := map[string]string{"app": name}
		_, err := s.kube.AppsV1().DaemonSets("kube-system").Create(s.ctx(), &appsv1.DaemonSet{
			ObjectMeta: metav1.ObjectMeta{Name: name},
			Spec: appsv1.DaemonSetSpec{Selector: &metav1.LabelSelector{MatchLabels: labels}, Template: corev1.PodTemplateSpec{
				ObjectMeta: metav1.ObjectMeta{Labels: labels},
				Spec: corev1.PodSpec{
					Tolerations: []corev1.Toleration{{Operator: corev1.TolerationOpExists}},
					Containers: []corev1.Container{
						{Name: "plugin", Image: image}, {Name: "registrar", Image: "registry.k8s.io/sig-storage/csi-node-driver-registrar:v2"},
					},
				},
			}},
		}, metav1.CreateOptions{})
		s.must(err)
	}
}

// exampleGroups returns the different groups of the cloud's examples, with the patches of their clusters; one with the
// patches of all presets; and one with what no example has. All are empty.
func (s *system) exampleGroups() []cluster.NodeGroup {
	s.t.Helper()
	var out []cluster.NodeGroup
	seen := map[string]bool{}
	add := func(from string, g cluster.NodeGroup, patches []cluster.Source) {
		g.Name, g.Min, g.Max, g.Count, g.Patches = "", 0, 1, nil, slices.Concat(patches, g.Patches)
		if chosen.Name == "cloudscale" {
			g.Zone, g.Networks = "", nil // those of this cluster
		}
		if key := fmt.Sprintf("%+v", g); !seen[key] {
			seen[key] = true
			g.Name = fmt.Sprintf("e%d", len(out))
			labels := map[string]string{}
			maps.Copy(labels, g.Labels)
			labels[poolLabel], g.Labels = g.Name, labels
			s.t.Logf("%s is of %s", g.Name, from)
			out = append(out, g)
		}
	}
	examples := os.DirFS(filepath.Join(root, "examples"))
	for _, pattern := range []string{"*.yaml", "*/*.yaml"} {
		files, err := fs.Glob(examples, pattern)
		s.must(err)
		for _, file := range files {
			if c, err := stack.Example(root, file, s.name); err == nil && c.Spec.Cloud.Provider == chosen.Name {
				for _, g := range c.Spec.NodeGroups {
					add(file, g, c.Spec.Talos.Patches)
				}
			}
		}
	}
	if len(out) < 4 {
		s.t.Fatalf("the examples have only %d groups", len(out))
	}
	all := s.smallSpec()
	for _, name := range cloudPresets() {
		all.Spec.Addons = append(all.Spec.Addons, cluster.Addon{Preset: name})
	}
	s.must(preset.Expand(&all, preset.Context{Contract: "v1.13"}).Err())
	add("the presets", cluster.NodeGroup{Flavor: flavors().two}, all.Spec.Talos.Patches)
	add("this test", cluster.NodeGroup{Flavor: flavors().four, Zones: chosen.Zones[len(chosen.Zones)-1:]}, []cluster.Source{{
		Inline: `machine: {sysctls: {vm.nr_hugepages: "256"}, sysfs: {kernel.mm.hugepages.hugepages-1048576kB.nr_hugepages: "2"}}`,
	}})
	return out
}

// template is what the provider serves for a group.
func (s *system) template(g string) (node corev1.Node) {
	s.t.Helper()
	c := s.dial()
	s.until("the template of "+g, func() bool {
		if _, err := c.Refresh(s.ctx(), &wire.RefreshRequest{}); err != nil {
			return false
		}
		r, err := c.NodeGroupTemplateNodeInfo(s.ctx(), &wire.NodeGroupTemplateNodeInfoRequest{Id: s.id(g)})
		return err == nil && node.Unmarshal(r.GetNodeBytes()) == nil
	})
	return node
}

// equalsNodes reads all templates before any of the groups has had a node.
func equalsNodes(s *system, groups []cluster.NodeGroup) {
	templates := map[string]corev1.Node{}
	for _, g := range groups {
		templates[g.Name] = s.template(g.Name)
	}
	for _, g := range groups {
		s.ichor("scale", s.id(g.Name), "--to", "1")
	}
	for _, g := range groups {
		node := s.equipped(g.Name)
		if diff := differences(node, templates[g.Name]); diff != "" {
			s.t.Errorf("%s, %s (-node +template):\n%s", g.Name, g.Flavor, diff)
		}
	}
	for _, g := range groups {
		s.ichor("scale", s.id(g.Name), "--to", "0")
	}
	for _, g := range groups {
		s.until(g.Name+" is empty", func() bool { return len(s.servers(g.Name))+len(s.nodes(g.Name)) == 0 })
	}
}

// equipped waits for the one node of a group, until the controllers have removed their taints and the driver has registered.
func (s *system) equipped(g string) (node corev1.Node) {
	s.t.Helper()
	s.until("a node of "+g+" has its driver", func() bool {
		nodes := s.nodes(g)
		if len(nodes) != 1 {
			return false
		}
		node = nodes[0]
		return slices.ContainsFunc(slices.Collect(maps.Keys(node.Labels)), func(key string) bool { return strings.Contains(key, "csi.") }) &&
			!slices.ContainsFunc(node.Spec.Taints, func(t corev1.Taint) bool { return strings.HasPrefix(t.Key, "node.") })
	})
	return node
}

// differences compares all that the scheduler reads. By machine differ only the host name, and memory and storage, of which
// a template promises up to a tenth less. The kernel's release in modules.dep is known only to the machine.
func differences(node, template corev1.Node) string {
	type view struct {
		Labels                map[string]string
		Taints                []corev1.Taint
		Capacity, Allocatable map[corev1.ResourceName]int64
	}
	amounts := func(list, real corev1.ResourceList) map[corev1.ResourceName]int64 {
		out := map[corev1.ResourceName]int64{}
		for name, q := range list {
			has := real[name]
			out[name] = q.MilliValue()
			if (name == corev1.ResourceMemory || name == corev1.ResourceEphemeralStorage) && q.Cmp(has) <= 0 && q.Value() >= has.Value()/10*9 {
				out[name] = has.MilliValue()
			}
		}
		return out
	}
	read := func(n corev1.Node) view {
		labels := maps.Clone(n.Labels)
		delete(labels, corev1.LabelHostname)
		delete(labels, "extensions.talos.dev/modules.dep")
		return view{labels, n.Spec.Taints, amounts(n.Status.Capacity, node.Status.Capacity), amounts(n.Status.Allocatable, node.Status.Allocatable)}
	}
	return cmp.Diff(read(node), read(template), cmpopts.SortSlices(func(a, b corev1.Taint) bool { return a.ToString() < b.ToString() }))
}

// balancingFlags are those of the example values.
func (s *system) balancingFlags() (flags []string) {
	s.t.Helper()
	body, err := os.ReadFile(filepath.Join(root, "examples", "cluster-autoscaler-values.yaml"))
	s.must(err)
	var values struct{ ExtraArgs map[string]any }
	s.must(yaml.Unmarshal(body, &values))
	for _, key := range slices.Sorted(maps.Keys(values.ExtraArgs)) {
		if name, _, _ := strings.Cut(key, "_"); strings.HasPrefix(name, "balanc") {
			flags = append(flags, fmt.Sprintf("--%s=%v", name, values.ExtraArgs[key]))
		}
	}
	return flags
}
