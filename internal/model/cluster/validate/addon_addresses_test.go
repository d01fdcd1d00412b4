package validate

import (
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

func TestAddressesForLoadBalancers(t *testing.T) {
	spec := cluster.Spec{Network: cluster.Network{CIDR: "10.0.0.0/24"}, Endpoint: cluster.Endpoint{VIP: "10.0.0.10"}}
	var pool cluster.Pool
	pool.Spec.Machines = []cluster.PoolMachine{{Name: "a", Address: "10.0.0.20"}}
	for text, want := range map[string]string{
		"10.0.0.240-10.0.0.250": "", "10.0.0.240 - 10.0.0.250": "", "10.0.0.240/32": "",
		"10.0.0.240": "must be a range", "10.0.0.250-10.0.0.240": "must be a range",
		"10.0.0.240-10.0.1.5": "is not within", "10.0.0.8/30": "spec.endpoint.vip", "10.0.0.15-10.0.0.25": "the address of a",
	} {
		got := Addresses("addresses", []string{text}, spec, pool)
		if (len(got) == 0) != (want == "") || !strings.Contains(got.Error(), want) {
			t.Errorf("%s: %v, want %q", text, got, want)
		}
	}
}
