package remedy

// RotateControlPlanesFirst continues a rotation of the machine token that waits for a worker node without a certificate. The arguments are
// those of ContinueRotation.
func RotateControlPlanesFirst(cluster string, args ...string) Remedy {
	return ContinueRotation(cluster, args...) + " --control-planes-first"
}

// Kubeconfig prints credentials for Kubernetes, for those who have none of the current CA.
func Kubeconfig(cluster string) Remedy { return ichor("kubeconfig", cluster) }

// Talosconfig prints credentials for Talos, for those who have none of the current CA.
func Talosconfig(cluster string) Remedy { return ichor("talosconfig", cluster) }

// LockOutOtherNodes lets a rotation go on although nodes outside the node groups lose their access.
func LockOutOtherNodes() Remedy { return "add --lock-out-other-nodes" }
