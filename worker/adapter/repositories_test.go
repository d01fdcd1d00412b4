//go:build !slim

package adapter

import (
	"context"
	"encoding/json"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/internal/secrets/store"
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
	st, err := store.Create(t.Context(), store.Options{URL: "file://" + t.TempDir() + "/store"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = st.Close() })
	spec, err := json.Marshal(cluster.Cluster{
		APIVersion: cluster.APIVersion, Kind: cluster.Kind, Metadata: cluster.Metadata{Name: "demo"},
		Spec: cluster.Spec{
			Cloud:        cluster.Cloud{Provider: "cloudscale", Zone: "lpg1", Credentials: "env:TOKEN"},
			Talos:        cluster.Talos{Version: "v1.13.5", Patches: []cluster.Source{{Inline: "machine: {env: {A: CHANGEME}}"}}},
			Kubernetes:   cluster.Kubernetes{Version: "v1.36.3"},
			Network:      cluster.Network{CIDR: "10.200.0.0/24", AdminCIDRs: []string{"192.0.2.0/24"}},
			ControlPlane: cluster.ControlPlane{Replicas: 1, Flavor: "flex-4-2"},
			NodeGroups:   []cluster.NodeGroup{{Name: "general", Flavor: "flex-4-2", Min: 1, Max: 3}},
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	files := map[string]string{"Icon\r": "i", "demo.json": string(spec), "large.yaml": "version https://git-lfs.github.com/spec/v1\nsize 9\n"}
	if _, err := server.Push(t.Context(), files); err != nil {
		t.Fatal(err)
	}
	src := gitops.GitSource{Name: "fleet", UID: "u1", Repository: server.URL, Branch: "main", Login: "env:TOKEN", References: []string{"env:TOKEN"}}
	got, err := Repositories{Store: st, Secrets: ownPath{}}.Read(t.Context(), src, nil)
	if err != nil || len(got.Files) != 1 || got.Files[0].Problem != "" || len(got.Warnings) != 2 {
		t.Fatalf("%+v, %v", got, err)
	}
	for i, want := range []string{`"large.yaml" is not read`, "demo.json: spec.talos.patches[0]"} {
		if !strings.HasPrefix(got.Warnings[i], want) {
			t.Errorf("%s, want %s", got.Warnings[i], want)
		}
	}
	wrongLabel := strings.Replace(string(spec), `"name":"demo"`, `"name":"demo","labels":{"my env":"a"}`, 1)
	f, err := Repositories{Store: st, Secrets: ownPath{}}.Spec(t.Context(), src, nil, "demo.json", []byte(wrongLabel))
	if err != nil || f.Problem == "" || f.Spec.Metadata.Name != "demo" {
		t.Errorf("a file with a wrong label must keep its name: %+v, %v", f, err)
	}
}
