package compare

import (
	"reflect"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/talos/imagefactory"
	"github.com/ichor-project/ichor/internal/clients/talos/machineconfig"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
)

// scenario is a spec on a cloud. Its sources hold their documents inline, so that a
// part of a spec that moves takes them along.
type scenario struct {
	name  string
	spec  cluster.Spec
	cloud catalog.Cloud
	// cluster is the name in the file.
	cluster string
}

func scenarioOf(f File) (scenario, error) {
	cloud, ok := catalog.Named(f.Cluster.Spec.Cloud.Provider)
	if !ok {
		return scenario{}, fault.New(fault.Invalid, "compare clusters", "%s: spec.cloud.provider: %s", f.Name, catalog.Unknown(catalog.Clouds()))
	}
	c := f.Cluster.Normalise()
	for _, s := range c.Sources() {
		if body, ok := f.Bodies[s.Field]; ok {
			*s.Source = cluster.Source{File: s.Source.File, Inline: string(body), SHA256: cluster.Digest(body)}
		}
	}
	return scenario{name: f.Name, spec: c.Spec, cloud: cloud, cluster: c.Metadata.Name}, nil
}

func (w scenario) side() Side {
	return Side{
		File: w.name, Cluster: w.cluster, Provider: w.cloud.Name, Zone: w.spec.Cloud.Zone,
		Talos: w.spec.Talos.Version, Contract: w.spec.Talos.Contract, Kubernetes: w.spec.Kubernetes.Version,
	}
}

// Placeholders for values that only exist once a cluster does. The address is in a range for documentation (RFC
// 5737), the name in a domain that never exists (RFC 2606).
const (
	clusterName     = "cluster"
	endpointAddress = "203.0.113.253"
	endpointName    = "load-balancer.invalid"
)

// endpoint is the host of the Kubernetes API.
func (w scenario) endpoint() string {
	switch {
	case w.spec.Endpoint.Address != "":
		return w.spec.Endpoint.Address
	case w.cloud.Specifics.NamedEndpoint:
		return endpointName
	}
	return endpointAddress
}

// namesAddresses reports whether the config of each node has its public address.
func (w scenario) namesAddresses() bool {
	return w.cloud.Translates && !w.spec.Network.PrivateNodes && w.spec.Network.PublicAddresses != cluster.PublicAddressesDirect
}

// namePlaceholders replaces the placeholder of the endpoint in a text by a name that says what it is.
func (w scenario) namePlaceholders(text *string) *string {
	if text == nil || w.spec.Endpoint.Address != "" {
		return text
	}
	name := "LOAD-BALANCER-ADDRESS"
	if w.cloud.Specifics.NamedEndpoint {
		name = "LOAD-BALANCER-NAME"
	}
	out := strings.ReplaceAll(*text, w.endpoint(), name)
	return &out
}

// pin is what creation would resolve, but for what a factory or a cloud knows:
// architectures, and whether extensions exist.
func (w scenario) pin() (cluster.Pinned, error) {
	target := imagefactory.Target{Platform: w.cloud.Specifics.Platform, Arch: cluster.DefaultArch}
	out, err := imagefactory.Factory{}.PinOffline(w.spec.Talos, w.spec.Kubernetes.Version, target)
	if err != nil {
		return out, err
	}
	for _, g := range w.spec.NodeGroups {
		if g.Image != "" {
			continue
		}
		runs, err := imagefactory.Factory{}.PinOffline(w.spec.TalosOf(g.Name), w.spec.Kubernetes.Version, target)
		if err != nil {
			return out, err
		}
		out = out.WithVariant(g.Name, runs)
	}
	return out, nil
}

// record is what creation would record, and the patches of each kind of node.
func (w scenario) record() (cluster.Record, []machineconfig.PatchSet, error) {
	frozen, err := w.pin()
	if err != nil {
		return cluster.Record{}, nil, err
	}
	host := w.endpoint()
	if strings.Contains(host, ":") {
		host = "[" + host + "]"
	}
	rec := cluster.Record{
		Ref: cluster.Ref{Name: clusterName}, Spec: w.spec, Pinned: frozen, Endpoint: "https://" + host + ":6443",
		PodsOnControlPlanes: w.spec.Cloud.HasPool() && len(w.spec.NodeGroups) == 0,
	}
	bodies := map[string][]byte{}
	c := cluster.Cluster{Spec: w.spec}
	for _, s := range c.Sources() {
		if s.Source.Inline != "" && !s.Pool { // single machines have no counterpart
			bodies[s.Field] = []byte(s.Source.Inline)
		}
	}
	return rec, machineconfig.PatchSets(w.spec, bodies), nil
}

// Render returns the record that the creation of a cluster would leave, under the
// stood-in name and endpoint, and the machine config of each kind of node.
func Render(f File, bundle secrets.Value) (cluster.Record, []machineconfig.Sample, error) {
	w, err := scenarioOf(f)
	if err != nil {
		return cluster.Record{}, nil, err
	}
	return w.samples(bundle)
}

func (w scenario) samples(bundle secrets.Value) (cluster.Record, []machineconfig.Sample, error) {
	rec, sets, err := w.record()
	if err != nil {
		return rec, nil, err
	}
	samples, err := machineconfig.Preview(rec, bundle, sets)
	return rec, samples, err
}

// render returns the fields of the nodes of each group.
func (w scenario) render(bundle secrets.Value) (map[string]fields, error) {
	rec, samples, err := w.samples(bundle)
	if err != nil {
		return nil, err
	}
	out := map[string]fields{}
	for _, s := range samples {
		f, err := readConfig(s.Config.Reveal(), s.Shown)
		if err != nil {
			return nil, fault.Wrap(fault.Internal, "compare clusters", err)
		}
		runs := rec.Pinned.ForGroup(s.Group)
		f["installer"], f["schematic"] = value{text: runs.InstallerImage}, value{text: runs.Schematic}
		out[s.Group] = f
	}
	return out, nil
}

// step is a part of the spec that moves from the right world into the left one.
type step struct {
	field string // empty for the cloud
	move  func(to *cluster.Spec, from cluster.Spec)
}

// apply is w after a step.
func (w scenario) apply(s step, from scenario) scenario {
	w.spec.NodeGroups = slices.Clone(w.spec.NodeGroups)
	s.move(&w.spec, from.spec)
	if s.field == "" {
		w.cloud = from.cloud
	}
	return w
}

// rest is the last step.
const rest = "the rest of the spec"

// steps lead from a to b: first the cloud, last all that no step before has moved.
func steps(a, b cluster.Spec, kinds []string) []step {
	out := []step{{"", func(to *cluster.Spec, from cluster.Spec) {
		if endpointsFollowClouds(a, b) {
			to.Endpoint = from.Endpoint
		}
		if to.Cloud.HasPool() != from.Cloud.HasPool() {
			to.Network.PodMetadata = from.Network.PodMetadata
		}
		if to.Cloud.Provider != from.Cloud.Provider {
			to.IAM = from.IAM
		}
		to.Cloud = from.Cloud
	}}}
	add := func(field string, part func(*cluster.Spec) any, move func(to *cluster.Spec, from cluster.Spec)) {
		if !reflect.DeepEqual(part(&a), part(&b)) {
			out = append(out, step{field, move})
		}
	}
	add("spec.talos.version", func(s *cluster.Spec) any { return []string{s.Talos.Version, s.Talos.Contract} },
		func(to *cluster.Spec, from cluster.Spec) {
			to.Talos.Version, to.Talos.Contract = from.Talos.Version, from.Talos.Contract
		})
	add("spec.kubernetes", func(s *cluster.Spec) any { return s.Kubernetes },
		func(to *cluster.Spec, from cluster.Spec) { to.Kubernetes = from.Kubernetes })
	add("spec.talos.extensions", func(s *cluster.Spec) any { return s.Talos.Contents() },
		func(to *cluster.Spec, from cluster.Spec) { to.Talos = to.Talos.WithImageOf(from.Talos) })
	add("spec.talos.patches", func(s *cluster.Spec) any { return s.Talos.Patches },
		func(to *cluster.Spec, from cluster.Spec) { to.Talos.Patches = from.Talos.Patches })
	add("spec.network.cidr", func(s *cluster.Spec) any { return s.Network.PrivateCIDR() },
		func(to *cluster.Spec, from cluster.Spec) {
			to.Network.CIDR, to.Network.Existing = from.Network.CIDR, from.Network.Existing
		})
	add("spec.network.podCIDR", func(s *cluster.Spec) any { return s.Network.PodCIDR },
		func(to *cluster.Spec, from cluster.Spec) { to.Network.PodCIDR = from.Network.PodCIDR })
	add("spec.network.serviceCIDR", func(s *cluster.Spec) any { return s.Network.ServiceCIDR },
		func(to *cluster.Spec, from cluster.Spec) { to.Network.ServiceCIDR = from.Network.ServiceCIDR })
	add("spec.network.adminCIDRs", func(s *cluster.Spec) any { return s.Network.AdminCIDRs },
		func(to *cluster.Spec, from cluster.Spec) { to.Network.AdminCIDRs = from.Network.AdminCIDRs })
	add("spec.network.ports", func(s *cluster.Spec) any { return s.Network.Ports },
		func(to *cluster.Spec, from cluster.Spec) { to.Network.Ports = from.Network.Ports })
	add("spec.endpoint", func(s *cluster.Spec) any { return s.Endpoint },
		func(to *cluster.Spec, from cluster.Spec) { to.Endpoint = from.Endpoint })
	add("spec.datastore", func(s *cluster.Spec) any { return s.Datastore },
		func(to *cluster.Spec, from cluster.Spec) { to.Datastore, to.Kine = from.Datastore, from.Kine })
	add("spec.kine.image", func(s *cluster.Spec) any { return s.Kine.Image },
		func(to *cluster.Spec, from cluster.Spec) { to.Kine.Image = from.Kine.Image })
	add("spec.controlPlane.labels", func(s *cluster.Spec) any { return s.ControlPlane.Labels },
		func(to *cluster.Spec, from cluster.Spec) { to.ControlPlane.Labels = from.ControlPlane.Labels })
	add("spec.controlPlane.patches", func(s *cluster.Spec) any { return s.ControlPlane.Patches },
		func(to *cluster.Spec, from cluster.Spec) { to.ControlPlane.Patches = from.ControlPlane.Patches })
	for _, name := range kinds[1:] {
		out = append(out, groupSteps(a, b, name)...)
	}
	return append(out, step{rest, func(to *cluster.Spec, from cluster.Spec) { *to = from }})
}

// endpointsFollowClouds reports whether one spec has the virtual IP address of a pool in place of the other's load balancer.
func endpointsFollowClouds(a, b cluster.Spec) bool {
	shared := func(e cluster.Endpoint) bool { return e.VIP != "" && e.Address == e.VIP }
	return shared(a.Endpoint) && b.Endpoint.LoadBalancer != nil || shared(b.Endpoint) && a.Endpoint.LoadBalancer != nil
}

// groupSteps are those of a group that both have.
func groupSteps(a, b cluster.Spec, name string) []step {
	group := func(s *cluster.Spec) *cluster.NodeGroup {
		return &s.NodeGroups[slices.IndexFunc(s.NodeGroups, func(g cluster.NodeGroup) bool { return g.Name == name })]
	}
	var out []step
	add := func(field string, part func(*cluster.NodeGroup) any, move func(to, from *cluster.NodeGroup)) {
		if !reflect.DeepEqual(part(group(&a)), part(group(&b))) {
			out = append(out, step{element("spec.nodeGroups", name) + "." + field, func(to *cluster.Spec, from cluster.Spec) { move(group(to), group(&from)) }})
		}
	}
	add("extensions", func(g *cluster.NodeGroup) any { return append(g.Talos().Contents(), g.Image) },
		func(to, from *cluster.NodeGroup) {
			*to = to.WithTalos(from.Talos())
			to.Image = from.Image
		})
	add("ports", func(g *cluster.NodeGroup) any { return g.Ports }, func(to, from *cluster.NodeGroup) { to.Ports = from.Ports })
	add("labels", func(g *cluster.NodeGroup) any { return g.Labels }, func(to, from *cluster.NodeGroup) { to.Labels = from.Labels })
	add("taints", func(g *cluster.NodeGroup) any { return g.Taints }, func(to, from *cluster.NodeGroup) { to.Taints = from.Taints })
	add("patches", func(g *cluster.NodeGroup) any { return g.Patches }, func(to, from *cluster.NodeGroup) { to.Patches = from.Patches })
	return out
}
