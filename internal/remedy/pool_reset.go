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
