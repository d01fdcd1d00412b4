package nodegroup

// The change ids of the version gates, each with what the new side does. Histories hold them, so they never change.
const (
	// changeBackupNotices tells when the cluster is not backed up any more.
	changeBackupNotices = "notices-of-backups"
	// changeStoreNotices tells when the store cannot be read.
	changeStoreNotices = "notices-of-the-store"
	// changeLateComparison lets a comparison ignore a machine that was deleted before it answered.
	changeLateComparison = "late-comparison"
	// changeEndAsks asks the record before a group ends with its cluster, or is removed from it.
	changeEndAsks = "end-asks-record"
	// changeEvidence ends deadlines by an observation, not by when a result arrived, and drains nodes that may have joined unseen.
	changeEvidence = "judge-by-evidence"
	// changeKeepMax makes max hold for replacements, retries and new configurations, too.
	changeKeepMax = "no-replacement-beyond-max"
	// changeHolderChecks asks every few minutes whether the holder of a lease still runs.
	changeHolderChecks = "check-lease-holders"
	// changeMadeOf remembers which machines were made of former settings.
	changeMadeOf = "made-of"
	// changeNotReadyFirst makes a lower target remove nodes that have been ready, and are not any more, before ready ones.
	changeNotReadyFirst = "remove-not-ready-first"
	// changePrivateAddresses dials a machine without a public address at its private one.
	changePrivateAddresses = "dial-private-addresses"
	// changeRemovalPause ends the pause for a removal when the group is configured again.
	changeRemovalPause = "configure-ends-removal"
	// changeRepairs starts RepairNodes.
	changeRepairs = "repair-nodes"
	// changeReplaceFirst replaces one of a group's first machines that the cloud could not start.
	changeReplaceFirst = "replace-first-machines"
	// changeAdoptFirst makes a group that was told to end adopt its machines first.
	changeAdoptFirst = "adopt-before-end"
	// changeKeepVolumes takes back the removal of a node with local volumes.
	changeKeepVolumes = "keep-local-volumes"
	// changeAwaitVolumes deletes no machine while its local volumes cannot be checked.
	changeAwaitVolumes = "await-volume-check"
	// changeDownAfterRecovery leaves the machines to RepairNodes that a recovery has not reached.
	changeDownAfterRecovery = "down-after-recovery"
	// changeTemplateBasis reads what only newer workers answer about templates; older workflow code may have got such an answer, too.
	changeTemplateBasis = "template-basis"
	// changeTemplateAnew discards the template after a change of the configuration; the number of that change follows it.
	changeTemplateAnew = "template-anew-"
)

// The change ids of gates whose old side is gone; see runbook.KeepMarker.
const (
	// changeFindFirst looks for the machine of an unanswered create before it asks for one elsewhere.
	changeFindFirst = "find-before-elsewhere"
	// changeReplaceControlPlanes replaces control planes.
	changeReplaceControlPlanes = "replace-control-planes"
	// changeScaling lets a group scale.
	changeScaling = "scaling"
	// changeSharedComparison lets releases of machines share one comparison of the group.
	changeSharedComparison = "shared-looks"
)
