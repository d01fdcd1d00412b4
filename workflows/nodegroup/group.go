package nodegroup

import (
	"time"

	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// group has the members and the settings of a group, and calls activities. All parts of the workflow
// share it.
type group struct {
	runbook.Caller
	memberList
	// inbox has the refused signals.
	inbox *runbook.Inbox
	// waits has the causes of its slow activities.
	waits *runbook.Waits
	// isNew says that no earlier run left a state, so the first members are still to be added.
	isNew bool
	// adopting says that the group has restarted, and has not seen the nodes of its machines yet. It reports nothing until then: an
	// operation would leave out members that seem to boot. lostTarget says that it has dropped its first target.
	adopting, lostTarget bool
	// requestApplied says that a request was applied since the memo was last written.
	requestApplied bool
	// replacesFirstNodes is false in runs that began before runbook.Release3. There a first worker node that loses its machine fails,
	// and no member is watched before all first ones have been ready.
	replacesFirstNodes bool
	// watchesTurns is false in runs that began before runbook.Release3. There nothing is noted of a leased member.
	watchesTurns bool
	// asksConsent is false in runs that began before runbook.Release3. There a removal by hand is the consent to any loss.
	asksConsent bool
	// stalled says that hasStalled was true in this run.
	stalled bool
	// watchBegan is when the last watch of the ready nodes began in this run.
	watchBegan time.Time
	// agreed is the last comparison with the cloud, if it has found nothing to do. delegated is the one that the monitor repeats.
	lastCleanCheck, delegated *cleanCheck
	// healthy is the status in api.MemoHealthy; nil while this run has none there.
	healthy *api.GroupStatus
}

// owner identifies the group's resources in the cloud.
func (g *group) owner() cloud.Owner { return cloud.Owner{Cluster: g.in.Cluster, Group: g.in.Group} }

// kubeTarget says how to reach the Kubernetes API that has the group's nodes.
func (g *group) kubeTarget() wire.KubeTarget {
	if g.in.Standalone != nil {
		return g.in.Standalone.Kube
	}
	return wire.KubeTarget{Ref: g.in.Cluster}
}

// maxReplacements is how often the machine of one slot is replaced. It is 0 where nodes
// cannot be read, because nothing tells whether one joined.
func (g *group) maxReplacements() int {
	if g.kubeTarget().None {
		return 0
	}
	return g.Timing().Replacements
}

// retryDelay is the pause after the n-th failure in a row of an operation that is retried
// without end. It grows, so that a cloud which stays broken for days costs little.
func (g *group) retryDelay(n int) time.Duration {
	return min(5*g.Timing().Backoff<<min(max(n-1, 0), 6), maxRetryDelay)
}

// maxRetryDelay is the longest pause between retries, and so the longest time until a
// repaired cloud is noticed.
const maxRetryDelay = 10 * time.Minute

// autoRepairs reports whether this group replaces a member that fails. It does so for
// workers once the first members have been ready, and for workers that a request added.
// Before that, a failure ends the provisioning. Control planes are replaced by package
// repair, which first removes them from etcd.
func (g *group) autoRepairs(m *api.Member) bool {
	return g.in.Role == cluster.RoleWorker && (g.state.Settled || m.Origin != "")
}
