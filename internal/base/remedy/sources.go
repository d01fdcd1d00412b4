package remedy

import "strings"

// ShowSource shows the commit, the clusters and the problems of a source.
func ShowSource(source string) Remedy { return ichor("source", "show", source) }

// ListSources shows the sources of the store, and the states of their clusters.
func ListSources() Remedy { return ichor("source", "list") }

// ResumeSource lets a paused source sync again.
func ResumeSource(source string) Remedy { return ichor("source", "resume", source) }

// ScheduleSource creates the schedule of a source that Temporal does not have.
func ScheduleSource(source string) Remedy { return ichor("source", "resume", source) }

// ResumeSourceCluster lets a source go on with a cluster that is paused, or whose run was stopped.
func ResumeSourceCluster(source, cluster string) Remedy {
	return ichor("source", "resume", source, "--cluster", cluster)
}

// AcceptCommit lets a source go on after the history of its branch was rewritten.
func AcceptCommit(source, commit string) Remedy {
	return ichor("source", "resume", source, "--commit", commit)
}

// ApproveCommit lets a source delete what a commit removes from a cluster.
func ApproveCommit(cluster, commit string) Remedy {
	return ichor("approve", cluster, "--commit", commit)
}

// Adopt lets a source change a cluster that it has not created. The flag replaces the list, so others are the clusters that it may adopt already.
func Adopt(source, cluster string, others ...string) Remedy {
	return ichor("source", "add", source, "--adopt", withLast(others, cluster))
}

// AdoptAgain is Adopt for a cluster that is in the list already, and that another owner has taken since.
func AdoptAgain(source, cluster string, others ...string) Remedy {
	return inTurn(ichor("source", "add", source, "--adopt="+strings.Join(others, ",")), ichor("source", "add", source, "--adopt="+withLast(others, cluster)))
}

func withLast(list []string, last string) string {
	return strings.TrimPrefix(strings.Join(list, ",")+","+last, ",")
}
