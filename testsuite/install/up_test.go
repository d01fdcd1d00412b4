//go:build systems

package install

import (
	"encoding/json"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/ichor-project/ichor/internal/process/local"
	"github.com/ichor-project/ichor/testsuite/proc"
	"github.com/ichor-project/ichor/testsuite/stack"
)

func TestUpRefuses(t *testing.T) {
	t.Parallel()
	u := newUser(t, bin)
	up := func(code int, text string, args ...string) {
		t.Helper()
		u.ichor(code, text, slices.Concat(u.firstUp, args)...)
	}
	u.ichor(0, "not running", "down")
	_, taken, _ := net.SplitHostPort(proc.Refusing(t))
	up(2, "--port: must be between", "--port", "70000")
	up(2, "the address 127.0.0.1:"+taken, "--address", "127.0.0.1:"+taken)
	up(2, "--worker: ", "--worker", "./absent")
	up(2, "--temporal-sha256: must be", "--temporal-sha256", "abc")
	up(6, "its SHA-256 is", "--temporal-sha256", strings.Repeat("0", 64))
	if out := u.ichor(2, "--env: entry 1", slices.Concat(u.firstUp, []string{"--env", "TOKEN=canary"})...); strings.Contains(out, "canary") {
		t.Errorf("the message repeats a secret: %s", out)
	}
	u.env = []string{local.FolderVariable + "=" + filepath.Join(u.home, strings.Repeat("deep", 25))}
	up(6, "too long for Temporal's socket")
	u.env = nil
	up(6, "without a systemd user session", "--service")

	if c, err := u.folder.Config(); c != nil || err != nil || u.folder.State(local.Supervisor).Running {
		t.Errorf("a refused ichor up has left the configuration %+v, %v, or a process", c, err)
	}
}

// TestUpAndDown follows one installation, since each start of Temporal takes seconds.
func TestUpAndDown(t *testing.T) {
	t.Parallel()
	stack.TakeSlot(t)
	installed := t.TempDir()
	u := newUser(t, bin)
	worker := filepath.Join(installed, "ichor-worker")
	writeScript(t, worker, fmt.Sprintf(`exec '%s/ichor-worker' "$@"`, bin))
	up := []string{"up", "--worker", worker}
	// restarted runs a step, and requires that it replaces exactly these processes.
	restarted := func(what string, step func(), want ...local.Process) {
		t.Helper()
		all := []local.Process{local.Supervisor, local.Temporal, local.Worker, local.Console}
		before := map[local.Process]local.State{}
		for _, p := range all {
			before[p] = u.folder.State(p)
		}
		step()
		if got := slices.DeleteFunc(all, func(p local.Process) bool { return u.folder.State(p) == before[p] }); !slices.Equal(got, want) {
			t.Fatalf("%s has restarted %v, want %v", what, got, want)
		}
	}
	workerHas := func(variable string) bool {
		return slices.Contains(strings.Split(read(t, u.workerFile("environ")), "\x00"), variable)
	}

	var outputs [2]string
	var both sync.WaitGroup
	for i := range outputs {
		both.Go(func() { _, outputs[i] = u.try(u.program, slices.Concat(u.firstUp, up[1:])...) })
	}
	both.Wait()
	if all := outputs[0] + outputs[1]; !strings.Contains(all, "Ichor is running.") || !strings.Contains(all, "Ichor is already running.") {
		t.Fatalf("two at once:\n%s", all)
	}
	u.ichor(0, "No clusters", "list")
	remote := proc.Refusing(t)
	u.ichor(6, "reach Temporal at "+remote, "delete", "shop", "--yes", "--address", remote)
	u.ichor(4, "--adopt-store", "up", "--worker", worker, "--store", "file://"+installed+"/store")

	u.env = []string{"CLOUDSCALE_API_TOKEN=canary", "UNRELATED=1", "AWS_SECRET_ACCESS_KEY=a", "OS_PASSWORD=b", "ICHOR_TOKEN=c"}
	restarted("credentials that nothing needs", func() { u.ichor(0, "already running", up...) })
	restarted("a new token", func() {
		u.ichor(0, "environment: CLOUDSCALE_API_TOKEN\n", append(up, "--env", "CLOUDSCALE_API_TOKEN")...)
	}, local.Worker)
	if strings.Contains(read(t, u.folder.ConfigFile()), "canary") {
		t.Error("the token is saved in clear")
	}
	u.env = nil
	restarted("another shell", func() { u.ichor(0, "already running", up...) })
	u.env = []string{"ICHOR_POLL=often"}
	restarted("a wrong setting", func() { u.ichor(6, "often", up...) }, local.Worker)
	u.env = nil
	if !workerHas("CLOUDSCALE_API_TOKEN=canary") || workerHas("UNRELATED=1") || workerHas("ICHOR_POLL=often") {
		t.Error("the worker must have the token, and neither the unrelated variable nor the wrong setting")
	}
	if !workerHas("ICHOR_LOCAL_CONFIG="+u.folder.ConfigFile()) || !workerHas("ICHOR_LOCAL_KEY="+u.folder.KeyFile()) {
		t.Error("the worker does not know the files with its credentials and their key, so a spec could refer to them")
	}
	if !workerHas("ICHOR_SECRET_FILES=/etc/ichor") {
		t.Error("a spec could refer to every file of the owner")
	}
	writeScript(t, worker, fmt.Sprintf(`NEWER=1 exec '%s/ichor-worker' "$@"`, bin))
	restarted("an update", func() { u.ichor(0, "restarted", up...) }, local.Worker)
	restarted("a crash of the worker", func() {
		u.kill(local.Worker)
		stack.Until(t, "a new worker", func() bool { s := u.folder.State(local.Worker); return s.Running && s.PID != 0 })
	}, local.Worker)
	crash := func(p local.Process) {
		was := u.folder.State(local.Console)
		u.kill(p)
		stack.Until(t, "a new console", func() bool { s := u.folder.State(local.Console); return s.Running && s.PID != 0 && s != was })
	}
	restarted("a crash of the console", func() { crash(local.Console) }, local.Console)
	restarted("a crash of Temporal", func() { crash(local.Temporal) }, local.Temporal, local.Worker, local.Console)

	ui, console := u.folder.State(local.Temporal).UI, u.folder.State(local.Console).Address
	u.ichor(0, "backups, node repair, scaling", "down")
	for _, taken := range []string{strings.TrimPrefix(ui, "http://"), console} { // by another program
		l, err := net.Listen("tcp", taken)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = l.Close() })
	}
	u.ichor(6, "start it with: ichor up", "delete", "shop", "--yes")

	// This systemctl runs the unit's command with the unit's environment.
	unit := filepath.Join(u.home, ".config/systemd/user", local.Unit)
	writeScript(t, filepath.Join(u.home, "bin", "systemctl"), fmt.Sprintf(`PATH=/usr/bin:/bin; echo "$*" >>"$HOME/calls"
[ "$2" != restart ] || eval "env -i $(sed -n 's/^Environment=//p' '%[1]s' | tr '\n' ' ') $(sed -n 's/^ExecStart=//p' '%[1]s') >/dev/null 2>&1 &"`, unit))
	var status struct{ UI, Link string }
	if err := json.Unmarshal([]byte(u.ichor(0, "", append(up, "--service", "-o", "json")...)), &status); err != nil || status.UI == ui {
		t.Errorf("with %s in use, ichor up says %+v, %v", ui, status, err)
	}
	u.signsIn(status.Link)
	if !workerHas("CLOUDSCALE_API_TOKEN=canary") || strings.Contains(read(t, unit), "canary") {
		t.Error("the service's worker must have the token, and the unit must not")
	}
	u.ichor(5, "shop", "watch", "shop")
	u.ichor(0, "stopped", "down")
	want := "--user daemon-reload\n--user enable ichor.service\n--user restart ichor.service\n--user disable --now ichor.service\n"
	if got := read(t, filepath.Join(u.home, "calls")); got != want {
		t.Errorf("systemctl was called with:\n%swant:\n%s", got, want)
	}
	for _, p := range []local.Process{local.Supervisor, local.Temporal, local.Worker, local.Console} {
		if u.folder.State(p).Running {
			t.Errorf("the %s runs after ichor down", p)
		}
	}
}

func writeScript(t *testing.T, name, body string) {
	t.Helper()
	// A child writes it: a descriptor of this process could leak into a parallel test's fork, and make the file busy.
	run(t, "/", nil, "sh", "-c", `mkdir -p "${1%/*}" && printf '#!/bin/sh\n%s\n' "$2" >"$1" && chmod +x "$1"`, "sh", name, body)
}
