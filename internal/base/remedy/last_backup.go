package remedy

const skipFailedBackup = " --skip-failed-backup"

// DeleteWithoutBackup repeats a deletion with its flags, and lets it go on if its last backup fails.
func DeleteWithoutBackup(cluster string, volumes, imported bool) Remedy {
	r := Delete(cluster)
	if volumes {
		r = DeleteVolumes(cluster)
	}
	if imported {
		r += " --reset-imported"
	}
	return r + skipFailedBackup
}

// RestoreWithoutBackup is the same for a restore.
func RestoreWithoutBackup(cluster, snapshot string, unreachableIsLost bool) Remedy {
	if unreachableIsLost {
		return ConfirmLoss(cluster, snapshot) + skipFailedBackup
	}
	return RestoreFrom(cluster, snapshot) + skipFailedBackup
}
