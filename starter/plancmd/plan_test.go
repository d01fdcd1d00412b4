package plancmd

import (
	"slices"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// An address is part of certificates for ever, so the plan of a new cluster advises a name.
func TestPlanAdvisesAHostName(t *testing.T) {
	for address, advises := range map[string]bool{"192.0.2.10": true, "2001:db8::1": true, "api.example.com": false} {
		c := cluster.Cluster{Spec: cluster.Spec{Cloud: cluster.Cloud{Provider: "cloudscale"}, Endpoint: cluster.Endpoint{Address: address}}}
		all := createdBy(c)
		i := slices.IndexFunc(all, func(p planned) bool { return p.Kind == "endpoint" && p.Name == address })
		if i < 0 || strings.Contains(all[i].Detail, "a host name could") != advises {
			t.Errorf("%s: %+v", address, all)
		}
	}
}
