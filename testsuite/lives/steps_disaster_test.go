package lives

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

func (l *life) backup() {
	l.say("A backup is made.")
	l.try("backup", demo)
}

func (l *life) rotate() {
	l.say("Secrets are rotated.")
	l.heal()
	l.disturb()
	secrets := []string{"talos-ca", "kubernetes-ca", "kubernetes-ca", "aggregator-ca", "bootstrap-token"}
	if l.file.talos == len(talosVersions)-1 {
		secrets = append(secrets, "machine-token", "machine-token")
	}
	l.world.AddStorageDaemons(2)
	l.ichor("rotate", demo, oneOf(l, secrets...), "--yes", "--detach")
	l.pass(oneOf(l, 0, 20*time.Second, time.Minute, 3*time.Minute))
	oneOf(l, func() {}, l.killWorker, l.pause, l.pause)()
	if l.ledger.paused() {
		l.pass(6 * time.Minute)
		l.resume()
	}
	l.succeeds()
	l.putRight()
}

func (l *life) restore() {
	l.say("After a backup, etcd loses its quorum and is restored.")
	l.loseQuorum()
	l.restoreEtcd()
	l.putRight()
}

// restoreWithSilentWorker leaves the survivors protected until people put things right.
func (l *life) restoreWithSilentWorker() {
	silent := oneOf(l, l.machines(workers)...).Name
	l.say("After a backup, etcd loses its quorum and machine %s hangs.", silent)
	l.loseQuorum()
	l.dies(silent, l.world.Kill)
	if len(l.machines(planes)) == 0 && !l.onPool && oneOf(l, true, false) {
		l.floor[planes], l.forecast = 0, nil
		l.ichor("recover", demo, "--yes")
	} else {
		l.restoreLatest()
	}
	maps.DeleteFunc(l.dead, func(name string, _ bool) bool { return name != silent })
	l.pass(20 * time.Minute)
}

// unprotect ends the protection of survivors, if there are any.
func (l *life) unprotect() {
	if l.ledger != nil && len(l.ledger.survivors) > 0 {
		l.ichor("unprotect", demo)
	}
}

func (l *life) loseQuorum() {
	l.heal()
	l.ichor("backup", demo)
	all := l.machines(planes)
	for _, m := range all[:len(all)/2+1] {
		l.dies(m.Name, l.world.Vanish)
	}
	l.pass(time.Minute)
}

func (l *life) restoreLatest() {
	l.bootDeadPlanes()
	l.floor[planes], l.forecast = 0, nil
	l.ichor("restore", demo, "--snapshot", "latest", "--unreachable-is-lost", "--yes", "--detach")
	l.succeeds()
}

func (l *life) restoreEtcd() {
	l.restoreLatest()
	l.ichor("unprotect", demo)
	for name := range l.dead {
		if groupOf(name) == planes {
			delete(l.dead, name)
		}
	}
}

// loseAllMachines leaves Temporal and the node groups running.
func (l *life) loseAllMachines() {
	l.say("After a backup, all machines are deleted in the cloud's panel.")
	l.heal()
	l.ichor("backup", demo)
	for _, m := range l.ownMachines() {
		l.dies(m.Name, l.world.Vanish)
	}
	l.floor[planes], l.forecast = 0, nil
	l.ichor("recover", demo, "--yes")
	l.await("the worker nodes follow", func() bool { return l.unhealthy() == "" })
	clear(l.dead)
	l.putRight()
}

// claimVolume has a controller make a volume in the cloud, with the reclaim policy Delete or Retain.
func (l *life) claimVolume() {
	claim, retain := fmt.Sprint("data-", l.taken), oneOf(l, true, false)
	l.say("The claim %s gets a volume; it is retained: %t.", claim, retain)
	l.volumes[claim] = retain
	l.world.SetVolume(l.record().Ref, claim, retain)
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
	l.ichor("unprotect", demo)
	l.putRight()
}

// delete deletes the cluster, of which only backups and volumes may be left. No volume goes unless people ask for that.
func (l *life) delete() {
	l.say("The cluster is deleted.")
	if l.hasRival { // it may create the next cluster of this name
		l.hasRival = false
		l.ichor("source", "remove", rival)
	}
	l.disturb()
	l.forecast = nil
	clear(l.floor)
	if rec := l.record(); rec.Phase == cluster.PhaseReady && !l.onPool {
		l.world.AddBalancer(rec.Ref, "web") // the network stays while it does
	}
	args := []string{"delete", demo, "--yes"}
	if len(l.volumes) > 0 && oneOf(l, true, false) {
		args = append(args, "--delete-volumes")
		maps.DeleteFunc(l.volumes, func(_ string, retain bool) bool { return !retain })
	}
	l.mendDirty()
	l.waves.excuse(demo)
	l.ichor(args...)
	l.pass(2 * readEvery)
	if got, want := l.world.Made(), slices.Sorted(maps.Keys(l.volumes)); !slices.Equal(got, want) {
		l.t.Fatalf("of what controllers made, the deletion has left %v, want %v", got, want)
	}
	left := append(l.world.Resources(), l.unreturned()...)
	for _, m := range l.ownMachines() {
		left = append(left, m.Name)
	}
	for _, r := range l.temporal.Runs() {
		if r.Closed.IsZero() && strings.HasPrefix(r.ID, "cluster/") && !strings.HasSuffix(r.ID, "/notices") {
			left = append(left, "workflow "+r.ID)
		}
	}
	if l.waves != nil { // the rest, with the images, may be of the siblings
		left = slices.DeleteFunc(left, func(what string) bool { return !strings.Contains(what, demo) })
	}
	if len(left) > 0 {
		l.t.Fatalf("the deletion has left: %s", strings.Join(left, ", "))
	}
}
