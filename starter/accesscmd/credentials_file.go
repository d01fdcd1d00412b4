package accesscmd

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/phrase"
	"github.com/ichor-project/ichor/internal/people/credentials"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/starter/cli"
)

// maxCredentialsFile is the size limit of a file into which credentials are merged. A context takes a few KiB.
const maxCredentialsFile = 16 << 20

// credentialsFile is the file of --write.
type credentialsFile struct {
	path string
	// kind is kubeconfig or talosconfig. force allows to drop unknown fields, and to replace a file of another kind.
	kind  string
	force bool
	merge func(file, added secrets.Value) (credentials.Merged, error)
}

// add merges credentials into the file, or creates it. A symbolic link stays.
func (f credentialsFile) add(v secrets.Value, notes io.Writer) error {
	name := f.path
	if target, err := filepath.EvalSymlinks(name); err == nil {
		name = target
	}
	folder, err := lockFolder(filepath.Dir(name))
	if err != nil {
		return cli.UsageError{Err: fmt.Errorf("--write: %w", err)}
	}
	defer func() { _ = folder.Close() }() // nothing is buffered
	had, err := readCredentialsFile(name)
	if err != nil {
		return cli.UsageError{Err: fmt.Errorf("--write: %w", err)}
	}
	if len(bytes.TrimSpace(had)) == 0 {
		return cli.WritePrivate(name, v)
	}
	merged, err := f.merge(secrets.NewValue(had), v)
	switch other := errors.Is(err, credentials.ErrOtherFile); {
	case other && f.force:
		return cli.WritePrivate(name, v)
	case other:
		return fault.New(fault.Conflict, "write "+f.path,
			"the file is not a valid %s; correct it, give --write another file, or add --force to replace all its content", f.kind)
	case err != nil:
		return err
	case merged.Drops != nil && !f.force:
		return fault.New(fault.Conflict, "write "+f.path, "%s; correct that, or add --force to merge without it", phrase.Printable(merged.Drops.Error()))
	}
	if err = cli.WritePrivate(name, merged.File); err == nil && merged.Context != merged.Wanted {
		fmt.Fprintf(notes, "The current context is %s, since the file has other entries with the names of %s.\n", merged.Context, merged.Wanted)
	}
	return err
}

// lockFolder makes commands that write to one folder take turns, until the result is closed. A lock on the file would not survive its renaming.
func lockFolder(name string) (*os.File, error) {
	if err := os.MkdirAll(name, 0o700); err != nil {
		return nil, err
	}
	folder, err := os.Open(name)
	if err == nil {
		_ = syscall.Flock(int(folder.Fd()), syscall.LOCK_EX) // NFS cannot lock a folder
	}
	return folder, err
}

// readCredentialsFile returns nothing if there is no such file.
func readCredentialsFile(name string) ([]byte, error) {
	switch info, err := os.Lstat(name); {
	case errors.Is(err, fs.ErrNotExist):
		return nil, nil
	case err != nil:
		return nil, err
	case !info.Mode().IsRegular():
		return nil, fmt.Errorf("%s is not a file, or a link to one; name a file, or leave out the flag to print the credentials", name)
	case info.Size() > maxCredentialsFile:
		return nil, fmt.Errorf("%s is larger than %d MiB; name another file", name, maxCredentialsFile>>20)
	}
	return os.ReadFile(name)
}
