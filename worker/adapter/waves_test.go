//go:build !slim

package adapter

import (
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/internal/secrets/store"
	"github.com/ichor-project/ichor/testsuite/gitserver"
)

func TestACommitHasWavesOrSaysWhyNot(t *testing.T) {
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
	const good = "apiVersion: ichor.dev/v1alpha1\nkind: Waves\nwaves: [{name: all}]\n"
	if _, err := server.Push(t.Context(), map[string]string{
		"waves.yaml": good, "clusters/waves.yaml": good, "folder.yaml/a": "a", "wrong.yaml": strings.Replace(good, "all", "all, sook: 1h", 1),
		"gate.yaml": good + "gates: [{name: shop, url: 'https://example.org/'}]\n",
	}); err != nil {
		t.Fatal(err)
	}
	for file, problem := range map[string]string{
		"": "", "waves.yaml": "", "clusters/waves.yaml": "",
		"gone.yaml":   "gone.yaml: the commit has no such file",
		"folder.yaml": "folder.yaml: it is not a regular file",
		"wrong.yaml":  "wrong.yaml: waves[0].sook (line 3): unknown field; did you mean soak?",
		"gate.yaml":   "gate.yaml: gates[0].url (line 4): is a URL that specs from here may not refer to",
	} {
		src := gitops.GitSource{Name: "fleet", UID: "u", Repository: server.URL, Branch: "main", Login: "env:TOKEN", Folder: "clusters", Waves: file}
		got, err := Repositories{Store: st, Secrets: ownPath{}}.Read(t.Context(), src, nil)
		if err != nil || len(got.Files) > 0 || !strings.HasPrefix(got.WavesProblem, problem) || (got.WavesProblem == "") != (problem == "") ||
			(got.Waves != nil) != (file != "" && problem == "") {
			t.Errorf("%q: %+v, %v; want the problem %q", file, got, err, problem)
		}
	}
}
