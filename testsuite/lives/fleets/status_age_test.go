package fleets

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/ichor-project/ichor/testsuite/lives"
)

func TestStatusSaysHowOldItIs(t *testing.T) {
	lives.AfterCreation(t, "with and without a worker", lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		status := func(health string) (groups []struct{ Read time.Time }) {
			l.T.Helper()
			var s struct {
				Health string
				Groups []struct{ Read time.Time }
			}
			out := l.Run("status", lives.Demo, "-o", "json").Out
			if err := json.Unmarshal([]byte(out), &s); err != nil || s.Health != health {
				l.T.Fatalf("want the health %s (%v):\n%s", health, err, out)
			}
			l.Says(`"health": "`+health+`"`, "list", "-o", "json")
			return s.Groups
		}
		for range 4 { // at several times between two comparisons with the cloud
			l.Pass(7 * time.Minute)
			for _, g := range status("ok") {
				if age := time.Since(g.Read); age > 90*time.Second {
					l.T.Errorf("the nodes are said to have been read %s ago", age)
				}
			}
		}
		l.Worker.Stop()
		l.Without(time.Hour)
		status("unknown")
		l.Says("unknown (recorded as ready)", "status", lives.Demo)
		l.Says("unknown (recorded as ready)", "list")
		l.StartWorker()
		l.Pass(3 * time.Minute)
		status("ok")
	})
}
