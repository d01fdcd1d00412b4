package apply

// The change ids of the version gates, each with what the new side does. Histories hold them, so they never change.
const (
	// changeCompares compares the cluster with its spec at the end.
	changeCompares = "apply-compares"
	// changeCorrects puts right what was changed without Ichor.
	changeCorrects = "apply-corrects"
	// changeEndedGroups creates a group anew that is wanted again after its removal has ended its workflow,
	// and uncordons the nodes whose removal is taken back.
	changeEndedGroups = "upgrade-ended-groups"
	// changeOwner stops the run of a source that has found the cluster of another.
	changeOwner = "apply-asks-owner"
	// changeAddonsFirst begins with addons before it applies manifests.
	changeAddonsFirst = "upgrade-addons-first"
	// changePruneEach removes former addons although another addon has failed.
	changePruneEach = "prune-each-addon"
	// changeControlPlanes adds, replaces and removes control planes.
	changeControlPlanes = "upgrade-control-planes"
	// replaceFirst replaces control planes before it replaces other machines and removes groups.
	replaceFirst = "upgrade-control-planes-first"
	// changeSettings adds and removes node groups, and changes the administrators of a cluster.
	changeSettings = "upgrade-settings"
	// changeGroupsFirst creates new groups before it replaces machines.
	changeGroupsFirst = "upgrade-groups-first"
	// changeCheckRollout goes on only after a rollout of bootstrap manifests has passed the health gates.
	changeCheckRollout = "check-rollout"
	// changeNoControlPlane refuses a cluster without a control plane.
	changeNoControlPlane = "no-control-plane"
	// changeNodeWork plans only when the workflows of nodes that other runs have started have ended.
	changeNodeWork = "await-node-work"
	// changeReplacements waits for machines with former settings that join or leave, and plans again.
	changeReplacements = "await-replacements"
	// changeSkipSilent ends an upgrade although a skipped node gives no answer.
	changeSkipSilent = "skip-silent-nodes"
	// changeDue finishes what the record says is due.
	changeDue = "upgrade-due"
	// changeLocalVolumes refuses a change that would delete machines with local volumes.
	changeLocalVolumes = "check-local-volumes"
	// changeSpared follows a group that deletes other nodes instead of those with local volumes.
	changeSpared = "reduce-without-volumes"
	// changeLeftImages releases the images that an earlier upgrade has left.
	changeLeftImages = "release-left-images"
)
