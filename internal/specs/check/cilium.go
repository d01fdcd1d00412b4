package check

import (
	"fmt"
	"slices"

	"go.yaml.in/yaml/v4"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
)

// ciliumWithHostDNS finds values with which Cilium routes past the host's network stack, while CoreDNS forwards to the host: pods then resolve
// no external name (siderolabs/talos#10002). patches has the documents of each patch.
func ciliumWithHostDNS(s cluster.Spec, bodies map[string][]byte, patches map[string][]*yaml.Node) (ifNew input.Problems) {
	for _, docs := range patches {
		if docs == nil || slices.ContainsFunc(docs, stopsForwarding) {
			return nil
		}
	}
	for i, a := range s.Addons {
		if a.Chart.Name != "cilium" && a.Rendered.Preset != "cilium" {
			continue
		}
		var masquerade, legacy *yaml.Node
		var field string
		for j := range a.Values {
			at := fmt.Sprintf("spec.addons[%d].values[%d]", i, j)
			docs, _ := documents(bodies[at]) // checkBodies reports the error
			for _, d := range docs {
				if n := nodeAt(d, "bpf", "masquerade"); n != nil {
					masquerade, field = n, at
				}
				if n := nodeAt(d, "bpf", "hostLegacyRouting"); n != nil {
					legacy = n
				}
			}
		}
		if isBool(masquerade, true) && !isBool(legacy, true) {
			ifNew.Add(field, "sets bpf.masquerade, with which CoreDNS no longer reaches the DNS cache of its node, so pods would resolve no external name; "+
				"add hostLegacyRouting: true below bpf, or turn forwardKubeDNSToHost off with a patch")
		}
	}
	return ifNew
}

func stopsForwarding(d *yaml.Node) bool {
	dns, _ := setting(d, []string{"machine", "features", "hostDNS"}, "ResolverConfig", "hostDNS")
	return isBool(nodeAt(dns, "forwardKubeDNSToHost"), false) || isBool(nodeAt(dns, "enabled"), false)
}
