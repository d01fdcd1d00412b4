package ops

import (
	"slices"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/remedy"
	"github.com/ichor-project/ichor/workflows/api"
)

// ControlPlanesIn returns the group that knows the state of the database; zero if it has not answered.
func ControlPlanesIn(groups []api.GroupStatus) api.GroupStatus {
	if i := slices.IndexFunc(groups, func(g api.GroupStatus) bool { return g.Role == cluster.RoleControlPlane }); i >= 0 {
		return groups[i]
	}
	return api.GroupStatus{}
}

// databaseProblems are those of a cluster with kine. In an outage they explain a silent API.
func databaseProblems(planes api.GroupStatus) (out []Problem) {
	if planes.Store != "" {
		return nil // nothing was asked
	}
	for _, n := range api.DatabaseNotices(planes, nil) {
		out = append(out, Problem{What: n.What + ". " + n.Means, Do: n.Do})
	}
	if do := api.SilentAdvice(planes); do != "" && planes.APISilent() {
		known := "; the database answers the Ichor workers, and control planes run"
		if planes.Database.Replica.Generation > 0 {
			known = "; the control plane runs"
		}
		out = append(out, Problem{What: nodesUnreadable(planes).What + known, Do: do})
	}
	return out
}

// nodeAdvice is recoveryAdvice, unless the database may be why a running machine's node is not ready.
func nodeAdvice(s, planes api.GroupStatus, m api.GroupMember) remedy.Remedy {
	do := recoveryAdvice(s, m)
	switch {
	case m.CloudState == cloud.MachineStopped:
	case planes.InOutage():
		return ""
	case !planes.Database.WentBack.IsZero():
		restart := "if its Node object was lost, register it again: " + remedy.RestartKubelet(m.Address)
		if do == "" {
			return restart
		}
		return restart + "; " + do
	}
	return do
}
