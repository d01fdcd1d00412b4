package health

import (
	"slices"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

func TestWorseAfterATurn(t *testing.T) {
	look := func(edits ...func(*Look)) Look {
		l := Look{Talos: Talos{Node: "a", Pool: true, NodeHealth: live.NodeHealth{Stage: "running", Uptime: time.Minute}}}
		for _, edit := range edits {
			edit(&l)
		}
		return l
	}
	open := func(l *Look) { l.Open = []string{"u-a"} }
	waits := func(l *Look) { l.Pending = []string{"u-a"} }
	noDisk := func(l *Look) { l.Failed = append(l.Failed, live.FailedVolume{ID: "u-a"}) }
	locked := func(l *Look) { l.Failed = append(l.Failed, live.FailedVolume{ID: "u-a", Located: true}) }
	another := func(l *Look) { l.Failed = append(l.Failed, live.FailedVolume{ID: "u-b", Located: true}) }
	boots := func(l *Look) { l.Stage = "booting" }
	long := func(l *Look) { l.Uptime = time.Hour }
	restarts := func(l *Look) { l.Down = []live.DownService{{ID: "ext-a", For: time.Second}} }
	down := func(l *Look) { l.Down = []live.DownService{{ID: "ext-a", For: time.Hour}} }
	silent := func(l *Look) { l.Silent = "no route" }
	known := func(l *Look) { l.Known = []live.MachineFault{{Node: "a", Kind: live.FaultVolume, Volume: "u-a"}} }
	cloud := func(l *Look) { l.Pool = false }
	successor := func(l *Look) { l.Node = "b" }
	hardware := func(kind live.FaultKind) func(*Look) {
		return func(l *Look) { l.Hardware = []live.MachineFault{{Node: "a", Kind: kind}} }
	}
	for name, tc := range map[string]struct {
		before, after Look
		want          Reason
	}{
		"it is healthy":                      {look(open), look(open), ""},
		"its disk is gone":                   {look(open), look(noDisk), VolumeFailed},
		"it never had a disk":                {look(noDisk), look(noDisk), ""},
		"the volume is removed":              {look(open), look(), ""},
		"a new volume has no disk":           {look(), look(noDisk), ""},
		"the same on a cloud":                {look(cloud), look(cloud, noDisk), NoDisk},
		"a new volume does not open":         {look(), look(locked), VolumeFailed},
		"the volume still waits":             {look(open), look(waits), VolumeFailed},
		"to have waited is no excuse":        {look(waits), look(locked), VolumeFailed},
		"it has failed before":               {look(locked), look(waits), ""},
		"so it has on its predecessor":       {look(locked), look(locked, successor), ""},
		"a second one fails":                 {look(locked), look(locked, another), VolumeFailed},
		"it still boots":                     {look(), look(boots), BootIncomplete},
		"to have booted is no excuse":        {look(boots), look(boots), BootIncomplete},
		"it has never ended a boot":          {look(boots, long, down), look(boots, restarts), ""},
		"that excuses no volume":             {look(boots, long, down, open), look(boots, restarts, noDisk), VolumeFailed},
		"a service has just stopped":         {look(), look(restarts), ServiceFailing},
		"a restart before is no excuse":      {look(restarts), look(down), ServiceFailing},
		"it was down before":                 {look(down), look(restarts), ""},
		"it does not answer":                 {look(), look(silent), NotRead},
		"it is not Ready":                    {look(), look(func(l *Look) { l.See(live.KubeNode{}, "demo") }), NotReady},
		"another node answers":               {look(), look(func(l *Look) { l.See(live.KubeNode{Ready: true, BootID: "2"}, "demo") }), NotRead},
		"silence before is no excuse":        {look(silent), look(silent), NotRead},
		"nor does it excuse a fault":         {look(silent), look(locked), VolumeFailed},
		"unless its group knows it":          {look(silent, known), look(locked), ""},
		"it loses the link of the address":   {look(), look(hardware(live.FaultVIP)), VIPLinkMissing},
		"its entry names other hardware now": {look(), look(hardware(live.FaultIdentity)), ""},
	} {
		var got Reason
		if worse := tc.after.Worse(tc.before.Baseline()); len(worse) > 0 {
			got = worse[0].Reason
		}
		if got != tc.want {
			t.Errorf("%s: %q, want %q", name, got, tc.want)
		}
	}
}

func TestNewFaultsOfAGroup(t *testing.T) {
	on := func(nodes ...string) (o Observations) {
		for _, name := range nodes {
			o.Faults = append(o.Faults, live.MachineFault{Node: name, Kind: live.FaultService, Service: "ext-a"})
		}
		return o
	}
	before := []string{NodeFaults("db", on("a"))[0].ID}
	got := []int{
		len(NewFaults(before, NodeFaults("db", on("its successor")))), len(NewFaults(before, NodeFaults("db", on("a", "b")))),
		len(NewFaults(before, NodeFaults("web", on("c")))), len(NewFaults(before, NodeFaults("db", Observations{Unread: []string{"a"}}))),
	}
	if !slices.Equal(got, []int{0, 2, 1, 1}) {
		t.Error(got)
	}
}
