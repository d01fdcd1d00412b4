package health

import (
	"slices"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// Each case is what one node reports in turn, and has the faults after the last report.
func TestTalosFaults(t *testing.T) {
	type reports = []live.NodeHealth
	in := func(stage string, uptime time.Duration, down ...string) live.NodeHealth {
		h := live.NodeHealth{Stage: stage, Uptime: uptime}
		for _, id := range down {
			h.Down = append(h.Down, live.DownService{ID: id, For: uptime})
		}
		return h
	}
	runs, stuck, boots := in("running", time.Hour), in("booting", bootLimit, "ext-a"), in("booting", time.Minute, "ext-a")
	open, pending, noDisk, locked := runs, runs, runs, runs
	open.Open, pending.Pending = []string{"u-a"}, []string{"u-a"}
	noDisk.Failed, locked.Failed = []live.FailedVolume{{ID: "u-a"}}, []live.FailedVolume{{ID: "u-a", Located: true}}
	early := boots
	early.Failed = noDisk.Failed
	for name, tc := range map[string]struct {
		pool    bool
		reports reports
		want    live.FaultKind
	}{
		"it boots":                      {false, reports{early}, ""},
		"it is upgraded":                {false, reports{in("upgrading", time.Hour, "cri")}, ""},
		"it never ends its boot":        {false, reports{stuck}, live.FaultBoot},
		"Talos has rebooted it for it":  {false, reports{stuck, boots}, live.FaultBoot},
		"it has ended":                  {false, reports{stuck, runs}, ""},
		"it waits for etcd alone":       {false, reports{in("booting", time.Hour, "etcd")}, ""},
		"a service restarts":            {false, reports{in("running", time.Minute, "ext-a")}, ""},
		"a service stays down":          {false, reports{in("running", time.Hour, "ext-a", "kubelet")}, live.FaultService},
		"no disk on a cloud":            {false, reports{noDisk}, live.FaultNoDisk},
		"a machine without a data disk": {true, reports{noDisk}, ""},
		"its data disk has died":        {true, reports{open, boots, pending, noDisk, noDisk}, live.FaultVolume},
		"the volume was added anew":     {true, reports{open, runs, noDisk}, ""},
		"Talos tries the volume again":  {true, reports{locked, pending}, live.FaultVolume},
		"the volume opens":              {true, reports{locked, open}, ""},
	} {
		node := Talos{Node: "a", MachineID: "1", Pool: tc.pool}
		var first time.Time
		for i, h := range tc.reports {
			node.NodeHealth = h
			now := t0.Add(time.Duration(i) * time.Minute)
			if node.Known, node.Opened = node.Faults(now); len(node.Known) > 0 && first.IsZero() {
				first = now
			}
		}
		wanted := func(f live.MachineFault) bool {
			return f.Kind == tc.want && f.Since.Equal(first) && f.MachineID == "1" && f.Do != ""
		}
		if len(node.Known) != min(len(tc.want), 1) || tc.want != "" && !slices.ContainsFunc(node.Known, wanted) {
			t.Errorf("%s: %+v", name, node.Known)
		}
	}
}
