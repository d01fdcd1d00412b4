package lifecycle

// The change ids of the version gates, each with what the new side does. Histories hold them, so they never change.
const (
	// changeTaggedImages makes a deletion release images that the record does not name.
	changeTaggedImages = "release-tagged-images"
	// changeOverlap begins each step of provisioning as soon as it can, not one after the other.
	changeOverlap = "overlapping-steps"
	// changeLeft gives a recovery the step for the worker nodes that are left.
	changeLeft = "rejoin-left-workers"
	// changeKeepsSilent leaves the worker nodes to RepairNodes that do not answer a recovery.
	changeKeepsSilent = "keep-silent-workers"
	// changeAsksRecord leaves a cluster as it is if the record did not take the failure of the run.
	changeAsksRecord = "rollback-asks-record"
	// changeMade makes a deletion remove the load balancers and volumes that the cluster's controllers made.
	changeMade = "delete-what-controllers-made"
)

// The change ids of gates whose old side is gone; see runbook.KeepMarker.
const (
	// changeRevive starts the group workflows of a ready cluster that do not run.
	changeRevive = "revive-groups"
)
