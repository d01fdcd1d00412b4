package api

// TypePlanCluster says what an upgrade would do. It changes nothing and takes no lock, so it runs under any
// workflow id but that of the lock.
const TypePlanCluster = "PlanCluster"

// FeatureWaves stands among LaterTypes for a FollowSource that obeys the waves of a source. Older ones cannot read such a source.
const FeatureWaves = TypeFollowSource + "/waves"

// LaterTypes are the workflow types that workers of earlier releases lack. CheckAccount returns those that its
// worker has, since a run of an unknown type would never begin.
var LaterTypes = []string{
	TypeApplyCluster, TypePlanCluster, TypeCheckDrift, TypeFollowSource, TypeSendNotices, TypeBackupCluster, TypeRecoverCluster, TypeRotateSecrets,
	TypeReleaseCluster, TypeImportCluster, FeatureWaves,
}
