package remedy

// AllowLoss lets the next reset of a machine destroy some volumes.
func AllowLoss(cluster, machine string, volumes ...string) Remedy {
	words := []string{"machines", "allow-reset", cluster, machine}
	for _, v := range volumes {
		words = append(words, "--lose", v)
	}
	return ichor(words...)
}

// RetireMachine lets a machine be reset that Ichor cannot take again.
func RetireMachine(cluster, machine string) Remedy {
	return ichor("machines", "allow-reset", cluster, machine, "--retire")
}

// ConfirmAddress says that a machine has its static address in maintenance mode, too.
func ConfirmAddress(cluster, machine string) Remedy {
	return ichor("machines", "allow-reset", cluster, machine, "--same-address")
}

// WipeVolume removes the partition of a volume that no config names any more.
func WipeVolume() Remedy {
	return "talosctl wipe disk --drop-partition --nodes NODE PARTITION"
}

// VolumeStatus shows the device and the error of a volume.
func VolumeStatus(address, id string) Remedy { return talosctl(address, "get", "volumestatus", id) }

// EraseFailedVolume empties a volume that is still in the config. Talos refuses it for a device that is open, and formats the volume at its next
// attempt (storaged and the VolumeManagerController of machined).
func EraseFailedVolume(address string) Remedy {
	return talosctl(address, "wipe", "disk", "--skip-volume-check", "DEVICE")
}

// ResetAtConsole takes the config from a machine that has no address.
func ResetAtConsole() Remedy {
	return "reset it to maintenance mode in its boot menu, which destroys its volumes with lockToState or of the type directory"
}

// RemoveDead takes the node with a machine id out of its group, and adds no other.
func RemoveDead(cluster, group, id string) Remedy {
	return ichor("scale", cluster+"/"+group, "--delete", id, "--wait")
}
