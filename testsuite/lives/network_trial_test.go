package lives

import (
	"slices"
	"strings"
	"testing"

	"github.com/ichor-project/ichor/testsuite/lives/world"
)

func blackhole(to string) string {
	return "{apiVersion: v1alpha1, kind: BlackholeRouteConfig, name: " + to + "}"
}

// configured returns the machines that have got a config since an event, in order.
func (l *life) configured(since int) (out []string) {
	for _, e := range l.world.Events()[since:] {
		if slices.Contains([]world.Kind{world.Tried, world.Applied, world.Staged}, e.Kind) && !slices.Contains(out, e.Machine) {
			out = append(out, e.Machine)
		}
	}
	return out
}

func TestNetworkSettingsAreTriedFirst(t *testing.T) {
	const cutsOff = "0.0.0.0/1"
	good := file{planes: 1, max: 3, waits: "maxUnavailable: 100%\n    failureBudget: 2"}
	blocked := func(l *life) func() bool { return func() bool { return l.progress().Blocked != "" } }

	afterCreation(t, "rolled back, then corrected", good, func(l *life) {
		f, since, digest := good, len(l.world.Events()), l.record().SpecDigest
		f.network = blackhole(cutsOff)
		l.file = f
		l.says("one node tries the network settings first", "plan", "-f", "-")
		l.deliver(f)
		l.await("the change is blocked", blocked(l))
		l.says("rolled them back", "status", demo)
		l.forecast = nil
		l.ichor("scale", demo+"/"+workers, "--to", "3", "--wait")
		if got := l.configured(since); len(got) != 1 || groupOf(got[0]) != workers || l.record().SpecDigest != digest {
			l.t.Fatalf("%v have got the patch; recorded: %t", got, l.record().SpecDigest != digest)
		}
		for _, m := range l.world.Machines() {
			if !m.Ready || strings.Contains(m.Config+m.NextConfig, cutsOff) {
				l.t.Fatalf("%s has the patch, or is not ready", m.Name)
			}
		}

		l.cancel()
		f.network, since = blackhole("192.0.2.0/24"), len(l.world.Events())
		l.losingResults([]string{"ApplyMachineConfig", "UpdateRecord"}, func() { l.applyNow(f) })
		l.wantEvents(since, world.Tried, 4)
		if got := l.configured(since); groupOf(got[0]) != workers || groupOf(got[1]) != planes {
			l.t.Fatalf("the order is %v", got)
		}
		for _, m := range l.world.Machines() {
			if !strings.Contains(m.NextConfig, "192.0.2.0/24") {
				l.t.Fatalf("%s has not kept the patch", m.Name)
			}
		}
	})

	afterCreation(t, "kept by a node that it breaks, then reverted", good, func(l *life) {
		f := good
		f.network, f.breaks = blackhole("192.0.2.0/24"), workers
		since := len(l.world.Events())
		l.deliver(f)
		l.await("the change is blocked", blocked(l))
		if got := l.configured(since); len(got) != 1 {
			l.t.Fatalf("%v have got the patch", got)
		}
		l.cancel()
		l.forecast = nil
		l.applyNow(good)
	})
}
