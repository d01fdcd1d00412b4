package lives

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"go.temporal.io/sdk/client"
	sdk "go.temporal.io/sdk/temporal"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

// startByHand starts an operation as a client of Temporal does.
func (l *life) startByHand(kind, input string, attributes ...sdk.SearchAttributeUpdate) {
	l.t.Helper()
	l.say("%s is started with %.200s.", kind, input)
	_, err := l.client.ExecuteWorkflow(l.t.Context(), client.StartWorkflowOptions{
		ID: cluster.LifecycleID(demo), TaskQueue: api.TaskQueue, TypedSearchAttributes: sdk.NewSearchAttributes(attributes...),
	}, kind, json.RawMessage(input))
	l.must(err)
}

// upgradeStatus asks the running upgrade, of whichever type, how far it is.
func (l *life) upgradeStatus() (s api.UpgradeStatus) {
	if v, err := l.client.QueryWorkflow(l.t.Context(), cluster.LifecycleID(demo), "", api.QueryUpgrade); err == nil {
		l.must(v.Get(&s))
	}
	return s
}

// wantUntouched wants that no node was changed since there were so many events.
func (l *life) wantUntouched(since int) {
	l.t.Helper()
	for _, e := range l.world.Events()[since:] {
		if slices.Contains([]world.Kind{world.Cordoned, world.Rebooted, world.Applied, world.Staged, world.Installed, world.Deleted}, e.Kind) {
			l.t.Fatalf("against a limit: %s", e)
		}
	}
}

// The spec has a window and asks for approval of each stage. Every start is cancelled at the first thing that it waits for.
func TestStrategyKeepsTheLimitsOfTheSpec(t *testing.T) {
	byHand(t, file{planes: 1, max: 3, waits: forWindow + "\n    " + forApproval}, func(l *life) {
		const forStage, forNode = "Talos v1.13.5 to v1.13.9", "talos on demo-cp-"
		upgrade := func(fields string, attributes ...sdk.SearchAttributeUpdate) func() {
			return func() {
				l.startByHand(api.TypeRollingUpgrade, `{"cluster":"demo","talosVersion":"v1.13.9",`+fields+`}`, attributes...)
			}
		}
		command := func(strategy string, flags ...string) func() {
			return func() {
				path := filepath.Join(l.t.TempDir(), "strategy.yaml")
				l.must(os.WriteFile(path, []byte(strategy), 0o600))
				l.ichor(append([]string{"upgrade", demo, "--talos", "v1.13.9", "--detach", "--strategy", path}, flags...)...)
			}
		}
		apply := func() {
			spec := l.record().Spec
			spec.Talos.Version = talosVersions[1]
			var in api.ApplyInput
			in.APIVersion, in.Kind, in.Metadata.Name, in.Spec = cluster.APIVersion, cluster.Kind, demo, spec
			in.Strategy.Canary = true
			text, err := json.Marshal(in)
			l.must(err)
			l.startByHand(api.TypeApplyCluster, string(text))
		}
		kind, own := api.AttrKind.ValueSet("lifecycle"), `"strategy":{"approve":"node","singleControlPlane":true}`
		since := len(l.world.Events())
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
			l.await("it waits", func() bool { return l.idle() || l.upgradeStatus().OnlyWaits() })
			s := l.upgradeStatus()
			if got := s.Asks[:min(len(s.Asks), len(c.asks))]; l.idle() || got != c.asks || c.asks == "" && s.Until.UTC().Weekday() != time.Friday {
				l.t.Fatalf("it asks for %q and waits until %s; want %q", s.Asks, s.Until, c.asks)
			}
			l.ichor("cancel", demo)
		}
		l.wantUntouched(since)
	})
}

// The time for which a node must stay healthy does not count against the limits of the waits for etcd and the gates.
func TestLongStableTimeDoesNotBlock(t *testing.T) {
	byHand(t, file{planes: 1, max: 3, waits: "stable: 25m"}, func(l *life) {
		l.ichor("upgrade", demo, "--talos", "v1.13.9", "--detach")
		began := time.Now()
		for l.busy() {
			if s := l.upgradeStatus(); s.Blocked != "" || time.Since(began) > 4*time.Hour {
				l.t.Fatalf("the upgrade of healthy nodes does not end: %q", s.Blocked)
			}
			time.Sleep(time.Minute)
		}
		if failure := l.failure(l.latest()); failure != "" || time.Since(began) < 25*time.Minute {
			l.t.Errorf("the upgrade has ended after %s: %q", time.Since(began), failure)
		}
	})
}
