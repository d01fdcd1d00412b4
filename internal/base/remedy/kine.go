package remedy

// KineLog shows why a control plane does not use its database. Talos finds the container without its id.
func KineLog(address, node string) Remedy {
	return talosctl(address, "logs", "--kubernetes", "kube-system/ichor-kine-"+node+":kine")
}
