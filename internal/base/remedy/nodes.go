package remedy

// Replace replaces a node that does not come back, with the loss of its disk.
func Replace(cluster, node string) Remedy { return ichor("replace", cluster, node) }

// Losing is a command that deletes machines, with the consent to the loss of some local volumes.
func Losing(deletion Remedy, volumes ...string) Remedy {
	for _, v := range volumes {
		deletion += " " + command("--lose", v)
	}
	return deletion
}

// ReplaceMember replaces a control plane whose member of etcd is missing or broken.
func ReplaceMember(cluster, node string) Remedy { return ichor("replace", cluster, node) }

// ResumeGroup lets a node group go on that is paused or blocked, or that waits after a failure.
func ResumeGroup(cluster, group string) Remedy { return ichor("resume", cluster+"/"+group) }

// StartGroups starts the workflows of node groups that Temporal does not have.
func StartGroups(file string) Remedy { return ichor("apply", "-f", file) }

// RelaxBudget opens the disruption budget that refuses evictions, so that it can be given a higher limit.
func RelaxBudget(namespace, budget string) Remedy {
	return command("kubectl", "-n", namespace, "edit", "pdb", budget)
}

// RaiseMax lets a group create the machines that were requested beyond its max. The place is the file that has the setting.
func RaiseMax(place Remedy) Remedy { return "raise its max in " + place }
