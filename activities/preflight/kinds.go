package preflight

import (
	"slices"

	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// sameNodes are nodes with the same patches.
type sameNodes struct {
	kind  cluster.NodeKind
	nodes []wire.UpgradeTarget
}

// byKind sorts nodes by role, group and the patches of their machines, and keeps their order.
func byKind(nodes []wire.UpgradeTarget, pool cluster.Pool) []sameNodes {
	var out []sameNodes
	for _, t := range nodes {
		m, _ := pool.Named(t.Node.Name)
		i := slices.IndexFunc(out, func(o sameNodes) bool {
			return o.kind.Role == t.Role && o.kind.Group == t.Group && slices.Equal(o.kind.Machine.Patches, m.Patches)
		})
		if i < 0 {
			i, out = len(out), append(out, sameNodes{kind: cluster.NodeKind{Role: t.Role, Group: t.Group, Machine: m}})
		}
		out[i].nodes = append(out[i].nodes, t)
	}
	return out
}
