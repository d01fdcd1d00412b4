package lives

import (
	"encoding/json"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/clients/talos/machineconfig"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/advice"
)

// Export is the answer of ichor export.
type Export struct {
	Folder  string
	Nodes   []struct{ Name, Config string }
	Unknown []string
}

// Export exports the cluster to a folder, and wants so many nodes for each result of the comparison of their configs.
func (l *Life) Export(folder string, want map[string]int) (out Export) {
	l.T.Helper()
	a := l.Tell("export", Demo, "--out", folder, "-o", "json")
	if a.Code != 0 {
		l.T.Fatalf("exit code %d:\n%s%s", a.Code, a.Out, a.ErrOut)
	}
	l.Must(json.Unmarshal([]byte(a.Out), &out))
	got := map[string]int{}
	for _, n := range out.Nodes {
		got[n.Config]++
	}
	if !maps.Equal(got, want) {
		l.T.Fatalf("the configs are %v, want %v: %q", got, want, out.Unknown)
	}
	return out
}

func (e Export) Read(t *testing.T, name string) string {
	t.Helper()
	body, err := os.ReadFile(filepath.Join(e.Folder, name))
	if err != nil {
		t.Fatal(err)
	}
	return string(body)
}

// WantRegenerated runs the commands of the page with the real talosctl.
func (e Export) WantRegenerated(t *testing.T, configs int) {
	t.Helper()
	_, block, _ := strings.Cut(e.Read(t, "README.md"), "```sh\n")
	block, _, _ = strings.Cut(block, "\n```")
	types := advice.Programs(t, e.Folder)
	for line := range strings.SplitSeq(block, "\n") {
		types(advice.Words(remedy.Remedy(line)))
	}
	files, _ := filepath.Glob(filepath.Join(e.Folder, "nodes", "*"))
	for _, file := range files {
		want, _ := machineconfig.Digest(secrets.NewValue([]byte(e.Read(t, "nodes/"+filepath.Base(file)))))
		if got, err := machineconfig.Digest(secrets.NewValue([]byte(e.Read(t, "generated/"+filepath.Base(file))))); err != nil || got != want {
			t.Errorf("talosctl generates another %s: %v", filepath.Base(file), err)
		}
	}
	if len(files) != configs {
		t.Errorf("want %d configs, got %q", configs, files)
	}
}

// RefusesExport wants a conflict with a text, and no folder.
func (l *Life) RefusesExport(text string) {
	l.T.Helper()
	folder := filepath.Join(l.T.TempDir(), "out")
	a := l.Tell("export", Demo, "--out", folder)
	if _, err := os.Stat(folder); a.Code != ExitConflict || !strings.Contains(a.ErrOut, text) || err == nil {
		l.T.Fatalf("exit code %d, want a conflict with %q and no folder: %s", a.Code, text, a.ErrOut)
	}
}
