package lives

import (
	"encoding/json"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/clients/talos/machineconfig"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/advice"
)

// export is the answer of ichor export.
type export struct {
	Folder  string
	Nodes   []struct{ Name, Config string }
	Unknown []string
}

// export exports the cluster to a folder, and wants so many nodes for each result of the comparison of their configs.
func (l *life) export(folder string, want map[string]int) (out export) {
	l.t.Helper()
	a := l.tell("export", demo, "--out", folder, "-o", "json")
	if a.code != 0 {
		l.t.Fatalf("exit code %d:\n%s%s", a.code, a.out, a.errOut)
	}
	l.must(json.Unmarshal([]byte(a.out), &out))
	got := map[string]int{}
	for _, n := range out.Nodes {
		got[n.Config]++
	}
	if !maps.Equal(got, want) {
		l.t.Fatalf("the configs are %v, want %v: %q", got, want, out.Unknown)
	}
	return out
}

func (e export) read(t *testing.T, name string) string {
	t.Helper()
	body, err := os.ReadFile(filepath.Join(e.Folder, name))
	if err != nil {
		t.Fatal(err)
	}
	return string(body)
}

func (e export) wantUnknown(t *testing.T, text string) {
	t.Helper()
	if !strings.Contains(strings.Join(e.Unknown, "\n"), text) || !strings.Contains(e.read(t, "README.md"), text) {
		t.Fatalf("the answer or the page does not say %q: %q", text, e.Unknown)
	}
}

// wantRegenerated runs the commands of the page with the real talosctl.
func (e export) wantRegenerated(t *testing.T, configs int) {
	t.Helper()
	_, block, _ := strings.Cut(e.read(t, "README.md"), "```sh\n")
	block, _, _ = strings.Cut(block, "\n```")
	types := advice.Programs(t, e.Folder)
	for line := range strings.SplitSeq(block, "\n") {
		types(advice.Words(remedy.Remedy(line)))
	}
	files, _ := filepath.Glob(filepath.Join(e.Folder, "nodes", "*"))
	for _, file := range files {
		want, _ := machineconfig.Digest(secrets.NewValue([]byte(e.read(t, "nodes/"+filepath.Base(file)))))
		if got, err := machineconfig.Digest(secrets.NewValue([]byte(e.read(t, "generated/"+filepath.Base(file))))); err != nil || got != want {
			t.Errorf("talosctl generates another %s: %v", filepath.Base(file), err)
		}
	}
	if len(files) != configs {
		t.Errorf("want %d configs, got %q", configs, files)
	}
}

// refusesExport wants a conflict with a text, and no folder.
func (l *life) refusesExport(text string) {
	l.t.Helper()
	folder := filepath.Join(l.t.TempDir(), "out")
	a := l.tell("export", demo, "--out", folder)
	if _, err := os.Stat(folder); a.code != exitConflict || !strings.Contains(a.errOut, text) || err == nil {
		l.t.Fatalf("exit code %d, want a conflict with %q and no folder: %s", a.code, text, a.errOut)
	}
}

func TestExport(t *testing.T) {
	var whole export
	folder := t.TempDir() // talosctl runs after the story, in real time
	afterCreation(t, "on a good and on the worst day", file{planes: 1, max: 3, waits: forApproval}, func(l *life) {
		l.provideChart()
		f := l.file
		f.sysctl, f.addon, f.manifest = 1, 1, 1
		l.deliver(f)
		l.await("it asks", func() bool { return l.progress().Asks != "" })
		l.refusesExport("holds the lock")
		l.cancel()
		f.waits = ""
		l.applyNow(f)

		since := len(l.world.Events())
		whole = l.export(folder, map[string]int{"confirmed": 3})
		l.says("the folder is not empty", "export", demo, "--out", folder)
		for _, m := range l.world.Machines() {
			if !strings.Contains(whole.read(l.t, "nodes/"+m.Name+".yaml"), "hostname: "+m.Name) {
				l.t.Errorf("%s has the config of another node", m.Name)
			}
			if row := "| " + m.Public + " | " + m.Private + " |"; m.Private == "" || !strings.Contains(whole.read(l.t, "README.md"), row) {
				l.t.Errorf("the page lacks the addresses %s of %s", row, m.Name)
			}
		}
		l.wantExportedObjects(whole)
		l.wantUntouched(since)

		cutOff := l.machines(workers)[0].Name
		l.world.SwitchOff(cutOff)
		l.export(l.t.TempDir(), map[string]int{"confirmed": 2, "unknown": 1}).wantUnknown(l.t, "node "+cutOff+" has the recorded config")

		l.worker.Kill()
		time.Sleep(10 * time.Minute)
		rec, rev, err := l.world.Observed().Record(l.t.Context(), demo)
		l.must(err)
		rec.Spec.ControlPlane.Labels = map[string]string{"example.com/not": "applied"}
		_, err = l.world.Observed().PutRecord(l.t.Context(), rec, rev)
		l.must(err)
		alone, plane := l.export(l.t.TempDir(), map[string]int{"differs": 1}), l.machines(planes)[0].Name
		alone.wantUnknown(l.t, "the worker nodes are not listed")
		if strings.Contains(alone.read(l.t, "nodes/"+plane+".yaml"), "applied") || !strings.Contains(alone.read(l.t, "recorded/"+plane+".yaml"), "applied") {
			l.t.Error("the running and the recorded config are mixed up")
		}
		alone.read(l.t, "nodes/"+cluster.MachineName(demo, workers, "new")+".yaml")
		l.startWorker()
	})
	if !t.Failed() {
		t.Run("real talosctl", func(t *testing.T) { whole.wantRegenerated(t, 5) })
	}
}

// wantExportedObjects wants the credentials and the files that the page names, and no secret on the page.
func (l *life) wantExportedObjects(e export) {
	l.t.Helper()
	page := e.read(l.t, "README.md")
	named := slices.DeleteFunc(strings.Fields(page), func(word string) bool {
		return !strings.HasPrefix(word, "addons/") && !strings.HasPrefix(word, "manifests/")
	})
	for _, name := range append(named, "talosconfig", "kubeconfig") {
		if e.read(l.t, name) == "" {
			l.t.Errorf("%s is empty", name)
		}
	}
	if token := l.machineTokens()[0]; len(named) < 3 || len(e.Unknown) > 0 || strings.Contains(page, token) {
		l.t.Errorf("want a manifest, a chart and values, nothing unknown and no secret:\n%s", page)
	}
}
