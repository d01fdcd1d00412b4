package live

import "fmt"

// RunsWith are the versions with which a machine config runs.
type RunsWith struct {
	// Talos is a version such as v1.14.1.
	Talos string
	// Kubernetes is the version of all its components. If it is empty, each has the version of its image.
	Kubernetes string
	// EtcdData is the storage version of etcd's data, such as 3.7; empty if there is none, or if it is not known. The version
	// of the program follows from the config and from Talos.
	EtcdData string
}

// Failure is what a component does with a setting that it cannot work with.
type Failure string

// Values of Failure.
const (
	// ExitsAtStart is a component that exits each time it is started.
	ExitsAtStart Failure = "exitsAtStart"
	// ExitsAsLeader is a component that is healthy as a standby, and exits once it has been elected.
	ExitsAsLeader Failure = "exitsAsLeader"
	// NotStarted is a component that Talos refuses to configure.
	NotStarted Failure = "notStarted"
	// Misbehaves is a component that starts, with a value that competes with that of Talos.
	Misbehaves Failure = "misbehaves"
)

// RefusedSetting is a setting of a machine config with which etcd or a component of Kubernetes does not work. It has no
// values of settings, which may be secrets.
type RefusedSetting struct {
	// Component is the name of the program, such as "kube-apiserver".
	Component string
	// Kind is "flag", "feature gate", "admission plugin", "controller", "field", "document" or "image".
	Kind string
	// Name has hyphens where the component reads underscores as such. That of an image is its minor version.
	Name string
	// Why is a clause such as "which Talos reserves", and Instead says what to do.
	Why, Instead string
	When         Failure
}

// String returns a sentence whose subject, a config or a patch, is left out.
func (r RefusedSetting) String() string {
	effect := "not start"
	switch r.When {
	case ExitsAsLeader:
		effect = "exit once it becomes the leader"
	case Misbehaves:
		effect = "not work"
	}
	return fmt.Sprintf("sets the %s %s of %s, %s, so %[3]s would %[5]s; %[6]s", r.Kind, r.Name, r.Component, r.Why, effect, r.Instead)
}
