package lives

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// The clocks of Zurich go forward on Sunday, 26 March 2000. The ledger judges each change of a node by them. A Prometheus gate takes part.
func TestWindowInLocalTime(t *testing.T) {
	zurich, err := time.LoadLocation("Europe/Zurich")
	if err != nil {
		t.Fatal(err)
	}
	const query = `errors{cluster="` + demo + `"}`
	const gate = `gates: [{name: errors, prometheus: {service: "monitoring/prometheus:9090", query: 'errors{cluster="CLUSTER_NAME"}', max: 0.01}}]`
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(time.Date(2000, time.March, 25, 20, 30, 0, 0, time.UTC)))
		l := newLife(t, nil)
		defer func() {
			if t.Failed() {
				t.Log(l.story())
			}
		}()
		l.deliver(file{planes: 1, max: 3})
		l.await("the cluster is ready", func() bool { return l.steady })
		f := l.file
		f.waits = gate
		f.sysctl++
		l.world.SetPrometheus(demo, query, world.Samples(0.5))
		if a := l.runWith(f.String(), "apply", "-f", "-", "--yes"); a.code == 0 || !strings.Contains(a.out+a.errOut, "is 0.5, above max 0.01") {
			t.Fatalf("with a failing gate, ichor apply exits with %d:\n%s%s", a.code, a.out, a.errOut)
		}
		l.world.SetPrometheus(demo, query, world.Samples(0))

		for day, opens := range []time.Time{
			time.Date(2000, time.March, 25, 21, 0, 0, 0, time.UTC), time.Date(2000, time.March, 26, 20, 0, 0, 0, time.UTC),
		} {
			f.sysctl++
			f.limits.window = window{opens: time.Date(2000, time.January, 1+day, 22, 0, 0, 0, time.UTC), length: time.Hour, zone: zurich}
			since := len(l.world.Events())
			l.deliver(f)
			l.await("the change waits", func() bool { return l.progress().OnlyWaits() })
			l.says("waits for the maintenance window until "+opens.Format("2006-01-02 15:04 UTC"), "status", demo)
			l.worker.Stop() // the next one replays the history
			time.Sleep(time.Until(opens) - 3*time.Minute)
			l.startWorker()
			l.pass(2 * time.Minute)
			l.wantUntouched(since)
			l.await("the change has ended", l.idle)
			if why := l.unhealthy(); why != "" || l.failure(l.latest()) != "" || time.Since(opens) > 10*time.Minute {
				t.Fatalf("at %s: %s%s", time.Now().UTC(), why, l.failure(l.latest()))
			}
		}
	})
}
