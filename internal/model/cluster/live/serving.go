package live

import "time"

// NodeBoot is what a node's machine API says about its current boot.
type NodeBoot struct {
	ID string
	// Since is a time by the node's clock that is not later than the start of any container of this boot.
	Since time.Time
	// StaticPods are the components that its config has it run, by name, each with the annotations in which Talos
	// names the versions of its config and secrets.
	StaticPods map[string]map[string]string
	// Elections are those in which these components take part, by component.
	Elections map[string]Election
}

// SystemPod is a static pod of a node, or the pod of a DaemonSet that belongs to the system.
type SystemPod struct {
	// Of is the name of a static pod without that of the node, or "DaemonSet NAMESPACE/NAME".
	Of     string
	Static bool
	// Lacks says why it does not work, by its last status; empty if it does.
	Lacks string
	// Exit says how its container has last ended, such as "exit code 1"; empty if it has not.
	Exit string
	// Started is when the oldest of its containers started, by the node's clock.
	Started     time.Time
	Annotations map[string]string
}
