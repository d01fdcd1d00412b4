package live

import "time"

// TalosReleases are the versions that the Image Factory builds, and when a worker has asked it. They are empty before the first answer.
type TalosReleases struct {
	Versions []string  `json:"versions"`
	Read     time.Time `json:"read"`
}
