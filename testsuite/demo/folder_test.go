//go:build systems

package main

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
)

// TestFolderOfOthersStays requires that a demo removes only its own files from any folder.
func TestFolderOfOthersStays(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "work")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	mine := filepath.Join(dir, "thesis.txt")
	if err := os.WriteFile(mine, []byte("x"), 0o600); err != nil {
		t.Fatal(err)
	}
	d := daemon{dir: dir}
	for what, do := range map[string]func() error{"down": d.down, "up": d.make} {
		if err := do(); err == nil {
			t.Errorf("%s takes a folder that holds something else", what)
		}
		if _, err := os.Stat(mine); err != nil {
			t.Fatalf("%s: %v", what, err)
		}
	}
	if err := os.Remove(mine); err != nil {
		t.Fatal(err)
	}
	for _, what := range []string{"of an empty folder", "of its own"} {
		if err := d.make(); err != nil {
			t.Fatalf("up %s: %v", what, err)
		}
		if err := os.WriteFile(d.path("env"), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for range 2 {
		if err := d.down(); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("down leaves its folder: %v", err)
	}
}
