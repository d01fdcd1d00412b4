package machineconfig

import (
	"cmp"
	"net/url"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/config/encoder"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/decode"
	"github.com/ichor-project/ichor/internal/secrets"
)

// RequestOf is what a cluster's record says about the configs of a role. Group, name
// and patches of a node are the caller's to add. Error: Internal while the record
// has no endpoint.
func RequestOf(rec cluster.Record, bundle secrets.Value, role cluster.Role) (RenderRequest, error) {
	u, err := url.Parse(rec.Endpoint)
	if err != nil || u.Hostname() == "" {
		return RenderRequest{}, fault.New(fault.Internal, "render machine config", "the record has no endpoint yet")
	}
	hosts := []string{u.Hostname()}
	if vip := rec.Spec.Endpoint.VIP; vip != "" && vip != u.Hostname() {
		hosts = append(hosts, vip)
	}
	return RenderRequest{
		Bundle: bundle, Cluster: rec.Ref, Spec: rec.Spec, Pinned: rec.Pinned, Role: role, Nodes: rec.Nodes, PodsOnControlPlanes: rec.PodsOnControlPlanes,
		Endpoint: rec.Endpoint, EndpointHosts: hosts, EndpointSources: endpointSources(u.Hostname()), EndpointPrivate: rec.EndpointPrivate,
		Signs: rec.Roles.Signs,
	}, nil
}

// endpointSources lets the endpoint itself in: a load balancer's connections may
// come from its own address.
func endpointSources(host string) []string {
	switch {
	case strings.Contains(host, ":"):
		return []string{host + "/128"}
	case strings.Trim(host, "0123456789.") == "":
		return []string{host + "/32"}
	}
	return nil
}

// PatchSets are the kinds of nodes of a spec, the control plane first, with the
// patches of each as far as bodies, by field path, has them. If it has the pool, machines with patches are kinds, too.
func PatchSets(spec cluster.Spec, bodies map[string][]byte) []PatchSet {
	pool, _ := decode.StoredPool(bodies[cluster.PoolField]) // none, or checked elsewhere
	var out []PatchSet
	var machines map[string][]cluster.PoolMachine
	for _, k := range spec.NodeKinds(pool) {
		if k.Machine.Name == "" { // the next group
			machines = spec.MachinesByKind(pool, k.Group)
		}
		set := PatchSet{Role: k.Role, Group: k.Group, Machine: k.Machine.Name, pool: pool, machines: machines[k.Machine.Name]}
		add := func(field string) {
			if body, ok := bodies[field]; ok {
				set.Patches = append(set.Patches, cluster.Patch{Field: field, Body: body})
			} else {
				set.machines = nil
			}
		}
		for _, s := range spec.PatchesOf(k.Role, k.Group) {
			add(s.Field)
		}
		for i := range k.Machine.Patches {
			add(k.Machine.PatchField(i))
		}
		out = append(out, set)
	}
	return out
}

// Sample is the machine config of one node of a kind.
type Sample struct {
	Role  cluster.Role
	Group string
	// Machine is that of its PatchSet.
	Machine string
	// Config is plain, Shown the same without its secrets.
	Config secrets.Value
	Shown  []byte
}

// sampleMachine is the machine id in the name of a sample.
const sampleMachine = "sample"

// Preview renders a config for each kind of node of a record as a worker does for a
// new machine. The record needs what creation freezes, and an endpoint; nothing is
// read from a store. Errors: Invalid naming the field.
func Preview(rec cluster.Record, bundle secrets.Value, sets []PatchSet) ([]Sample, error) {
	bases := map[cluster.Role]secrets.Value{}
	out := make([]Sample, 0, len(sets))
	for _, set := range sets {
		req, err := RequestOf(rec, bundle, set.Role)
		if err != nil {
			return nil, err
		}
		if bases[set.Role].Empty() {
			if bases[set.Role], err = RenderBase(req); err != nil {
				return nil, err
			}
		}
		req.Base, req.Group, req.NodeName = bases[set.Role], set.Group, cmp.Or(set.Machine, cluster.MachineName(rec.Ref.Name, set.Group, sampleMachine))
		if install := rec.Pinned.InstallPatch(set.Group); install != nil {
			req.Patches = append(req.Patches, cluster.Patch{Field: "the image of group " + set.Group, Body: install})
		}
		req.Patches = append(req.Patches, set.Patches...)
		r, err := Render(req)
		if err != nil {
			return nil, err
		}
		_, shown, err := Texts(r.UserData)
		if err != nil {
			return nil, err
		}
		out = append(out, Sample{Role: set.Role, Group: set.Group, Machine: set.Machine, Config: r.UserData, Shown: shown})
	}
	return out, nil
}

// Texts returns a config as this release writes it, whole and without the secrets that Talos knows as such. Error: Internal,
// without content, when it cannot be read.
func Texts(config secrets.Value) (whole secrets.Value, shown []byte, err error) {
	cfg, err := ReadConfig(config.Reveal())
	if err != nil {
		return whole, nil, err
	}
	raw, err := Encode(cfg.Clone()) // a clone does not have the bytes that were read
	if err != nil {
		return whole, nil, err
	}
	if cfg, err = withoutKineKeys(cfg); err == nil {
		shown, err = cfg.RedactSecrets("-").EncodeBytes(encoder.WithComments(encoder.CommentsDisabled))
	}
	if err != nil {
		return whole, nil, fault.New(fault.Internal, "redact machine config", "%s", Explain(err))
	}
	return secrets.NewValue(raw), shown, nil
}
