package remedy

// SetWaves gives a source a file of waves.
func SetWaves(source, file string) Remedy { return ichor("source", "add", source, "--waves", file) }

// FleetApproveDigest is FleetApprove for the specs that were shown with this digest, and for no others.
func FleetApproveDigest(source, wave, digest string) Remedy {
	return FleetApprove(source, wave) + " " + command("--digest", digest)
}
