package api

// MemoHealthy is the memo field that holds a HealthyGroup, or null.
const MemoHealthy = "ichorHealthy"

// HealthyGroup is what a group at rest publishes while it has no problem, and nothing works on its members. It saves lists of clusters
// the query. It says nothing of the nodes since the rest began: that takes the reads of the monitor.
type HealthyGroup struct {
	// RunID is the run for which it holds. The next run inherits the memo.
	RunID string `json:"runID"`
	// Status has the group's identity and the life of a read. Only control planes have their members in it.
	Status GroupStatus `json:"status"`
}
