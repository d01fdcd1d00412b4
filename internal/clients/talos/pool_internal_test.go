package talos

import (
	"context"
	"strings"
	"testing"

	"github.com/siderolabs/talos/pkg/machinery/resources/block"

	"github.com/ichor-project/ichor/internal/secrets"
)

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

// PinnedCall opens a pinned connection, and sends a call that is not repeated on it after before has returned.
func PinnedCall(ctx context.Context, address string, before func()) error {
	return onPinned(ctx, secrets.Value{}, address, func(n *system) error {
		before()
		_, err := call(ctx, n, "send", once, readTimeout, func(ctx context.Context) (any, error) { return n.api.Version(ctx) })
		return err
	})
}
