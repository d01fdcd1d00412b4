package lives

import (
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

const (
	DatabasePassword = "s3cr3t-of-the-database"
	OtherEtcd        = `cluster: {apiServer: {extraArgs: {etcd-servers: "postgres://kine:` + DatabasePassword + `@db.example.com"}}}`
	// PartlyOtherEtcd is refused, too, but a control plane runs with it.
	PartlyOtherEtcd = `cluster: {apiServer: {extraArgs: {etcd-servers-overrides: "/configmaps#https://etcd:` + DatabasePassword + `@db.example.com"}}}`
	RefusedFlag     = "sets the flag etcd-servers of kube-apiserver"
)

const (
	MovingURL  = "env:MOVING_URL"
	MovingHost = "first.example.com"
	// LaterPassword contains the one that wantNoPassword searches.
	LaterPassword = DatabasePassword + "-2"
)

const (
	RestoredURL  = "env:RESTORED_URL"
	RestoredKine = "  datastore: kine\n  kine: {url: '" + RestoredURL + "', image: 'registry.example.com/ichor-kine:v1'}\n"
	// ShopObject and LastObject are in no spec, so that only the database or a backup can bring them back.
	ShopObject = "Namespace shop"
	LastObject = "Namespace last"
)

func KineLines(datastore string) string {
	return "  datastore: " + datastore + "\n  kine: {url: '" + RestoredURL + "', image: 'registry.example.com/ichor-kine:v1'}\n"
}

func (l *Life) ProvideDatastore(datastore string) {
	switch l.File.datastore = datastore; datastore {
	case cluster.DatastoreKine:
		l.World.AddDatabase("first", DatabasePassword)
		l.World.SetSecret(RestoredURL, world.DatabaseURL("first", DatabasePassword))
	case cluster.DatastoreSQLite:
		l.File.Planes = 1
		l.UseBucketSecret(DatabasePassword)
	}
}

func (l *Life) UseBucketSecret(secret string) {
	l.World.Bucket().SetSecret(secret)
	l.World.SetSecret(RestoredURL, world.BucketURL(secret, "shop"))
}
