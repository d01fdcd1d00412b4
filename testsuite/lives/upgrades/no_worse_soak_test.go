package upgrades

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

// withSoakAndAddon tells a story of a cluster with one control plane, two worker nodes, an addon, and a soak of five minutes.
func withSoakAndAddon(t *testing.T, name string, f lives.File, story func(*lives.Life)) {
	f.Planes, f.Max, f.Waits = 1, 3, strings.Replace(lives.ForSoak, "1h", "5m", 1)
	lives.AfterCreation(t, name, f, func(l *lives.Life) {
		l.ProvideChart()
		f.Addon++
		l.ApplyNow(f)
		story(l)
	})
}

// crashInSoak applies the file, and lets the addon crash while the canary soaks.
func crashInSoak(l *lives.Life) {
	l.Ichor("apply", "-f", "-", "--yes", "--detach")
	l.Slowly("the canary soaks", func() bool { return l.Record().Soak.Active() })
	l.World.CrashAddon(lives.Demo, "shop")
	blockedAfterSoak(l)
}

func blockedAfterSoak(l *lives.Life) {
	blockedBy(l, "after the soak")
	l.WantTexts("the block", l.Progress().Blocked, "addon shop: ")
}

func TestAddonHasNoExcuseAfterASoak(t *testing.T) {
	withSoakAndAddon(t, "another minor version of Kubernetes", lives.File{}, func(l *lives.Life) {
		l.File.Kubernetes++
		crashInSoak(l)
		l.Cancel()
		l.Ichor("apply", "-f", "-", "--yes", "--detach")
		blockedAfterSoak(l)
		l.World.CrashAddon(lives.Demo, "")
		l.Slowly("the block ends", func() bool { return l.Progress().Blocked == "" })
		endsUnblocked(l)
	})
	withSoakAndAddon(t, "a second attempt", lives.File{}, func(l *lives.Life) {
		l.File.Talos++
		crashInSoak(l)
		l.Cancel()
		time.Sleep(20 * time.Minute)
		l.File.Talos++
		l.Ichor("apply", "-f", "-", "--yes", "--detach")
		blockedAfterSoak(l)
	})
}

func TestAcceptedSoakExcusesNoNode(t *testing.T) {
	withSoakAndAddon(t, "a link", lives.File{Network: secondLink}, func(l *lives.Life) {
		plane := l.Names(lives.Planes)[0]
		l.World.SetLinks(plane, live.Link{Name: "eth1"})
		l.File.Talos++
		crashInSoak(l)
		since := len(l.World.Events())
		l.World.SetLinks(plane, live.Link{Name: "eth1", Down: true})
		l.Ichor("skip-node", lives.Demo, l.Record().Soak.Canary)
		l.Slowly("the link blocks it", func() bool { return strings.Contains(l.Progress().Blocked, "eth1") })
		l.WantUntouched(since)
	})
}

func TestLaterBlockDoesNotNameTheCanary(t *testing.T) {
	withSoakAndAddon(t, "a pull", lives.File{}, func(l *lives.Life) {
		l.File.Talos++
		l.File.Kubernetes++
		since, noReboot := len(l.World.Events()), func(e world.Event) bool { return e.Kind != world.Rebooted }
		l.Ichor("apply", "-f", "-", "--yes", "--detach")
		l.Soon("Kubernetes is next", func() bool { return len(slices.DeleteFunc(l.World.Events()[since:], noReboot)) == 3 })
		heal := l.World.Intercept(func(_ context.Context, c world.Call) error {
			if c.Method == "Pull" {
				return fault.New(fault.Unavailable, "pull", "the registry is away")
			}
			return nil
		})
		defer heal()
		blockedBy(l, "the registry is away")
		if out := l.Run("status", lives.Demo).Out; strings.Contains(out, "skip-node demo "+l.Record().Soak.Canary) {
			l.T.Errorf("the status advises to skip the canary:\n%s", out)
		}
	})
}
