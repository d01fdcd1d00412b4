package starter

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/people/audit"
	"github.com/ichor-project/ichor/internal/service/ops"
	"github.com/ichor-project/ichor/internal/service/ops/report"
	"github.com/ichor-project/ichor/internal/service/server"
	"github.com/ichor-project/ichor/starter/cli"
	"github.com/ichor-project/ichor/testsuite/fixture/opstest"
)

// A command that changes a cluster, a source or a machine, that issues credentials, or that reads a log, calls runControl.operations, runControl.start or
// directTrail.do. The others read, or change only this machine or the installation.
var (
	commandsInTheTrail = []string{
		"apply", "approve", "backup", "cancel", "delete", "export", "fleet approve", "fleet pause", "fleet resume", "fleet skip",
		"import", "kubeconfig", "machines allow-reset", "machines forget", "machines trust", "pause", "provision", "recover", "replace", "restore",
		"resume", "rollback", "rotate", "scale", "skip-node", "source add", "source pause", "source remove", "source resume",
		"spec publish", "talosconfig", "unprotect", "upgrade", "credential", "logout", "fleet expedite", "token create", "token revoke",
		"store key", "store mirror", "logs", "support",
	}
	commandsWithoutEntries = []string{
		"addons list", "addons render", "audit", "backups", "codec-server", "compare", "doctor", "down", "fleet show", "group", "groups", "init", "list",
		"machines inspect", "machines list", "notify", "plan", "source list", "source show", "spec schema", "spec show", "status", "store create", "up",
		"validate", "version", "watch",
		"console", "login", "server", "access", "token list", "store repair", "spec get",
	}
)

func TestEveryCommandIsInTheTrailOrChangesNothing(t *testing.T) {
	for _, c := range runnable(commandTree()) {
		name := strings.TrimPrefix(c.CommandPath(), "ichor ")
		if slices.Contains(commandsInTheTrail, name) == slices.Contains(commandsWithoutEntries, name) {
			t.Errorf("%s must be in one of commandsInTheTrail and commandsWithoutEntries", name)
		}
	}
}

func TestEveryRequestHasAnEntry(t *testing.T) {
	for _, op := range ops.Operations() {
		call := op.NewCall()
		_, isRequest := reflect.TypeOf(call.Request).Elem().FieldByName("Reason")
		if err := json.Unmarshal([]byte(`{"cluster":"demo","group":"demo/w","source":"s","reason":"why","requestID":"r"}`), call.Request); err != nil {
			t.Fatal(err)
		}
		e, has := server.EntryOf(call)
		changes := isRequest && !strings.HasPrefix(op.Name, "describe-")
		if has != changes || has && (e.Cluster != "demo" && e.Source != "s" || e.Reason != "why" || e.RequestID != "r") {
			t.Errorf("%s has the entry %+v", op.Name, e)
		}
	}
}

// trailOf returns the entries that ichor audit lists, the oldest first.
func trailOf(t *testing.T, flags ...string) (lines []string) {
	t.Helper()
	out, _ := ichor(t, report.ExitOK, append([]string{"audit", "-o", "json"}, flags...)...)
	var listed audit.Listed
	if err := json.Unmarshal([]byte(out), &listed); err != nil {
		t.Fatal(err)
	}
	for _, e := range slices.Backward(listed.Entries) {
		lines = append(lines, fmt.Sprint(e.Action, " ", e.Cluster, " ", e.UID, " ", e.Outcome))
	}
	return lines
}

func TestDirectCommandsWriteTheTrail(t *testing.T) {
	recorded(t, specNamed(t, "demo"), "other")
	ichor(t, report.ExitOK, "kubeconfig", "demo")
	ichor(t, report.ExitNotFound, "unprotect", "other", "node")
	ichor(t, report.ExitUnavailable, "scale", "demo/worker", "--to", "3", "--reason", "a\x1b[2J\tsale\n2031-01-01")
	all := []string{"kubeconfig demo 0123456789ab done", "unprotect other 0123456789ab failed", "scale demo 0123456789ab failed"}
	for flags, want := range map[string][]string{
		"": all, "--cluster other": all[1:2], "--user " + cli.CurrentUser(): all, "--user eve": nil, "--limit 1": all[2:], "--since 7d": all, "--until 1h": nil,
		"--action scale": all[2:], "--outcome done": all[:1], "--search SALE": all[2:], "--search sale --outcome done": nil,
		"--cluster Demo/worker --action Scale --outcome Failed": all[2:],
	} {
		if diff := cmp.Diff(want, trailOf(t, strings.Fields(flags)...)); diff != "" {
			t.Errorf("%s: %s", flags, diff)
		}
	}
	out, errOut := ichor(t, report.ExitOK, "audit", "--limit", "1")
	opstest.WantText(t, out+errOut, "direct (unverified)  "+cli.CurrentUser(), "group worker, to 3; reason: a [2J sale 2031-01-01; error: ", "older entries")
	out, _ = ichor(t, report.ExitOK, "audit", "--csv")
	opstest.WantText(t, out, "time,user,verified,", `,scale,demo,,failed,"group worker, to 3",`)
	for _, flags := range []string{
		"--since yesterday", "--since -1h", "--since 1h --until 2h", "--limit 0", "--cluster ../x", "--outcome good", "--csv -o json",
	} {
		ichor(t, report.ExitUsage, append([]string{"audit"}, strings.Fields(flags)...)...)
	}
}

func TestDirectReadsOfLogsAreInTheTrail(t *testing.T) {
	recorded(t, specNamed(t, "demo"))
	ichor(t, report.ExitUnavailable, "logs", "demo", "n1", "machined")
	if diff := cmp.Diff([]string{"all-logs demo 0123456789ab failed"}, trailOf(t, "--search", "n1 machined")); diff != "" {
		t.Error(diff)
	}
}

func TestAStoreThatRefusesEntriesStopsNoCommand(t *testing.T) {
	recorded(t, specNamed(t, "demo"))
	if err := os.WriteFile(filepath.Join(strings.TrimPrefix(os.Getenv("ICHOR_STORE"), "file://"), "audit-ids"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	out, errOut := ichor(t, report.ExitOK, "kubeconfig", "demo")
	if !strings.Contains(out, "client-key-data") || strings.Count(errOut, "\n") != 1 || !strings.HasPrefix(errOut, "Warning: the audit trail lacks") {
		t.Errorf("printed %s\n%s", out, errOut)
	}
}
