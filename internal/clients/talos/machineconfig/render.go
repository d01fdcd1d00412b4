// Package machineconfig renders, patches and reads machine configs. It contacts no node.
//
// Rendering is pure: the same request gives the same bytes, and nothing but the PKI bundle and the patches of the request goes into a config.
package machineconfig

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/blang/semver/v4"
	"github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/configloader"
	"github.com/siderolabs/talos/pkg/machinery/config/container"
	"github.com/siderolabs/talos/pkg/machinery/config/encoder"
	"github.com/siderolabs/talos/pkg/machinery/config/generate"
	"github.com/siderolabs/talos/pkg/machinery/config/machine"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/clients/talos/pki"
	"github.com/ichor-project/ichor/internal/clients/talos/talosversion"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
)

// RenderRequest is everything that goes into the machine config of one node.
type RenderRequest struct {
	Bundle  secrets.Value
	Cluster cluster.Ref
	// Spec is normalised; bodies of its patches come in Patches.
	Spec   cluster.Spec
	Pinned cluster.Pinned
	// Endpoint is the URL of the Kubernetes API, https://host:6443.
	Endpoint string
	// EndpointHosts are further names and addresses of the endpoint, for the
	// certificates of kube-apiserver and of the machine API.
	EndpointHosts []string
	// EndpointSources are prefixes from which a load balancer reaches port 6443
	// of the nodes, if it does so from outside the private network.
	EndpointSources []string
	// EndpointPrivate is that of the record.
	EndpointPrivate []string
	Role            cluster.Role
	// Group and NodeName are used by Render only.
	Group    string
	NodeName string
	// Nodes and PodsOnControlPlanes are those of the record. On a pool, a node that Nodes lacks gets a config that installs nothing.
	Nodes               map[string]cluster.NodeRecord
	PodsOnControlPlanes bool
	// Signs is that of the record's roles.
	Signs bool
	// Held keeps the node out of Kubernetes and etcd, while it serves the machine API and can be upgraded.
	Held bool
	// Patches in order: all nodes, role, group, machine.
	Patches []cluster.Patch
	// Secrets has the values of the references in Patches. With nil, the config has placeholders, and is not for a node.
	Secrets map[string]secrets.Value
	// Base is what RenderBase returned when the cluster was created; Render
	// generates one when it is empty.
	Base secrets.Value
	// Components are versions that differ from the base's while an upgrade is
	// half-way. They win over patches, which keep repository and variant. Used by
	// Render only; without any, images are as base and patches have them.
	Components cluster.Components
	// Unchecked leaves out the validation, for a config that is only compared.
	Unchecked bool
	// First leaves the first document only, see Node.Complete.
	First bool
	// Gzip compresses the result; every Talos platform detects it.
	Gzip bool
}

// Rendered is a complete machine config, ready to be sent.
type Rendered struct {
	UserData secrets.Value
	// SHA256 is the hex digest of UserData.
	SHA256 string
	// Size is the length of UserData in bytes, RawSize that of the plain config.
	Size, RawSize int
}

// RenderBase renders the config of a role without what differs between nodes
// and without patches. It is generated once, when the cluster is created, and
// kept: a later generator may write other documents for the same contract.
// Errors: Invalid when spec and versions do not fit together.
func RenderBase(req RenderRequest) (secrets.Value, error) {
	cfg, err := req.base()
	if err != nil {
		return secrets.Value{}, err
	}
	raw, err := Encode(cfg)
	if err != nil {
		return secrets.Value{}, err
	}
	return secrets.NewValue(raw), nil
}

// Render applies patches and the identity of a node to the base config and
// validates the result as a node would. The same request gives the
// same bytes if it has a Base or, without one, the same bundle. Errors: Invalid
// naming the field of the patch that is wrong, never repeating its text.
func Render(req RenderRequest) (Rendered, error) {
	const op = "render machine config"
	var out Rendered
	talos, err := req.talosVersion()
	if err != nil {
		return out, err
	}
	var base config.Provider
	if req.Base.Empty() {
		base, err = req.base()
	} else if base, err = configloader.NewFromBytes(req.Base.Reveal()); err != nil {
		err = fault.New(fault.Internal, op, "the stored base config of role %s cannot be read", req.Role)
	}
	if err != nil {
		return out, err
	}
	contract, err := req.contract(talos)
	if err != nil {
		return out, err
	}
	id, err := req.identity(contract)
	if err != nil {
		return out, err
	}
	if req.Patches, err = req.patchesWithValues(); err != nil {
		return out, err
	}
	if id.fixed, err = req.cutFixedAddress(); err != nil {
		return out, err
	}
	cfg, problem := assemble(base, req.Patches, id, talos)
	if problem != nil {
		return out, fault.New(fault.Invalid, op, "%s: %s", problem.Field, req.withoutSecrets(problem.Message))
	}
	cfg, moved, err := applyVersions(req.Components, cfg, contract, req.Role, req.Patches)
	if err != nil {
		return out, err
	}
	if moved {
		if message := Validate(cfg); message != "" {
			return out, fault.New(fault.Invalid, op, "%s", message)
		}
	}
	return req.finish(cfg, contract)
}

// finish gives a complete config the form in which it is sent.
func (req RenderRequest) finish(cfg config.Provider, contract *config.VersionContract) (out Rendered, err error) {
	if req.Held {
		if cfg, err = withoutJoining(cfg, contract); err != nil {
			return out, fault.New(fault.Internal, "render machine config", "%s", Explain(err))
		}
	}
	if req.First {
		if cfg, err = firstDocument(cfg, req.Spec.Cloud); err != nil {
			return out, err
		}
	}
	raw, err := Encode(cfg)
	if err != nil {
		return out, err
	}
	data := raw
	if req.Gzip {
		if data, err = compress(raw); err != nil {
			return out, err
		}
	}
	return Rendered{UserData: secrets.NewValue(data), SHA256: cluster.Digest(data), Size: len(data), RawSize: len(raw)}, nil
}

// base generates the config of a role and adds the documents that every Ichor
// cluster has.
func (req RenderRequest) base() (config.Provider, error) {
	const op = "render base config"
	talos, err := req.talosVersion()
	if err != nil {
		return nil, err
	}
	contract, err := req.contract(talos)
	if err != nil {
		return nil, err
	}
	net, err := req.network()
	if err != nil {
		return nil, err
	}
	if _, err := pki.ParseEndpoint(req.Endpoint); err != nil {
		return nil, err
	}
	// Only certificates that a client presents have a lifetime here, and the
	// base holds none: the time does not reach the result.
	bundle, err := pki.LoadBundle(req.Bundle, time.Time{})
	if err != nil {
		return nil, err
	}
	kubernetes, ok := strings.CutPrefix(cmp.Or(req.Pinned.KubernetesVersion, req.Spec.Kubernetes.Version), "v")
	if !ok {
		return nil, wrongField(op, "spec.kubernetes.version", "must be a version like v1.36.3")
	}
	if req.Spec.Talos.IsPlain() {
		return req.plainBase(contract, net, bundle, kubernetes)
	}
	cfg, err := req.generate(net, kubernetes,
		generate.WithVersionContract(contract),
		generate.WithSecretsBundle(bundle),
		generate.WithAdditionalSubjectAltNames(req.EndpointHosts),
		// Cloud images are installed already: an install section with a disk
		// would partition one. Each machine of a pool gets its own.
		generate.WithInstallDisk(""),
		generate.WithInstallImage(req.Pinned.InstallerImage))
	if err != nil {
		return nil, err
	}
	if cfg, err = addCommonSettings(cfg, contract, net, req.Role, !catalog.Of(req.Spec.Cloud).NoController); err == nil {
		cfg, err = req.addKine(cfg, contract)
	}
	if err != nil {
		return nil, fault.New(fault.Internal, op, "%s", Explain(err))
	}
	docs := append(cfg.Documents(), timeSync(talos))
	docs = slices.Concat(docs, net.firewall(req.Role), req.privatePath())
	out, err := container.New(docs...)
	if err != nil {
		return nil, fault.New(fault.Internal, op, "%s", Explain(err))
	}
	if message := Validate(out); message != "" {
		return nil, fault.New(fault.Invalid, op, "%s", message)
	}
	return out, nil
}

// talosVersion is the version that the nodes boot.
func (req RenderRequest) talosVersion() (semver.Version, error) {
	v, ok := cluster.ParseRelease(cmp.Or(req.Pinned.TalosVersion, req.Spec.Talos.Version))
	if !ok {
		return v, wrongField("read the Talos version", "spec.talos.version", "must be a version like v1.13.5")
	}
	return v, nil
}

func (req RenderRequest) contract(talos semver.Version) (*config.VersionContract, error) {
	name := cmp.Or(req.Pinned.Contract, req.Spec.Talos.Contract, talosversion.Minor(talos))
	c, err := talosversion.ParseContract(name)
	if err != nil {
		return nil, err
	}
	if cv, ok := cluster.ParseVersion(name); !ok || cv.Minor > talos.Minor {
		return nil, wrongField("choose the config contract", "spec.talos.contract", "%s is newer than Talos v%s, which cannot read it", name, talos)
	}
	return c, nil
}

// network gathers the prefixes of the cluster.
func (req RenderRequest) network() (network, error) {
	const op = "read the network of the spec"
	n := req.Spec.Network
	subnet, field := n.CIDR, "spec.network.cidr"
	if n.Existing != nil {
		subnet, field = n.Existing.CIDR, "spec.network.existing.cidr"
	}
	var out network
	for _, p := range []struct {
		field, text string
		into        *netip.Prefix
	}{
		{field, subnet, &out.subnet},
		{"spec.network.podCIDR", cmp.Or(n.PodCIDR, cluster.DefaultPodCIDR), &out.pods},
		{"spec.network.serviceCIDR", cmp.Or(n.ServiceCIDR, cluster.DefaultServiceCIDR), &out.services},
	} {
		prefix, err := netip.ParsePrefix(p.text)
		if err != nil {
			return out, wrongField(op, p.field, "%q is not a prefix like 10.100.0.0/24", p.text)
		}
		*p.into = prefix.Masked()
	}
	for _, list := range []struct {
		field string
		texts []string
		into  *[]netip.Prefix
	}{
		{"spec.network.adminCIDRs", n.AdminCIDRs, &out.admins},
		{"the load balancer's sources", slices.Concat(req.EndpointSources, req.Spec.Endpoint.LoadBalancer.Ranges()), &out.balancers},
	} {
		for i, text := range list.texts {
			prefix, err := netip.ParsePrefix(text)
			if err != nil {
				return out, wrongField(op, fmt.Sprintf("%s[%d]", list.field, i), "%q is not a prefix like 203.0.113.0/24", text)
			}
			*list.into = append(*list.into, prefix.Masked())
		}
	}
	if k, _ := catalog.Named(req.Spec.Cloud.Provider); k.OpensNodes(req.Spec.Endpoint.LoadBalancer) {
		out.balancers = append(out.balancers, netip.PrefixFrom(netip.IPv4Unspecified(), 0))
	}
	return out, nil
}

// Encode writes a config without comments and examples: they double the size of
// user data, for which clouds have limits.
func Encode(cfg config.Provider) ([]byte, error) {
	raw, err := cfg.EncodeBytes(encoder.WithComments(encoder.CommentsDisabled))
	if err != nil {
		return nil, fault.New(fault.Internal, "encode machine config", "%s", Explain(err))
	}
	// The encoder of a config read from bytes may hand out those bytes.
	return slices.Clone(raw), nil
}

func compress(raw []byte) ([]byte, error) {
	var buf bytes.Buffer
	w, err := gzip.NewWriterLevel(&buf, gzip.BestCompression)
	if err == nil {
		if _, err = w.Write(raw); err == nil {
			err = w.Close()
		}
	}
	if err != nil {
		return nil, fault.Wrap(fault.Internal, "compress machine config", fmt.Errorf("gzip: %w", err))
	}
	return buf.Bytes(), nil
}

// generate runs the generator of Talos for the role of a request.
func (req RenderRequest) generate(net network, kubernetes string, opts ...generate.Option) (cfg config.Provider, _ error) {
	kind := machine.TypeWorker
	if req.Role == cluster.RoleControlPlane {
		kind = machine.TypeControlPlane
	}
	in, err := generate.NewInput(req.Cluster.Name, req.Endpoint, kubernetes, opts...)
	if err == nil {
		in.PodNet, in.ServiceNet = []string{net.pods.String()}, []string{net.services.String()}
		cfg, err = in.Config(kind)
	}
	if err != nil {
		return nil, fault.New(fault.Invalid, "render base config", "%s", Explain(err))
	}
	return cfg, nil
}
