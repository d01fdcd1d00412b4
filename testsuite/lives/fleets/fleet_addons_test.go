package fleets

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ichor-project/ichor/testsuite/charts"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// The waves have no gate of their own.
func TestACanaryMustKeepItsAddonsHealthy(t *testing.T) {
	const waves = "apiVersion: ichor.dev/v1alpha1\nkind: Waves\nwaves: [{name: test, labels: {env: test}, soak: 3m}, {name: prod, soak: 1m}]\n"
	members := map[string]*lives.Member{"a": {Env: "test", Own: "#"}, "b": {Env: "prod", Own: "#"}}
	inFleetWithBase(t, waves, lives.Member{}, members, func(f *lives.FleetLife) {
		without := f.Base
		push := func(what, edition string) {
			f.Base = without + fmt.Sprintf("  addons: [{name: shop, namespace: shop, chart: {file: ../%s}, values: [{inline: 'edition: %s'}]}]\n",
				lives.ChartFile, edition)
			f.Push(what, nil)
		}
		halts := func() {
			f.T.Helper()
			f.Reaches("failed halted")
			if why := f.Status().Fleet.Halt.Reason; !strings.Contains(why, "addon shop") || !strings.Contains(why, "CrashLoopBackOff") {
				f.T.Fatalf("the source is halted, since %s", why)
			}
		}
		push("The base gets an addon whose pods crash.", world.Crashes)
		halts()
		push("The addon is fixed.", "first")
		f.Reaches("soaking halted")
		f.World.CrashAddon("a", "shop")
		halts()
		push("A fix leaves the addon as unhealthy as it is.", "second")
		f.Reaches("soaking halted")
		halts()
		f.Base = without
		f.Push("The addon is reverted.", nil)
		f.Reaches("stuck applied")
		if f.World.Objects("b")["Helm release shop/shop"] != nil {
			f.T.Fatal("b has got the addon")
		}
	})
}

// The same without a source.
func TestApplyFailsUntilABrokenAddonIsRemoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, chart := lives.NewLife(t, nil), filepath.Join(t.TempDir(), lives.ChartFile)
		l.Must(os.WriteFile(chart, charts.New("shop", "1.0.0", map[string]string{
			"templates/own.yaml": "{apiVersion: v1, kind: ConfigMap, metadata: {name: own}}",
		}).Archive, 0o600))
		apply := func(m lives.Member, code int, says string) {
			t.Helper()
			file := strings.NewReplacer(lives.ChartFile, chart, "edition: e1", "edition: "+world.Crashes).Replace(m.Text("a"))
			if got := l.RunWith(file, "apply", "-f", "-", "--yes"); got.Code != code || !strings.Contains(got.Out+got.ErrOut, says) {
				t.Fatalf("%+v, want the exit code %d and %q", got, code, says)
			}
		}
		apply(lives.Member{Env: "test"}, 0, "is ready")
		apply(lives.Member{Env: "test", Addon: 1}, 1, "addon shop: Deployment shop: 0 of 2 pods")
		apply(lives.Member{Env: "test", Addon: 1}, 1, "shop; fix the cause or remove the addon")
		apply(lives.Member{Env: "test"}, 0, "of removed addons deleted")
	})
}

func TestAnAddonThatWasUnhealthyHaltsNothing(t *testing.T) {
	members := map[string]*lives.Member{"a": {Env: "test", Addon: 1}, "b": {Env: "prod", Addon: 1}}
	lives.InFleet(t, time.Time{}, twoWaves("2m"), members, func(f *lives.FleetLife) {
		f.World.CrashAddon("a", "shop")
		f.Push("All get a patch.", raiseSysctl)
		f.Reaches("soaking order")
		f.AwaitRest()
	})
}
