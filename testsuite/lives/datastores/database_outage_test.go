package datastores

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/lives"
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
	*lives.Life
	database *world.Database
	told     func(time.Duration, ...string)
}

func withTroubledDatabase(t *testing.T, f lives.File, story func(troubled)) {
	synctest.Test(t, func(t *testing.T) {
		l := troubled{Life: lives.NewLife(t, nil)}
		defer l.LogStory()
		if f.Pool {
			t.Chdir(t.TempDir())
			l.ProvidePool()
		}
		l.database = l.World.AddDatabase(troubledHost, lives.DatabasePassword)
		l.World.SetSecret(troubledURL, world.DatabaseURL(troubledHost, lives.DatabasePassword))
		f.More = "  datastore: kine\n  kine: {url: '" + troubledURL + "', image: 'registry.example.com/ichor-kine:v1'}\n"
		l.File, l.Floor = f, map[string]int{}
		l.Ichor("apply", "-f", "-", "--yes")
		l.told = l.Notify()
		l.File.More += "  notify: [{kind: webhook, url: 'env:HOOK'}]\n"
		story(l)
		wantNoPassword(l.Life)
	})
}

// returns starts the database, whose nodes need some minutes more.
func (l troubled) returns() {
	l.World.StallKubelets(slowStart, slices.Concat(l.Names(lives.Planes), l.Names(lives.Workers))...)
	l.database.SetAway(false)
}

// wantCalm requires that Ichor has done nothing to machines since an event, except to create some.
func (l troubled) wantCalm(since, created int) {
	l.T.Helper()
	events := l.World.Events()[since:]
	if len(events) != created || slices.ContainsFunc(events, func(e world.Event) bool { return e.Kind != world.Created }) {
		l.T.Fatalf("want only %d creations, got %v", created, events)
	}
}

// wantBlamed requires a cause in the status, and no advice to give up a machine.
func (l troubled) wantBlamed(want live.DatabaseFault, cause ...string) {
	l.T.Helper()
	text := l.Run("status", lives.Demo).Out
	l.WantTexts("ichor status", text, cause...)
	if strings.Contains(text, "ichor replace") || strings.Contains(text, string(remedy.Restore(lives.Demo))) || strings.Contains(text, lives.DatabasePassword) {
		l.T.Fatalf("ichor status gives wrong advice, or has the password:\n%s", text)
	}
	var s struct{ Groups []api.GroupStatus }
	l.Must(json.Unmarshal([]byte(l.Run("status", lives.Demo, "-o", "json").Out), &s))
	if got := s.Groups[slices.IndexFunc(s.Groups, func(g api.GroupStatus) bool { return g.Group == lives.Planes })].Database; got.Fault != want {
		l.T.Fatalf("the JSON has %+v, want the fault %q", got, want)
	}
}

func (l troubled) wantHealthy(workerNodes int) {
	l.T.Helper()
	if text := l.Run("status", lives.Demo).Out; strings.Contains(text, "✘") || l.Unhealthy() != "" || len(l.Names(lives.Workers)) != workerNodes {
		l.T.Fatalf("want a healthy cluster with %d worker nodes (%s):\n%s", workerNodes, l.Unhealthy(), text)
	}
}

// addStalled adds a worker node that does not join for a time.
func (l troubled) addStalled(d time.Duration) {
	before := l.Names(lives.Workers)
	l.Ichor("scale", lives.Demo+"/"+lives.Workers, "--by", "1")
	l.Soon("a machine is created", func() bool { return len(l.Names(lives.Workers)) > len(before) })
	l.World.StallKubelets(d, l.Machines(lives.Workers)[len(before)].Name)
}

// looksAtKine follows the advice for a control plane that does not reach the database.
func (l troubled) looksAtKine(problem string, m world.Machine) {
	l.T.Helper()
	p := l.Person("status", lives.Demo)
	p.Types = func(words []string) string { return l.World.KineLog(words[2], words[len(words)-1]) }
	advice.Look(l.T, p, problem, remedy.KineLog(m.Public, m.Name), "not serving the database")
}

func TestNoMachineSuffersForTheDatabase(t *testing.T) {
	withTroubledDatabase(t, lives.File{Planes: 3, Max: 3, RepairsPlanes: true}, func(l troubled) {
		l.Say("The database is away for ten minutes, just before a new node would join.")
		since := len(l.World.Events())
		l.addStalled(4 * time.Minute)
		l.told(3 * time.Minute)
		l.database.SetAway(true)
		l.told(10*time.Minute, outageBegun)
		l.wantBlamed(live.DatabaseUnreachable, apiIsDown+"does not answer", "start the database")
		l.Says(apiIsDown, "group", lives.Demo+"/"+lives.Planes)
		l.WantFirstLine(cluster.GroupID(lives.Demo, lives.Planes), "for the database")
		l.returns()
		l.told(15*time.Minute, outageOver)
		l.wantCalm(since, 1)
		l.wantHealthy(3)

		l.Say("One control plane does not reach it, and a worker node depends on that one.")
		since, cut := len(l.World.Events()), l.Machines(lives.Planes)[1]
		l.World.CutOffDatabase(true, cut.Name)
		l.World.StallKubelets(30*time.Minute, cut.Name, l.Names(lives.Workers)[0])
		l.told(27*time.Minute, "APIServerDown begun")
		l.wantBlamed("", "control plane "+cut.Name+" runs, but its API server does not work")
		l.looksAtKine("its API server does not work", cut)
		l.World.CutOffDatabase(false, cut.Name)
		l.Pass(5 * time.Minute)
		l.wantCalm(since, 0)
		l.wantHealthy(3)

		l.Say("Two control planes are lost, which is not the fault of the database.")
		for _, name := range l.Names(lives.Planes)[:2] {
			l.Dies(name, l.World.Vanish)
		}
		l.Pass(4 * time.Minute)
		l.Says(string(remedy.Restore(lives.Demo)), "status", lives.Demo)
	})
}

func TestTheDatabaseIsAwayForHours(t *testing.T) {
	for name, pool := range map[string]bool{"in a cloud": false, "on a pool": true} {
		t.Run(name, func(t *testing.T) {
			withTroubledDatabase(t, lives.File{Planes: 1, Max: 3, Pool: pool}, func(l troubled) {
				since, old := len(l.World.Events()), l.Names(lives.Workers)
				l.database.SetAway(true)
				l.told(2 * time.Minute)
				l.Ichor("scale", lives.Demo+"/"+lives.Workers, "--to", "3")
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
				l.Ichor("scale", lives.Demo+"/"+lives.Workers, "--delete", old[0])
				l.Pass(110 * time.Minute)
				l.wantCalm(since, 1)
				added := l.Machines(lives.Workers)[2].Name
				l.returns()
				l.Await("the scale-down ends", func() bool { return !l.Exists(old[0]) })
				l.Pass(15 * time.Minute)
				if got := l.Names(lives.Workers); len(got) != 2 || !l.Exists(old[1]) || !l.Exists(added) {
					l.T.Fatalf("the worker nodes are %v", got)
				}
				l.WantEvents(since, world.Rebooted, 0)
				l.WantEvents(since, world.Restarted, 0)
			})
		})
	}
}

// wantNothingGivenUp requires that a group has neither failed nor replaced a machine.
func (l troubled) wantNothingGivenUp(since int) {
	l.T.Helper()
	l.WantEvents(since, world.Deleted, 0)
	if s := l.StatusOfGroup(lives.Workers); s.Backoff != nil || slices.ContainsFunc(s.Members, func(m api.GroupMember) bool { return m.Replaces > 0 }) {
		l.T.Fatalf("the group has given up a machine: %+v", s.Members)
	}
}

func TestEachFaultOfTheDatabaseIsNamed(t *testing.T) {
	withTroubledDatabase(t, lives.File{Planes: 1, Max: 3}, func(l troubled) {
		since, plane := len(l.World.Events()), l.Machines(lives.Planes)[0]
		l.World.Set(world.DatabaseUnrouted, true)
		l.told(7*time.Minute, outageBegun)
		l.wantBlamed(live.DatabaseUnreachable, "the Kubernetes API answers, but for the Ichor workers the database", "backups and changes fail")
		l.World.Set(world.DatabaseUnrouted, false)
		l.told(2*time.Minute, outageOver)

		l.World.CutOffDatabase(true, plane.Name)
		l.told(7*time.Minute, "KubernetesSilent begun")
		l.wantBlamed("", "the database answers the Ichor workers")
		l.looksAtKine("the Kubernetes API has not answered", plane)
		l.World.CutOffDatabase(false, plane.Name)
		l.told(2*time.Minute, "KubernetesSilent over")

		l.World.AddDatabase(troubledHost, lives.DatabasePassword)
		l.told(7*time.Minute, outageBegun)
		l.wantBlamed(live.DatabaseUnusable, apiIsDown+"does not have the objects", string(remedy.ListBackups(lives.Demo)))
		l.database.AnswerAt(troubledHost)
		l.told(2*time.Minute, outageOver)
		l.wantCalm(since, 0)

		l.Say("The database goes away in an upgrade.")
		l.File.Talos++
		l.ApplyDetached(l.File.String())
		l.Soon("a worker node is drained", func() bool {
			return slices.ContainsFunc(l.Machines(lives.Workers), func(m world.Machine) bool { return m.Cordoned })
		})
		l.database.SetAway(true)
		l.Pass(30 * time.Minute)
		if !slices.ContainsFunc(l.Machines(lives.Workers), func(m world.Machine) bool { return m.Boots == 1 }) {
			l.T.Fatal("the upgrade has gone on to the next node")
		}
		l.returns()
		l.Pass(slowStart + time.Minute)
		l.Try("resume", lives.Demo)
		l.Await("the upgrade ends", l.Idle)
		l.WantEvents(since, world.Rebooted, 3)
		l.WantEvents(since, world.Deleted, 0)

		l.database.SetPassword("another")
		l.Pass(2 * time.Minute)
		l.wantBlamed(live.DatabaseRefuses, apiIsDown+"refuses: password authentication failed")
		l.World.SetSecret(troubledURL, world.DatabaseURL(troubledHost, "another"))
		advice.Follow(l.T, l.Agreeing("status", lives.Demo), apiIsDown, remedy.ApplyEdited(remedy.File))
		l.Pass(2 * time.Minute)
		l.wantHealthy(2)
	})
}

func TestTheDatabaseGoesBack(t *testing.T) {
	withTroubledDatabase(t, lives.File{Planes: 1, Max: 3}, func(l troubled) {
		const lost = "so its last writes were lost"
		earlier, gone := l.database.CopyTo("replica.example.com"), l.Names(lives.Workers)[0]
		l.Ichor("scale", lives.Demo+"/"+lives.Workers, "--to", "3", "--wait")
		l.Ichor("scale", lives.Demo+"/"+lives.Workers, "--delete", gone, "--wait")
		since, newer := len(l.World.Events()), l.Machines(lives.Workers)[1]
		l.database.GoBackTo(earlier)
		at := time.Now().UTC().Format(api.Minutes)
		l.told(3*time.Minute, "DatabaseWentBack begun")
		l.WantTexts("ichor status", l.Run("status", lives.Demo).Out, at+", "+lost, string(remedy.RestartKubelet(newer.Public)),
			string(remedy.Unprotect(lives.Demo)))
		l.Says(string(remedy.Drift(lives.Demo)), "status", lives.Demo)

		l.told(12 * time.Minute)
		l.WantEvents(since, world.Rebooted, 1)
		l.wantHealthy(2)

		l.Say("Its disk may have volumes that the database has lost.")
		l.Dies(newer.Name, l.World.Kill)
		l.told(20*time.Minute, "RepairStopped begun")
		l.WantEvents(since, world.Created, 0)
		l.Follow("would delete the local volumes", remedy.Unprotect(lives.Demo))
		l.Await("it is replaced", func() bool { return !l.Exists(newer.Name) })
		l.told(3*time.Minute, "RepairStopped over")

		l.Says(lost, "status", lives.Demo)
		l.database.Age(live.WentBackShown)
		l.told(2*time.Minute, "DatabaseWentBack over")
		if text := l.Run("status", lives.Demo).Out; strings.Contains(text, lost) || len(l.Record().Survivors.Nodes) > 0 {
			l.T.Fatalf("after a day, %v are protected, and the status is:\n%s", l.Record().Survivors.Nodes, text)
		}
	})
}
