package lives

import (
	"fmt"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// datastoreOf gives two of ten lives kine, one of each kind. A draw would change all other lives.
func datastoreOf(seed uint64) string {
	return map[uint64]string{8: cluster.DatastoreKine, 9: cluster.DatastoreSQLite}[seed%10]
}

// restoreFromReplica replaces the control plane, which may run, and must keep the last write.
func (l *Life) restoreFromReplica() {
	l.Say("The control plane is restored from its replica.")
	l.Heal()
	l.Disturb()
	last, old := fmt.Sprint("Namespace step-", l.taken), l.Names(Planes)[0]
	if !l.World.PutObject(l.Record().Ref, last) {
		l.T.Fatal("the Kubernetes API is down")
	}
	l.Dies(old, oneOf(l, l.World.Vanish, func(string) {}))
	l.bootDeadPlanes()
	l.Floor[Planes], l.Forecast = 0, nil
	l.Ichor("restore", Demo, "--unreachable-is-lost", "--yes", "--detach")
	l.Pass(time.Duration(l.draw(60)) * time.Second)
	l.killWorker()
	l.Succeeds()
	if _, has := l.World.Objects(Demo)[last]; !has {
		l.T.Fatal("the last write is lost")
	}
	l.Try("unprotect", Demo)
	delete(l.Dead, old)
	l.PutRight()
}
