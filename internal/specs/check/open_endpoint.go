package check

import (
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
)

// OpenEndpoint finds an endpoint that Ichor cannot restrict to spec.network.adminCIDRs, without consent. These are ProblemsIfNew.
func OpenEndpoint(s cluster.Spec) (out input.Problems) {
	k, _ := catalog.Named(s.Cloud.Provider)
	if why := k.WhyOpen(s); why != "" && !s.Network.AllowWorld {
		out.Add("spec.network.allowWorld", "must be true, since adminCIDRs does not restrict the Kubernetes API: %s; or choose another endpoint", why)
	}
	return out
}
