package project

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestNoImageBeforeItsImportIsDone(t *testing.T) {
	synctest.Test(t, testNoImageBeforeItsImportIsDone)
}

func testNoImageBeforeItsImportIsDone(t *testing.T) {
	pr, _, _ := newProject(t, nil)
	pr.lat.ImageImport = 24 * time.Hour // longer than the test
	i, err := pr.Imports.Create(ImportSpec{URL: "http://factory" + talosURL, Name: "newer", UserDataHandling: "pass-through"})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := pr.Images.Get(i.UUID); !IsKind(err, NotFound) {
		t.Errorf("the image exists: %v", err)
	}
}

func TestImports(t *testing.T) { synctest.Test(t, testImports) }

func testImports(t *testing.T) {
	pr, _, image := newProject(t, nil)
	newer, err := pr.Imports.Create(ImportSpec{
		URL: "http://factory" + talosURL, Name: "newer", Slug: "talos", UserDataHandling: "pass-through",
		Zones: []string{"lpg1"},
	})
	if err != nil {
		t.Fatal(err)
	}
	eventually(t, "image", func() bool { _, err := pr.Images.Get(newer.UUID); return err == nil })
	s := mustServer(t, pr, ServerSpec{Name: "a", Image: "custom:talos"})
	if s.Image.Guest.UUID != newer.UUID {
		t.Errorf("custom:talos is %s, want the newest, %s", s.Image.Guest.UUID, newer.UUID)
	}
	if _, err := pr.Servers.Create(ServerSpec{Name: "a", Flavor: "flex-8-4", Zone: "rma1", Image: newer.UUID}); !IsKind(err, Invalid) {
		t.Errorf("image of another zone: %v", err)
	}
	for _, tt := range []struct{ path, format, message string }{
		{"/nothing", "raw", "Expected HTTP 200, got HTTP 404"},
		{"/disk.raw.xz", "raw", "the image is compressed, which is not supported"},
		{"/disk.qcow2", "raw", "the image is not in raw format"},
		{"/disk.raw", "qcow2", "the image is not in qcow2 format"},
	} {
		i, err := pr.Imports.Create(ImportSpec{URL: "http://factory" + tt.path, Name: "x", Format: tt.format, UserDataHandling: "pass-through"})
		if err != nil {
			t.Fatal(err)
		}
		eventually(t, tt.path, func() bool {
			got, err := pr.Imports.Get(i.UUID)
			return err == nil && got.Status == ImportFailed && got.ErrorMessage == tt.message
		})
	}
	if err := pr.Images.Delete(image); err != nil {
		t.Fatal(err)
	}
	if _, err := pr.Imports.Get(image); !IsKind(err, NotFound) {
		t.Errorf("the import outlives its image: %v", err)
	}
}
