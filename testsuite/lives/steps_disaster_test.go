package lives

import (
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/cluster"
)

func (l *life) backup() {
	l.say("A backup is made.")
	l.try("backup", demo)
}

func (l *life) rotate() {
	l.say("Secrets are rotated.")
	l.heal()
	l.disturb()
	l.ichor("rotate", demo, oneOf(l, "talos-ca", "kubernetes-ca", "aggregator-ca", "bootstrap-token"), "--yes", "--detach")
	l.pass(oneOf(l, 0, 20*time.Second, time.Minute))
	if oneOf(l, true, false) {
		l.killWorker()
	}
	l.succeeds()
	l.putRight()
}

func (l *life) restore() {
	l.say("After a backup, etcd loses its quorum and is restored.")
	l.heal()
	l.ichor("backup", demo)
	all := l.machines(planes)
	for _, m := range all[:len(all)/2+1] {
		l.dies(m.Name, l.world.Vanish)
	}
	l.pass(time.Minute)
	l.restoreEtcd()
	l.putRight()
}

func (l *life) restoreEtcd() {
	l.floor[planes], l.forecast = 0, nil
	l.ichor("restore", demo, "--snapshot", "latest", "--unreachable-is-lost", "--yes", "--detach")
	l.succeeds()
	for name := range l.dead {
		if groupOf(name) == planes {
			delete(l.dead, name)
		}
	}
}

func (l *life) deleteAndRecover() {
	l.heal()
	l.ichor("backup", demo)
	l.delete()
	l.say("The cluster is recovered.")
	l.ichor("recover", demo, "--yes")
	l.putRight()
}

// recoverWithWorkers recovers a cluster whose worker nodes have survived.
func (l *life) recoverWithWorkers() {
	l.heal()
	l.loseControlPlanes()
	l.ichor("recover", demo, "--yes")
	l.putRight()
}

// delete deletes the cluster, of which only backups may be left.
func (l *life) delete() {
	l.say("The cluster is deleted.")
	if l.hasRival { // it may create the next cluster of this name
		l.hasRival = false
		l.ichor("source", "remove", rival)
	}
	l.disturb()
	l.forecast = nil
	clear(l.floor)
	if rec := l.record(); rec.Phase == cluster.PhaseReady {
		l.world.AddBalancer(rec.Ref, "web") // the network stays while it does
	}
	l.ichor("delete", demo, "--yes")
	l.pass(2 * readEvery)
	left := l.world.Resources()
	for _, m := range l.world.Machines() {
		left = append(left, m.Name)
	}
	for _, r := range l.temporal.Runs() {
		if r.Closed.IsZero() && strings.HasPrefix(r.ID, "cluster/") && !strings.HasSuffix(r.ID, "/notices") {
			left = append(left, "workflow "+r.ID)
		}
	}
	if len(left) > 0 {
		l.t.Fatalf("the deletion has left: %s", strings.Join(left, ", "))
	}
}
