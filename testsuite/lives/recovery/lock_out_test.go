package recovery

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// inNewOffice tells a story of a cluster with a backup whose worker has just got another address.
func inNewOffice(t *testing.T, name string, c lives.InitCloud, flags string, story func(*lives.Initial)) {
	t.Run(name+" on "+c.Name, func(t *testing.T) {
		lives.FromInit(t, c, flags, func(s *lives.Initial) {
			s.Exits(0, lives.ApplyInitial)
			s.Exits(0, "backup demo")
			s.World.MoveWorker(lives.NewOffice)
			story(s)
		})
	})
}

// saysOnce requires that a command names the lock-out as its only problem, with a way in.
func saysOnce(s *lives.Initial, line, way string) {
	s.T.Helper()
	a := s.Tell(strings.Fields(line)...)
	if text := a.Out + a.ErrOut; strings.Count(text, lives.LockedOut) != 1 || !strings.Contains(text, way) || strings.Contains(text, "has not answered since") {
		s.T.Fatalf("ichor %s exits with %d:\n%s", line, a.Code, text)
	}
}

func TestLockOut(t *testing.T) {
	const way = "present address into spec.network.adminCIDRs"
	for _, c := range []lives.InitCloud{lives.InitCloudscale, lives.InitAWS} {
		inNewOffice(t, "apply gets in", c, "--control-planes 3", func(s *lives.Initial) {
			time.Sleep(10 * time.Minute)
			saysOnce(s, "status demo", way)
			saysOnce(s, "doctor", way)
			saysOnce(s, lives.ApplyInitial, way)
			if out := s.Exits(0, "status demo"); strings.Count(out, "✘") != 1 {
				t.Errorf("the failed apply is another problem:\n%s", out)
			}

			before := s.Of("")
			s.Set(lives.NewAdmins)
			if named := strings.Contains(s.Exits(0, "plan -f demo.yaml"), "cannot filter"); named || s.World.AdmitsAnywhere(lives.NewOffice) {
				t.Errorf("the plan names an open listener: %t; it has changed a firewall: %t", named, s.World.AdmitsAnywhere(lives.NewOffice))
			}
			s.LosingResults([]string{"AdmitAdministrators"}, func() { s.Exits(0, lives.ApplyInitial) })
			s.WantOnlyNewOffice()
			if !slices.EqualFunc(before, s.Of(""), func(a, b world.Machine) bool { return a.ID == b.ID && a.Boots == b.Boots }) {
				t.Error("a machine was rebooted or replaced")
			}
		})
		inNewOffice(t, "restore gets in", c, "--control-planes 3", func(s *lives.Initial) {
			for _, m := range s.Of(lives.Planes)[:2] {
				s.World.Vanish(m.Name)
			}
			s.Exits(4, "restore demo --yes", lives.LockedOut, "ichor restore demo -f FILE")
			s.Set(lives.NewAdmins)
			s.Exits(0, "restore demo -f demo.yaml --yes", "then admits "+lives.NewOffice)
			s.WantOnlyNewOffice()
		})
		inNewOffice(t, "a deleted cluster is recovered", c, "", func(s *lives.Initial) {
			s.World.MoveWorker(lives.OldOffice)
			s.Exits(0, "delete demo --yes")
			if s.World.MoveWorker(lives.NewOffice); c == lives.InitAWS { // its machines then have the old ranges
				saysOnce(s, "recover demo --yes", "ichor recover demo -f FILE")
			}
			s.Set(lives.NewAdmins)
			s.Exits(0, "recover demo -f demo.yaml --yes")
			s.WantOnlyNewOffice()
		})
	}
	for name, loses := range map[string]bool{"recover reaches the worker nodes": true, "so it does with groups that run": false} {
		inNewOffice(t, name, lives.InitCloudscale, "", func(s *lives.Initial) {
			if loses {
				s.LoseTemporal()
			}
			survivor := s.Of("general")[0]
			s.World.Vanish(s.Of(lives.Planes)[0].Name)
			s.Set(lives.NewAdmins)
			s.Exits(0, "recover demo -f demo.yaml --yes")
			if s.WantOnlyNewOffice(); s.Of("general")[0].ID != survivor.ID {
				t.Error("the worker node was replaced")
			}
		})
	}
	inNewOffice(t, "apply gets in without Temporal's data", lives.InitCloudscale, "", func(s *lives.Initial) {
		s.LoseTemporal()
		since := len(s.World.Events())
		time.Sleep(2 * lives.Healing)
		saysOnce(s, "status demo", way)
		saysOnce(s, "doctor", way)
		if out := s.Exits(0, "status demo"); strings.Count(out, "✘") != 1 {
			t.Errorf("the lost groups are another problem:\n%s", out)
		}
		s.Set(lives.NewAdmins)
		s.Exits(0, lives.ApplyInitial)
		s.WantOnlyNewOffice()
		s.WantEvents(since, world.Created, 0)
	})
	inNewOffice(t, "new machines admit the worker although the change is refused", lives.InitCloudscale, "--control-planes 3", func(s *lives.Initial) {
		dead := s.Of(lives.Planes)[2].Name
		s.World.Vanish(dead)
		s.Set(lives.NewAdmins)
		s.Exits(4, lives.ApplyInitial)
		s.Exits(0, "replace demo "+dead)
		s.Exits(0, lives.ApplyInitial)
		s.WantOnlyNewOffice()
	})
	inNewOffice(t, "a node that was off gets the ranges later", lives.InitCloudscale, "", func(s *lives.Initial) {
		node := s.Of("general")[0].Name
		s.Exits(0, "pause demo/general")
		s.World.SwitchOff(node)
		s.World.Vanish(s.Of(lives.Planes)[0].Name)
		s.Set(lives.NewAdmins)
		s.Exits(0, "restore demo -f demo.yaml --yes")
		s.World.SwitchOn(node)
		time.Sleep(5 * time.Minute)
		s.Exits(0, "resume demo/general")
		s.Exits(0, lives.ApplyInitial)
		s.WantOnlyNewOffice()
	})
	inNewOffice(t, "an upgrade gets in", lives.InitCloudscale, "", func(s *lives.Initial) {
		s.Set(lives.NewAdmins)
		s.Exits(0, "upgrade demo -f demo.yaml --yes --single-control-plane")
		s.WantOnlyNewOffice()
	})
	inNewOffice(t, "a wrong range is tried, and closed with the old one", lives.InitAWS, "", func(s *lives.Initial) {
		s.Set("network.adminCIDRs: [198.18.0.1/32]")
		if s.Exits(4, lives.ApplyInitial, lives.LockedOut); s.World.ForwardsTalos() {
			t.Error("the listener is left")
		}
		s.Set(lives.NewAdmins)
		s.Exits(0, lives.ApplyInitial)
		if s.WantOnlyNewOffice(); s.World.AdmitsAnywhere("198.18.0.1") {
			t.Error("the wrong range is admitted")
		}
	})
	inNewOffice(t, "a sweep removes the listener after a crash", lives.InitAWS, "", func(s *lives.Initial) {
		s.Set(lives.NewAdmins)
		s.Exits(0, lives.ApplyInitial+" --detach")
		s.Soon("there is a listener", s.World.ForwardsTalos)
		s.Worker.Kill()
		s.Must(s.Client.TerminateWorkflow(s.T.Context(), cluster.LifecycleID(lives.Demo), "", "by a person"))
		s.StartWorker()
		if time.Sleep(31 * time.Minute); s.World.ForwardsTalos() {
			t.Fatal("the listener is left")
		}
		s.Exits(0, lives.ApplyInitial)
		s.WantOnlyNewOffice()
	})
	inNewOffice(t, "a restore keeps the ranges that admit the worker", lives.InitCloudscale, "", func(s *lives.Initial) {
		s.World.MoveWorker(lives.OldOffice)
		s.World.Vanish(s.Of(lives.Planes)[0].Name)
		s.Set(lives.NewAdmins)
		s.Exits(0, "restore demo -f demo.yaml --yes", "still have access")
		time.Sleep(5 * time.Minute)
		s.Exits(0, "backup demo")
	})
	inNewOffice(t, "the message names the way in", lives.InitPool, "", func(s *lives.Initial) {
		const way = "give the worker an address in 127.0.0.0/8 or in the nodes' network 10.0.0.0/24"
		time.Sleep(10 * time.Minute)
		saysOnce(s, "status demo", way)
		s.Set(lives.NewAdmins)
		saysOnce(s, lives.ApplyInitial, way)
		s.World.MoveWorker("10.0.0.99")
		s.Exits(0, lives.ApplyInitial)
		s.World.MoveWorker(lives.NewOffice)
		s.WantOnlyNewOffice()
	})
}
