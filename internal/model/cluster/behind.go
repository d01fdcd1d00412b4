package cluster

import "time"

// TalosReleases are the versions that the Image Factory builds, and when a worker has asked it. They are empty before the first answer.
type TalosReleases struct {
	Versions []string  `json:"versions"`
	Read     time.Time `json:"read"`
}

// BehindNotice is the last notice that a cluster is behind.
type BehindNotice struct {
	// Keys identify its reasons.
	Keys []string `json:"keys"`
	// Since is when it was published; zero once it has been ended.
	Since time.Time `json:"since,omitzero"`
}
