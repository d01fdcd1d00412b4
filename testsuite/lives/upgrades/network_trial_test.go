package upgrades

import (
	"strings"
	"testing"

	"github.com/ichor-project/ichor/testsuite/lives"
	"github.com/ichor-project/ichor/testsuite/lives/world"
)

func TestNetworkSettingsAreTriedFirst(t *testing.T) {
	const cutsOff = "0.0.0.0/1"
	good := lives.File{Planes: 1, Max: 3, Waits: "maxUnavailable: 100%\n    failureBudget: 2"}
	blocked := func(l *lives.Life) func() bool { return func() bool { return l.Progress().Blocked != "" } }

	lives.AfterCreation(t, "rolled back, then corrected", good, func(l *lives.Life) {
		f, since, digest := good, len(l.World.Events()), l.Record().SpecDigest
		f.Network = lives.Blackhole(cutsOff)
		l.File = f
		l.Says("one node tries the network settings first", "plan", "-f", "-")
		l.Deliver(f)
		l.Await("the change is blocked", blocked(l))
		l.Says("rolled them back", "status", lives.Demo)
		l.Forecast = nil
		l.Ichor("scale", lives.Demo+"/"+lives.Workers, "--to", "3", "--wait")
		if got := l.Configured(since); len(got) != 1 || lives.GroupOf(got[0]) != lives.Workers || l.Record().SpecDigest != digest {
			l.T.Fatalf("%v have got the patch; recorded: %t", got, l.Record().SpecDigest != digest)
		}
		for _, m := range l.World.Machines() {
			if !m.Ready || strings.Contains(m.Config+m.NextConfig, cutsOff) {
				l.T.Fatalf("%s has the patch, or is not ready", m.Name)
			}
		}

		l.Cancel()
		f.Network, since = lives.Blackhole("192.0.2.0/24"), len(l.World.Events())
		l.LosingResults([]string{"ApplyMachineConfig", "UpdateRecord"}, func() { l.ApplyNow(f) })
		l.WantEvents(since, world.Tried, 4)
		if got := l.Configured(since); lives.GroupOf(got[0]) != lives.Workers || lives.GroupOf(got[1]) != lives.Planes {
			l.T.Fatalf("the order is %v", got)
		}
		for _, m := range l.World.Machines() {
			if !strings.Contains(m.NextConfig, "192.0.2.0/24") {
				l.T.Fatalf("%s has not kept the patch", m.Name)
			}
		}
	})

	lives.AfterCreation(t, "kept by a node that it breaks, then reverted", good, func(l *lives.Life) {
		f := good
		f.Network, f.Breaks = lives.Blackhole("192.0.2.0/24"), lives.Workers
		since := len(l.World.Events())
		l.Deliver(f)
		l.Await("the change is blocked", blocked(l))
		if got := l.Configured(since); len(got) != 1 {
			l.T.Fatalf("%v have got the patch", got)
		}
		l.Cancel()
		l.Forecast = nil
		l.ApplyNow(good)
	})
}
