package machineconfig

import (
	"net/netip"
	"slices"

	"github.com/siderolabs/talos/pkg/machinery/config/configloader"
	"github.com/siderolabs/talos/pkg/machinery/config/container"
	netdoc "github.com/siderolabs/talos/pkg/machinery/config/types/network"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
)

// Names of the firewall rules that let administrators in.
const (
	ruleMachineAPI    = "ichor-machine-api"
	ruleKubernetesAPI = "ichor-kubernetes-api"
)

// ReplaceAdmins returns a stored base config whose firewall lets in the administrators of a
// spec, and no more those of former, ranges of an earlier one. All else stays as it is,
// to the byte where there is nothing to change. Errors: Internal when the stored base
// cannot be read, Invalid for a range that is none.
func ReplaceAdmins(base secrets.Value, spec cluster.Spec, former []string) (secrets.Value, error) {
	const op = "change the administrators of the base config"
	net, err := RenderRequest{Spec: spec}.network()
	if err != nil {
		return secrets.Value{}, err
	}
	var gone []netip.Prefix
	for _, text := range former {
		p, err := netip.ParsePrefix(text)
		if err != nil {
			return secrets.Value{}, fault.New(fault.Invalid, op, "%q is not a prefix like 203.0.113.0/24", text)
		}
		// The cluster's own networks are let in by the same rules.
		if p = p.Masked(); p != net.subnet && p != net.pods && !slices.Contains(net.admins, p) && !slices.Contains(net.balancers, p) {
			gone = append(gone, p)
		}
	}
	cfg, err := configloader.NewFromBytes(base.Reveal())
	if err != nil {
		return secrets.Value{}, fault.New(fault.Internal, op, "the stored base config cannot be read")
	}
	docs, changed := cfg.Clone().Documents(), false
	for _, doc := range docs {
		rule, ok := doc.(*netdoc.RuleConfigV1Alpha1)
		if !ok || rule.MetaName != ruleMachineAPI && rule.MetaName != ruleKubernetesAPI {
			continue
		}
		now := slices.DeleteFunc(slices.Clone(rule.Ingress), func(r netdoc.IngressRule) bool { return slices.Contains(gone, r.Subnet) })
		for _, p := range net.admins {
			if !slices.ContainsFunc(now, func(r netdoc.IngressRule) bool { return r.Subnet == p }) {
				now = append(now, netdoc.IngressRule{Subnet: p})
			}
		}
		if !slices.Equal(now, rule.Ingress) {
			rule.Ingress, changed = now, true
		}
	}
	if !changed {
		return base, nil
	}
	out, err := container.New(docs...)
	if err != nil {
		return secrets.Value{}, fault.New(fault.Internal, op, "%s", Explain(err))
	}
	if message := Validate(out); message != "" {
		return secrets.Value{}, fault.New(fault.Invalid, op, "%s", message)
	}
	raw, err := Encode(out)
	if err != nil {
		return secrets.Value{}, err
	}
	return secrets.NewValue(raw), nil
}
