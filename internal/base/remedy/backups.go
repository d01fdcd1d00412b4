package remedy

import "strings"

// ListBackups shows the keys of a cluster's backups, also of those in its previous stores. It changes nothing.
func ListBackups(cluster string) Remedy { return ichor("backups", cluster) }

// RestoreFrom is Restore with the objects of a certain backup. Without a key it is Restore.
func RestoreFrom(cluster, key string) Remedy {
	if key == "" {
		return Restore(cluster)
	}
	return ichor("restore", cluster, "--snapshot", key)
}

// WithFile adds -f to a restore or a recovery, if it needs the file and lacks it.
func (r Remedy) WithFile(needed bool) Remedy {
	if needed && !strings.Contains(string(r), " -f ") {
		return r + " -f " + File
	}
	return r
}

// WithPatches makes a restore or a recovery take the patches of the file, if it needs them.
func (r Remedy) WithPatches(needed bool) Remedy {
	if needed {
		return r.WithFile(true) + " --patches"
	}
	return r
}

// RecoverFrom is Recover with another backup than the newest sound one.
func RecoverFrom(cluster, key string) Remedy { return ichor("recover", cluster, "--backup", key) }

// RecoverFromStore is Recover for backups that are in another store than the spec names.
func RecoverFromStore(cluster, url string) Remedy { return ichor("recover", cluster, "--from", url) }

// Unprotect lets Ichor delete worker nodes that have survived a restore; without names, all of them.
func Unprotect(cluster string, nodes ...string) Remedy {
	return ichor(append([]string{"unprotect", cluster}, nodes...)...)
}
