package lives

import (
	"strings"
	"testing"

	"github.com/ichor-project/ichor/testsuite/lives/world"
)

func TestOnlyControlPlaneNeedsConsentForRestartsOnly(t *testing.T) {
	byHand(t, file{planes: 1, max: 3}, func(l *life) {
		spec := strings.NewReplacer("singleControlPlane: true", "singleControlPlane: false",
			"127.0.0.0/8", "127.0.0.0/8, 203.0.113.7/32", "controlPlane: {", "controlPlane: {labels: {example.com/a: b}, ").Replace(l.file.String())
		since := len(l.world.Events())
		for _, restarts := range [][2]string{
			{"patches: [", "patches: [{inline: 'cluster: {apiServer: {extraArgs: {event-ttl: 2h}}}'}, "},
			{"patches: [", "patches: [{inline: 'cluster: {etcd: {extraArgs: {log-level: warn}}}'}, "},
			{"patches: [", "patches: [{inline: '{apiVersion: v1alpha1, kind: TimeSyncConfig, enabled: false}'}, "},
			{talosVersions[0], talosVersions[1]},
		} {
			a := l.runWith(strings.Replace(spec, restarts[0], restarts[1], 1), "apply", "-f", "-", "--yes")
			if a.code != exitConflict || !strings.Contains(a.errOut, "allow this with --single-control-plane") || strings.Contains(a.out, "will be down") {
				t.Fatalf("with %s, it exits with %d:\n%s%s", restarts[1], a.code, a.out, a.errOut)
			}
		}
		if a := l.runWith(spec, "upgrade", demo, "-f", "-", "--talos", talosVersions[1]); strings.Count(a.out+a.errOut, "will be down") != 1 {
			t.Fatalf("the refusal is not shown once:\n%s%s", a.out, a.errOut)
		}
		l.wantUntouched(since)
		if a := l.runWith(spec, "apply", "-f", "-", "--yes"); a.code != 0 || strings.Contains(a.out+a.errOut, "will be down") {
			t.Fatalf("an address and a label exit with %d:\n%s%s", a.code, a.out, a.errOut)
		}
		l.wantEvents(since, world.Rebooted, 0)
		if config := l.machines(planes)[0].Config; !strings.Contains(config, "203.0.113.7/32") || !strings.Contains(config, "example.com/a") {
			t.Error("the control plane lacks the address or the label")
		}
	})
}
