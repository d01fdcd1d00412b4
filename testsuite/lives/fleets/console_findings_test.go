package fleets

import (
	"html"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/lives"
)

func TestFailedBackupIsShownWithItsCause(t *testing.T) {
	const page, failed = "/clusters/demo", "the backup requested at"
	lives.ByHand(t, lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		t := l.T
		m, plane := newTeam(l, "clusters: [demo]"), l.Names(lives.Planes)[0]
		backups := func(texts ...string) string {
			_, card, _ := strings.Cut(m.opens(m.olga, page, texts...), `id="backups"`)
			card, _, _ = strings.Cut(card, "</section>")
			return card
		}
		form := m.form(m.olga, page, "backup")
		l.Dies(plane, l.World.Kill)
		if body := m.wantPage(form.send(), http.StatusOK, "Requested."); strings.Contains(body, "Done.") || !strings.Contains(backups(), ">Running<") {
			t.Errorf("a running backup is shown as:\n%s", body)
		}
		l.Await("the backup has failed", func() bool { return strings.Contains(l.Run("status", lives.Demo).Out, " has failed: ") })
		if card := backups("he backup requested at"); !strings.Contains(card, ">Failed<") || !strings.Contains(card, "does not answer") {
			t.Errorf("a failed backup is shown as:\n%s", card)
		}
		m.opens(m.vera, "/", "he backup requested at", ">Failed<")
		l.World.Crash(plane)
		delete(l.Dead, plane)
		l.Await("the control plane is back", func() bool { return l.Unhealthy() == "" })
		l.Follow(failed, remedy.Backup(lives.Demo))
	})
}

func TestHiddenNamesLeaveWordsAlone(t *testing.T) {
	const reason = "freeze until 2027-01-04 08:00"
	members := map[string]*lives.Member{"store": {Env: "test"}, "ichor": {Env: "prod"}, "resume": {Env: "prod"}, "changes": {Env: "prod"}}
	lives.InFleet(t, time.Time{}, lives.WavesFile("{name: all, soak: 0s}"), members, func(f *lives.FleetLife) {
		m := newTeam(f.Life, "labels: {env: test}")
		olga := m.Laptop("olga", false)
		m.Grant("{users: [olga@example.com], role: operator, labels: {env: test}}")
		paused := logIn(olga).Run("pause", "store", "--reason", reason)
		status := olga.Run("status", "store")
		for _, text := range []string{paused.Out + paused.ErrOut, status.Out, m.opens(m.olga, "/clusters/store", "("+reason+")")} {
			if strings.Contains(text, "[hidden]") || !strings.Contains(text, "ichor resume store") {
				f.T.Errorf("the advice is rewritten:\n%s", text)
			}
		}
	})
}

func TestChangePageDuringAnUpgrade(t *testing.T) {
	const page, change = "/clusters/demo", "/clusters/demo/change"
	synctest.Test(t, func(t *testing.T) {
		l := lives.NewLife(t, nil)
		l.ProvideChart()
		l.Followed = true
		l.AddSource(lives.Fleet)
		l.Deliver(lives.File{Planes: 1, Max: 3, Addon: 1})
		l.Await("the cluster is ready", func() bool { return l.Steady })
		m := newTeam(l, "clusters: [demo]")
		m.Deliver(lives.File{Planes: 1, Max: 3, Talos: 2, Waits: lives.ForEachNode, Sysctl: 1, Env: 1, Manifest: 1, Addon: 2})
		m.Await("it asks", func() bool { return m.Progress().PendingApproval != "" })
		first := m.Progress().PendingApproval
		body := m.opens(m.olga, change, "Talos v1.13.5 to v1.14.1, drains and reboots", "<del>262144</del>", "<ins>262145</ins>", "machine.env.EDITION",
			"Values of addon shop", "ConfigMap default/settings", "data.edition", `id="open-commit"`)
		if strings.Contains(body, ">e1<") || strings.Contains(body, ">e2<") {
			t.Errorf("the diff has a value that may be a secret:\n%s", body)
		}
		m.wantPage(m.form(m.olga, change, "approve").send(), http.StatusOK, "Done.")
		m.Await("it asks again", func() bool { asks := m.Progress().PendingApproval; return asks != "" && asks != first })
		left := func(path string, texts ...string) {
			if body := m.opens(m.vera, path, texts...); strings.Contains(body, "No field differs") {
				t.Errorf("nothing seems to be left:\n%s", body)
			}
		}
		left(change, "1 of 3 done", "The spec has v1.14.1")
		left("/", ">v1.13.5 to v1.14.1<", ">Needs approval<")
		m.Says("v1.13.5 to v1.14.1", "list")

		m.Cancel()
		m.Await("the source has noticed", func() bool { return m.State() == gitops.FollowStopped })
		left(change, "What is left", "The spec has v1.14.1")
		left(page, "Talos in the spec", "Talos v1.13.5, kubelet", "Talos v1.14.1, kubelet")
		left("/", ">v1.14.1 in the spec<")
		m.opens(m.vera, page+"/operations", "Canceled", "source:fleet", "Completed")
		m.opens(m.vera, page+"/operations?run="+m.Operations()[0].RunID, `class="timeline"`, "is ready")

		m.Grant("{users: [olga@example.com], role: operator}", "{users: [vera@example.com], role: viewer, clusters: [demo]}")
		olga := logIn(m.Laptop("olga", false))
		types(logIn(m.Laptop("vera", false)), 0, "status demo", "for ichor source resume, ask someone with the role operator on cluster demo")
		if out := olga.Run("status", lives.Demo).Out; regexp.MustCompile(`ichor apply|ichor upgrade|ask someone`).MatchString(out) {
			t.Errorf("an operator is advised:\n%s", out)
		}
		person := person(olga, "status demo")
		person.Waits = m.Await
		m.Stopped = nil
		advice.Follow(t, person, "no operation is running", remedy.ResumeSourceCluster(lives.Fleet, lives.Demo))
	})
}

func TestPagesAndCommandsFollowAFileThatBreaks(t *testing.T) {
	const page, file = "/clusters/demo", "demo.yaml"
	synctest.Test(t, func(t *testing.T) {
		l := lives.NewLife(t, nil)
		l.Followed = true
		l.AddSource(lives.Fleet)
		l.Deliver(lives.File{Planes: 1, Max: 3})
		l.Await("the cluster is ready", func() bool { return l.Steady && l.State() == gitops.FollowApplied })
		m := newTeam(l, "clusters: [demo]")
		m.opens(m.vera, page, "Last operation: Creation")
		upgraded := lives.File{Planes: 1, Max: 3, Talos: 2}
		m.Deliver(upgraded)
		m.Await("it is upgraded", func() bool { s, _ := m.Source(); return s.Commit.ID == m.Head && m.State() == gitops.FollowApplied })
		source, _ := m.Source()
		m.opens(m.vera, page+"/operations", "<p>Talos v1.13.5 to v1.14.1</p>", "</a> "+html.EscapeString(source.Commit.Subject))
		m.opens(m.vera, page, "1 stage<", " warning", " to change<")

		for _, step := range []struct {
			files   map[string]string
			state   gitops.FollowState
			problem string
		}{
			{m.WithDocuments(map[string]string{file: upgraded.String() + "\nsize: 3\n"}), gitops.FollowInvalid, file + " is corrected"},
			{map[string]string{"README.md": "empty"}, gitops.FollowMissing, file + " is gone"},
		} {
			commit := m.World.Repository(lives.Fleet).Commit(step.files)
			m.Await("the file is "+string(step.state), func() bool { return m.State() == step.state })
			m.opens(m.vera, page+"/change", "<code>"+commit[:7], "/commit/"+commit)
			for _, path := range []string{"/", page, "/sources/fleet"} {
				m.opens(m.vera, path, ">Problem<", step.problem)
			}
			m.opens(m.vera, page, `id="see-change"`)
			for _, command := range []string{"status demo", "list", "source list"} {
				if out := m.Run(strings.Fields(command)...).Out; !strings.Contains(out, step.problem) || !strings.Contains(out, "  problem") {
					t.Errorf("%s lacks the problem or the state:\n%s", command, out)
				}
			}
			m.Says(commit[:7]+"  "+file, "source", "show", lives.Fleet)
		}
		m.Deliver(upgraded)
		m.Await("the file is back", func() bool { return m.State() == gitops.FollowApplied })
		m.opens(m.vera, page, ">Healthy<", ">Applied<")

		m.World.Repository(lives.Fleet).Commit(map[string]string{"README.md": "retired"})
		retires := m.Agreeing("source", "list")
		m.Await("the file is gone", func() bool { return m.State() == gitops.FollowMissing })
		m.Says(string(remedy.Delete(lives.Demo)), "status", lives.Demo)
		retires.Types(advice.Words(remedy.Delete(lives.Demo)))
		m.Slowly("the source has no problem", func() bool { return strings.Contains(retires.Sees(), "  syncing") })
	})
}
