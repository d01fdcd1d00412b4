package lives

import (
	"slices"
	"testing"
	"time"

	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// These stories are the short forms of lives that have failed.

func TestScaleDownRemovesTheNodeThatHangs(t *testing.T) {
	for i, name := range []string{"the older one", "the younger one"} {
		afterCreation(t, name, file{planes: 1, max: 3}, func(l *life) {
			all := l.machines(workers)
			l.dies(all[i].Name, l.world.Kill)
			l.pass(3 * time.Minute)
			l.ichor("scale", demo+"/"+workers, "--to", "1")
			l.await("the machine that hangs is deleted", func() bool {
				return !slices.ContainsFunc(l.world.Machines(), func(m world.Machine) bool { return m.Name == all[i].Name })
			})
			if left := l.machines(workers); len(left) != 1 || left[0].Name != all[1-i].Name {
				l.t.Errorf("the healthy machine %s is not the one that is left", all[1-i].Name)
			}
		})
	}
}

func TestApplyRetriesTheFirstMachinesOfAGroup(t *testing.T) {
	byHand(t, file{planes: 1, max: 3}, func(l *life) {
		f := l.file
		f.batch = true
		lasting(world.NoCapacity)(l)
		l.deliver(f)
		l.pass(15 * time.Minute)
		l.cancel()
		l.heal()
		l.applyNow(f)
	})
}

func TestRemovalGoesOnAfterItsNodeHasLeftEtcd(t *testing.T) {
	byHand(t, file{planes: 3, max: 3}, func(l *life) {
		l.deliver(file{planes: 1, max: 3})
		l.soon("the second control plane has left etcd", func() bool {
			all := l.machines(planes)
			return len(all) == 2 && slices.ContainsFunc(all, func(m world.Machine) bool { return !m.EtcdMember })
		})
		l.terminate()
		l.applyNow(l.file)
	})
}

func TestKubeProxyFollowsAnUpgradeThatStoppedAtItsLastNode(t *testing.T) {
	byHand(t, file{planes: 1, max: 3}, func(l *life) {
		f := l.file
		f.kubernetes = 1
		l.deliver(f)
		l.soon("all kubelets are new", func() bool {
			return !slices.ContainsFunc(l.world.Machines(), func(m world.Machine) bool { return m.Kubelet != kubernetesVersions[1] })
		})
		l.terminate()
		l.pass(5 * time.Minute)
		f.max = 2
		l.applyNow(f)
		l.ichor("status", demo, "--drift")
	})
}
