package remedy

// FinishRelease continues an ichor export --unmanage that was stopped.
func FinishRelease(cluster string) Remedy { return ichor("export", cluster, "--unmanage") }

// Forget frees the name of an unmanaged cluster.
func Forget(cluster string) Remedy { return ichor("delete", cluster, "--forget") }
