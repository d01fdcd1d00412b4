package plan

// DisruptionReason says why nodes are cordoned, drained or rebooted, workloads restarted, or machines deleted. Node groups store
// the values, so they never change.
type DisruptionReason string

// Reasons of disruptions.
const (
	ForChange    DisruptionReason = "change"
	ForQuorum    DisruptionReason = "quorum"
	ForOutage    DisruptionReason = "outage"
	ForRotation  DisruptionReason = "rotation"
	ForScaleDown DisruptionReason = "scale-down"
	ForRepair    DisruptionReason = "repair"
	ForOrphan    DisruptionReason = "orphan"
	ForCommand   DisruptionReason = "command"
	ForFailure   DisruptionReason = "failure"
	ForForce     DisruptionReason = "force"
	ForRestore   DisruptionReason = "restore"
	ForDeletion  DisruptionReason = "deletion"
)

// IsByHand reports whether a person has named the machines, or has forced their deletion.
func (r DisruptionReason) IsByHand() bool { return r == ForCommand || r == ForForce }

// DisruptionLimits is a set of the limits that people put on disruptions.
type DisruptionLimits struct {
	// Pause is that of the cluster's operation. Window and Approval are those of the strategy.
	Pause, Window, Approval bool
	// Budgets says that a node which may have pods is drained, and workloads are restarted, within their PodDisruptionBudgets.
	Budgets bool
	// LocalVolumes says that a machine with local volumes is not deleted without a consent to their loss.
	LocalVolumes bool
}

// Waits reports whether one of the limits delays a disruption until a time or a person's request.
func (l DisruptionLimits) Waits() bool { return l.Pause || l.Window || l.Approval }

// DisruptionRule has the limits that bind a reason.
type DisruptionRule struct {
	Reason DisruptionReason
	DisruptionLimits
}

// DisruptionRules returns the rule of every reason, in the order of docs/reference/disruptions.md.
func DisruptionRules() []DisruptionRule {
	return []DisruptionRule{
		{ForChange, DisruptionLimits{Pause: true, Window: true, Approval: true, Budgets: true, LocalVolumes: true}},
		// etcd needs both of two members, so a change does not rest there.
		{ForQuorum, DisruptionLimits{Budgets: true, LocalVolumes: true}},
		// The Kubernetes API is down until control planes can use their database again. No node is drained.
		{ForOutage, DisruptionLimits{}},
		// Leaked credentials stay valid while a rotation waits, and a person has just confirmed it.
		{ForRotation, DisruptionLimits{Pause: true, Budgets: true}},
		{ForScaleDown, DisruptionLimits{Budgets: true, LocalVolumes: true}},
		{ForRepair, DisruptionLimits{Budgets: true, LocalVolumes: true}},
		{ForOrphan, DisruptionLimits{LocalVolumes: true}},
		{ForCommand, DisruptionLimits{Budgets: true, LocalVolumes: true}},
		{ForFailure, DisruptionLimits{Budgets: true}},
		{ForForce, DisruptionLimits{LocalVolumes: true}},
		{ForRestore, DisruptionLimits{LocalVolumes: true}},
		{ForDeletion, DisruptionLimits{}},
	}
}

// Limits returns the limits that bind a reason. All bind one that is not known, such as that of a newer release.
func (r DisruptionReason) Limits() DisruptionLimits {
	for _, rule := range DisruptionRules() {
		if rule.Reason == r {
			return rule.DisruptionLimits
		}
	}
	return DisruptionLimits{Pause: true, Window: true, Approval: true, Budgets: true, LocalVolumes: true}
}
