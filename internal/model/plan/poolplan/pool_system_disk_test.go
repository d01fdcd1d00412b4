package poolplan

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

// drawDisks returns a machine whose disks may share or lack identifiers.
func drawDisks(t *rapid.T) (h live.Hardware) {
	id, rare := rapid.SampledFrom([]string{"", "a", "b", "c"}), rapid.SampledFrom([]bool{false, false, false, true})
	for i := range rapid.IntRange(0, 3).Draw(t, "disks") {
		d := live.Disk{
			Device: fmt.Sprint("/dev/disk", i), WWID: id.Draw(t, "wwid"), Serial: id.Draw(t, "serial"),
			USB: rare.Draw(t, "usb"), ReadOnly: rare.Draw(t, "read-only"), System: rare.Draw(t, "system"),
		}
		if d.System || rapid.Bool().Draw(t, "data") {
			d.Contents = []string{"gpt"}
		}
		h.Disks = append(h.Disks, d)
	}
	return h
}

func TestOnlyAnIdentifiedDiskIsWritten(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		h, id := drawDisks(t), rapid.SampledFrom([]string{"", "", "wwid:a", "wwid:b", "serial:a"})
		m, erased := cluster.PoolMachine{Name: "node1", Disk: id.Draw(t, "disk"), Erase: id.Draw(t, "erase")}, id.Draw(t, "erased")
		d, why := SystemDisk(m, h, erased)
		if why != "" {
			return
		}
		switch selected := h.DisksWith(h.DiskID(d)); {
		case len(selected) != 1 || selected[0].Device != d.Device || d.ReadOnly:
			t.Errorf("%s is taken, and its identifier selects %v", d.Device, selected)
		case slices.ContainsFunc(h.Disks, func(o live.Disk) bool { return o.System && o.Device != d.Device }):
			t.Errorf("%s is taken, and Talos would use another disk", d.Device)
		case m.Disk != "" && !slices.Contains(d.IDs(), m.Disk):
			t.Errorf("%s is taken, and the entry names another disk", d.Device)
		case d.System:
		case m.Disk == "" && (d.USB || len(InstallCandidates(h)) > 1):
			t.Errorf("%s is a guess", d.Device)
		case len(d.Contents) > 0 && (!slices.Contains(d.IDs(), m.Erase) || m.Erase == erased):
			t.Errorf("%s loses its data without permission", d.Device)
		}
	})
}

func TestTheProposedDiskHasAnIdentifier(t *testing.T) {
	h := live.Hardware{Disks: []live.Disk{{Device: "/dev/md0", Bytes: 256 << 20}, {Device: "/dev/sda", Serial: "A"}}}
	if _, why := SystemDisk(cluster.PoolMachine{Name: "node1"}, h, ""); !strings.Contains(why, `set disk: "serial:A"`) || !strings.Contains(why, "268 MB") {
		t.Error(why)
	}
}

func TestOlderContractsSelectNoDiskWithoutATransport(t *testing.T) {
	for _, tt := range []struct {
		contract           string
		installed, refused bool
	}{{"v1.13", false, true}, {"v1.13", true, false}, {"v1.14", false, false}} {
		c := Candidate{Address: "10.0.0.11", Hardware: live.Hardware{
			Arch: cluster.DefaultArch, Platform: MetalPlatform, Disks: []live.Disk{{Serial: "A", NoTransport: true, System: tt.installed}},
		}}
		if why := c.Unfit(Requester{Pinned: cluster.Pinned{Contract: tt.contract}}, time.Time{}); (why != "") != tt.refused {
			t.Errorf("%+v: %q", tt, why)
		}
	}
}
