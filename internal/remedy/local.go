package remedy

// Up starts the local Temporal and worker.
func Up() Remedy { return ichor("up") }
