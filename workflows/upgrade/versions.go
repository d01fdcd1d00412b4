package upgrade

// The change ids of the version gates, each with what the new side does. Histories hold them, so they never change.
const (
	// changeAddonsFirst begins with addons before it applies manifests.
	changeAddonsFirst = "upgrade-addons-first"
	// changeAtTurn records a change when its first node may get it.
	changeAtTurn = "record-at-turn"
	// changeControlPlanes adds, replaces and removes control planes.
	changeControlPlanes = "upgrade-control-planes"
	// replaceFirst replaces control planes before it replaces other machines and removes groups.
	replaceFirst = "upgrade-control-planes-first"
	// changeSettings adds and removes node groups, and changes the administrators of a cluster.
	changeSettings = "upgrade-settings"
	// changeZones makes subnets for new zones of existing groups.
	changeZones = "upgrade-zones"
	// changeGroupsFirst creates new groups before it replaces machines.
	changeGroupsFirst = "upgrade-groups-first"
	// changeCheckRollout goes on only after a rollout of bootstrap manifests has passed the health gates.
	changeCheckRollout = "check-rollout"
	// changeNeverDown minds nodes and records with other versions than their stages have.
	changeNeverDown = "versions-never-down"
	// changeTaints evicts pods before it taints a node.
	changeTaints = "evict-for-taints"
	// changeInstall installs Talos after the drain.
	changeInstall = "install-after-drain"
	// changeNoControlPlane refuses a cluster without a control plane.
	changeNoControlPlane = "no-control-plane"
	// changeSkipSilent ends an upgrade although a skipped node gives no answer.
	changeSkipSilent = "skip-silent-nodes"
	// changeAdminsProven records other administrators after the first node.
	changeAdminsProven = "prove-admins-first"
	// changeGroupImage gets the image of a group although no node installs it.
	changeGroupImage = "image-of-empty-group"
	// changeDue finishes what the record says is due.
	changeDue = "upgrade-due"
	// changeLeftImages releases the images that an earlier upgrade has left.
	changeLeftImages = "release-left-images"
)

// The change ids of gates whose old side is gone; see runbook.KeepMarker.
const (
	// changeLongRolls keeps a rollout in one run beyond the length at which Temporal proposes another.
	changeLongRolls = "long-rolls"
)
