package etcdact

import (
	"context"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/secrets"
)

// AlarmAdvice says what to do about the alarms of a cluster with these control planes; empty if there are none.
func (v EtcdState) AlarmAdvice(name string, nodes []wire.UpgradeTarget) string {
	var voters []string
	for _, t := range nodes {
		if h, ok := v.Seen[t.Node.Name]; ok && !h.Learner {
			voters = append(voters, t.Node.Address)
		}
	}
	return plan.AlarmAdvice(name, v.Seen[v.alarmed], voters)
}

// AlarmText names the alarms, what they do, and what to do about them.
func (v EtcdState) AlarmText(name string, nodes []wire.UpgradeTarget) string {
	return "etcd rejects writes because of an alarm: " + strings.Join(v.Alarms, "; ") + "; " + v.AlarmAdvice(name, nodes)
}

// isCorrupt reports whether the member on a node answers, and may have wrong data.
func (v EtcdState) isCorrupt(node string) bool {
	own, answers := v.Seen[node]
	return answers && v.Seen[v.alarmed].IsCorrupt(own.MemberID)
}

// isBlamed reports whether the member on a node answers, and a CORRUPT alarm names it. NOSPACE only names the member that has noticed it.
func (v EtcdState) isBlamed(node string) bool {
	own, answers := v.Seen[node]
	return answers && slices.Contains(v.Seen[v.alarmed].Alarms, live.EtcdAlarm{Type: cluster.AlarmCorrupt, Member: own.MemberID})
}

// readDisarming is ReadEtcd for activities that change etcd or wait for it. It disarms the alarms of removed members, which etcd keeps, so that
// it does not matter who has removed them and where that was interrupted. Talos disarms all alarms at once, so there must be no other.
func (e *Etcd) readDisarming(ctx context.Context, bundle secrets.Value, nodes []wire.UpgradeTarget) (EtcdState, error) {
	v, err := ReadEtcd(ctx, e.Machines, bundle, nodes)
	if err != nil || !v.Seen[v.alarmed].HasOnlyLeftoverAlarms() {
		return v, err
	}
	if err := e.Machines.DisarmAlarms(ctx, bundle, address(nodes, v.alarmed)); err != nil {
		return v, err
	}
	return ReadEtcd(ctx, e.Machines, bundle, nodes)
}
