package preflight

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/ichor-project/ichor/activities/etcdact"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/plan"
)

// silentMembers reports the control planes whose etcd does not answer. Only a node that answers shows its services, and only an etcd with a
// leader lets a member be replaced.
func (c *findings) silentMembers(v etcdact.EtcdState, nodes []wire.UpgradeTarget) {
	for _, name := range plan.SortedKeys(v.Silent) {
		text := v.Silent[name]
		if i := slices.IndexFunc(nodes, func(t wire.UpgradeTarget) bool { return t.Node.Name == name }); v.IsDown(name) {
			text += fmt.Sprintf("; find the cause (%s)", remedy.Services(nodes[i].Node.Address))
		}
		if v.Leader != "" {
			text += fmt.Sprintf("; repair it, or replace it with: %s", remedy.ReplaceMember(c.in.Ref.Name, name))
		}
		c.unhealthy("etcd", "%s: %s", name, text)
	}
}

// strangeMembers reports the members with these names, which no control plane has. Several may have the same, or none.
func (c *findings) strangeMembers(v etcdact.EtcdState, nodes []wire.UpgradeTarget, names []string) {
	told := map[uint64]bool{}
	for _, t := range nodes {
		for _, m := range v.Seen[t.Node.Name].Members {
			if slices.Contains(names, m.Name) && !told[m.ID] {
				told[m.ID] = true
				c.problem("etcd", "member %s is not a control plane of this cluster; bring its machine back, or remove it: %s",
					cmp.Or(m.Name, fmt.Sprintf("%x", m.ID)), remedy.RemoveEtcdMember(t.Node.Address, m.ID))
			}
		}
	}
}

// failingMembers reports alarms, and the errors of members. None can be replaced while no member has a leader.
func (c *findings) failingMembers(v etcdact.EtcdState, nodes []wire.UpgradeTarget) {
	if len(v.Alarms) > 0 {
		c.unhealthy("etcd", "%s", v.AlarmText(c.in.Ref.Name, nodes))
	}
	for _, name := range v.Broken("") {
		text := v.Errors(name)
		if len(v.Voters) > 0 {
			text += fmt.Sprintf("; replace that control plane with: %s", remedy.ReplaceMember(c.in.Ref.Name, name))
		}
		c.unhealthy("etcd", "%s", text)
	}
}
