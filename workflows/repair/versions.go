package repair

// The change ids of the version gates, each with what the new side does. Histories hold them, so they never change.
const (
	// changeKeepOld keeps the old machines turned off until the restored cluster is ready, instead of deleting them first.
	changeKeepOld = "keep-old-control-planes"
	// changeReadFirst reads the whole snapshot before it changes anything.
	changeReadFirst = "read-snapshot-first"
	// changeRejoin gives a restoration the step for worker nodes that are newer than the snapshot.
	changeRejoin = "rejoin-newer-nodes"
	// changeReapply applies what the spec has beyond the snapshot.
	changeReapply = "restore-applies-spec"
	// changeRenew also deletes the Node objects of machines that are gone, and applies Talos' bootstrap manifests.
	changeRenew = "restore-renews-objects"
	// changeView decides by the fields of a RepairView that older workers do not know; a number follows it.
	changeView = "repair-reads-view-"
	// changeDropAhead gives up a Kubernetes that is newer than the snapshot.
	changeDropAhead = "restore-drops-ahead"
)
