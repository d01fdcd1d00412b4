package remedy

// Temporal is where a command of the temporal CLI goes. What is empty, or the CLI's default, is left to the user's settings.
type Temporal struct{ Address, Namespace, Profile string }

func (at Temporal) command(words ...string) Remedy {
	if at.Namespace != "" && at.Namespace != "default" {
		words = append(words, "--namespace", at.Namespace)
	}
	if at.Address != "" && at.Address != "127.0.0.1:7233" && at.Address != "localhost:7233" {
		words = append(words, "--address", at.Address)
	}
	if at.Profile != "" {
		words = append(words, "--profile", at.Profile)
	}
	return "temporal " + command(words...)
}

// Terminate ends a workflow that cannot be cancelled, or whose cancellation would delete what must stay.
func Terminate(at Temporal, workflowID string) Remedy {
	return at.command("workflow", "terminate", "--workflow-id", workflowID)
}

// AdoptMachines starts the workflow of a node group anew, which makes all machines with its tags members.
func AdoptMachines(at Temporal, workflowID, file string) Remedy {
	return Terminate(at, workflowID) + " && " + StartGroups(file)
}

// StartUnderLock starts a workflow under the id that its input implies, after it was refused under another.
func StartUnderLock(at Temporal, workflowType, taskQueue, workflowID string) Remedy {
	return at.command("workflow", "start", "--type", workflowType, "--task-queue", taskQueue, "--workflow-id", workflowID,
		"--fail-existing", "--input-file", File)
}

// UnpauseActivity lets an activity go on that a person has paused in Temporal.
func UnpauseActivity(at Temporal, workflowID, activityID string) Remedy {
	return at.command("activity", "unpause", "--workflow-id", workflowID, "--activity-id", activityID)
}

// UnpauseSchedule lets a schedule start runs again that a person has paused in Temporal.
func UnpauseSchedule(at Temporal, scheduleID string) Remedy {
	return at.command("schedule", "toggle", "--unpause", "--schedule-id", scheduleID)
}

// CreateNamespace creates the namespace that Ichor is configured for.
func CreateNamespace(at Temporal) Remedy {
	return Temporal{Address: at.Address, Profile: at.Profile}.command("operator", "namespace", "create", "--namespace", at.Namespace, "--retention", "72h")
}

// AddSearchAttributes adds the attributes of type Keyword that a worker has no permission to add.
func AddSearchAttributes(at Temporal, names []string) Remedy {
	words := []string{"operator", "search-attribute", "create", "--namespace", at.Namespace}
	for _, name := range names {
		words = append(words, "--type", "Keyword", "--name", name)
	}
	return Temporal{Address: at.Address, Profile: at.Profile}.command(words...)
}

// SendSignal is for the pages of the Temporal UI, whose menu sends a signal to the workflow that it shows.
func SendSignal(name string) Remedy { return Remedy("send the signal " + name) }
