package pools

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/tool"
)

func wantUnknown(e lives.Export, t *testing.T, text string) {
	t.Helper()
	if !strings.Contains(strings.Join(e.Unknown, "\n"), text) || !strings.Contains(e.Read(t, "README.md"), text) {
		t.Fatalf("the answer or the page does not say %q: %q", text, e.Unknown)
	}
}

func TestExport(t *testing.T) {
	var whole lives.Export
	folder := t.TempDir() // talosctl runs after the story, in real time
	lives.AfterCreation(t, "on a good and on the worst day", lives.File{Planes: 1, Max: 3, Waits: lives.ForApproval}, func(l *lives.Life) {
		l.ProvideChart()
		f := l.File
		f.Sysctl, f.Addon, f.Manifest = 1, 1, 1
		l.Deliver(f)
		l.Await("it asks", func() bool { return l.Progress().PendingApproval != "" })
		l.RefusesExport("holds the lock")
		l.Cancel()
		f.Waits = ""
		l.ApplyNow(f)

		since := len(l.World.Events())
		whole = l.Export(folder, map[string]int{"confirmed": 3})
		l.Says("the folder is not empty", "export", lives.Demo, "--out", folder)
		for _, m := range l.World.Machines() {
			if !strings.Contains(whole.Read(l.T, "nodes/"+m.Name+".yaml"), "hostname: "+m.Name) {
				l.T.Errorf("%s has the config of another node", m.Name)
			}
			if row := "| " + m.Public + " | " + m.Private + " |"; m.Private == "" || !strings.Contains(whole.Read(l.T, "README.md"), row) {
				l.T.Errorf("the page lacks the addresses %s of %s", row, m.Name)
			}
		}
		wantExportedObjects(l, whole)
		l.WantUntouched(since)

		cutOff := l.Machines(lives.Workers)[0].Name
		l.World.SwitchOff(cutOff)
		wantUnknown(l.Export(l.T.TempDir(), map[string]int{"confirmed": 2, "unknown": 1}), l.T, "node "+cutOff+" has the recorded config")

		l.Worker.Kill()
		time.Sleep(10 * time.Minute)
		rec, rev, err := l.World.Observed().Record(l.T.Context(), lives.Demo)
		l.Must(err)
		rec.Spec.ControlPlane.Labels = map[string]string{"example.com/not": "applied"}
		_, err = l.World.Observed().PutRecord(l.T.Context(), rec, rev)
		l.Must(err)
		alone, plane := l.Export(l.T.TempDir(), map[string]int{"differs": 1}), l.Machines(lives.Planes)[0].Name
		wantUnknown(alone, l.T, "the worker nodes are not listed")
		if strings.Contains(alone.Read(l.T, "nodes/"+plane+".yaml"), "applied") || !strings.Contains(alone.Read(l.T, "recorded/"+plane+".yaml"), "applied") {
			l.T.Error("the running and the recorded config are mixed up")
		}
		alone.Read(l.T, "nodes/"+cluster.MachineName(lives.Demo, lives.Workers, "new")+".yaml")
		l.StartWorker()
	})
	if tool.Talosctl && !t.Failed() {
		t.Run("real talosctl", func(t *testing.T) { whole.WantRegenerated(t, 5) })
	}
}

// wantExportedObjects wants the credentials and the files that the page names, and no secret on the page.
func wantExportedObjects(l *lives.Life, e lives.Export) {
	l.T.Helper()
	page := e.Read(l.T, "README.md")
	named := slices.DeleteFunc(strings.Fields(page), func(word string) bool {
		return !strings.HasPrefix(word, "addons/") && !strings.HasPrefix(word, "manifests/")
	})
	for _, name := range append(named, "talosconfig", "kubeconfig") {
		if e.Read(l.T, name) == "" {
			l.T.Errorf("%s is empty", name)
		}
	}
	if token := l.MachineTokens()[0]; len(named) < 3 || len(e.Unknown) > 0 || strings.Contains(page, token) {
		l.T.Errorf("want a manifest, a chart and values, nothing unknown and no secret:\n%s", page)
	}
}
