package runbook

import (
	"fmt"
	"strings"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/outdated"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
)

// UnfinishedText tells of a change that a restore or a recovery leaves unfinished. It follows a sentence. Both apply the addons, and
// report those that fail.
func UnfinishedText(rec cluster.Record) string {
	rec.Pending = plan.Except(rec.Pending, cluster.WorkOn(cluster.WorkAddon, plan.PendingAddons(rec)...))
	left := outdated.UnfinishedChange(rec)
	if len(left) == 0 {
		return ""
	}
	return fmt.Sprintf(". A change is not finished (%s); %s", strings.Join(left, "; "), upgradeplan.ContinueChange(rec))
}
