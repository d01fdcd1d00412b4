package lives

import (
	"encoding/json"
	"testing"
	"time"
)

func TestStatusSaysHowOldItIs(t *testing.T) {
	afterCreation(t, "with and without a worker", file{planes: 1, max: 3}, func(l *life) {
		status := func(health string) (groups []struct{ Read time.Time }) {
			l.t.Helper()
			var s struct {
				Health string
				Groups []struct{ Read time.Time }
			}
			out := l.run("status", demo, "-o", "json").out
			if err := json.Unmarshal([]byte(out), &s); err != nil || s.Health != health {
				l.t.Fatalf("want the health %s (%v):\n%s", health, err, out)
			}
			l.says(`"health": "`+health+`"`, "list", "-o", "json")
			return s.Groups
		}
		for range 4 { // at several times between two comparisons with the cloud
			l.pass(7 * time.Minute)
			for _, g := range status("ok") {
				if age := time.Since(g.Read); age > 90*time.Second {
					l.t.Errorf("the nodes are said to have been read %s ago", age)
				}
			}
		}
		l.worker.Stop()
		l.without(time.Hour)
		status("unknown")
		l.says("unknown (recorded as ready)", "status", demo)
		l.says("unknown (recorded as ready)", "list")
		l.startWorker()
		l.pass(3 * time.Minute)
		status("ok")
	})
}
