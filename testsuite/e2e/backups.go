package e2e

import (
	"encoding/json"
	"slices"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// UntilBackedUp waits for the first backup of a new cluster, so that those which a test makes are newer.
func (s *System) UntilBackedUp(name string) {
	s.T.Helper()
	s.Until(name+" has its first backup", func() bool {
		var all []cluster.StoredBackup
		if err := json.Unmarshal([]byte(s.Ichor(OK, nil, "backups", name, "-o", "json").Stdout), &all); err != nil {
			s.T.Fatal(err)
		}
		return slices.ContainsFunc(all, cluster.StoredBackup.Usable)
	})
}
