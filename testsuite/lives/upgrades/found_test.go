package upgrades

import (
	"slices"
	"testing"
	"time"

	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// These stories are the short forms of lives that have failed.

func TestScaleDownRemovesTheNodeThatHangs(t *testing.T) {
	for i, name := range []string{"the older one", "the younger one"} {
		lives.AfterCreation(t, name, lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
			all := l.Machines(lives.Workers)
			l.Dies(all[i].Name, l.World.Kill)
			l.Pass(3 * time.Minute)
			l.Ichor("scale", lives.Demo+"/"+lives.Workers, "--to", "1")
			l.Await("the machine that hangs is deleted", func() bool {
				return !slices.ContainsFunc(l.World.Machines(), func(m world.Machine) bool { return m.Name == all[i].Name })
			})
			if left := l.Machines(lives.Workers); len(left) != 1 || left[0].Name != all[1-i].Name {
				l.T.Errorf("the healthy machine %s is not the one that is left", all[1-i].Name)
			}
		})
	}
}

func TestApplyRetriesTheFirstMachinesOfAGroup(t *testing.T) {
	lives.ByHand(t, lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		f := l.File
		f.Batch = true
		lives.Lasting(world.NoCapacity)(l)
		l.Deliver(f)
		l.Pass(15 * time.Minute)
		l.Cancel()
		l.Heal()
		l.ApplyNow(f)
	})
}

func TestRemovalGoesOnAfterItsNodeHasLeftEtcd(t *testing.T) {
	lives.ByHand(t, lives.File{Planes: 3, Max: 3}, func(l *lives.Life) {
		l.Deliver(lives.File{Planes: 1, Max: 3})
		l.Soon("the second control plane has left etcd", func() bool {
			all := l.Machines(lives.Planes)
			return len(all) == 2 && slices.ContainsFunc(all, func(m world.Machine) bool { return !m.EtcdMember })
		})
		l.Terminate()
		l.ApplyNow(l.File)
	})
}

func TestKubeProxyFollowsAnUpgradeThatStoppedAtItsLastNode(t *testing.T) {
	lives.ByHand(t, lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		f := l.File
		f.Kubernetes = 1
		l.Deliver(f)
		l.Soon("all kubelets are new", func() bool {
			return !slices.ContainsFunc(l.World.Machines(), func(m world.Machine) bool { return m.Kubelet != lives.KubernetesVersions[1] })
		})
		l.Terminate()
		l.Pass(5 * time.Minute)
		f.Max = 2
		l.ApplyNow(f)
		l.Ichor("status", lives.Demo, "--drift")
	})
}
