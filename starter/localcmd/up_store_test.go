package localcmd

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/process/local"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/starter/cli"
)

func TestUpChecksTheStore(t *testing.T) {
	c := &local.Config{Store: "file://" + t.TempDir() + "/store", TaskQueue: "ichor"}
	otherQueue := &local.Config{Store: c.Store, TaskQueue: "old"}
	want := func(what string, previous *local.Config, adopt, inUse, refused bool) {
		t.Helper()
		got, err := (&upCommand{adoptStore: adopt, flags: new(pflag.FlagSet)}).checkStore(t.Context(), previous, c)
		if got != inUse || refused != fault.Is(err, fault.Conflict) || !refused && err != nil {
			t.Errorf("%s: in use: %v, error: %v", what, got, err)
		}
	}
	want("no store", nil, false, false, false)
	st, err := store.Create(t.Context(), store.Options{URL: c.Store})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = st.Close() }()
	want("an empty store", nil, false, false, false)
	want("another task queue without clusters", otherQueue, false, false, false)
	otherCodec := &local.Config{Store: c.Store, TaskQueue: c.TaskQueue, CodecKeys: "file:/old"}
	want("other codec keys without clusters", otherCodec, false, false, false)
	record := cluster.Record{Ref: cluster.Ref{Name: "shop", UID: "0123456789ab"}, Phase: cluster.PhaseCreating}
	if _, err := st.PutRecord(t.Context(), record, 0); err != nil {
		t.Fatal(err)
	}
	want("clusters of another installation", nil, false, true, true)
	want("adopted clusters", nil, true, true, false)
	want("own clusters", c, false, true, false)
	want("another task queue", otherQueue, false, true, true)
	want("other codec keys", otherCodec, false, true, true)
	saved := *c
	c.StoreKey = c.Store + ".key"
	want("the same store key by another name", &saved, false, true, false)
	c.StoreKey = "base64key://" + strings.Repeat("A", 43) + "="
	want("another store key", &saved, false, true, true)
}

// A restore empties Temporal, which may have the workflows of another store.
func TestUpFromLeavesNoOtherStoreUnasked(t *testing.T) {
	previous := &local.Config{Store: "file://" + t.TempDir() + "/store"}
	c := &local.Config{Store: "file://" + t.TempDir() + "/other", StoreKey: "base64key://" + strings.Repeat("A", 43) + "="}
	u := &upCommand{app: new(cli.App), from: "file://" + t.TempDir(), flags: new(pflag.FlagSet)}
	if err := u.restore(t.Context(), previous, c); err != nil {
		t.Errorf("it has asked the mirror: %v", err)
	}
	if _, err := u.checkStore(t.Context(), previous, c); !fault.Is(err, fault.Conflict) {
		t.Errorf("the other store is not refused: %v", err)
	}
	u.adoptStore = true
	if err := u.restore(t.Context(), previous, c); !fault.Is(err, fault.NotFound) {
		t.Errorf("with --adopt-store, an empty mirror gives: %v", err)
	}
}

// A worker that --worker has named is found again without the flag.
func TestUpKeepsItsWorker(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	previous := filepath.Join(t.TempDir(), "worker")
	if err := os.WriteFile(previous, nil, 0o700); err != nil {
		t.Fatal(err)
	}
	if _, found, err := programs("", previous); err != nil || found != previous {
		t.Errorf("found %q, %v; want %s", found, err, previous)
	}
	if _, found, err := programs("", ""); err == nil {
		t.Errorf("found %q without a previous worker", found)
	}
}

// On a new machine, people may run ichor up before ichor up --from.
func TestUpFromSavesTheIdentityOfAdoptedClusters(t *testing.T) {
	t.Setenv("AWS_PROFILE", "shop")
	c := local.Config{Store: "file://" + t.TempDir() + "/store"}
	st, err := store.Create(t.Context(), store.Options{URL: c.Store})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = st.Close() }()
	first, again := &upCommand{from: "s3://mirror"}, &upCommand{from: "s3://mirror"}
	first.noteFormerNeeds(t.Context(), &c)
	record := cluster.Record{Ref: cluster.Ref{Name: "shop", UID: "0123456789ab"}, Phase: cluster.PhaseReady}
	record.Spec.Cloud = cluster.Cloud{Provider: "aws", Credentials: "chain:"}
	if _, err := st.PutRecord(t.Context(), record, 0); err != nil {
		t.Fatal(err)
	}
	again.noteFormerNeeds(t.Context(), &c) // its worker has managed the cluster with the default profile
	for u, want := range map[*upCommand]string{first: "shop", again: ""} {
		next := c
		if u.saveVariables(t.Context(), &next, true); next.Env["AWS_PROFILE"] != want {
			t.Errorf("the saved profile is %q, want %q", next.Env["AWS_PROFILE"], want)
		}
	}
}
