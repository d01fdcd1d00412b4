package lives

import (
	"fmt"
	"maps"
	"time"
)

func (l *Life) backup() {
	l.Say("A backup is made.")
	l.Try("backup", Demo)
}

func (l *Life) rotate() {
	l.Say("Secrets are rotated.")
	l.Heal()
	l.Disturb()
	secrets := []string{"talos-ca", "kubernetes-ca", "kubernetes-ca", "aggregator-ca", "bootstrap-token"}
	if l.File.Talos == len(TalosVersions)-1 {
		secrets = append(secrets, "machine-token", "machine-token")
	}
	l.World.AddStorageDaemons(2)
	l.Ichor("rotate", Demo, oneOf(l, secrets...), "--yes", "--detach")
	l.Pass(oneOf(l, 0, 20*time.Second, time.Minute, 3*time.Minute))
	oneOf(l, func() {}, l.killWorker, l.pause, l.pause)()
	if l.ledger.paused() {
		l.Pass(6 * time.Minute)
		l.resume()
	}
	l.Succeeds()
	l.PutRight()
}

func (l *Life) restore() {
	l.Say("After a backup, etcd loses its quorum and is restored.")
	l.LoseQuorum()
	l.RestoreEtcd()
	l.PutRight()
}

// restoreWithSilentWorker leaves the survivors protected until people put things right.
func (l *Life) restoreWithSilentWorker() {
	silent := oneOf(l, l.Machines(Workers)...).Name
	l.Say("After a backup, etcd loses its quorum and machine %s hangs.", silent)
	l.LoseQuorum()
	l.Dies(silent, l.World.Kill)
	if len(l.Machines(Planes)) == 0 && !l.OnPool && oneOf(l, true, false) {
		l.Floor[Planes], l.Forecast = 0, nil
		l.Ichor("recover", Demo, "--yes")
	} else {
		l.RestoreLatest()
	}
	maps.DeleteFunc(l.Dead, func(name string, _ bool) bool { return name != silent })
	l.Pass(20 * time.Minute)
}

// loseAllMachines leaves Temporal and the node groups running.
func (l *Life) loseAllMachines() {
	l.Say("After a backup, all machines are deleted in the cloud's panel.")
	l.Heal()
	l.Ichor("backup", Demo)
	for _, m := range l.OwnMachines() {
		l.Dies(m.Name, l.World.Vanish)
	}
	l.Floor[Planes], l.Forecast = 0, nil
	l.Ichor("recover", Demo, "--yes")
	l.Await("the worker nodes follow", func() bool { return l.Unhealthy() == "" })
	clear(l.Dead)
	l.PutRight()
}

// claimVolume has a controller make a volume in the cloud, with the reclaim policy Delete or Retain.
func (l *Life) claimVolume() {
	claim, retain := fmt.Sprint("data-", l.taken), oneOf(l, true, false)
	l.Say("The claim %s gets a volume; it is retained: %t.", claim, retain)
	l.volumes[claim] = retain
	l.World.SetVolume(l.Record().Ref, claim, retain)
}

func (l *Life) deleteAndRecover() {
	l.Heal()
	l.Ichor("backup", Demo)
	l.Delete()
	l.Say("The cluster is recovered.")
	l.Ichor("recover", Demo, "--yes")
	l.PutRight()
}

// recoverWithWorkers recovers a cluster whose worker nodes have survived.
func (l *Life) recoverWithWorkers() {
	l.Heal()
	l.LoseControlPlanes()
	l.Ichor("recover", Demo, "--yes")
	l.Ichor("unprotect", Demo)
	l.PutRight()
}
