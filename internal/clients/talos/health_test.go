package talos

import (
	"testing"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/resources/block"
	"google.golang.org/protobuf/types/known/timestamppb"
)

func TestDownService(t *testing.T) {
	now := time.Date(2026, 1, 2, 3, 0, 0, 0, time.UTC)
	type event struct {
		state string
		ago   time.Duration
	}
	const up, waits, m = "Running", "Waiting", time.Minute
	for name, tc := range map[string]struct {
		events    []event
		unhealthy bool
		down      time.Duration
	}{
		"it runs":                 {events: []event{{waits, 9 * m}, {up, 8 * m}}},
		"it has finished":         {events: []event{{up, 9 * m}, {"Finished", 8 * m}}},
		"it waits for a device":   {events: []event{{"Starting", 9 * m}, {waits, 8 * m}}, down: 9 * m},
		"it has crashed once":     {events: []event{{waits, 9 * m}, {up, 8 * m}, {waits, time.Second}}, down: time.Second},
		"it crashes each time":    {events: []event{{up, 9 * m}, {waits, 3 * m}, {up, m / 2}, {waits, m / 3}, {up, m / 4}, {waits, 0}}, down: 3 * m},
		"between two crashes":     {events: []event{{waits, 3 * m}, {up, 2 * m}, {waits, 3 * m / 2}, {up, m}, {waits, m / 3}, {up, m / 4}}, down: 3 * m},
		"it has stopped crashing": {events: []event{{up, 4 * m}, {waits, 7 * m / 2}, {up, 3 * m}, {waits, 5 * m / 2}, {up, 2 * m}}},
		"it has started late":     {events: []event{{waits, 9 * m}, {up, time.Second}}},
		"its check fails":         {events: []event{{up, 9 * m}, {up, 4 * m}}, unhealthy: true, down: 4 * m},
	} {
		s := &machine.ServiceInfo{Events: &machine.ServiceEvents{}, Health: &machine.ServiceHealth{Unknown: !tc.unhealthy}}
		for _, e := range tc.events {
			s.State, s.Events.Events = e.state, append(s.Events.Events, &machine.ServiceEvent{State: e.state, Ts: timestamppb.New(now.Add(-e.ago))})
		}
		if got, is := downService(s, now); is != (tc.down > 0) || got.For != tc.down {
			t.Errorf("%s: %+v, %t", name, got, is)
		}
	}
}

func TestReadyVolumeWithoutItsDisk(t *testing.T) {
	volume := block.NewVolumeStatus(block.NamespaceName, "u-data")
	*volume.TypedSpec() = block.VolumeStatusSpec{Phase: block.VolumePhaseReady, Location: "/dev/sdb1", ParentLocation: "/dev/sdb"}
	for listed, failed := range map[string]int{"sdb": 0, "sda": 1, "": 0} {
		var found []*block.DiscoveredVolume
		if listed != "" {
			found = append(found, block.NewDiscoveredVolume(block.NamespaceName, listed))
			found[0].TypedSpec().DevPath = "/dev/" + listed
		}
		if got := failedVolumes([]*block.VolumeStatus{volume}, found); len(got) != failed || failed > 0 && !got[0].Located {
			t.Errorf("with the disk %q: %+v", listed, got)
		}
	}
}

func TestVolumesThatNeverFail(t *testing.T) {
	in := func(id string, phase block.VolumePhase) []*block.VolumeStatus {
		volume := block.NewVolumeStatus(block.NamespaceName, id)
		volume.TypedSpec().Phase = phase
		volume.Metadata().SetUpdated(time.Unix(0, 0))
		return []*block.VolumeStatus{volume}
	}
	if got := failedVolumes(in("e-data", block.VolumePhaseMissing), nil); len(got) != 1 || got[0].Located {
		t.Errorf("an existing volume without its partition: %+v", got)
	}
	if got := failedVolumes(in("IMAGECACHE", block.VolumePhaseMissing), nil); len(got) > 0 {
		t.Errorf("a volume of Talos: %+v", got)
	}
	for name, tc := range map[string]struct {
		phase         block.VolumePhase
		since, uptime time.Duration
		stuck         int
	}{
		"it keeps waiting":         {block.VolumePhaseWaiting, waitLimit, time.Hour, 1},
		"it is new":                {block.VolumePhaseWaiting, time.Minute, time.Hour, 0},
		"the clock has been set":   {block.VolumePhaseWaiting, time.Hour, time.Minute, 0},
		"it is still being set up": {block.VolumePhaseProvisioned, time.Hour, time.Hour, 0},
	} {
		if got := stuckVolumes(in("u-data", tc.phase), time.Unix(0, 0).Add(tc.since), tc.uptime); len(got) != tc.stuck {
			t.Errorf("%s: %+v", name, got)
		}
	}
}
