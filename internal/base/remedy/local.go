package remedy

// Up starts the local Temporal and worker.
func Up() Remedy { return ichor("up") }

// InstallCommands builds all programs of Ichor into one folder.
func InstallCommands() Remedy { return "go install github.com/ichor-project/ichor/cmd/...@latest" }
