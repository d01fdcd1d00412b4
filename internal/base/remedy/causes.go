package remedy

// The commands of this file change nothing. They show the cause of a problem, and its remedy.

// Status shows the problems of a cluster.
func Status(cluster string) Remedy { return ichor("status", cluster) }

// Group shows the machines of a node group, and why they are not ready.
func Group(cluster, group string) Remedy { return ichor("group", cluster+"/"+group) }

// Watch shows the progress of the running operation.
func Watch(cluster string) Remedy { return ichor("watch", cluster) }

// Doctor shows why workers, Temporal or the store cannot be used.
func Doctor() Remedy { return ichor("doctor") }

// Drift shows how a cluster differs from its record.
func Drift(cluster string) Remedy { return ichor("status", cluster, "--drift") }

// Groups shows which node groups there are, and which of them do not run.
func Groups() Remedy { return ichor("groups") }
