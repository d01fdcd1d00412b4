package recovery

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// Every activity of a rotation does its work twice. Afterwards a new machine joins with the new secrets.
func TestRotateEverything(t *testing.T) {
	lives.AfterCreation(t, "with lost results", lives.NewestTalos, func(l *lives.Life) {
		old, since := l.MachineTokens(), len(l.World.Events())
		l.Disturb()
		l.LosingResults([]string{"FindOtherNodes", "ProveRotation", "EvictOldPods", "RevokeSecret"}, func() {
			l.Ichor("rotate", lives.Demo, "--yes", "--detach")
			l.Succeeds()
		})
		l.WantEvents(since, world.Rebooted, 0)
		f := l.File
		f.Batch = true
		l.ApplyNow(f)
		wantOtherMachineToken(l, old)
		exported := l.Export(l.T.TempDir(), map[string]int{"confirmed": 4})
		if len(exported.Unknown) > 0 || !strings.Contains(exported.Read(l.T, "secrets.yaml"), l.MachineTokens()[0]) {
			l.T.Errorf("an export lacks its patches or the new secrets: %q", exported.Unknown)
		}
	})
}

func wantOtherMachineToken(l *lives.Life, old []string) {
	l.T.Helper()
	if now := l.MachineTokens(); len(now) != 1 || slices.Equal(now, old) {
		l.T.Fatalf("the nodes have %d machine tokens, or the old one", len(now))
	}
	l.Ichor("status", lives.Demo, "--drift")
}

// rotateUntilTwoTokens starts a rotation of the machine token, and returns the first node that has the new one.
func rotateUntilTwoTokens(l *lives.Life) string {
	old := l.MachineTokens()[0]
	l.Disturb()
	l.Ichor("rotate", lives.Demo, "machine-token", "--yes", "--detach")
	first := func() int {
		return slices.IndexFunc(l.World.Machines(), func(m world.Machine) bool { return m.MachineToken != old })
	}
	l.Soon("a node has another machine token", func() bool { return first() >= 0 })
	return l.World.Machines()[first()].Name
}

func TestRotateMachineToken(t *testing.T) {
	lives.AfterCreation(t, "a worker node reboots with the new one", lives.NewestTalos, func(l *lives.Life) {
		old := l.MachineTokens()
		l.World.Crash(rotateUntilTwoTokens(l))
		l.Pass(time.Hour)
		p := l.Consenting("status", lives.Demo)
		types := p.Types
		p.Types = func(words []string) string {
			l.Cancel()
			l.Says("reboots every 70 minutes", "status", lives.Demo)
			l.RefusesExport("first run: " + string(remedy.ContinueRotation(lives.Demo, "machine-token")))
			f := l.File
			f.Env++
			a := l.RunWith(f.String(), "apply", "-f", "-", "--yes")
			if a.Code == 0 || !strings.Contains(a.Out+a.ErrOut, "first run: ichor rotate demo machine-token") {
				l.T.Fatalf("a change with reboots exits with %d:\n%s%s", a.Code, a.Out, a.ErrOut)
			}
			return types(words)
		}
		advice.Follow(l.T, p, "may be unreachable until", remedy.RotateControlPlanesFirst(lives.Demo, "machine-token"))
		wantOtherMachineToken(l, old)
	})

	lives.AfterCreation(t, "a node was rolled back to an older Talos", lives.File{Planes: 1, Max: 3, Talos: 1}, func(l *lives.Life) {
		l.ApplyNow(lives.NewestTalos)
		old := l.MachineTokens()
		l.Disturb()
		l.Ichor("rollback", lives.Demo, l.Names(lives.Workers)[0])
		l.Ichor("rotate", lives.Demo, "machine-token", "--yes", "--detach")
		l.Pass(time.Hour)
		l.Says("upgrade to v1.14 first", "status", lives.Demo)
		l.Cancel()
		l.Ichor("rotate", lives.Demo, "talos-ca", "--yes")
		if !slices.Equal(l.MachineTokens(), old) || l.Record().Rotation != nil {
			l.T.Fatalf("a node has another token, or %+v is left", l.Record().Rotation)
		}
	})

	lives.AfterCreation(t, "a worker node is down before", lives.NewestTalos, func(l *lives.Life) {
		old, down := l.MachineTokens(), l.Names(lives.Workers)[1]
		l.Dies(down, l.World.Kill)
		l.Ichor("rotate", lives.Demo, "machine-token", "--yes", "--detach")
		l.Pass(time.Hour)
		if !l.Busy() || !slices.Equal(l.MachineTokens(), old) {
			l.T.Fatal("the rotation has not waited with the old token on all nodes")
		}
		l.World.Crash(down)
		l.Pass(time.Minute)
		l.Ichor("resume", lives.Demo)
		l.Succeeds()
		wantOtherMachineToken(l, old)
	})
}

// A backup from before a rotation has the Secret of the former bootstrap token, and tokens of a former service account key.
func TestRestoreRevokesAgain(t *testing.T) {
	const renewed = "new tokens, which their clients need: ci/deployer"
	wantTokens := func(l *lives.Life, want int) {
		if got := l.World.BootstrapTokens(l.Record().Ref); got != want {
			l.T.Fatalf("%d bootstrap tokens are accepted, want %d", got, want)
		}
	}
	afterRotation := func(name string, story func(l *lives.Life, backup string)) {
		lives.AfterCreation(t, name, lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
			l.Ichor("backup", lives.Demo)
			last, err := l.World.Observed().Backups().Last(l.T.Context(), l.Record().Ref, cluster.StoredBackup.Usable)
			l.Must(err)
			l.Disturb()
			l.Ichor("rotate", lives.Demo, "bootstrap-token", "aggregator-ca", "--yes")
			l.World.AddOldToken("ci/deployer")
			story(l, last.Key)
		})
	}
	losePlane := func(l *lives.Life) {
		l.Floor[lives.Planes], l.Forecast = 1, nil
		l.Dies(l.Names(lives.Planes)[0], l.World.Vanish)
	}
	afterRotation("restore", func(l *lives.Life, backup string) {
		losePlane(l)
		l.LosingResults([]string{"RevokeAgain", "RenewRestoredTokens"}, func() {
			lives.Volumes{Life: l}.With("", 0, "restore demo --yes --snapshot "+backup, renewed)
		})
		wantTokens(l, 1)
	})
	afterRotation("recover", func(l *lives.Life, backup string) {
		l.Delete()
		lives.Volumes{Life: l}.With("", 0, "recover demo --yes --backup "+backup, renewed)
		wantTokens(l, 1)
	})
	afterRotation("a webhook refuses", func(l *lives.Life, backup string) {
		losePlane(l)
		l.World.Set(world.WebhookFails, true)
		a := l.Run("restore", lives.Demo, "--snapshot", backup, "--yes")
		advice := "secret/bootstrap-token-" + l.Record().Revoked.Tokens[0] + " configmap/extension-apiserver-authentication"
		if a.Code != 0 || !strings.Contains(a.Out, advice) || !strings.Contains(a.Out, "patch secret NAME") {
			l.T.Fatalf("exit code %d, want 0 and %q:\n%s%s", a.Code, advice, a.Out, a.ErrOut)
		}
		wantTokens(l, 2)
	})
}
