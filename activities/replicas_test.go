package activities_test

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

// bucketAt resolves each reference to its URL. Any request to its replica panics.
type bucketAt string

func (b bucketAt) Resolve(context.Context, secrets.Ref) (secrets.Value, error) {
	return secrets.NewValue([]byte(b)), nil
}

func (bucketAt) Open(secrets.Database, string) (activities.Replica, error) {
	return struct{ activities.Replica }{}, nil
}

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

// emptyReplica has no generation, as a bucket does while the first upload is under way.
type emptyReplica struct{ activities.Replica }

func (emptyReplica) Generations(context.Context) ([]int, error) { return nil, nil }

// An attempt that Temporal has given up still fills its generation, while the next one runs from start to end.
func TestTwoAttemptsMakeOneGeneration(t *testing.T) {
	s := fixture.New()
	d := activities.DatabaseClients{Store: s.Activities().Records.Store}
	var filled []int
	attempt := func(by string, meanwhile func()) error {
		_, err := d.NewGeneration(t.Context(), s.Rec.Ref, activities.OpenedReplica{Replica: emptyReplica{}}, by, func(n int) (cluster.ReplicaState, error) {
			filled = append(filled, n)
			meanwhile()
			return cluster.ReplicaState{}, nil
		})
		return err
	}
	var second error
	if first := attempt("a", func() { second = attempt("a", func() {}) }); !fault.Is(first, fault.NotYet) || second != nil {
		t.Errorf("the first attempt: %v; the second: %v", first, second)
	}
	if again, other := attempt("a", func() {}), attempt("b", func() {}); again != nil || !fault.Is(other, fault.Unsafe) {
		t.Errorf("a repetition: %v; an overtaken operation: %v", again, other)
	}
	if want := (cluster.Replica{Generation: 2, Reserved: 2, FilledBy: "a"}); s.Rec.Replica != want || !slices.Equal(filled, []int{1, 2}) {
		t.Errorf("the record has %+v after the generations %v were filled", s.Rec.Replica, filled)
	}
}
