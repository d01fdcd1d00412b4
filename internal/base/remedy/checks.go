package remedy

// RotateAuthority replaces a CA that expires soon.
func RotateAuthority(cluster, secret string) Remedy { return ichor("rotate", cluster, secret) }

// ConfirmLoss is RestoreFrom although control planes run that do not answer.
func ConfirmLoss(cluster, snapshot string) Remedy {
	return RestoreFrom(cluster, snapshot) + " --unreachable-is-lost"
}

// TakeOver lets this installation manage a cluster whose Temporal namespace is lost.
func TakeOver(cluster string) Remedy { return ichor("recover", cluster, "--take-over") }

// DeleteVolumes deletes the volumes that the deletion of a cluster has kept, with their data.
func DeleteVolumes(cluster string) Remedy { return ichor("delete", cluster, "--delete-volumes") }

// DeleteVolumesOf is DeleteVolumes for the deleted cluster with a uid. It leaves the cluster alone that has the name now.
func DeleteVolumesOf(cluster, uid string) Remedy {
	return ichor("delete", cluster, "--delete-volumes-of", uid)
}

// SyncClock is for a worker whose clock differs from the cloud's.
func SyncClock() Remedy { return "synchronise it there, for example with: timedatectl set-ntp true" }

// RestoreExisting is for a resource that existed before the cluster, which Ichor never changes.
func RestoreExisting() Remedy { return "ask its owner to restore it" }

// SecondCluster is for a difference that nothing corrects: the cluster keeps it, so no test can see it go.
const SecondCluster = "create a second cluster, and move there"
