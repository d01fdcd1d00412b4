package store_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/internal/secrets/store"
)

const (
	sourceKey = "sources/git/source"
	statusKey = "sources/git/u/status"
)

func (f filled) write(key, body string) {
	f.t.Helper()
	f.must(f.PutObject(f.t.Context(), key, value(body)))
}

// copyInBackups adds a copy of a record to the backups, after one of this release.
func (f filled) copyInBackups(rec string) {
	f.t.Helper()
	f.must(nil, f.Backups().CopyCluster(f.t.Context(), time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC), store.ClusterCopy{Record: f.rec}))
	f.write(store.BackupPrefix(f.rec.Ref)+"cluster/20260102T030000.000Z", `{"record":`+rec+`}`)
}

func TestOlderRecordIsMigratedAndStoredByTheNextWrite(t *testing.T) {
	const old = `{"schema":3,"ref":{"name":"demo","uid":"u-demo"},"due":["addon/db"],"formerAdmins":["192.0.2.0/24"]}`
	f, ctx := fill(t), t.Context()
	f.write(newestRecord, old)
	f.copyInBackups(old)
	want := cluster.Record{Ref: f.rec.Ref, Pending: cluster.WorkOn(cluster.WorkAddon, "db"), Former: cluster.Former{Admins: []string{"192.0.2.0/24"}}}
	copied, err := f.Backups().CopiedCluster(ctx, "demo", "")
	f.must(nil, err)
	rec, rev, err := f.ChangeRecord(ctx, f.rec.Ref, func(*cluster.Record) {})
	if diff := cmp.Diff(want, rec) + cmp.Diff(want, copied.Record); err != nil || diff != "" || rev != 2 {
		t.Errorf("revision %d, %v (-want +got):\n%s", rev, err, diff)
	}
	_, _, err = f.ChangeRecord(ctx, f.rec.Ref, func(r *cluster.Record) { r.Epoch++ })
	f.must(nil, err)
	got := f.contents()["clusters/demo/record/000000000003"]
	if !strings.Contains(got, fmt.Sprintf(`"schema":%d`, cluster.Schema)) || !strings.Contains(got, `"pending"`) || strings.Contains(got, `"due"`) {
		t.Errorf("it is stored as %s", got)
	}
}

func TestSourcesOfEveryRelease(t *testing.T) {
	f := fill(t)
	for body, waves := range map[string]string{
		`{"name":"git","uid":"u","branch":"main"}`: "",
		`{"repository":"","branch":"","name":["git"],"withWaves":{"name":"git","uid":"u","branch":"main","waves":"w.yaml"}}`: "w.yaml",
	} {
		f.write(sourceKey, body)
		for range 2 { // as it was, and as it is written again
			got, err := f.Sources().Get(t.Context(), "git")
			if diff := cmp.Diff(gitops.GitSource{Name: "git", UID: "u", Branch: "main", Waves: waves}, got); err != nil || diff != "" {
				t.Errorf("%s: %v (-want +got):\n%s", body, err, diff)
			}
			f.must(nil, f.Sources().Put(t.Context(), got))
		}
	}
}

func TestCanaryOfAnOlderStatusKeepsTryingItsFix(t *testing.T) {
	f := fill(t)
	for _, mending := range []bool{true, false} {
		f.write(statusKey, fmt.Sprintf(`{"clusters":[{"name":"a","turn":{"begun":true}},{"name":"b","turn":{"begun":true}}],`+
			`"fleet":{"canary":"b","halt":{"since":"2026-01-01T00:00:00Z","mending":%t}}}`, mending))
		got, err := f.Sources().Status(t.Context(), f.src)
		f.must(nil, err)
		if a, b := got.Fleet.Halts(got.Clusters[0]), got.Fleet.Halts(got.Clusters[1]); !a || b == mending {
			t.Errorf("with a fix %t, the other cluster is halted: %t, and the canary: %t", mending, a, b)
		}
	}
}

func TestOlderStatusHasCommitsAndCurrentAdvice(t *testing.T) {
	f, advice := fill(t), "x: is missing (ichor apply -f FILE --reapply)"
	f.write(statusKey, fmt.Sprintf(`{"commit":{"id":"last"},"clusters":[{"commit":"a","drift":{"found":[%[1]q],"reported":%[1]q}},`+
		`{"commit":"a","changed":"b"},{"commit":"a","state":"missing"}]}`, "x: is missing (ichor apply -f FILE --restore)"))
	got, err := f.Sources().Status(t.Context(), f.src)
	if diff := cmp.Diff([]gitops.FollowedCluster{
		{Commit: "a", Changed: "a", Drift: gitops.FollowedDrift{Found: []string{advice}, Reported: advice}},
		{Commit: "a", Changed: "b"},
		{Commit: "a", Changed: "last", State: gitops.FollowMissing},
	}, got.Clusters); err != nil || diff != "" {
		t.Errorf("%v (-want +got):\n%s", err, diff)
	}
}

func TestNewerSchemaIsNeitherMissingNorDamaged(t *testing.T) {
	f, ctx := fill(t), t.Context()
	newer := fmt.Sprintf(`{"schema":%d,"ref":[],"name":[]}`, cluster.Schema+1)
	f.copyInBackups(newer)
	for _, key := range []string{newestRecord, sourceKey, statusKey} {
		f.write(key, newer)
	}
	before := f.contents()
	listed, err := f.Records(ctx)
	if err != nil || len(listed) != 1 {
		t.Fatalf("listed are %v, %v", listed, err)
	}
	_, _, read := f.Record(ctx, "demo")
	for what, err := range map[string]error{
		"record": read, "list": listed[0].Err, "write": errorOf(f.PutRecord(ctx, f.rec, 2)), "backup": errorOf(f.Backups().CopiedCluster(ctx, "demo", "")),
		"source": errorOf(f.Sources().Get(ctx, "git")), "status": errorOf(f.Sources().Status(ctx, f.src)),
	} {
		if !fault.Is(err, fault.Unavailable) || !strings.Contains(err.Error(), "update Ichor's workers") {
			t.Errorf("%s: %v", what, err)
		}
	}
	damage, err := f.Maintenance().Repair(ctx, func(context.Context, string) (*store.Store, error) { return f.Store, nil })
	if diff := cmp.Diff(before, f.contents()); err != nil || len(damage) > 0 || diff != "" {
		t.Errorf("repaired %v, %v (-before +after):\n%s", damage, err, diff)
	}
}
