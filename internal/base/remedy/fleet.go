package remedy

// FleetShow shows the waves of a source, and why each cluster waits.
func FleetShow(source string) Remedy { return ichor("fleet", "show", source) }

// FleetResume ends the halt of a source.
func FleetResume(source string) Remedy { return ichor("fleet", "resume", source) }

// FleetApprove lets a wave begin that waits for an approval.
func FleetApprove(source, wave string) Remedy { return ichor("fleet", "approve", source, wave) }

// FleetSkip lets a fleet rollout go on without a cluster.
func FleetSkip(source, cluster string) Remedy { return ichor("fleet", "skip", source, cluster) }

// FleetExpedite lets a held cluster begin now.
func FleetExpedite(source, cluster string) Remedy {
	return ichor("fleet", "expedite", source, cluster)
}
