package activities_test

import (
	"strings"
	"testing"

	"github.com/ichor-project/ichor/activities/etcdact"
	"github.com/ichor-project/ichor/activities/talosact"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

func TestNothingIsSentToAnUnidentifiedNode(t *testing.T) {
	node := fixture.Planes[0]
	work := fixture.WorkOn(node)
	boot := talosact.RebootInput{NodeWorkInput: work, BootID: "boot-0"}
	for name, change := range map[string]func(*testing.T, *fixture.Activities) error{
		"config": func(t *testing.T, a *fixture.Activities) error {
			_, err := fixture.Act(t, a.ApplyMachineConfig, talosact.ApplyConfigInput{NodeWorkInput: work})
			return err
		},
		"installation": func(t *testing.T, a *fixture.Activities) error {
			_, err := fixture.Act(t, a.InstallTalos, talosact.InstallInput{NodeWorkInput: work, Image: "img"})
			return err
		},
		"upgrade": func(t *testing.T, a *fixture.Activities) error {
			return fixture.Do(t, a.UpgradeTalosWhole, talosact.WholeUpgradeInput{NodeWorkInput: work, Image: "img", BootID: "boot-0"})
		},
		"reboot":   func(t *testing.T, a *fixture.Activities) error { return fixture.Do(t, a.RebootNode, boot) },
		"rollback": func(t *testing.T, a *fixture.Activities) error { return fixture.Do(t, a.RollbackNode, boot) },
		"shutdown": func(t *testing.T, a *fixture.Activities) error {
			return fixture.Do(t, a.StopControlPlanes, talosact.StopControlPlanesInput{Ref: fixture.Ref, Nodes: fixture.Planes[:1]})
		},
	} {
		for hostname, cause := range map[string]string{
			"node2": "node2 answers at 192.0.2.1, the address of demo-cp-1", "": "its host name yet", "talos-abc-def": "its host name yet",
		} {
			t.Run(name+" "+hostname, func(t *testing.T) {
				s := fixture.New()
				s.Nodes[node.Node.Address].Name = hostname
				s.Hook = func(method, address string, _ bool) error {
					if address == node.Node.Address && method != "facts" {
						t.Errorf("it gets the call %s", method)
					}
					return nil
				}
				fixture.WantType(t, change(t, s.Activities()), fault.Unavailable, cause)
			})
		}
	}
}

func TestAnotherNodeIsNamedAfterTalos(t *testing.T) {
	s, work := fixture.New(), fixture.WorkOn(fixture.Workers[0])
	work.Target.Node.Name, s.Nodes[work.Target.Node.Address].Name = "talos-w1", "talos-w2"
	err := fixture.Do(t, s.Activities().RebootNode, talosact.RebootInput{NodeWorkInput: work, BootID: "boot-0"})
	fixture.WantType(t, err, fault.Unavailable, "talos-w2 answers at")
}

func TestAnotherNodeIsNotObserved(t *testing.T) {
	s := fixture.New()
	s.Nodes[fixture.Workers[0].Node.Address].Name = "node2"
	out, err := fixture.Act(t, s.Activities().ObserveNodes, talosact.ObserveNodesInput{Ref: fixture.Ref, Nodes: fixture.Workers[:1]})
	fixture.WantType(t, err, "")
	if n := out.Nodes[0]; !n.Silent || n.BootID != "" || !strings.Contains(n.Problem, "node2 answers at") {
		t.Errorf("%+v", n)
	}
}

func TestAnotherNodeDoesNotLeaveEtcd(t *testing.T) {
	for _, listsMembers := range []bool{true, false} {
		s, old := fixture.New(), fixture.Planes[0].Node
		other := *s.Nodes[fixture.Planes[2].Node.Address]
		if !listsMembers {
			other.Etcd.Members = nil
		}
		s.Nodes[old.Address] = &other
		s.Hook = func(method, address string, _ bool) error {
			if address == old.Address && strings.HasPrefix(method, "leave") {
				t.Errorf("%s is asked to leave", other.Name)
			}
			return nil
		}
		err := fixture.Do(t, s.Activities().RemoveEtcdMember, etcdact.RemoveEtcdMemberInput{Ref: fixture.Ref, Nodes: fixture.Planes, Name: old.Name})
		if listsMembers {
			fixture.WantType(t, err, "")
		}
	}
}
