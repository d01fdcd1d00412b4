package remedy

// FinishRelease continues a release that was stopped.
func FinishRelease(cluster string) Remedy { return ichor("export", cluster, "--release") }

// Forget frees the name of a released cluster.
func Forget(cluster string) Remedy { return ichor("delete", cluster, "--forget") }
