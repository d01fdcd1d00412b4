package activities_test

import (
	"strings"
	"testing"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/cloudact"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

// An upgrade keeps the ids of images that the cluster still uses, and records the others as former
// ones.
func TestRetireImagesOfGroups(t *testing.T) {
	was, err := cloudact.ResolveVersions(t.Context(), fixture.NamingFactory{}, fixture.MixedSpec(), cloud.Capabilities{}, fixture.MixedFlavors)
	if err != nil {
		t.Fatal(err)
	}
	for _, i := range was.Images() {
		was = was.WithImageID(i.Image, "id of "+i.Image)
	}
	spec := fixture.MixedSpec()
	spec.NodeGroups[2].Extensions = append(spec.NodeGroups[2].Extensions, "siderolabs/zfs")
	if activities.SameImages(fixture.MixedSpec(), spec) || !activities.SameImages(spec, spec) {
		t.Error("another extension of a group is a change of images, and only that")
	}
	now, err := cloudact.ResolveVersions(t.Context(), fixture.NamingFactory{}, spec, cloud.Capabilities{}, fixture.MixedFlavors)
	if err != nil {
		t.Fatal(err)
	}
	rec := cluster.Record{Pinned: now}
	activities.NoteFormer(&rec, was)
	if len(rec.Former.Images) != 1 || !strings.Contains(rec.Former.Images[0].Image, "nvidia") || strings.Contains(rec.Former.Images[0].Image, "zfs") {
		t.Errorf("retired: %+v", rec.Former.Images)
	}
	rec.Pinned = was
	activities.NoteFormer(&rec, now)
	if len(rec.Former.Images) != 1 || !strings.Contains(rec.Former.Images[0].Image, "zfs") {
		t.Errorf("retired after going back: %+v", rec.Former.Images)
	}
	if activities.IDOf(was, "ucode/arm64") != "id of ucode/arm64" || activities.IDOf(was, "other") != "" {
		t.Error("ids of images are mixed up")
	}
}

func TestVersionsOfImages(t *testing.T) {
	for image, want := range map[string]string{
		"ghcr.io/siderolabs/kubelet:v1.36.3":         "v1.36.3",
		"ghcr.io/siderolabs/kubelet:v1.36.3-slim":    "v1.36.3",
		"host:5000/kube-apiserver:v1.36.3@sha256:00": "v1.36.3",
		"host:5000/kube-apiserver":                   "host:5000/kube-apiserver",
		"v1.36.3":                                    "v1.36.3",
		"":                                           "",
		"registry.k8s.io/kube-scheduler:v1.37.0-rc.1": "v1.37.0-rc.1",
	} {
		if got := activities.TagOf(image); got != want {
			t.Errorf("TagOf(%q) = %q, want %q", image, got, want)
		}
	}
}
