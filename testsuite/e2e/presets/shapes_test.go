//go:build systems

package presets

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	coreconfig "github.com/siderolabs/talos/pkg/machinery/config"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/ichor-project/ichor/internal/clients/chart"
	"github.com/ichor-project/ichor/internal/clients/helm"
	"github.com/ichor-project/ichor/internal/clients/kube"
	"github.com/ichor-project/ichor/internal/clients/talos/machineconfig"
	"github.com/ichor-project/ichor/internal/clients/talos/pki"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/preset"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/internal/specs/specfile"
	"github.com/ichor-project/ichor/testsuite/e2e"
	"github.com/ichor-project/ichor/testsuite/fixture/kubetest"
)

// shape is a cluster that gets all presets of its provider.
type shape struct {
	provider, name string
	// cloud has further fields of spec.cloud.
	cloud, flavor string
	// zones are those of the control planes, one in each. Each also has a node of the group general.
	zones []string
	// noGroups leaves the workloads to the control planes. Otherwise a cluster with three control planes also has a tainted group.
	noGroups bool
	without  string
}

// A cloud's smallest cluster has one worker node beside its control plane. A cluster on cloudscale.ch has one zone.
var shapes = []shape{
	{provider: "aws", name: "one-node", flavor: "m6i.large", zones: []string{"eu-central-1a"}},
	{provider: "aws", name: "three-zones", flavor: "m6i.large", zones: []string{"eu-central-1a", "eu-central-1b", "eu-central-1c"}},
	{provider: "cloudscale", name: "one-node", flavor: "plus-8-2", zones: []string{"rma1"}},
	{provider: "cloudscale", name: "three-nodes", flavor: "plus-8-2", zones: []string{"rma1", "rma1", "rma1"}},
	{provider: "openstack", name: "one-node", cloud: openStack, flavor: "SCS-2V-8", zones: []string{"az1"}},
	{provider: "openstack", name: "three-zones", cloud: openStack, flavor: "SCS-2V-8", zones: []string{"az1", "az2", "az3"}},
	{provider: "machines", name: "one-node", flavor: "small", zones: []string{"rack1"}, noGroups: true},
	{provider: "machines", name: "three-racks", flavor: "small", zones: []string{"rack1", "rack2", "rack3"}},
	{provider: "machines", name: "no-balancer", flavor: "small", zones: []string{"rack1", "rack2", "rack3"}, noGroups: true, without: "metallb"},
}

const openStack = `, region: RegionOne, credentials: "chain:"`

// node is a machine of a shape, with what Ichor renders for it.
type node struct {
	name, group, zone string
	address           netip.Addr
	config            coreconfig.Provider
	labels            map[string]string
	taints            []corev1.Taint
}

func (s shape) nodes() (out []*node) {
	add := func(group string, zones []string) {
		for i, zone := range zones {
			address := netip.AddrFrom4([4]byte{10, 200, 0, byte(11 + len(out))})
			out = append(out, &node{name: fmt.Sprintf("%s-%d", group, i+1), group: group, zone: zone, address: address})
		}
	}
	if add(cluster.ControlPlaneGroup, s.zones); !s.noGroups {
		if add("general", s.zones); len(s.zones) > 1 {
			add("db", s.zones[:1])
		}
	}
	return out
}

// spec is the file that a person would write.
func (s shape) spec(t *testing.T) string {
	cloud, endpoint, zones := s.cloud, "loadBalancer: {}", ""
	if all := slices.Compact(slices.Clone(s.zones)); len(all) > 1 {
		zones = ", zones: [" + strings.Join(all, ", ") + "]"
	}
	if s.provider == "machines" {
		var machines []string
		for i, n := range s.nodes() {
			const machine = "{name: %s, address: %s, mac: '52:54:00:00:00:%02x', flavor: %s, zone: %s}"
			machines = append(machines, fmt.Sprintf(machine, n.name, n.address, i+1, s.flavor, n.zone))
		}
		pool := "{apiVersion: ichor.dev/v1alpha1, kind: MachinePool, spec: {machines: [" + strings.Join(machines, ", ") + "]}}"
		cloud, endpoint = fmt.Sprintf(", pool: {inline: %q}", pool), "vip: 10.200.0.10"
	}
	var groups []string
	if !s.noGroups {
		groups = append(groups, fmt.Sprintf("{name: general, flavor: %s, min: %d, max: %[2]d%s}", s.flavor, len(s.zones), zones))
		if len(s.zones) > 1 {
			const taints = `["example.com/db=true:NoSchedule", "example.com/only:NoExecute"]`
			groups = append(groups, "{name: db, flavor: "+s.flavor+", min: 1, max: 1, taints: "+taints+"}")
		}
	}
	return fmt.Sprintf(`apiVersion: ichor.dev/v1alpha1
kind: Cluster
metadata: {name: shop}
spec:
  cloud: {provider: %s, zone: %s%s}
  talos: {version: %s}
  kubernetes: {version: %s}
  network: {cidr: 10.200.0.0/16, adminCIDRs: [192.0.2.0/24]}
  endpoint: {%s}
  controlPlane: {replicas: %d, flavor: %s%s}
  nodeGroups: [%s]
  addons: [%s]
`, s.provider, s.zones[0], cloud, e2e.NewTalos, e2e.NewKubernetes, endpoint, len(s.zones), s.flavor, zones, strings.Join(groups, ", "), s.addons(t))
}

func (s shape) addons(t *testing.T) string {
	var out []string
	for _, name := range chosen(s.provider) {
		p, fields := preset.All()[name], ""
		if name == s.without {
			continue
		}
		if !preset.IsBuiltIn(p.Addon.Chart) {
			fields = ", chart: {file: " + archiveOf(t, p.Addon.Chart) + "}"
		}
		if p.Objects != "" {
			fields += ", addresses: [10.200.1.0-10.200.1.9]"
		}
		out = append(out, "{preset: "+name+fields+"}")
	}
	return strings.Join(out, ", ")
}

// chosen returns the presets of a provider, or those of them that ICHOR_TEST_PRESETS names, separated by commas.
func chosen(provider string) []string {
	all, only := preset.All(), strings.FieldsFunc(os.Getenv("ICHOR_TEST_PRESETS"), func(r rune) bool { return r == ',' })
	return slices.DeleteFunc(slices.Sorted(maps.Keys(all)), func(name string) bool {
		return len(all[name].Clouds) > 0 && !slices.Contains(all[name].Clouds, provider) || len(only) > 0 && !slices.Contains(only, name)
	})
}

// chartFolder has the archives of the charts, since tests reach no repository.
func chartFolder(t *testing.T) string {
	folder := os.Getenv("ICHOR_TEST_CHARTS")
	if folder == "" {
		t.Fatal("ICHOR_TEST_CHARTS names no folder with the archives of the charts; run: make test-presets CHARTS=folder")
	}
	return folder
}

// archiveOf returns the name of a chart's archive in that folder. Another version stands in for a missing one, and is logged.
func archiveOf(t *testing.T, c cluster.Chart) string {
	found := kubetest.Must(filepath.Glob(filepath.Join(chartFolder(t), c.Name+"-[v0-9]*.tgz")))(t)
	if pinned := c.Name + "-" + c.Version + ".tgz"; slices.Contains(found, filepath.Join(chartFolder(t), pinned)) {
		return pinned
	} else if len(found) != 1 {
		t.Fatalf("the folder of charts lacks %s", pinned)
	}
	t.Logf("%s stands in for version %s", filepath.Base(found[0]), c.Version)
	return filepath.Base(found[0])
}

// rendering is all that Ichor makes of a shape.
type rendering struct {
	spec   cluster.Spec
	bundle secrets.Value
	nodes  []*node
	// security is nil if control planes are for all pods.
	security *cluster.PodSecurity
	// objects are those of all addons, with their namespaces.
	objects []*unstructured.Unstructured
}

func (s shape) render(t *testing.T) *rendering {
	manifests := map[string][]byte{}
	render := func(ctx context.Context, r cluster.Release) (cluster.RenderedChart, error) {
		out, err := helm.Render(ctx, r)
		manifests[r.Name] = out.Manifest
		return out, err
	}
	reader := specfile.Reader{Files: os.DirFS(chartFolder(t)), Charts: specfile.Charts{Fetch: chart.Charts{}.Fetch, Render: render}}
	loaded := kubetest.Must(reader.Read(t.Context(), []byte(s.spec(t))))(t)
	r := &rendering{spec: loaded.Cluster.Normalise().Spec, nodes: s.nodes()}
	r.bundle = kubetest.Must(pki.NewBundle(cluster.MinorOf(e2e.NewTalos), time.Now()))(t)
	for _, a := range r.spec.Addons {
		objects := kubetest.Must(kube.Decode(a.Name, manifests[a.Name]))(t)
		if len(objects) == 0 {
			t.Fatalf("addon %s has no objects; warnings: %v", a.Name, loaded.Warnings)
		}
		for _, obj := range objects {
			if obj.GetNamespace() == "" && !slices.Contains(clusterKinds, obj.GetKind()) {
				obj.SetNamespace(a.Namespace)
			}
		}
		r.objects = append(r.objects, objects...)
	}
	for _, n := range r.nodes {
		r.configure(t, n, loaded.Documents)
	}
	return r
}

// configure gives a node its machine config, and the labels and taints in it.
func (r *rendering) configure(t *testing.T, n *node, documents map[string][]byte) {
	req := machineconfig.RenderRequest{
		Bundle: r.bundle, Cluster: cluster.Ref{Name: "shop"}, Spec: r.spec, Endpoint: "https://endpoint.invalid:6443",
		Pinned: cluster.Pinned{Contract: cluster.MinorOf(e2e.NewTalos)}, Role: cluster.RoleWorker, Group: n.group, NodeName: n.name,
		PodsOnControlPlanes: len(r.spec.NodeGroups) == 0,
	}
	if n.group == cluster.ControlPlaneGroup {
		req.Role = cluster.RoleControlPlane
	}
	for _, p := range r.spec.PatchesOf(req.Role, n.group) {
		body, read := documents[p.Field]
		if !read {
			body = []byte(p.Source.Inline)
		}
		req.Patches = append(req.Patches, cluster.Patch{Field: p.Field, Body: body})
	}
	config := kubetest.Must(machineconfig.Render(req))(t).UserData
	n.config = kubetest.Must(machineconfig.ReadConfig(config.Reveal()))(t)
	settings := kubetest.Must(machineconfig.ReadNode(config))(t)
	n.labels = map[string]string{corev1.LabelHostname: n.name, corev1.LabelOSStable: "linux", corev1.LabelArchStable: "amd64", corev1.LabelTopologyZone: n.zone}
	for _, l := range settings.Labels {
		n.labels[l.Key] = l.Value
	}
	for _, taint := range settings.Taints {
		n.taints = append(n.taints, corev1.Taint{Key: taint.Key, Value: taint.Value, Effect: corev1.TaintEffect(taint.Effect)})
	}
	if req.Role == cluster.RoleControlPlane && !n.runsWorkloads() {
		r.security = &settings.PodSecurity
	}
}

func (r *rendering) has(name string) bool {
	return slices.ContainsFunc(r.spec.Addons, func(a cluster.Addon) bool { return a.Name == name })
}

// runsWorkloads is false for a dedicated control plane.
func (n *node) runsWorkloads() bool {
	return !slices.ContainsFunc(n.taints, func(t corev1.Taint) bool { return t.Key == cluster.ControlPlaneRole })
}
