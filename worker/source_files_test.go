//go:build !noaws

package worker

import (
	"context"
	"encoding/json"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/gitserver"
)

// ownPath resolves a reference to its path.
type ownPath struct{}

func (ownPath) Resolve(_ context.Context, ref secrets.Ref) (secrets.Value, error) {
	return secrets.NewValue([]byte(ref.Path())), nil
}

func TestACommitHasWarnings(t *testing.T) {
	server, err := gitserver.Start(t.Context(), t.TempDir(), "TOKEN")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = server.Close() })
	w := newObjectWorld(t, allowed)
	spec, err := json.Marshal(cluster.Cluster{
		APIVersion: cluster.APIVersion, Kind: cluster.Kind, Metadata: cluster.Metadata{Name: "demo"},
		Spec: w.spec(func(s *cluster.Spec) { s.Talos.Patches = []cluster.Source{{Inline: "machine: {env: {A: CHANGEME}}"}} }),
	})
	if err != nil {
		t.Fatal(err)
	}
	files := map[string]string{"Icon\r": "i", "demo.json": string(spec), "large.yaml": "version https://git-lfs.github.com/spec/v1\nsize 9\n"}
	if _, err := server.Push(t.Context(), files); err != nil {
		t.Fatal(err)
	}
	src := cluster.GitSource{Name: "fleet", Repository: server.URL, Branch: "main", Login: "env:TOKEN", References: allowed.Allow}
	got, err := repositories{store: w.sources.git.store, secrets: ownPath{}}.Read(t.Context(), src, nil)
	if err != nil || len(got.Files) != 1 || got.Files[0].Problem != "" || len(got.Warnings) != 2 {
		t.Fatalf("%+v, %v", got, err)
	}
	for i, want := range []string{"demo.json: spec.talos.patches[0]", `"large.yaml" is not read`} {
		if !strings.HasPrefix(got.Warnings[i], want) {
			t.Errorf("%s, want %s", got.Warnings[i], want)
		}
	}
}
