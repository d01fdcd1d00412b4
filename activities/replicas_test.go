package activities_test

import (
	"context"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
)

func TestReplicaInTheBucketOfTheStoreIsRefused(t *testing.T) {
	rec := cluster.Record{Spec: cluster.Spec{Datastore: cluster.DatastoreSQLite, Kine: cluster.Kine{URL: "env:URL"}}}
	for _, url := range []bucketAt{"s3://key:secret@ichor?region=a", "s3://key:secret@ichor/other?endpoint=https://alias.example.com"} {
		d := activities.DatabaseClients{Replicas: url, Secrets: url, StoreURL: "s3://ichor?region=a&prefix=store/"}
		r, err := d.WantedReplica(t.Context(), rec)
		if !fault.Is(err, fault.Invalid) || !strings.Contains(err.Error(), "Ichor's store") {
			t.Errorf("%s: %v", url, err)
		}
		for _, store := range []string{"", "file:///ichor", "s3://ichor-store", "s3://ich"} {
			if r.Database.SharesBucket(store) {
				t.Errorf("%s counts as in %q", url, store)
			}
		}
	}
}

// bucketAt resolves each reference to its URL. Any request to its replica panics.
type bucketAt string

func (b bucketAt) Resolve(context.Context, secrets.Ref) (secrets.Value, error) {
	return secrets.NewValue([]byte(b)), nil
}

func (bucketAt) Open(secrets.Database, string) (activities.Replica, error) {
	return struct{ activities.Replica }{}, nil
}
