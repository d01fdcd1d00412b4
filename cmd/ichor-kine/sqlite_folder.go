package main

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"syscall"

	"github.com/benbjohnson/litestream"
	"github.com/superfly/ltx"

	"github.com/ichor-project/ichor/internal/clients/replica"
)

// sqliteFolder has the database of one generation on this machine, and Litestream's transactions.
type sqliteFolder string

func (f sqliteFolder) file() string { return filepath.Join(string(f), "kine.db") }

// lock keeps other processes from the folder, such as that of a pod which is still ending, until the result is closed.
func (f sqliteFolder) lock() (*os.File, error) {
	parent, err := os.Open(filepath.Dir(string(f)))
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(parent.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		return nil, errors.Join(fmt.Errorf("another process uses its folder: %w", err), parent.Close())
	}
	return parent, nil
}

// mark keeps a fact about the generation for starts at which the bucket does not answer.
func (f sqliteFolder) mark(name string) error {
	return cmp.Or(os.WriteFile(string(f)+"."+name, nil, 0o600), syncFolder(filepath.Dir(string(f))))
}

func (f sqliteFolder) isMarked(name string) bool {
	_, err := os.Stat(string(f) + "." + name)
	return err == nil
}

// problem says why the file must not be served, given the last transaction of the replica; empty if it may.
func (f sqliteFolder) problem(ctx context.Context, clusterUID string, has replica.State) (string, error) {
	if _, err := os.Stat(f.file()); errors.Is(err, fs.ErrNotExist) {
		return "does not exist", nil
	}
	switch _, last, err := litestream.NewDB(f.file()).MaxLTX(); {
	case err != nil:
		return "", err
	case last < has.Position, f.logEndsBefore(ctx, has.Last): // Litestream would overwrite the replica with it
		return "is behind the replica", nil
	}
	return replica.Check(ctx, f.file(), clusterUID)
}

// logEndsBefore reports whether a transaction was read from the present write-ahead log, and is no longer in it. SQLite silently ends a log
// before a damaged page.
func (f sqliteFolder) logEndsBefore(ctx context.Context, tx ltx.Header) bool {
	log, err := os.Open(f.file() + "-wal")
	if err != nil {
		return false
	}
	defer log.Close() //nolint:errcheck // it was read
	const saltOffset = 16
	var salt [8]byte
	if _, err := log.ReadAt(salt[:], saltOffset); err != nil || binary.BigEndian.Uint64(salt[:]) != uint64(tx.WALSalt1)<<32|uint64(tx.WALSalt2) {
		return false
	}
	frames, err := litestream.NewWALReader(log, slog.Default())
	if err != nil {
		return false
	}
	_, end, _, err := frames.PageMap(ctx)
	return err == nil && max(end, litestream.WALHeaderSize) < tx.WALOffset+tx.WALSize
}

// setAside keeps the folder under another name, in place of the last such one.
func (f sqliteFolder) setAside() error {
	if _, err := os.Stat(string(f)); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	aside := string(f) + ".set-aside"
	return cmp.Or(os.RemoveAll(aside), os.Rename(string(f), aside))
}

// restore creates the folder from the replica, whole or not at all, with a raised revision.
func (f sqliteFolder) restore(ctx context.Context, from replica.Generation) error {
	next := f + ".new"
	files := litestream.NewDB(next.file())
	if err := cmp.Or(os.RemoveAll(string(next)), os.MkdirAll(files.LTXLevelDir(0), 0o700)); err != nil {
		return err
	}
	has, err := from.Restore(ctx, next.file())
	if err != nil {
		return err
	}
	// Litestream would go on after the last file of level 0, and use a number again that a snapshot has.
	if err := next.continueAt(ctx, has.Position+1); err != nil {
		return err
	}
	if err = replica.Raise(ctx, next.file()); err == nil && has.Position > 1 {
		err = from.Mark(ctx, replica.Restored, has.Position)
	}
	if err != nil {
		return err
	}
	return next.moveTo(f)
}

// moveTo gives a folder its name once its entries are on the disk.
func (f sqliteFolder) moveTo(to sqliteFolder) error {
	if err := syncFolder(string(f)); err != nil {
		return err
	}
	if err := os.Rename(string(f), string(to)); err != nil {
		return err
	}
	return syncFolder(filepath.Dir(string(to)))
}

// continueAt gives Litestream a last transaction, after which it reads the whole file.
func (f sqliteFolder) continueAt(ctx context.Context, id ltx.TXID) error {
	name := litestream.NewDB(f.file()).LTXPath(0, id, id)
	last, err := os.Create(name)
	if err != nil {
		return err
	}
	return cmp.Or(replica.Encode(ctx, last, f.file(), id), last.Sync(), last.Close(), syncFolder(filepath.Dir(name)))
}

// skipDamaged leaves a gap after a last transaction that Litestream cannot read, so that the replica gets a snapshot.
func (f sqliteFolder) skipDamaged(ctx context.Context) error {
	files := litestream.NewDB(f.file())
	if _, err := files.Pos(); !errors.Is(err, litestream.ErrLTXCorrupted) {
		return nil
	}
	_, last, err := files.MaxLTX()
	if err == nil {
		err = f.continueAt(ctx, last+2)
	}
	if err == nil {
		removeBefore(files, last+2)
	}
	return err
}

// removeBefore deletes earlier transactions from this machine. Those that stay only take room.
func removeBefore(files *litestream.DB, id ltx.TXID) {
	all, _ := os.ReadDir(files.LTXLevelDir(0))
	for _, f := range all {
		if first, last, err := ltx.ParseFilename(f.Name()); err == nil && last < id {
			_ = os.Remove(files.LTXPath(0, first, last))
		}
	}
}

func syncFolder(name string) error {
	folder, err := os.Open(name)
	if err != nil {
		return err
	}
	return cmp.Or(folder.Sync(), folder.Close())
}
