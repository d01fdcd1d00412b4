package remedy

// Backup takes the backup that is missing, or shows why it fails.
func Backup(cluster string) Remedy { return ichor("backup", cluster) }

// Restore makes new control planes after etcd has lost its quorum. They get the newest data: that of the newest backup, or with kine the database.
func Restore(cluster string) Remedy { return ichor("restore", cluster) }

// Recover creates a cluster again from its backups, or continues to.
func Recover(cluster string) Remedy { return ichor("recover", cluster) }

// ContinueRotation finishes the replacement of a secret. The arguments are the secrets that are left, then the flags of the first attempt.
func ContinueRotation(cluster string, args ...string) Remedy {
	return ichor(append([]string{"rotate", cluster}, args...)...)
}
