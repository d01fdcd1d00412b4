package lives

import (
	"fmt"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// datastoreOf gives two of ten lives kine, one of each kind. A draw would change all other lives.
func datastoreOf(seed uint64) string {
	return map[uint64]string{8: cluster.DatastoreKine, 9: cluster.DatastoreSQLite}[seed%10]
}

func kineLines(datastore string) string {
	return "  datastore: " + datastore + "\n  kine: {url: '" + restoredURL + "', image: 'registry.example.com/ichor-kine:v1'}\n"
}

func (l *life) provideDatastore(datastore string) {
	switch l.file.datastore = datastore; datastore {
	case cluster.DatastoreKine:
		l.world.AddDatabase("first", databasePassword)
		l.world.SetSecret(restoredURL, world.DatabaseURL("first", databasePassword))
	case cluster.DatastoreSQLite:
		l.file.planes = 1
		l.useBucketSecret(databasePassword)
	}
}

func (l *life) useBucketSecret(secret string) {
	l.world.Bucket().SetSecret(secret)
	l.world.SetSecret(restoredURL, world.BucketURL(secret, "shop"))
}

// restoreFromReplica replaces the control plane, which may run, and must keep the last write.
func (l *life) restoreFromReplica() {
	l.say("The control plane is restored from its replica.")
	l.heal()
	l.disturb()
	last, old := fmt.Sprint("Namespace step-", l.taken), l.names(planes)[0]
	if !l.world.PutObject(l.record().Ref, last) {
		l.t.Fatal("the Kubernetes API is down")
	}
	l.dies(old, oneOf(l, l.world.Vanish, func(string) {}))
	l.bootDeadPlanes()
	l.floor[planes], l.forecast = 0, nil
	l.ichor("restore", demo, "--unreachable-is-lost", "--yes", "--detach")
	l.pass(time.Duration(l.draw(60)) * time.Second)
	l.killWorker()
	l.succeeds()
	if _, has := l.world.Objects(demo)[last]; !has {
		l.t.Fatal("the last write is lost")
	}
	l.try("unprotect", demo)
	delete(l.dead, old)
	l.putRight()
}
