package remedy

// Resume repeats the step at which an operation is blocked.
func Resume(cluster string) Remedy { return ichor("resume", cluster) }

// EndPause lets a paused cluster be changed again.
func EndPause(cluster string) Remedy { return ichor("resume", cluster) }

// Cancel ends an operation that cannot go on, or that is in the way of another.
func Cancel(cluster string) Remedy { return ichor("cancel", cluster) }

// SkipNode lets a blocked upgrade go on without a node.
func SkipNode(cluster, node string) Remedy { return ichor("skip-node", cluster, node) }

// Approve lets an operation go on that waits for an approval.
func Approve(cluster string) Remedy { return ichor("approve", cluster) }

// ContinueApply finishes a creation or a change that has failed or was stopped.
func ContinueApply(file string) Remedy { return ichor("apply", "-f", file) }

// ApplyEdited applies a spec after an edit, with the strategy flags that the user has given.
func ApplyEdited(file string, flags ...string) Remedy {
	return ichor(append([]string{"apply", "-f", file}, flags...)...)
}

// Delete deletes a cluster that is not wanted any more, or whose creation has failed.
func Delete(cluster string) Remedy { return ichor("delete", cluster) }

// FinishDeletion deletes what a deletion or a rollback has left.
func FinishDeletion(cluster string) Remedy { return ichor("delete", cluster) }
