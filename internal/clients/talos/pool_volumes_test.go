package talos_test

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/testsuite/devcloud/talosnode"
)

func TestVolumesOfANode(t *testing.T) {
	t.Parallel()
	const version, locked = "v1.13.5", "{slot: 0, nodeID: {}, lockToState: true}"
	volume := func(name, disk, keys string) string {
		return fmt.Sprintf("{apiVersion: v1alpha1, kind: UserVolumeConfig, name: %s, provisioning: {diskSelector: {match: '%s'}, maxSize: 1GB}, "+
			"encryption: {provider: luks2, keys: [%s]}}", name, disk, keys)
	}
	m := newMetal(t, version, twoDisks(), talosnode.Faults{})
	m.take(m.config(version, "blank",
		volume("data", "!system_disk", locked), // its partition is there, and not encrypted
		volume("locked", "!system_disk", locked),
		volume("spare", "system_disk", locked+", {slot: 1, static: {passphrase: spare}}"),
		volume("nowhere", `disk.serial == "none"`, locked),
		"{apiVersion: v1alpha1, kind: UserVolumeConfig, name: folder, volumeType: directory}",
		"{apiVersion: v1alpha1, kind: LinkConfig, name: eth7, addresses: [{address: 192.0.2.7/24}]}",
	))
	h := m.shows("open volumes", func(h live.Hardware) bool { return len(h.Volumes) == 4 && h.Volumes[2].Open && len(h.Failed) == 2 })
	if diff := cmp.Diff([]live.Volume{
		{ID: "u-data", Partition: true},
		{ID: "u-locked", Partition: true, Locked: true, Open: true},
		{ID: "u-spare", Partition: true, Open: true},
		{ID: "u-folder", Directory: true},
	}, h.Volumes); diff != "" {
		t.Error(diff)
	}
	if alone, err := machineAPI.Volumes(t.Context(), m.bundle, m.address); err != nil || !cmp.Equal(alone, h.Volumes) {
		t.Errorf("the volumes alone: %+v, %v", alone, err)
	}
	if diff := cmp.Diff([]live.FailedVolume{
		{ID: "u-data", Error: "no key opens it", Located: true, Undecrypted: true},
		{ID: "u-nowhere", Error: "no disk suits it"},
	}, h.Failed); diff != "" {
		t.Error(diff)
	}
	state, err := machineAPI.Health(t.Context(), m.bundle, m.address)
	if err != nil || state.BootID != h.BootID || state.Stage == "" || !cmp.Equal(state.Failed, h.Failed) ||
		!slices.Equal(state.Open, []string{"u-locked", "u-spare"}) || state.System != h.System() ||
		!slices.Equal(state.Links, []live.NamedLink{{Name: "eth7", Fault: live.FaultNoLink, Needed: true}}) {
		t.Errorf("its health: %+v, %v", state, err)
	}
	if !slices.Equal(h.Static, []netip.Addr{netip.MustParseAddr("192.0.2.7")}) {
		t.Errorf("static addresses: %v", h.Static)
	}
	m.fails("reset", machineAPI.Reset(t.Context(), m.bundle, m.address, h.BootID, "u-locked"), "", "")
	if h = m.waits(); m.partitions("data") != "u-data" || !slices.Equal(h.Disks[1].DataPartitions, []string{"u-spare"}) {
		t.Errorf("after the reset, the data disk has %q, and the system disk %q", m.partitions("data"), h.Disks[1].DataPartitions)
	}
}
