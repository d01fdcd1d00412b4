package upgrades

import (
	"strings"
	"testing"

	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

func TestOnlyControlPlaneNeedsConsentForRestartsOnly(t *testing.T) {
	lives.ByHand(t, lives.File{Planes: 1, Max: 3}, func(l *lives.Life) {
		spec := strings.NewReplacer("singleControlPlane: true", "singleControlPlane: false",
			"127.0.0.0/8", "127.0.0.0/8, 203.0.113.7/32", "controlPlane: {", "controlPlane: {labels: {example.com/a: b}, ").Replace(l.File.String())
		since := len(l.World.Events())
		for _, restarts := range [][2]string{
			{"patches: [", "patches: [{inline: 'cluster: {apiServer: {extraArgs: {event-ttl: 2h}}}'}, "},
			{"patches: [", "patches: [{inline: 'cluster: {etcd: {extraArgs: {log-level: warn}}}'}, "},
			{"patches: [", "patches: [{inline: '{apiVersion: v1alpha1, kind: TimeSyncConfig, enabled: false}'}, "},
			{lives.TalosVersions[0], lives.TalosVersions[1]},
		} {
			a := l.RunWith(strings.Replace(spec, restarts[0], restarts[1], 1), "apply", "-f", "-", "--yes")
			if a.Code != lives.ExitConflict || !strings.Contains(a.ErrOut, "allow it once with --single-control-plane") || strings.Contains(a.Out,
				"will be down") {
				t.Fatalf("with %s, it exits with %d:\n%s%s", restarts[1], a.Code, a.Out, a.ErrOut)
			}
		}
		if a := l.RunWith(spec, "upgrade", lives.Demo, "-f", "-", "--talos", lives.TalosVersions[1]); strings.Count(a.Out+a.ErrOut, "will be down") != 1 {
			t.Fatalf("the refusal is not shown once:\n%s%s", a.Out, a.ErrOut)
		}
		l.WantUntouched(since)
		if a := l.RunWith(spec, "apply", "-f", "-", "--yes"); a.Code != 0 || strings.Contains(a.Out+a.ErrOut, "will be down") {
			t.Fatalf("an address and a label exit with %d:\n%s%s", a.Code, a.Out, a.ErrOut)
		}
		l.WantEvents(since, world.Rebooted, 0)
		if config := l.Machines(lives.Planes)[0].Config; !strings.Contains(config, "203.0.113.7/32") || !strings.Contains(config, "example.com/a") {
			t.Error("the control plane lacks the address or the label")
		}
	})
}
