package project

import (
	"errors"
	"testing"
	"testing/synctest"
)

func TestVolumes(t *testing.T) { synctest.Test(t, testVolumes) }

func testVolumes(t *testing.T) {
	pr, _, image := newProject(t, nil)
	s := mustServer(t, pr, ServerSpec{Name: "a", Image: image, Volumes: []VolumeSpec{{SizeGB: 100, Type: "bulk"}}})
	size := func(n int) *int { return &n }
	v, err := pr.Volumes.Create("data", "", VolumeSpec{SizeGB: 20}, "", []string{s.UUID}, nil)
	if err != nil {
		t.Fatal(err)
	}
	for name, do := range map[string]func() error{
		"shrink": func() error { return pr.Volumes.Update(v.UUID, VolumePatch{SizeGB: size(10)}) },
		"two servers": func() error {
			return pr.Volumes.Update(v.UUID, VolumePatch{Attach: true, Servers: []string{s.UUID, "x"}})
		},
		"root detach": func() error { return pr.Volumes.Update(s.VolumeIDs[0], VolumePatch{Attach: true}) },
		"bulk size": func() error {
			_, err := pr.Volumes.Create("x", "", VolumeSpec{SizeGB: 50, Type: "bulk"}, "", nil, nil)
			return err
		},
		"other zone": func() error {
			_, err := pr.Volumes.Create("x", "rma1", VolumeSpec{SizeGB: 50}, "", []string{s.UUID}, nil)
			return err
		},
	} {
		if err := do(); !IsKind(err, Invalid) {
			t.Errorf("%s: %v, want invalid", name, err)
		}
	}
	if err := pr.Volumes.Delete(s.VolumeIDs[0]); !IsKind(err, InUse) {
		t.Errorf("delete of a root volume: %v", err)
	}
	snap, err := pr.Snapshots.Create("snap", v.UUID, nil)
	if err != nil {
		t.Fatal(err)
	}
	if err := pr.Volumes.Delete(v.UUID); !IsKind(err, InUse) {
		t.Errorf("delete of a volume with a snapshot: %v", err)
	}
	eventually(t, "running", func() bool { return pr.status(s.UUID) == Running })
	if err := errors.Join(pr.Servers.Delete(s.UUID), pr.Snapshots.Delete(snap.UUID)); err != nil {
		t.Fatal(err)
	}
	eventually(t, "snapshot gone", func() bool { return len(pr.Snapshots.List()) == 0 })
	left := pr.Volumes.List()
	if len(left) != 2 || len(left[0].Servers) != 0 || len(left[1].Servers) != 0 {
		t.Errorf("volumes left of a deleted server: %+v; want the two that are no root volume, detached", left)
	}
	if err := errors.Join(pr.Volumes.Delete(left[0].UUID), pr.Volumes.Delete(left[1].UUID)); err != nil {
		t.Error(err)
	}
}
