package talos

import (
	"context"
	"strings"
	"testing"

	"github.com/siderolabs/talos/pkg/machinery/resources/block"

	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/devcloud/talosnode"
	"github.com/ichor-project/ichor/testsuite/devcloud/talosnode/nodetest"
)

func TestImplausibleIdentities(t *testing.T) {
	for _, uuid := range []string{
		"", "Not Settable", "00000000-0000-0000-0000-000000000000", "FFFFFFFF-FFFF-FFFF-FFFF-FFFFFFFFFFFF", "00000000-0000-0000-ffff-ffffffffffff",
		"11111111-1111-1111-1111-111111111111", "03000200-0400-0500-0006-000700080009",
	} {
		if got := plausibleUUID(uuid); got != "" {
			t.Errorf("UUID %q is kept", got)
		}
	}
	// Some makers put a MAC address after zeros.
	if uuid := "00000000-0000-0000-0000-ac1f6b0a0b0c"; plausibleUUID(uuid) != uuid {
		t.Errorf("UUID %q is dropped", uuid)
	}
	for _, serial := range []string{
		" ", "0", "To be filled by O.E.M.", "Default string", "Not Specified", "System Serial Number", "N/A", "0123456789", "FFFFFFFF", "....",
	} {
		if got := plausibleSerial(serial); got != "" {
			t.Errorf("serial %q is kept", got)
		}
	}
	for _, serial := range []string{"CZ2D0F00XF", "VMware-56 4d 1a", "0001234"} {
		if plausibleSerial(serial) != serial {
			t.Errorf("serial %q is dropped", serial)
		}
	}
}

func TestVolumesToWipe(t *testing.T) {
	located := block.VolumeStatusSpec{Type: block.VolumeTypePartition, Phase: block.VolumePhaseReady, Location: "/dev/sda4"}
	waiting := block.VolumeStatusSpec{Type: block.VolumeTypePartition, Phase: block.VolumePhaseWaiting}
	failed := block.VolumeStatusSpec{Type: block.VolumeTypePartition, Phase: block.VolumePhaseFailed}
	directory := block.VolumeStatusSpec{Type: block.VolumeTypeDirectory, Phase: block.VolumePhaseReady}
	type specs = map[string]block.VolumeStatusSpec
	for _, tt := range []struct {
		name          string
		volumes       specs
		wipe, missing string
	}{
		{name: "none", missing: "EPHEMERAL"},
		{name: "directories", volumes: specs{"STATE": located, "EPHEMERAL": located, "ETCD": directory}, wipe: "EPHEMERAL STATE"},
		{name: "others stay", volumes: specs{"STATE": located, "EPHEMERAL": located, "META": located, "u-data": located}, wipe: "EPHEMERAL STATE"},
		{
			name: "partitions", wipe: "ETCD CRI KUBELET LOG EPHEMERAL STATE",
			volumes: specs{"STATE": located, "EPHEMERAL": located, "ETCD": located, "CRI": located, "KUBELET": located, "LOG": located},
		},
		{name: "early in a boot", volumes: specs{"STATE": located, "EPHEMERAL": located, "ETCD": waiting}, missing: "ETCD"},
		{name: "no room", volumes: specs{"STATE": located, "EPHEMERAL": failed}, wipe: "STATE"},
		{name: "nothing to name", volumes: specs{"STATE": failed, "EPHEMERAL": failed}, missing: "STATE"},
	} {
		var volumes []*block.VolumeStatus
		for id, spec := range tt.volumes {
			v := block.NewVolumeStatus(block.NamespaceName, id)
			*v.TypedSpec() = spec
			volumes = append(volumes, v)
		}
		wipe, missing := volumesToWipe(volumes)
		var labels []string
		for _, p := range wipe {
			labels = append(labels, p.GetLabel())
		}
		if got := strings.Join(labels, " "); got != tt.wipe || missing != tt.missing {
			t.Errorf("%s: wipes %q and misses %q", tt.name, got, missing)
		}
	}
}

// TestPinnedConnection reboots a machine between the handshake and the first call.
func TestPinnedConnection(t *testing.T) {
	t.Parallel()
	machine, address := nodetest.New(t).Metal("talos-abc", talosnode.Hardware{})
	answers := func() error {
		return onPinned(t.Context(), secrets.Value{}, address.String(), func(*system) error { return nil })
	}
	nodetest.Eventually(t, "maintenance mode", answers)
	err := onPinned(t.Context(), secrets.Value{}, address.String(), func(n *system) error {
		machine.Reboot()
		nodetest.Eventually(t, "the next boot", answers)
		_, err := call(t.Context(), n, "send", once, readTimeout, func(ctx context.Context) (any, error) { return n.api.Version(ctx) })
		return err
	})
	if !fault.Is(err, fault.Unavailable) {
		t.Errorf("got %s: %v", fault.KindOf(err), err)
	}
}
