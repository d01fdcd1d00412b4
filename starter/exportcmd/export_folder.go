package exportcmd

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/starter/cli"
)

// incompleteFile is in the folder of an export until all other files are. It stays if the command is killed.
const incompleteFile = "INCOMPLETE"

// ExportFolder is the folder of an export.
type ExportFolder struct {
	Path string
	// own are the entries of the folder that this command has made.
	own []string
}

// checkEmpty refuses a folder with entries of others, apart from some names.
func (f *ExportFolder) checkEmpty(except ...string) error {
	entries, err := os.ReadDir(f.Path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return cli.UsageError{Err: fmt.Errorf("--out: %w", err)}
	}
	for _, e := range entries {
		if !slices.Contains(f.own, e.Name()) && !slices.Contains(except, e.Name()) {
			return fault.New(fault.Conflict, "export to "+f.Path, "the folder is not empty; give --out a new or empty one")
		}
	}
	return nil
}

// Write makes some files, by their paths with slashes, the content of the folder. After a failure the folder is empty.
func (f *ExportFolder) Write(files map[string]secrets.Value) error {
	if err := os.MkdirAll(f.Path, 0o700); err != nil {
		return cli.UsageError{Err: fmt.Errorf("--out: %w", err)}
	}
	marker := filepath.Join(f.Path, incompleteFile)
	lock, err := os.OpenFile(marker, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600) // of two exports at once, one fails here
	if err != nil {
		return cli.UsageError{Err: fmt.Errorf("--out: %w", err)}
	}
	if err := errors.Join(lock.Close(), f.checkEmpty(incompleteFile)); err != nil {
		return errors.Join(err, os.Remove(marker))
	}
	if err = f.clear(); err == nil {
		err = f.put(files)
	}
	if err != nil {
		if left := f.clear(); left != nil {
			return errors.Join(err, left)
		}
	}
	return errors.Join(err, os.Remove(marker))
}

func (f *ExportFolder) put(files map[string]secrets.Value) error {
	// talosctl writes files that all can read, so only the folder protects them.
	if err := os.Chmod(f.Path, 0o700); err != nil { //nolint:gosec // a folder needs x
		return cli.UsageError{Err: fmt.Errorf("--out: %w", err)}
	}
	for _, name := range slices.Backward(slices.Sorted(maps.Keys(files))) { // the page is the last
		if !filepath.IsLocal(name) {
			return fault.New(fault.Invalid, "export to "+f.Path, "%q is not a name for a file", name)
		}
		top, _, _ := strings.Cut(name, "/")
		f.own = append(f.own, top)
		file := filepath.Join(f.Path, filepath.FromSlash(name))
		if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
			return err
		}
		if err := cli.WritePrivate(file, files[name]); err != nil {
			return err
		}
	}
	return nil
}

// clear removes what this command has written, beginning with the page.
func (f *ExportFolder) clear() error {
	for _, name := range slices.Backward(f.own) {
		if err := os.RemoveAll(filepath.Join(f.Path, name)); err != nil {
			return err
		}
	}
	f.own = nil
	return nil
}
