package lives

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// newestTalos takes another machine token without a reboot.
var newestTalos = file{planes: 1, max: 3, talos: len(talosVersions) - 1}

// Every activity of a rotation does its work twice. Afterwards a new machine joins with the new secrets.
func TestRotateEverything(t *testing.T) {
	afterCreation(t, "with lost results", newestTalos, func(l *life) {
		old, since := l.machineTokens(), len(l.world.Events())
		l.disturb()
		l.losingResults([]string{"FindOtherNodes", "ProveRotation", "EvictOldPods", "RevokeSecret"}, func() {
			l.ichor("rotate", demo, "--yes", "--detach")
			l.succeeds()
		})
		l.wantEvents(since, world.Rebooted, 0)
		f := l.file
		f.batch = true
		l.applyNow(f)
		l.wantOtherMachineToken(old)
		exported := l.export(l.t.TempDir(), map[string]int{"confirmed": 4})
		if len(exported.Unknown) > 0 || !strings.Contains(exported.read(l.t, "secrets.yaml"), l.machineTokens()[0]) {
			l.t.Errorf("an export lacks its patches or the new secrets: %q", exported.Unknown)
		}
	})
}

// machineTokens returns the different ones of the nodes.
func (l *life) machineTokens() (out []string) {
	for _, m := range l.world.Machines() {
		out = append(out, m.MachineToken)
	}
	slices.Sort(out)
	return slices.Compact(out)
}

func (l *life) wantOtherMachineToken(old []string) {
	l.t.Helper()
	if now := l.machineTokens(); len(now) != 1 || slices.Equal(now, old) {
		l.t.Fatalf("the nodes have %d machine tokens, or the old one", len(now))
	}
	l.ichor("status", demo, "--drift")
}

// rotateUntilTwoTokens starts a rotation of the machine token, and returns the first node that has the new one.
func (l *life) rotateUntilTwoTokens() string {
	old := l.machineTokens()[0]
	l.disturb()
	l.ichor("rotate", demo, "machine-token", "--yes", "--detach")
	for end := time.Now().Add(patience); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
		for _, m := range l.world.Machines() {
			if m.MachineToken != old {
				return m.Name
			}
		}
	}
	l.t.Fatal("no node gets another machine token")
	return ""
}

func TestRotateMachineToken(t *testing.T) {
	afterCreation(t, "a worker node reboots with the new one", newestTalos, func(l *life) {
		old := l.machineTokens()
		l.world.Crash(l.rotateUntilTwoTokens())
		l.pass(time.Hour)
		p := l.consenting("status", demo)
		types := p.Types
		p.Types = func(words []string) string {
			l.cancel()
			l.says("reboots every 70 minutes", "status", demo)
			l.refusesExport("first run: " + string(remedy.ContinueRotation(demo, "machine-token")))
			f := l.file
			f.env++
			a := l.runWith(f.String(), "apply", "-f", "-", "--yes")
			if a.code == 0 || !strings.Contains(a.out+a.errOut, "first run: ichor rotate demo machine-token") {
				l.t.Fatalf("a change with reboots exits with %d:\n%s%s", a.code, a.out, a.errOut)
			}
			return types(words)
		}
		advice.Follow(l.t, p, "may be unreachable until", remedy.RotateControlPlanesFirst(demo, "machine-token"))
		l.wantOtherMachineToken(old)
	})

	afterCreation(t, "a node was rolled back to an older Talos", file{planes: 1, max: 3, talos: 1}, func(l *life) {
		l.applyNow(newestTalos)
		old := l.machineTokens()
		l.disturb()
		l.ichor("rollback", demo, l.names(workers)[0])
		l.ichor("rotate", demo, "machine-token", "--yes", "--detach")
		l.pass(time.Hour)
		l.says("upgrade to v1.14 first", "status", demo)
		l.cancel()
		l.ichor("rotate", demo, "talos-ca", "--yes")
		if !slices.Equal(l.machineTokens(), old) || l.record().Rotation != nil {
			l.t.Fatalf("a node has another token, or %+v is left", l.record().Rotation)
		}
	})

	afterCreation(t, "a worker node is down before", newestTalos, func(l *life) {
		old, down := l.machineTokens(), l.names(workers)[1]
		l.dies(down, l.world.Kill)
		l.ichor("rotate", demo, "machine-token", "--yes", "--detach")
		l.pass(time.Hour)
		if !l.busy() || !slices.Equal(l.machineTokens(), old) {
			l.t.Fatal("the rotation has not waited with the old token on all nodes")
		}
		l.world.Crash(down)
		l.pass(time.Minute)
		l.ichor("resume", demo)
		l.succeeds()
		l.wantOtherMachineToken(old)
	})
}

// A backup from before a rotation has the Secret of the former bootstrap token, and tokens of a former service account key.
func TestRestoreRevokesAgain(t *testing.T) {
	const renewed = "new tokens, which their clients need: ci/deployer"
	wantTokens := func(l *life, want int) {
		if got := l.world.BootstrapTokens(l.record().Ref); got != want {
			l.t.Fatalf("%d bootstrap tokens are accepted, want %d", got, want)
		}
	}
	afterRotation := func(name string, story func(l *life, backup string)) {
		afterCreation(t, name, file{planes: 1, max: 3}, func(l *life) {
			l.ichor("backup", demo)
			last, err := l.world.Observed().Backups().Last(l.t.Context(), l.record().Ref, cluster.StoredBackup.Sound)
			l.must(err)
			l.disturb()
			l.ichor("rotate", demo, "bootstrap-token", "aggregator-ca", "--yes")
			l.world.AddOldToken("ci/deployer")
			story(l, last.Key)
		})
	}
	losePlane := func(l *life) {
		l.floor[planes], l.forecast = 1, nil
		l.dies(l.names(planes)[0], l.world.Vanish)
	}
	afterRotation("restore", func(l *life, backup string) {
		losePlane(l)
		l.losingResults([]string{"RevokeAgain", "RenewRestoredTokens"}, func() {
			volumes{life: l}.with("", 0, "restore demo --yes --snapshot "+backup, renewed)
		})
		wantTokens(l, 1)
	})
	afterRotation("recover", func(l *life, backup string) {
		l.delete()
		volumes{life: l}.with("", 0, "recover demo --yes --backup "+backup, renewed)
		wantTokens(l, 1)
	})
	afterRotation("a webhook refuses", func(l *life, backup string) {
		losePlane(l)
		l.world.Set(world.WebhookFails, true)
		a := l.run("restore", demo, "--snapshot", backup, "--yes")
		advice := "secret/bootstrap-token-" + l.record().Revoked.Tokens[0] + " configmap/extension-apiserver-authentication"
		if a.code != 0 || !strings.Contains(a.out, advice) || !strings.Contains(a.out, "patch secret NAME") {
			l.t.Fatalf("exit code %d, want 0 and %q:\n%s%s", a.code, advice, a.out, a.errOut)
		}
		wantTokens(l, 2)
	})
}
