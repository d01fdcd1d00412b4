package remedy

// CorrectDrift makes nodes, groups and cloud resources as the spec says.
func CorrectDrift(file string) Remedy { return ichor("apply", "-f", file) }

// RenewControlPlanes replaces those that differ from the spec where Renew cannot, since a change adds the new one first and chooses its zone.
// The setting, such as "flavor: small", is one that they have.
func RenewControlPlanes(setting string) Remedy {
	return Remedy("apply the spec with controlPlane." + setting + ", and then again as it is now")
}

// Reapply applies manifests and addons again whose objects differ, although the spec has not changed.
func Reapply(file string) Remedy { return ichor("apply", "-f", file, "--reapply") }

// YieldFields ends the contest with a client that keeps changing an object of a manifest.
func YieldFields() Remedy { return "remove these fields from the manifest, or stop that client" }

// Renew replaces a working node whose machine differs from the spec, with the loss of its disk.
func Renew(cluster, node string) Remedy { return ichor("replace", cluster, node) }

// RecordVersion brings the record and all nodes to a version that nodes run. The product is "talos" or "kubernetes".
func RecordVersion(cluster, product, version string) Remedy {
	return ichor("upgrade", cluster, "--"+product, version)
}

// RollBack boots the previous Talos of a node, since no upgrade installs an older one.
func RollBack(cluster, node string) Remedy { return ichor("rollback", cluster, node) }

// UndoRollback brings a node back to the recorded Talos.
func UndoRollback(cluster string) Remedy { return ichor("upgrade", cluster) }

// Prune deletes the objects that only former manifests have. It takes the file as any apply does.
func Prune() Remedy { return ichor("apply", "--prune") }

// RemoveSettings takes out of a machine config what the previous Talos cannot read.
func RemoveSettings() Remedy { return "remove that from the patches, and apply the spec" }

// NameTimeServer is a patch with which Talos keeps using plain NTP. Talos 1.13 reads it, too.
func NameTimeServer() Remedy {
	return "add the patch {apiVersion: v1alpha1, kind: TimeSyncConfig, ntp: {servers: [time.cloudflare.com]}}"
}
