// Package etcd reads snapshots of etcd, which are databases of bbolt followed by their SHA-256. It finds
// damage, prepares one for a restore, and starts an etcd from one for a test. It calls no cluster.
package etcd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
)

const (
	opRead = "read a snapshot of etcd"
	// prefix is that of the names of files and folders with the data of clusters.
	prefix = "ichor-etcd-"
	// memory is a file system in memory on Linux.
	memory = "/dev/shm"
	// memoryLimit is the size of the largest snapshot that is put there. It counts as memory of this process.
	memoryLimit = 64 << 20
)

// inMemory is held while a snapshot is in memory. Others go to the disk meanwhile.
var inMemory sync.Mutex

// Files puts snapshots into files, which reading them needs. They have all data of a cluster in clear,
// so small ones are in memory, and they have no name.
type Files struct {
	// Dir is the folder for those that are not in /dev/shm; without one it is that for temporary files.
	Dir string
	// Programs is the folder of the programs etcd and etcdutl, which Start runs. Without one they are
	// beside this program, or in PATH.
	Programs string
}

// Check reads a snapshot, which write writes, and describes it. Errors: Invalid, naming the damage; those
// of write; Unavailable when no folder has room.
func (f Files) Check(ctx context.Context, write func(io.Writer) error) (cluster.EtcdSnapshot, error) {
	var out cluster.EtcdSnapshot
	err := f.with(ctx, write, func(_ string, _ *os.File, has contents) error {
		out = has.EtcdSnapshot
		return nil
	})
	return out, err
}

// Raise gives use a snapshot for a restore, made of the one that write writes: with the present value of each key, without
// alarms, and with a raised revision. Clients of the restored etcd that know later revisions than those of the snapshot are then
// told to list anew, and so miss no change. Errors as of Check, and those of use.
func (f Files) Raise(ctx context.Context, write func(io.Writer) error, use func(io.Reader) error) error {
	return f.with(ctx, write, func(dir string, file *os.File, has contents) error {
		next, err := unnamed(dir)
		if err != nil {
			return fault.Wrap(fault.Unavailable, opRead, err)
		}
		defer func() { _ = next.Close() }() // its content is not needed
		if err := rewrite(ctx, file, has, next); err != nil {
			return err
		}
		_ = file.Close() // makes room
		if err := seal(next); err != nil {
			return err
		}
		return use(next)
	})
}

// user gets a file in a folder that has the database of a snapshot without its checksum, which was right. The file has no name,
// and is gone when it is closed, when the user returns, or when this process ends.
type user func(dir string, file *os.File, has contents) error

// with reads a snapshot and calls use: in memory and, if that lacks room, once more on the disk.
func (f Files) with(ctx context.Context, write func(io.Writer) error, use user) error {
	if inMemory.TryLock() {
		err := in(ctx, memory, func(w io.Writer) error { return write(&limited{w, memoryLimit}) }, use)
		inMemory.Unlock()
		if !errors.Is(err, errNoRoom) {
			return err
		}
	}
	err := in(ctx, f.disk(), write, use)
	if errors.Is(err, errNoRoom) {
		return fault.New(fault.Unavailable, opRead, "%v; name another with --scratch", err)
	}
	return err
}

var errNoRoom = errors.New("cannot take its database")

// in is with for one folder. Errors: errNoRoom, and those of with.
func in(ctx context.Context, dir string, write func(io.Writer) error, use user) error {
	full := func(err error) error { return fmt.Errorf("the folder %s %w (%s)", dir, errNoRoom, err.Error()) }
	file, err := unnamed(dir)
	if err != nil {
		return full(err)
	}
	defer func() { _ = file.Close() }() // its content is not needed
	var has contents
	if err = fill(ctx, file, write); err == nil {
		has, err = describe(ctx, file)
	}
	if err == nil {
		err = use(dir, file, has)
	}
	if errors.Is(err, syscall.ENOSPC) {
		return full(err)
	}
	return err
}

// limited is a writer that is full after some bytes.
type limited struct {
	w    io.Writer
	left int
}

func (l *limited) Write(p []byte) (int, error) {
	if l.left -= len(p); l.left < 0 {
		return 0, syscall.ENOSPC
	}
	return l.w.Write(p)
}

func (f Files) disk() string { return cmp.Or(f.Dir, os.TempDir()) }

// unnamed returns a new file that only its descriptor leads to.
func unnamed(dir string) (*os.File, error) {
	file, err := os.CreateTemp(dir, prefix+"*") // mode 0600
	if err != nil {
		return nil, err
	}
	if err := os.Remove(file.Name()); err != nil {
		_ = file.Close()
		return nil, err
	}
	return file, nil
}

// fill writes a snapshot into a file, checks its checksum and cuts it off.
func fill(ctx context.Context, file *os.File, write func(io.Writer) error) error {
	sum := live.NewSnapshotChecksum()
	if err := cmp.Or(write(io.MultiWriter(file, sum)), ctx.Err()); err != nil {
		return err
	}
	if problem := sum.Problem(); problem != "" {
		return fault.New(fault.Invalid, opRead, "%s", problem)
	}
	return fault.Wrap(fault.Unavailable, opRead, file.Truncate(sum.DatabaseSize()))
}

// leftBehind is the age of a folder that a process has left when it was killed. The limit of a test of 8 GB is
// half an hour.
const leftBehind = 2 * time.Hour

// Folder creates one for the data of a cluster, which the caller deletes. It first deletes those that killed processes have left.
func (f Files) Folder() (string, error) {
	sweep(f.disk())
	return os.MkdirTemp(f.disk(), prefix+"*")
}

// sweep deletes folders that killed processes have left. What it cannot delete, a later one does.
func sweep(dir string) {
	found, _ := filepath.Glob(filepath.Join(dir, prefix+"*")) // the pattern is right
	for _, name := range found {
		if info, err := os.Stat(name); err == nil && info.IsDir() && time.Since(info.ModTime()) > leftBehind {
			_ = os.RemoveAll(name)
		}
	}
}
