package machineconfig

import (
	"slices"

	"github.com/blang/semver/v4"
	coreconfig "github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/constants"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/decode"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/cluster/validate"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/program"
)

// inspectPatches finds what Talos accepts in a config, and what breaks a rule of the spec or fails later on the node. Only
// the result of all patches counts. Each fault is that of the patch after which the config has it for good.
func (req RenderRequest) inspectPatches(base coreconfig.Provider, talos semver.Version) (validate.Review, error) {
	net, err := req.network()
	if err != nil || len(req.Patches) == 0 {
		return validate.Review{}, err
	}
	inspect := func(cfg coreconfig.Provider, field string) validate.Review {
		n := inspection{cfg: cfg, req: req, net: net, talos: talos, field: field}
		n.all()
		return n.found
	}
	cfg, found := base, inspect(base, "")
	meter := new(decode.ExpansionLimiter)
	for _, p := range req.Patches {
		var problem *Problem
		if cfg, problem = applyPatch(cfg, p, talos, meter); problem != nil {
			return validate.Review{}, wrongField("inspect the machine config", problem.Field, "%s", problem.Message)
		}
		now := inspect(cfg, p.Field)
		found = validate.Review{ProblemsIfNew: withFirstFields(now.ProblemsIfNew, found.ProblemsIfNew), Warnings: withFirstFields(now.Warnings, found.Warnings)}
	}
	ofBase := func(p input.Problem) bool { return p.Field == "" }
	return validate.Review{ProblemsIfNew: slices.DeleteFunc(found.ProblemsIfNew, ofBase), Warnings: slices.DeleteFunc(found.Warnings, ofBase)}, nil
}

// withFirstFields gives problems that are not new the fields that they had before.
func withFirstFields(now, before input.Problems) input.Problems {
	for i, p := range now {
		if j := slices.IndexFunc(before, func(b input.Problem) bool { return b.Reason == p.Reason }); j >= 0 {
			now[i] = before[j]
		}
	}
	return now
}

// inspection reads a config that has patches and no identity yet. What it finds names settings, never their values, except
// for paths and address ranges.
type inspection struct {
	cfg   coreconfig.Provider
	req   RenderRequest
	net   network
	talos semver.Version
	field string
	found validate.Review
}

func (n *inspection) problemIfNew(format string, args ...any) {
	n.found.ProblemsIfNew.Add(n.field, format, args...)
}

func (n *inspection) warn(format string, args ...any) { n.found.Warnings.Add(n.field, format, args...) }

func (n *inspection) onControlPlane() bool { return n.req.Role == cluster.RoleControlPlane }

func (n *inspection) provider() catalog.Capabilities { return catalog.Of(n.req.Spec.Cloud) }

func (n *inspection) isPlain() bool { return n.req.Spec.Talos.IsPlain() }

func (n *inspection) all() {
	if n.cfg.Machine() == nil || n.cfg.Machine().Type().IsControlPlane() != n.onControlPlane() {
		n.problemIfNew("changes machine.type, which follows from spec.controlPlane and spec.nodeGroups; remove it")
		return
	}
	n.name()
	n.registration()
	n.labels()
	n.versions()
	switch {
	case n.isPlain(): // imported nodes keep their settings of the installation, and new ones get Ichor's
	case n.provider().Installs:
		n.installation()
	default:
		n.disk()
	}
	n.partitions()
	n.dataDisks()
	n.ranges()
	n.ports()
	n.cloudFirewall()
	n.image()
	n.authentication()
	n.files()
	n.refusals()
	n.datastore()
	n.podSecurity()
}

// refusals finds settings with which etcd or a component of Kubernetes does not work.
func (n *inspection) refusals() {
	cfg := n.cfg
	if whole, err := withAuthentication(cfg, n.req.Spec); err == nil && n.onControlPlane() {
		cfg = whole
	}
	for _, r := range RefusalsOf(cfg, live.RunsWith{Talos: n.talos.String(), Kubernetes: n.req.Spec.Kubernetes.Version}) {
		n.problemIfNew("%s", r)
	}
}

// kubeletSettings returns the kubelet's flags, each with its last value, and its config.
func (n *inspection) kubeletSettings() (flags map[string]string, extra map[string]any) {
	k := n.cfg.K8sKubeletConfig()
	if k == nil {
		return nil, nil
	}
	return lastValues(program.AsRead(k.ExtraArgs())), k.ExtraConfig()
}

// lastValues returns flags with the value that counts.
func lastValues(args map[string][]string) map[string]string {
	flags := map[string]string{}
	for name, values := range args {
		if len(values) > 0 {
			flags[name] = values[len(values)-1]
		}
	}
	return flags
}

// name finds what would give all nodes of a kind one name, address or machine.
func (n *inspection) name() {
	flags, extra := n.kubeletSettings()
	names := validate.OwnNodeNames
	id, address := "the cloud controller manager sets for each node", "each machine gets its address from the cloud; remove it"
	if n.req.Spec.Cloud.HasPool() {
		names = "sets a host name, but a node has the name of its entry in the pool; remove it, and write the name there"
		id, address = "Ichor sets for each node", "the kubelet takes the machine's address in spec.network.cidr; remove it"
	}
	if h := HostnameOf(n.cfg); h != "" && (!n.isPlain() || ShortName(h) != n.req.NodeName) || flags["hostname-override"] != "" {
		n.problemIfNew("%s", names)
	}
	if flags["provider-id"] != "" || extra["providerID"] != nil {
		n.problemIfNew("sets the kubelet's provider ID, which %s; remove it", id)
	}
	if !slices.Contains([]string{"", "0.0.0.0", "::"}, flags["node-ip"]) {
		n.problemIfNew("sets the kubelet's flag node-ip, but %s", address)
	}
}

// registration finds what keeps a node from joining as Ichor expects it.
func (n *inspection) registration() {
	flags, extra := n.kubeletSettings()
	if node := n.cfg.K8sNodeConfig(); node != nil && node.SkipNodeRegistration() || flags["register-node"] == "false" || extra["registerNode"] == false {
		n.problemIfNew("keeps the kubelet from registering its node, for which Ichor waits; remove that setting")
	}
	provider, given := flags["cloud-provider"]
	switch external := provider == "external" || !given && n.cfg.Cluster().ExternalCloudProvider().Enabled(); {
	case n.isPlain():
	case external && n.provider().NoController:
		n.warn("turns the external cloud provider on, so no pod runs on a node until a cloud controller manager of your own has initialised it")
	case !external && !n.provider().NoController:
		n.problemIfNew("turns the external cloud provider off, so nodes would get no provider ID, by which their machines are found; remove that setting")
	}
	i := slices.IndexFunc(n.req.Spec.NodeGroups, func(g cluster.NodeGroup) bool { return g.Name == n.req.Group })
	if _, given := flags["register-with-taints"]; given && i >= 0 && len(n.req.Spec.NodeGroups[i].Taints) > 0 {
		n.problemIfNew("the kubelet's flag register-with-taints replaces the taints of node group %s; write all of them into its field taints", n.req.Group)
	}
}

// labels holds labels and taints against the rules of the spec, and finds amounts that the kubelet cannot read.
func (n *inspection) labels() {
	node, err := nodeSettings(n.cfg)
	if fault.Is(err, fault.Invalid) {
		n.problemIfNew("%s, so the kubelet would not start", fault.MessageOf(err))
	}
	labels := map[string]string{}
	for _, l := range node.Labels {
		labels[l.Key] = l.Value
	}
	if n.isPlain() { // drivers of volumes need them, and Ichor keeps those that a patch has
		delete(labels, "topology.kubernetes.io/region")
		delete(labels, "topology.kubernetes.io/zone")
	}
	for _, p := range validate.Node(labels, node.Taints, n.provider().NoController) {
		n.problemIfNew("%s %s", p.Field, p.Reason)
	}
}

// versions finds images that compete with the versions of the spec.
func (n *inspection) versions() {
	images := ImagesOf(n.cfg)
	for _, part := range components {
		image := part.image(images)
		if image == "" || part.section == "cluster" && !n.onControlPlane() {
			continue
		}
		switch wanted, ok := retag(image, n.req.Spec.Kubernetes.Version); {
		case !ok:
			n.warn("the image of %s hides its version, so Kubernetes cannot be upgraded; give it the tag of spec.kubernetes.version, and no digest", part.name)
		case wanted != image:
			n.warn("the image of %s has another version than spec.kubernetes.version; give it that tag", part.name)
		}
	}
	if install := n.cfg.Machine().Install(); install.Image() != "" || len(install.Extensions()) > 0 {
		n.warn("image and extensions of machine.install have no effect, since machines boot the image of spec.talos; use its version and extensions")
	}
}

// disk finds a system volume that does not fit beside Talos' other partitions. Where the spec does not tell how large those are,
// only the least size is a reason to refuse it.
func (n *inspection) disk() {
	spec := n.req.Spec
	g := cluster.NodeGroup{Name: cluster.ControlPlaneGroup, Flavor: spec.ControlPlane.Flavor, DiskGiB: spec.ControlPlane.DiskGiB}
	if i := slices.IndexFunc(spec.NodeGroups, func(g cluster.NodeGroup) bool { return g.Name == n.req.Group }); i >= 0 {
		g = spec.NodeGroups[i]
	}
	volume, _ := n.cfg.Volumes().ByName(constants.EphemeralPartitionLabel)
	p := volume.Provisioning()
	least, given := p.MinSize().Get()
	if selector, chosen := p.DiskSelector().Get(); !given || g.DiskGiB <= 0 || chosen && selector.String() != "system_disk" {
		return
	}
	disk := uint64(g.DiskGiB) << 30
	fits := func(taken uint64) bool { return disk >= taken && least <= disk-taken }
	known, _ := catalog.Named(spec.Cloud.Provider)
	amd64, taken := known.IsAMD64(g.Flavor), uint64(plan.LeastTalosPartitions)
	if amd64 && g.Image == "" && spec.TalosOf(g.Name).Schematic == "" {
		taken = uint64(plan.TalosPartitions)
	}
	switch {
	case !fits(taken):
		n.problemIfNew("the minSize of volume EPHEMERAL does not fit on the disk of %s, of which Talos' other partitions take %d MiB, "+
			"so new nodes would not boot; lower it, or raise diskGiB", g.Name, taken>>20)
	case amd64 && !fits(uint64(plan.TalosPartitions)):
		n.warn("the minSize of volume EPHEMERAL fits on the disk of %s only if its image has a single boot loader; otherwise Talos' other "+
			"partitions take %d MiB, and new nodes would not boot; lower it, or raise diskGiB", g.Name, plan.TalosPartitions>>20)
	}
}
