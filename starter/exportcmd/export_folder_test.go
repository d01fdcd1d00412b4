package exportcmd

import (
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/secrets"
)

func TestExportFolder(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "a", "out")
	write := func(f *ExportFolder, names ...string) error {
		files := map[string]secrets.Value{}
		for _, name := range names {
			files[name] = secrets.NewValue([]byte(name))
		}
		return f.Write(files)
	}
	want := func(after string, entries map[string]fs.FileMode) {
		t.Helper()
		got := map[string]fs.FileMode{}
		err := fs.WalkDir(os.DirFS(dir), ".", func(path string, _ fs.DirEntry, _ error) error {
			info, err := os.Stat(filepath.Join(dir, path))
			if err == nil {
				got[path] = info.Mode().Perm()
			}
			return err
		})
		if diff := cmp.Diff(entries, got); diff != "" || err != nil {
			t.Fatalf("after %s: %v (-want +got):\n%s", after, err, diff)
		}
	}
	own, other := &ExportFolder{Path: dir}, &ExportFolder{Path: dir}
	if err := other.checkEmpty(); err != nil {
		t.Fatal(err)
	}
	if err := write(own, exportPageFile, "nodes/a.yaml"); err != nil {
		t.Fatal(err)
	}
	if err := write(other, "nodes/a.yaml"); !fault.Is(err, fault.Conflict) {
		t.Errorf("into a folder that was used meanwhile: %v", err)
	}
	want("two exports", map[string]fs.FileMode{".": 0o700, exportPageFile: 0o600, "nodes": 0o700, "nodes/a.yaml": 0o600})

	for _, names := range [][]string{{exportPageFile, "z", "nodes", "nodes/a.yaml"}, {"z", "../outside"}} {
		if write(own, names...) == nil {
			t.Errorf("%q were written", names)
		}
		want("a failure", map[string]fs.FileMode{".": 0o700})
	}

	if err := os.WriteFile(filepath.Join(dir, incompleteFile), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if other.checkEmpty() == nil || write(other, "z") == nil {
		t.Error("the folder of a running or killed export is used")
	}
	want("a killed export", map[string]fs.FileMode{".": 0o700, incompleteFile: 0o600})
}
