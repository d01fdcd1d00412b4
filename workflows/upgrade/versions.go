package upgrade

// The change ids of the version gates, each with what the new side does. Histories hold them, so they never change.
const (
	// changeAtTurn records a change when its first node may get it.
	changeAtTurn = "record-at-turn"
	// changeZones makes subnets for new zones of existing groups.
	changeZones = "upgrade-zones"
	// changeNeverDown minds nodes and records with other versions than their stages have.
	changeNeverDown = "versions-never-down"
	// changeTaints evicts pods before it taints a node.
	changeTaints = "evict-for-taints"
	// changeInstall installs Talos after the drain.
	changeInstall = "install-after-drain"
	// changePullAhead lets the next nodes pull their installer while others are in progress.
	changePullAhead = "pull-ahead"
	// changeAdminsProven records other administrators after the first node.
	changeAdminsProven = "prove-admins-first"
	// changeReplaceSignal takes the signal to replace a node; a number follows it.
	changeReplaceSignal = "replace-node-signal-"
	// changeGroupImage gets the image of a group although no node installs it.
	changeGroupImage = "image-of-empty-group"
)

// The change ids of gates whose old side is gone; see runbook.KeepMarker.
const (
	// changeLongRolls keeps a rollout in one run beyond the length at which Temporal proposes another.
	changeLongRolls = "long-rolls"
)
