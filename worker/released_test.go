package worker

import (
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/clients/talos/pki"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/worker/adapter"
)

// released has the stored data of the released commit f8892d5; see its README.
var released = filepath.Join("..", "testsuite", "replay", "released")

// releasedStore opens a copy of the store that f8892d5 wrote.
func releasedStore(t *testing.T) adapter.Store {
	t.Helper()
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS(released)); err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(filepath.Join(dir, "store.key"), 0o600); err != nil { // Git keeps no modes
		t.Fatal(err)
	}
	st, err := store.Open(t.Context(), store.Options{URL: "file://" + filepath.Join(dir, "store")})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = st.Close() }) // nothing is buffered
	return adapter.Store{Store: st}
}

// TestReleasedStoreOpens reads, uses and changes the data that f8892d5 stored.
func TestReleasedStoreOpens(t *testing.T) {
	kept, ctx := releasedStore(t), t.Context()
	phases := map[string]cluster.Phase{"roll": cluster.PhaseReady, "begun": cluster.PhaseCreating, "undone": cluster.PhaseDeleted}
	all, err := kept.Records(ctx)
	if err != nil || len(all) != len(phases) {
		t.Fatalf("%d clusters, %v", len(all), err)
	}
	for name, want := range phases {
		if rec, _, err := kept.Record(ctx, name); err != nil || rec.Phase != want {
			t.Errorf("%s is %s, want %s; %v", name, rec.Phase, want, err)
		}
	}
	rec, _, err := kept.Record(ctx, "roll")
	if err != nil {
		t.Fatal(err)
	}
	bundle, err := kept.Object(ctx, rec.Ref, rec.Pinned.Bundle)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := pki.Kubeconfig(pki.Access{Cluster: rec.Ref.Name, Bundle: bundle, Now: time.Now(), TTL: time.Hour}, rec.Endpoint); err != nil {
		t.Errorf("no kubeconfig: %v", err)
	}
	snapshot, taken, err := kept.Store.Streams().Newest(ctx, store.InstancePrefix(rec.Ref)+"etcd", nil)
	if err != nil || taken.IsZero() {
		t.Fatalf("snapshot of %s, %v", taken, err)
	}
	if err := kept.ReadStream(ctx, rec.Ref, wire.SnapshotResult(snapshot), io.Discard); err != nil {
		t.Error(err)
	}
	records := &activities.Records{Store: kept, Now: time.Now}
	after := ok(t, records.UpdateRecord, activities.RecordChange{Ref: rec.Ref, Failure: "another"})
	if after.Ref != rec.Ref || after.SpecDigest != rec.SpecDigest || after.Pinned.Bundle != rec.Pinned.Bundle {
		t.Errorf("after a write the record is %+v, was %+v", after, rec)
	}
}

// TestReleasedMachinesKeepTheirConfig renders the configs of a cluster that f8892d5 created. If
// they differed, its machines would be updated or replaced without need.
func TestReleasedMachinesKeepTheirConfig(t *testing.T) {
	t.Setenv("AWS_CONFIG_FILE", "/dev/null")
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", "/dev/null")
	data, err := os.ReadFile(filepath.Join(released, "configs.json"))
	if err != nil {
		t.Fatal(err)
	}
	var want map[string]string // digests by group
	if err := json.Unmarshal(data, &want); err != nil || len(want) < 2 {
		t.Fatalf("%v, %v", want, err)
	}
	kept := releasedStore(t)
	rec, _, err := kept.Record(t.Context(), "roll")
	if err != nil {
		t.Fatal(err)
	}
	w := &creation{t: t, kept: kept, cloud: recorderOf(t, rec.Spec.Cloud)}
	for group, sum := range want {
		role := cluster.RoleWorker
		if group == cluster.ControlPlaneGroup {
			role = cluster.RoleControlPlane
		}
		if got, err := (adapter.Configs{}).Digest(secrets.NewValue(w.machine(rec, role, group))); err != nil || got != sum {
			t.Errorf("group %s: digest %s, f8892d5 had %s; %v", group, got, sum, err)
		}
	}
}
