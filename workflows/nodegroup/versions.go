package nodegroup

// The change ids of version markers. Histories hold them, so they never change.
const (
	// changeScaling is for runbook.BarOlderWorkers.
	changeScaling = "scaling"
	// changeOldest is in every run since 31e08832. One without it fails its replay, and is taken over. Otherwise it might replay with
	// other decisions, such as which machine it has deleted.
	changeOldest = "dial-private-addresses"
)
