package lives

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

const (
	troubledHost = "db.example.com"
	troubledURL  = "env:DATABASE_URL"
	// slowStart is how long nodes stay not ready after the database has returned.
	slowStart   = 4 * time.Minute
	apiIsDown   = "the Kubernetes API is down, because the database db.example.com:5432/kubernetes "
	outageBegun = "DatabaseUnavailable begun"
	outageOver  = "DatabaseUnavailable over"
)

// troubled is a cluster with kine whose database fails.
type troubled struct {
	*life
	database *world.Database
	told     func(time.Duration, ...string)
}

func withTroubledDatabase(t *testing.T, f file, story func(troubled)) {
	synctest.Test(t, func(t *testing.T) {
		l := troubled{life: newLife(t, nil)}
		defer func() {
			if t.Failed() {
				t.Log(l.story())
			}
		}()
		if f.pool {
			t.Chdir(t.TempDir())
			l.providePool()
		}
		l.database = l.world.AddDatabase(troubledHost, databasePassword)
		l.world.SetSecret(troubledURL, world.DatabaseURL(troubledHost, databasePassword))
		f.more = "  datastore: kine\n  kine: {url: '" + troubledURL + "', image: 'registry.example.com/ichor-kine:v1'}\n"
		l.file, l.floor = f, map[string]int{}
		l.ichor("apply", "-f", "-", "--yes")
		l.told = l.notify()
		l.file.more += "  notify: [{kind: webhook, url: 'env:HOOK'}]\n"
		story(l)
		l.wantNoPassword()
	})
}

// returns starts the database, whose nodes need some minutes more.
func (l troubled) returns() {
	l.world.StallKubelets(slowStart, slices.Concat(l.names(planes), l.names(workers))...)
	l.database.SetAway(false)
}

// wantCalm requires that Ichor has done nothing to machines since an event, except to create some.
func (l troubled) wantCalm(since, created int) {
	l.t.Helper()
	events := l.world.Events()[since:]
	if len(events) != created || slices.ContainsFunc(events, func(e world.Event) bool { return e.Kind != world.Created }) {
		l.t.Fatalf("want only %d creations, got %v", created, events)
	}
}

// wantBlamed requires a cause in the status, and no advice to give up a machine.
func (l troubled) wantBlamed(want cluster.DatabaseFault, cause ...string) {
	l.t.Helper()
	text := l.run("status", demo).out
	l.wantTexts("ichor status", text, cause...)
	if strings.Contains(text, "ichor replace") || strings.Contains(text, string(remedy.Restore(demo))) || strings.Contains(text, databasePassword) {
		l.t.Fatalf("ichor status gives wrong advice, or has the password:\n%s", text)
	}
	var s struct{ Groups []api.GroupStatus }
	l.must(json.Unmarshal([]byte(l.run("status", demo, "-o", "json").out), &s))
	if got := s.Groups[slices.IndexFunc(s.Groups, func(g api.GroupStatus) bool { return g.Group == planes })].Database; got.Fault != want {
		l.t.Fatalf("the JSON has %+v, want the fault %q", got, want)
	}
}

func (l troubled) wantHealthy(workerNodes int) {
	l.t.Helper()
	if text := l.run("status", demo).out; strings.Contains(text, "✘") || l.unhealthy() != "" || len(l.names(workers)) != workerNodes {
		l.t.Fatalf("want a healthy cluster with %d worker nodes (%s):\n%s", workerNodes, l.unhealthy(), text)
	}
}

// addStalled adds a worker node that does not join for a time.
func (l troubled) addStalled(d time.Duration) {
	before := l.names(workers)
	l.ichor("scale", demo+"/"+workers, "--by", "1")
	l.soon("a machine is created", func() bool { return len(l.names(workers)) > len(before) })
	l.world.StallKubelets(d, l.machines(workers)[len(before)].Name)
}

// looksAtKine follows the advice for a control plane that does not reach the database.
func (l troubled) looksAtKine(problem string, m world.Machine) {
	l.t.Helper()
	p := l.person("status", demo)
	p.Types = func(words []string) string { return l.world.KineLog(words[2], words[len(words)-1]) }
	advice.Look(l.t, p, problem, remedy.KineLog(m.Public, m.Name), "not serving the database")
}

func TestNoMachineSuffersForTheDatabase(t *testing.T) {
	withTroubledDatabase(t, file{planes: 3, max: 3, repairsPlanes: true}, func(l troubled) {
		l.say("The database is away for ten minutes, just before a new node would join.")
		since := len(l.world.Events())
		l.addStalled(4 * time.Minute)
		l.told(3 * time.Minute)
		l.database.SetAway(true)
		l.told(10*time.Minute, outageBegun)
		l.wantBlamed(cluster.DatabaseUnreachable, apiIsDown+"does not answer", "start the database")
		l.says(apiIsDown, "group", demo+"/"+planes)
		l.wantFirstLine(cluster.GroupID(demo, planes), "for the database")
		l.returns()
		l.told(15*time.Minute, outageOver)
		l.wantCalm(since, 1)
		l.wantHealthy(3)

		l.say("One control plane does not reach it, and a worker node depends on that one.")
		since, cut := len(l.world.Events()), l.machines(planes)[1]
		l.world.CutOffDatabase(true, cut.Name)
		l.world.StallKubelets(30*time.Minute, cut.Name, l.names(workers)[0])
		l.told(27*time.Minute, "APIServerDown begun")
		l.wantBlamed("", "control plane "+cut.Name+" runs, but its API server does not work")
		l.looksAtKine("its API server does not work", cut)
		l.world.CutOffDatabase(false, cut.Name)
		l.pass(5 * time.Minute)
		l.wantCalm(since, 0)
		l.wantHealthy(3)

		l.say("Two control planes are lost, which is not the fault of the database.")
		for _, name := range l.names(planes)[:2] {
			l.dies(name, l.world.Vanish)
		}
		l.pass(4 * time.Minute)
		l.says(string(remedy.Restore(demo)), "status", demo)
	})
}

func TestTheDatabaseIsAwayForHours(t *testing.T) {
	for name, pool := range map[string]bool{"in a cloud": false, "on a pool": true} {
		t.Run(name, func(t *testing.T) {
			withTroubledDatabase(t, file{planes: 1, max: 3, pool: pool}, func(l troubled) {
				since, old := len(l.world.Events()), l.names(workers)
				l.database.SetAway(true)
				l.told(2 * time.Minute)
				l.ichor("scale", demo+"/"+workers, "--to", "3")
				l.told(8*time.Minute, outageBegun)
				if pool { // its machine is installed only when the API answers
					l.told(10 * time.Minute)
					l.wantNothingGivenUp(since)
					l.returns()
					l.told(10*time.Minute, outageOver)
					l.wantNothingGivenUp(since)
					l.wantHealthy(3)
					return
				}
				l.ichor("scale", demo+"/"+workers, "--delete", old[0])
				l.pass(110 * time.Minute)
				l.wantCalm(since, 1)
				added := l.machines(workers)[2].Name
				l.returns()
				l.await("the scale-down ends", func() bool { return !l.exists(old[0]) })
				l.pass(15 * time.Minute)
				if got := l.names(workers); len(got) != 2 || !l.exists(old[1]) || !l.exists(added) {
					l.t.Fatalf("the worker nodes are %v", got)
				}
				l.wantEvents(since, world.Rebooted, 0)
				l.wantEvents(since, world.Restarted, 0)
			})
		})
	}
}

// wantNothingGivenUp requires that a group has neither failed nor replaced a machine.
func (l troubled) wantNothingGivenUp(since int) {
	l.t.Helper()
	l.wantEvents(since, world.Deleted, 0)
	if s := l.statusOfGroup(workers); s.Backoff != nil || slices.ContainsFunc(s.Members, func(m api.GroupMember) bool { return m.Replaces > 0 }) {
		l.t.Fatalf("the group has given up a machine: %+v", s.Members)
	}
}

func TestEachFaultOfTheDatabaseIsNamed(t *testing.T) {
	withTroubledDatabase(t, file{planes: 1, max: 3}, func(l troubled) {
		since, plane := len(l.world.Events()), l.machines(planes)[0]
		l.world.Set(world.DatabaseUnrouted, true)
		l.told(7*time.Minute, outageBegun)
		l.wantBlamed(cluster.DatabaseUnreachable, "the Kubernetes API answers, but for the Ichor workers the database", "backups and changes fail")
		l.world.Set(world.DatabaseUnrouted, false)
		l.told(2*time.Minute, outageOver)

		l.world.CutOffDatabase(true, plane.Name)
		l.told(7*time.Minute, "KubernetesSilent begun")
		l.wantBlamed("", "the database answers the Ichor workers")
		l.looksAtKine("the Kubernetes API has not answered", plane)
		l.world.CutOffDatabase(false, plane.Name)
		l.told(2*time.Minute, "KubernetesSilent over")

		l.world.AddDatabase(troubledHost, databasePassword)
		l.told(7*time.Minute, outageBegun)
		l.wantBlamed(cluster.DatabaseUnusable, apiIsDown+"does not have the objects", string(remedy.ListBackups(demo)))
		l.database.AnswerAt(troubledHost)
		l.told(2*time.Minute, outageOver)
		l.wantCalm(since, 0)

		l.say("The database goes away in an upgrade.")
		l.file.talos++
		l.applyDetached(l.file.String())
		l.soon("a worker node is drained", func() bool {
			return slices.ContainsFunc(l.machines(workers), func(m world.Machine) bool { return m.Cordoned })
		})
		l.database.SetAway(true)
		l.pass(30 * time.Minute)
		if !slices.ContainsFunc(l.machines(workers), func(m world.Machine) bool { return m.Boots == 1 }) {
			l.t.Fatal("the upgrade has gone on to the next node")
		}
		l.returns()
		l.pass(slowStart + time.Minute)
		l.try("resume", demo)
		l.await("the upgrade ends", l.idle)
		l.wantEvents(since, world.Rebooted, 3)
		l.wantEvents(since, world.Deleted, 0)

		l.database.SetPassword("another")
		l.pass(2 * time.Minute)
		l.wantBlamed(cluster.DatabaseRefuses, apiIsDown+"refuses: password authentication failed")
		l.world.SetSecret(troubledURL, world.DatabaseURL(troubledHost, "another"))
		advice.Follow(l.t, l.agreeing("status", demo), apiIsDown, remedy.ApplyEdited(remedy.File))
		l.pass(2 * time.Minute)
		l.wantHealthy(2)
	})
}

func TestTheDatabaseGoesBack(t *testing.T) {
	withTroubledDatabase(t, file{planes: 1, max: 3}, func(l troubled) {
		const lost = "so its last writes were lost"
		earlier, gone := l.database.CopyTo("replica.example.com"), l.names(workers)[0]
		l.ichor("scale", demo+"/"+workers, "--to", "3", "--wait")
		l.ichor("scale", demo+"/"+workers, "--delete", gone, "--wait")
		since, newer := len(l.world.Events()), l.machines(workers)[1]
		l.database.GoBackTo(earlier)
		at := time.Now().UTC().Format(api.Minutes)
		l.told(3*time.Minute, "DatabaseWentBack begun")
		l.wantTexts("ichor status", l.run("status", demo).out, at+", "+lost, string(remedy.RestartKubelet(newer.Public)), string(remedy.Unprotect(demo)))
		l.says(string(remedy.Drift(demo)), "status", demo)

		l.told(12 * time.Minute)
		l.wantEvents(since, world.Rebooted, 1)
		l.wantHealthy(2)

		l.say("Its disk may have volumes that the database has lost.")
		l.dies(newer.Name, l.world.Kill)
		l.told(20*time.Minute, "RepairStopped begun")
		l.wantEvents(since, world.Created, 0)
		l.follow("would delete the local volumes", remedy.Unprotect(demo))
		l.await("it is replaced", func() bool { return !l.exists(newer.Name) })
		l.told(3*time.Minute, "RepairStopped over")

		l.says(lost, "status", demo)
		l.database.Age(cluster.WentBackShown)
		l.told(2*time.Minute, "DatabaseWentBack over")
		if text := l.run("status", demo).out; strings.Contains(text, lost) || len(l.record().Survivors.Nodes) > 0 {
			l.t.Fatalf("after a day, %v are protected, and the status is:\n%s", l.record().Survivors.Nodes, text)
		}
	})
}
