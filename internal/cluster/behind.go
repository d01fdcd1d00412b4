package cluster

import "time"

// Following is the source that follows a cluster, with what it knows of it.
type Following struct {
	Source  GitSource
	Cluster FollowedCluster
	// Lags says that the newest commit is refused or cannot be read, so that the file may have changed since.
	Lags bool
	// Err says why the source cannot be read. Nothing else is set then.
	Err error
}

// TalosReleases are the versions that the Image Factory builds, and when a worker has asked it. They are empty before the first answer.
type TalosReleases struct {
	Versions []string  `json:"versions"`
	Read     time.Time `json:"read"`
}

// ToldBehind is the last notice that a cluster is behind.
type ToldBehind struct {
	// Keys identify its reasons.
	Keys []string `json:"keys"`
	// Since is when it was published; zero once it has been ended.
	Since time.Time `json:"since,omitzero"`
}
