package upgrades

import (
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// The end of the block after a soak is no permission: the next node still waits for the end of a pause, for a window, and for its approval.
func TestLimitsOutlastTheBlockAfterASoak(t *testing.T) {
	for _, limit := range []string{"a pause", "a window", "an approval"} {
		for _, end := range []string{"cured", "accepted"} {
			lives.AfterCreation(t, limit+", "+end, lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
				l.ProvideChart()
				l.ApplyNow(lives.File{Planes: 1, Max: 3, Addon: 1})
				closes := time.Now().Add(20 * time.Minute)
				setting := map[string]string{"a window": lives.WindowIn(-40 * time.Minute), "an approval": lives.ForEachNode}
				l.File.Env, l.File.Waits = 1, strings.Replace(lives.ForSoak, "1h", "5m", 1)+"\n    "+setting[limit]
				l.Ichor("apply", "-f", "-", "--yes", "--detach")
				if limit == "an approval" {
					l.Slowly("the canary asks", func() bool { return l.Progress().PendingApproval != "" })
					l.Ichor("approve", lives.Demo)
				}
				l.Slowly("the canary soaks", func() bool { return l.Record().Soak.Active() })
				since := len(l.World.Events())
				l.World.CrashAddon(lives.Demo, "shop")
				blockedBy(l, "after the soak")
				switch limit {
				case "a pause":
					l.Ichor("pause", lives.Demo)
				case "a window":
					time.Sleep(time.Until(closes))
				}

				if end == "cured" {
					l.World.CrashAddon(lives.Demo, "")
				} else {
					l.Ichor("skip-node", lives.Demo, l.Record().Soak.Canary)
				}
				l.Slowly("the block ends", func() bool { return l.Progress().Blocked == "" })
				time.Sleep(10 * time.Minute)
				l.WantUntouched(since)

				if limit == "a window" { // the next is a day away
					l.WantTexts("the wait", l.Progress().Waits, "maintenance window")
					return
				}
				l.Ichor(map[string]string{"a pause": "resume", "an approval": "approve"}[limit], lives.Demo)
				firstWith(l, since, world.Rebooted)
			})
		}
	}
}
