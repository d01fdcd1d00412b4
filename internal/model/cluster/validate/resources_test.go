package validate

import (
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

func TestResources(t *testing.T) {
	const refused = -1
	for _, tc := range []struct {
		name, text string
		want       int64
	}{
		{"example.com/fpga", "2", 2},
		{"nvidia.com/gpu", "0", 0},
		{"example.com/slots", "1k", 1000},
		{"hugepages-2Mi", "512Mi", 512 << 20},
		{"hugepages-1Gi", "4Gi", 4 << 30},
		{"hugepages-64Ki", "1Mi", 1 << 20},
		{"cpu", "4", refused},
		{"fpga", "1", refused},
		{"kubernetes.io/x", "1", refused},
		{"a.kubernetes.io/x", "1", refused},
		{"a b/c", "1", refused},
		{"example.com/fpga", "500m", refused},
		{"example.com/fpga", "-1", refused},
		{"example.com/fpga", "", refused},
		{"example.com/fpga", "99999999999Ti", refused},
		{"hugepages-2048Ki", "2Mi", refused},
		{"hugepages-2M", "2M", refused},
		{"hugepages-0", "0", refused},
		{"hugepages-2Mi", "1024", refused},
	} {
		g := cluster.NodeGroup{Name: "g", Flavor: "f", Max: 1, Resources: map[string]string{tc.name: tc.text}}
		problems := ExternalGroup(g, "g")
		if problems.Has("g.resources") != (tc.want == refused) || tc.want != refused && g.Amounts()[0] != (cluster.Amount{Name: tc.name, Value: tc.want}) {
			t.Errorf("%s: %s is %v, with problems %v", tc.name, tc.text, g.Amounts(), problems)
		}
	}
}
