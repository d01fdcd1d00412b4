package upgrades

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// The clocks of Zurich go forward on Sunday, 26 March 2000. The ledger judges each change of a node by them. A Prometheus gate takes part.
func TestWindowInLocalTime(t *testing.T) {
	zurich, err := time.LoadLocation("Europe/Zurich")
	if err != nil {
		t.Fatal(err)
	}
	const query = `errors{cluster="` + lives.Demo + `"}`
	const gate = `gates: [{name: errors, prometheus: {service: "monitoring/prometheus:9090", query: 'errors{cluster="CLUSTER_NAME"}', max: 0.01}}]`
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(time.Date(2000, time.March, 25, 20, 30, 0, 0, time.UTC)))
		l := lives.NewLife(t, nil)
		defer l.LogStory()
		l.Deliver(lives.File{Planes: 1, Max: 3})
		l.Await("the cluster is ready", func() bool { return l.Steady })
		f := l.File
		f.Waits = gate
		f.Sysctl++
		l.World.SetPrometheus(lives.Demo, query, world.Samples(0.5))
		if a := l.RunWith(f.String(), "apply", "-f", "-", "--yes"); a.Code == 0 || !strings.Contains(a.Out+a.ErrOut, "is 0.5, above max 0.01") {
			t.Fatalf("with a failing gate, ichor apply exits with %d:\n%s%s", a.Code, a.Out, a.ErrOut)
		}
		l.World.SetPrometheus(lives.Demo, query, world.Samples(0))

		for day, opens := range []time.Time{
			time.Date(2000, time.March, 25, 21, 0, 0, 0, time.UTC), time.Date(2000, time.March, 26, 20, 0, 0, 0, time.UTC),
		} {
			f.Sysctl++
			f.Limits.Window = lives.Window{Opens: time.Date(2000, time.January, 1+day, 22, 0, 0, 0, time.UTC), Length: time.Hour, Zone: zurich}
			since := len(l.World.Events())
			l.Deliver(f)
			l.Await("the change waits", func() bool { return l.Progress().OnlyWaits() })
			l.Says("waits for the maintenance window until "+opens.Format("2006-01-02 15:04 UTC"), "status", lives.Demo)
			l.Worker.Stop() // the next one replays the history
			time.Sleep(time.Until(opens) - 3*time.Minute)
			l.StartWorker()
			l.Pass(2 * time.Minute)
			l.WantUntouched(since)
			l.Await("the change has ended", l.Idle)
			if why := l.Unhealthy(); why != "" || l.Failure(l.Latest()) != "" || time.Since(opens) > 10*time.Minute {
				t.Fatalf("at %s: %s%s", time.Now().UTC(), why, l.Failure(l.Latest()))
			}
		}
	})
}
