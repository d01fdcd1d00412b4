package repairplan

import (
	"fmt"

	"github.com/ichor-project/ichor/internal/base/remedy"
)

// UnlistedClaims stands for the claims of a node that has survived a restore, of which etcd may know nothing.
const UnlistedClaims = "any claims that are newer than the backup"

// SurvivorClaims is UnlistedClaims with the command that rules them out for a node.
func SurvivorClaims(name, node string) string {
	return fmt.Sprintf(`%s, until you run "%s"`, UnlistedClaims, remedy.Unprotect(name, node))
}

// SurvivorsAdvice says why some nodes of a cluster are protected, and how to end that. It is a sentence without its full stop.
func SurvivorsAdvice(name string, nodes []string) string {
	return fmt.Sprintf("Worker nodes that have survived the restore may have local volumes that are newer than the backup, so Ichor neither replaces "+
		"nor scales down %s. Save any such data, then run: %s", DescribeClaims(nodes), remedy.Unprotect(name))
}
