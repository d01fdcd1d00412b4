package upgrades

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"
	"time"

	sdk "go.temporal.io/sdk/temporal"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/workflows/api"
)

// The spec has a window and asks for approval of each stage. Every start is cancelled at the first thing that it waits for.
func TestStrategyKeepsTheLimitsOfTheSpec(t *testing.T) {
	lives.ByHand(t, lives.File{Planes: 1, Max: 3, Waits: lives.ForWindow + "\n    " + lives.ForApproval}, func(l *lives.Life) {
		const forStage, forNode = "Talos v1.13.5 to v1.13.9", "talos on demo-cp-"
		upgrade := func(fields string, attributes ...sdk.SearchAttributeUpdate) func() {
			return func() {
				l.StartByHand(api.TypeRollingUpgrade, `{"cluster":"demo","talosVersion":"v1.13.9",`+fields+`}`, attributes...)
			}
		}
		command := func(strategy string, flags ...string) func() {
			return func() {
				path := filepath.Join(l.T.TempDir(), "strategy.yaml")
				l.Must(os.WriteFile(path, []byte(strategy), 0o600))
				l.Ichor(append([]string{"upgrade", lives.Demo, "--talos", "v1.13.9", "--detach", "--strategy", path}, flags...)...)
			}
		}
		apply := func() {
			spec := l.Record().Spec
			spec.Talos.Version = lives.TalosVersions[1]
			var in api.ApplyInput
			in.APIVersion, in.Kind, in.Metadata.Name, in.Spec = cluster.APIVersion, cluster.Kind, lives.Demo, spec
			in.Strategy.Canary = true
			text, err := json.Marshal(in)
			l.Must(err)
			l.StartByHand(api.TypeApplyCluster, string(text))
		}
		kind, own := api.AttrKind.ValueSet("lifecycle"), `"strategy":{"approve":"node","singleControlPlane":true}`
		since := len(l.World.Events())
		for _, c := range []struct {
			start func()
			asks  string // empty for the window
		}{
			{upgrade(`"strategy":{"canary":true}`), forStage},
			{apply, forStage},
			{upgrade(`"strategy":{"approve":""}`), ""},
			{upgrade(`"strategy":{"approve":"node","windows":[]}`), forNode},
			{upgrade(own + `,"replaceStrategy":true`), forNode},
			{upgrade(own, kind, api.AttrPhase.ValueSet(string(cluster.PhaseUpgrading))), ""}, // as the Temporal UI copies a terminated run
			{upgrade(own, kind, api.AttrPhase.ValueSet(string(cluster.PhaseReady))), ""},     // and one that has ended
			{command("{approve: node, windows: []}"), forNode},
			{command("canary: true"), forStage},
			{command("canary: true", "--approve", ""), ""},
			{command("approve: node", "--replace-strategy", "--single-control-plane"), forNode},
		} {
			c.start()
			l.Await("it waits", func() bool { return l.Idle() || l.UpgradeStatus().OnlyWaits() })
			s := l.UpgradeStatus()
			got := s.PendingApproval[:min(len(s.PendingApproval), len(c.asks))]
			if l.Idle() || got != c.asks || c.asks == "" && s.Until.UTC().Weekday() != time.Friday {
				l.T.Fatalf("it asks for %q and waits until %s; want %q", s.PendingApproval, s.Until, c.asks)
			}
			l.Ichor("cancel", lives.Demo)
		}
		l.WantUntouched(since)
	})
}

// The time for which a node must stay healthy does not count against the limits of the waits for etcd and the gates.
func TestLongStableTimeDoesNotBlock(t *testing.T) {
	lives.ByHand(t, lives.File{Planes: 1, Max: 3, Waits: "stable: 25m"}, func(l *lives.Life) {
		l.Ichor("upgrade", lives.Demo, "--talos", "v1.13.9", "--detach")
		began := time.Now()
		for l.Busy() {
			if s := l.UpgradeStatus(); s.Blocked != "" || time.Since(began) > 4*time.Hour {
				l.T.Fatalf("the upgrade of healthy nodes does not end: %q", s.Blocked)
			}
			time.Sleep(time.Minute)
		}
		if failure := l.Failure(l.Latest()); failure != "" || time.Since(began) < 25*time.Minute {
			l.T.Errorf("the upgrade has ended after %s: %q", time.Since(began), failure)
		}
	})
}
