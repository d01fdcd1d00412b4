package outdated

import (
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
)

const (
	// behindNoticeLife is how long the notice stands, for receivers that are away. It does not stand for as long as the cluster is behind:
	// Alertmanager would get it every five minutes, which are twelve actions of Temporal an hour for most clusters of a fleet.
	behindNoticeLife = 30 * time.Minute
	// behindNoticeAge is the age below which a cluster gets no notice: people have just chosen its versions.
	behindNoticeAge = 24 * time.Hour
)

// NextBehindNotice returns what people are told about the versions of a cluster, and what they know afterwards. Without publish nothing
// changes; with it, no notices end the last one. A reason is told once for each version. A spec that is not applied is left to the messages
// of its source and its operation.
func NextBehindNotice(
	rec cluster.Record, s SupportStatus, told cluster.BehindNotice, now time.Time,
) (notices []cluster.Notice, next cluster.BehindNotice, publish bool) {
	var keys, texts []string
	for _, l := range s.Behind {
		if l.Reason != BehindSpec {
			keys, texts = append(keys, l.key), append(texts, l.What)
		}
	}
	settled := now.Sub(rec.CreatedAt) >= behindNoticeAge && len(UnfinishedChange(rec)) == 0 // an upgrade records the versions on its way
	switch {
	case settled && len(plan.Except(keys, told.Keys)) > 0:
		return []cluster.Notice{{
			ID: strings.Join(keys, ", "), Type: cluster.NoticeBehind, Info: true, What: strings.Join(texts, "; "),
			Impact: "Ichor upgrades the cluster when its spec has newer versions.",
		}}, cluster.BehindNotice{Keys: keys, Since: now.UTC()}, true
	case !told.Since.IsZero() && now.Sub(told.Since) >= behindNoticeLife:
		return nil, cluster.BehindNotice{Keys: told.Keys}, true
	}
	return nil, told, false
}
