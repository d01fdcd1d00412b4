package remedy

// Backup takes the backup that is missing, or shows why it fails.
func Backup(cluster string) Remedy { return ichor("backup", cluster) }

// Restore makes new control planes from the newest backup, after etcd has lost its quorum.
func Restore(cluster string) Remedy { return ichor("restore", cluster, "--snapshot", "latest") }

// Recover creates a cluster again from its backups, or continues to.
func Recover(cluster string) Remedy { return ichor("recover", cluster) }

// ContinueRotation finishes the replacement of a secret.
func ContinueRotation(cluster, secret string) Remedy { return ichor("rotate", cluster, secret) }
