package machineconfig

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	coreconfig "github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/config"
	"github.com/siderolabs/talos/pkg/machinery/config/configloader"
	"github.com/siderolabs/talos/pkg/machinery/config/configpatcher"
	"github.com/siderolabs/talos/pkg/machinery/config/container"
	"github.com/siderolabs/talos/pkg/machinery/config/types/k8s"
	netdoc "github.com/siderolabs/talos/pkg/machinery/config/types/network"
	"github.com/siderolabs/talos/pkg/machinery/constants"
	"go.yaml.in/yaml/v4"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/validate"
)

// addCommonSettings adds to a generated config what all Ichor clusters have in common.
//
// On a cloud all nodes wait for an external cloud controller, because Talos never sets a
// provider ID. Kubelet and etcd use the private network only: with public
// addresses too, Talos might choose one of those.
func addCommonSettings(cfg coreconfig.Provider, contract *coreconfig.VersionContract, net network, role cluster.Role,
	onCloud bool,
) (coreconfig.Provider, error) {
	subnets := []string{net.subnet.String()}
	clusterSection := map[string]any{}
	if onCloud {
		clusterSection["externalCloudProvider"] = map[string]any{"enabled": true}
	}
	if role == cluster.RoleControlPlane {
		clusterSection["etcd"] = map[string]any{"advertisedSubnets": subnets}
	}
	patch := map[string]any{"cluster": clusterSection}
	nodeIP := map[string]any{"validSubnets": subnets}
	if !contract.MultidocKubernetesConfigSupported() {
		patch["machine"] = map[string]any{"kubelet": map[string]any{"nodeIP": nodeIP}}
		return merge(cfg, patch)
	}
	cfg, err := merge(cfg, patch)
	if err != nil {
		return nil, err
	}
	return merge(cfg, map[string]any{"apiVersion": "v1alpha1", "kind": k8s.KubeNodeConfig, "nodeIP": nodeIP})
}

// merge applies one document of our own as a strategic merge patch. Documents
// are written as YAML because the fields of older contracts are deprecated in
// the Go types.
func merge(cfg coreconfig.Provider, doc map[string]any) (coreconfig.Provider, error) {
	body, err := yaml.Marshal(doc)
	if err != nil {
		return nil, err
	}
	patch, err := configloader.NewFromBytes(body, configloader.WithNoValidation())
	if err != nil {
		return nil, err
	}
	return configpatcher.StrategicMerge(cfg, configpatcher.NewStrategicMergePatch(patch))
}

// identity is what makes a config that of one node.
type identity struct {
	name   string
	labels map[string]string
	taints []cluster.Taint
	// field is where labels and taints come from.
	field    string
	contract *coreconfig.VersionContract
	// subnet is the private network, set on control planes: they carry the
	// manifest of Flannel.
	subnet netip.Prefix
	// unchecked is that of the request.
	unchecked bool
	// deniesMetadata keeps pods from the metadata service.
	deniesMetadata bool
	// issuer is the cluster's OIDC issuer, if this is a control plane that accepts it. signs is that of the request.
	issuer string
	signs  bool
	// pool is nil on a cloud, and for an imported node.
	pool *poolNode
	// fixed is nil unless the pool has a network for the machine.
	fixed *fixedAddress
	// plain is set for the plain base. It is zero for a node that the record lacks.
	plain *cluster.NodeRecord
	// ofSpec is withSpecSettings of the request.
	ofSpec func(coreconfig.Provider, *coreconfig.VersionContract) (coreconfig.Provider, error)
}

func (req RenderRequest) identity(contract *coreconfig.VersionContract) (identity, error) {
	const op = "render machine config"
	id := identity{name: req.NodeName, contract: contract, unchecked: req.Unchecked, pool: req.poolNode(contract), ofSpec: req.withSpecSettings}
	id.deniesMetadata = req.Spec.Network.DeniesMetadata()
	if req.Spec.Talos.IsPlain() {
		if id.plain = new(req.Nodes[id.name]); id.plain.IsImported() {
			id.pool = nil
		}
	}
	if !dnsLabel(id.name) {
		return id, fault.New(fault.Invalid, op, "node name %q is not a DNS label: cloud controllers match names without domain", id.name)
	}
	if req.Role == cluster.RoleControlPlane {
		net, err := req.network()
		id.labels, id.field, id.subnet = req.Spec.ControlPlane.Labels, "spec.controlPlane", net.subnet
		if id.signs = req.Signs; req.Signs || req.Spec.IAM.IsSet() {
			id.issuer = catalog.IssuerOf(req.Cluster, req.Spec.Cloud)
		}
		return id, err
	}
	i := slices.IndexFunc(req.Spec.NodeGroups, func(g cluster.NodeGroup) bool { return g.Name == req.Group })
	if i < 0 {
		return id, fault.New(fault.Invalid, op, "the spec has no node group %q", req.Group)
	}
	g := req.Spec.NodeGroups[i]
	id.labels, id.taints, id.field = g.Labels, g.Taints, fmt.Sprintf("spec.nodeGroups[%d]", i)
	for _, key := range slices.Sorted(maps.Keys(id.labels)) {
		if validate.ForbiddenLabel(key) != "" {
			return id, wrongField(op, id.field+".labels", "%q cannot be set by a worker itself: Kubernetes' NodeRestriction refuses it", key)
		}
	}
	return id, nil
}

// apply writes the identity over whatever patches said about host name: the
// cloud controller finds the node by it.
//
// Taints go into the kubelet's registration, not into Talos' node taints:
// Talos applies those with the kubelet's own credentials, and Kubernetes forbids
// a worker to change its taints once it is registered.
func (id identity) apply(cfg coreconfig.Provider) (coreconfig.Provider, error) {
	cfg, err := id.fixed.apply(cfg) // first, so that the virtual IP address finds its link
	if err == nil {
		cfg, err = id.applyFacts(cfg)
	}
	if err == nil {
		cfg, err = id.ofSpec(cfg, id.contract)
	}
	if err != nil {
		return nil, err
	}
	if len(id.labels) > 0 {
		if cfg, err = merge(cfg, labelsPatch(cfg, id.contract, id.labels)); err != nil {
			return nil, err
		}
	}
	if len(id.taints) == 0 {
		return cfg, nil
	}
	registration := map[string]any{"registerWithTaints": registerWith(id.taints)}
	if asDocument(cfg, id.contract, k8s.KubeletConfig) {
		return merge(cfg, map[string]any{"apiVersion": "v1alpha1", "kind": k8s.KubeletConfig, "config": registration})
	}
	return merge(cfg, map[string]any{"machine": map[string]any{"kubelet": map[string]any{"extraConfig": registration}}})
}

// asDocument reports whether a config takes some settings of Kubernetes as a document of a kind, and not as the older fields. Talos
// refuses both at once. The contract decides, unless patches have replaced one form by the other, as in imported configs.
func asDocument(cfg coreconfig.Provider, contract *coreconfig.VersionContract, kind string) bool {
	if has := cfg.Has(kind); has || !contract.MultidocKubernetesConfigSupported() {
		return has
	}
	empty, err := configloader.NewFromBytes([]byte("apiVersion: v1alpha1\nkind: "+kind), configloader.WithNoValidation())
	if err != nil || cfg.RawV1Alpha1() == nil {
		return true
	}
	doc, ok := empty.Documents()[0].(container.V1Alpha1ConflictValidator)
	return !ok || doc.V1Alpha1ConflictValidate(cfg.RawV1Alpha1()) == nil
}

// labelsPatch adds labels to the node of a config.
func labelsPatch(cfg coreconfig.Provider, contract *coreconfig.VersionContract, labels map[string]string) map[string]any {
	if asDocument(cfg, contract, k8s.KubeNodeConfig) {
		return map[string]any{"apiVersion": "v1alpha1", "kind": k8s.KubeNodeConfig, "labels": labels}
	}
	return map[string]any{"machine": map[string]any{"nodeLabels": labels}}
}

// applyFacts writes what follows from the machine and its network.
func (id identity) applyFacts(cfg coreconfig.Provider) (coreconfig.Provider, error) {
	if id.plain != nil {
		return id.applyPlain(cfg)
	}
	cfg, err := withHostname(cfg, id.name)
	if err == nil && id.pool != nil {
		cfg, err = id.pool.apply(cfg)
	}
	if err == nil && id.deniesMetadata {
		cfg, err = withMetadataRules(cfg)
	}
	if err == nil && id.issuer != "" {
		cfg, err = withIssuer(cfg, id.contract, id.issuer, id.signs)
	}
	if err == nil && id.subnet.IsValid() {
		cfg, err = withFlannelInside(cfg, id.contract, id.subnet)
	}
	return cfg, err
}

// withHostname sets a static host name in place of a generated one; a merge
// would leave both and a node refuses that.
func withHostname(cfg coreconfig.Provider, name string) (coreconfig.Provider, error) {
	docs := cfg.Clone().Documents()
	var host *netdoc.HostnameConfigV1Alpha1
	for _, doc := range docs {
		if h, ok := doc.(*netdoc.HostnameConfigV1Alpha1); ok {
			host = h
		}
	}
	if host == nil {
		host = netdoc.NewHostnameConfigV1Alpha1()
		docs = append(docs, host)
	}
	host.ConfigAuto, host.ConfigHostname = nil, name
	return container.New(docs...)
}

// withFlannelInside keeps Flannel's traffic in the private network; by itself it
// takes the interface of the default route, which is the public one, where the
// firewall drops it. Flannel is pointed at the network's own address: that is
// routed through the private interface and belongs to no node. A patch that
// chooses an interface, or another CNI, is left alone.
func withFlannelInside(cfg coreconfig.Provider, contract *coreconfig.VersionContract, subnet netip.Prefix) (coreconfig.Provider, error) {
	flannel := cfg.K8sFlannelCNIConfig()
	if flannel == nil || slices.ContainsFunc(flannel.ExtraArgs(), func(arg string) bool { return strings.HasPrefix(strings.TrimLeft(arg, "-"), "iface") }) {
		return cfg, nil
	}
	args := []string{"--iface-can-reach=" + subnet.Addr().String()}
	if contract.MultidocKubernetesConfigSupported() {
		return merge(cfg, map[string]any{"apiVersion": "v1alpha1", "kind": k8s.KubeFlannelCNIConfig, "extraArgs": args})
	}
	cni := map[string]any{"name": constants.FlannelCNI, "flannel": map[string]any{"extraArgs": args}}
	return merge(cfg, map[string]any{"cluster": map[string]any{"network": map[string]any{"cni": cni}}})
}

// registerWith writes taints in the form of a kubelet configuration
// (KubeletConfiguration v1beta1, registerWithTaints).
func registerWith(taints []cluster.Taint) []any {
	list := make([]any, 0, len(taints))
	for _, t := range taints {
		item := map[string]any{"key": t.Key, "effect": t.Effect}
		if t.Value != "" {
			item["value"] = t.Value
		}
		list = append(list, item)
	}
	return list
}

func dnsLabel(s string) bool {
	if s == "" || len(s) > 63 || s[0] == '-' || s[len(s)-1] == '-' {
		return false
	}
	return !strings.ContainsFunc(s, func(r rune) bool {
		return (r < 'a' || r > 'z') && (r < '0' || r > '9') && r != '-'
	})
}

// privatePath returns entries of /etc/hosts that give the endpoint's name its private addresses. KubePrism resolves the name by that file,
// as do pods in the host's network, so certificates and the endpoint stay the same for nodes and for administrators.
func (req RenderRequest) privatePath() (docs []config.Document) {
	for _, address := range req.EndpointPrivate {
		host := netdoc.NewStaticHostConfigV1Alpha1(address)
		host.Hostnames = req.EndpointHosts
		docs = append(docs, host)
	}
	return docs
}
