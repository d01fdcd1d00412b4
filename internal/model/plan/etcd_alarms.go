package plan

import (
	"fmt"
	"slices"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// AlarmAdvice says what to do next about the alarms that a voter reports; empty if there are none. addresses are those of the voters that answer.
// Talos can only disarm all alarms at once, so it never advises that while a member may have wrong data.
func AlarmAdvice(name string, h live.EtcdHealth, addresses []string) string {
	corrupt := slices.IndexFunc(h.Members, func(m live.EtcdMember) bool { return h.IsCorrupt(m.ID) })
	switch {
	case len(h.Alarms) == 0:
		return ""
	case corrupt >= 0 && !h.HasCorrectData():
		return fmt.Sprintf("no member is known to have correct data, so restore a backup with: %s", remedy.Restore(name))
	case corrupt >= 0:
		node := h.Members[corrupt].Name
		return fmt.Sprintf("the data on %s differs from that of the other members, so replace it with: %s", node, remedy.ReplaceMember(name, node))
	case h.HasOnlyLeftoverAlarms() && len(addresses) > 0:
		return fmt.Sprintf("clear the alarm with: %s", remedy.DisarmEtcd(addresses[0]))
	}
	return fmt.Sprintf("the database has reached its quota; if the alarm returns, see docs/guides/control-plane.md. Free space and clear the alarm with: %s",
		remedy.FreeEtcdSpace(addresses...))
}
