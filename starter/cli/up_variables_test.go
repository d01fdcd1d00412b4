package cli

import (
	"context"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/internal/process/local"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/testsuite/fixture/clitest"
)

func TestUsedVariables(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "store")
	c := &local.Config{Store: "file://" + dir, Env: local.Env{"LIVE": "a", "DELETED": "b", "GIT": "c", "AWS_PROFILE": "d"}}
	wantUnused := func(what string, want ...string) {
		t.Helper()
		used, _ := UsedVariables(t.Context(), c)
		if got := c.Unused(used); !slices.Equal(got, want) {
			t.Errorf("%s: %v are unused, want %v", what, got, want)
		}
	}
	wantUnused("a store that is not mounted")
	st, err := store.Create(t.Context(), store.Options{URL: c.Store})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = st.Close() }()
	wantUnused("an empty store", "AWS_PROFILE", "DELETED", "GIT", "LIVE")
	for name, phase := range map[string]cluster.Phase{"live": cluster.PhaseCreating, "deleted": cluster.PhaseDeleted} {
		rec := cluster.Record{Ref: cluster.Ref{Name: name, UID: "0123456789ab"}, Phase: phase}
		rec.Spec.Cloud = cluster.Cloud{Provider: "cloudscale", Credentials: "env:" + strings.ToUpper(name)}
		if phase == cluster.PhaseDeleted {
			rec.Spec.Backup = &cluster.Backup{Where: "s3://backups"}
		}
		if _, err := st.PutRecord(t.Context(), rec, 0); err != nil {
			t.Fatal(err)
		}
	}
	src := gitops.GitSource{Name: "fleet", UID: "0123456789ab", Repository: "https://example.com/fleet", Branch: "main", Login: "env:GIT"}
	if err := st.Sources().Put(t.Context(), src); err != nil {
		t.Fatal(err)
	}
	wantUnused("clusters and a source", "DELETED")
	err = filepath.WalkDir(dir, func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || !strings.Contains(name, "/clusters/live/") { // also in the folder of copies
			return err
		}
		return os.WriteFile(name, []byte("damaged"), 0o600)
	})
	if err != nil {
		t.Fatal(err)
	}
	wantUnused("a damaged record")
}

func TestAVariableThatOnlyTheShellHasIsNamed(t *testing.T) {
	t.Setenv("KINE_URL", clitest.TypedURL)
	t.Setenv("KINE_CA", "a certificate")
	spec := cluster.Spec{Kine: cluster.Kine{URL: "env:KINE_URL", CA: "env:KINE_CA"}, Notify: []cluster.Receiver{{URL: "env:NOBODY_HAS_THIS"}}}
	l := localInstallation{saved: &local.Config{Env: local.Env{"KINE_CA": "a certificate"}}}
	var before, after strings.Builder
	l.WarnOfUnsaved(&before, spec)
	l.saved.Env["KINE_URL"] = clitest.TypedURL
	l.WarnOfUnsaved(&after, spec)
	if !strings.HasSuffix(before.String(), "ichor up --env KINE_URL\n") || strings.Contains(before.String(), "canary") || after.Len() > 0 {
		t.Errorf("before it is saved: %s\nafterwards: %s", &before, &after)
	}
}

func TestKeptVolumesKeepTheCredentialsOfTheirCloud(t *testing.T) {
	c := &local.Config{Store: "file://" + filepath.Join(t.TempDir(), "store"), Env: local.Env{"TOKEN": "a", "AWS_PROFILE": "b", "OS_CLOUD": "c"}}
	st, err := store.Create(t.Context(), store.Options{URL: c.Store})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = st.Close() }()
	rec := cluster.Record{Ref: cluster.Ref{Name: "shop", UID: "0123456789ab"}, Phase: cluster.PhaseDeleted}
	rec.Spec.Cloud, rec.ControllerObjects.Volumes = cluster.Cloud{Provider: "cloudscale", Credentials: "env:TOKEN"}, []cluster.VolumeObject{{Handle: "new"}}
	rec.Former.Volumes = []cluster.KeptVolumes{
		{UID: "ba9876543210", Cloud: cluster.Cloud{Provider: "aws", Credentials: "chain:"}, Volumes: []cluster.VolumeObject{{Handle: "old"}}},
	}
	if _, err := st.PutRecord(t.Context(), rec, 0); err != nil {
		t.Fatal(err)
	}
	used, _ := UsedVariables(t.Context(), c)
	if got := c.Unused(used); !slices.Equal(got, []string{"OS_CLOUD"}) {
		t.Errorf("%v are unused, want only OS_CLOUD", got)
	}
}

// A cluster that uses the default profile keeps ichor store mirror from saving another one.
func TestAMirrorNamesCredentialsThatTheWorkerLacks(t *testing.T) {
	t.Setenv("AWS_PROFILE", "mirror")
	var out strings.Builder
	a := NewApp(Systems{}, nil, &out, &out)
	a.Config.UseLocal(local.Folder(t.TempDir()), &local.Config{Store: "file://" + filepath.Join(t.TempDir(), "store")})
	st, err := store.Create(t.Context(), store.Options{URL: a.Config.Store})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = st.Close() }()
	ended, cancel := context.WithCancel(t.Context())
	cancel() // there is no bucket to ask
	if err := SetMirror(ended, a, st, "s3://"); err == nil || !strings.Contains(out.String(), "AWS_PROFILE") {
		t.Errorf("error %v, and output: %s", err, &out)
	}
}

func TestALostRecordStillNeedsTheBucketOfItsBackup(t *testing.T) {
	for from, want := range map[string]bool{"s3://backups": true, "file:///backups": false, "": false} {
		if needs := SpecNeeds(cluster.Spec{}, from); needs.Has("AWS_ACCESS_KEY_ID") != want {
			t.Errorf("backups in %q need the keys of AWS: %t", from, !want)
		}
	}
}
