package replica

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"time"

	"github.com/benbjohnson/litestream"
	"github.com/superfly/ltx"
)

const (
	// pageSize is SQLite's default, in bytes.
	pageSize = 4096
	// maxPlans limits how often a restore goes on with other files, since a running control plane merges and deletes them.
	maxPlans = 3
)

// Restore writes the database into a new file, checks it, and returns the state that it has. Errors also: those of the file.
//
// Litestream's own restore panics in another goroutine for some truncated files, and does not tell damage from a broken connection.
func (g Generation) Restore(ctx context.Context, name string) (has State, err error) {
	if has.Markers, err = g.Markers(ctx); err != nil {
		return has, err
	}
	file, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return has, err
	}
	for range maxPlans {
		if err = g.applyPlan(ctx, file, &has); !errors.Is(err, fs.ErrNotExist) {
			break
		}
	}
	if err := cmp.Or(err, file.Sync(), file.Close()); err != nil {
		return has, err
	}
	if has.Has(Final) {
		text, err := g.Head(ctx, Final, int64(len(has.Position.String())))
		if err != nil {
			return has, err
		}
		if last, err := ltx.ParseTXID(string(text)); err != nil || has.Position < last {
			return has, g.Damaged("ends before the last transaction of its control plane")
		}
	}
	problem, err := Check(ctx, name, g.clusterUID)
	if problem != "" {
		return has, g.Damaged("%s", problem)
	}
	return has, err
}

func (g Generation) applyPlan(ctx context.Context, to *os.File, has *State) error {
	files, err := g.Plan(ctx)
	for _, f := range files {
		if f.MaxTXID <= has.Position {
			continue
		}
		body, err := g.open(ctx, fileName(f), 0, 0)
		if err != nil {
			return err
		}
		header, err := apply(to, bufio.NewReaderSize(body, 1<<20))
		_ = body.Close() // it was read
		switch _, local := errors.AsType[*fs.PathError](err); {
		case body.broken != nil, local:
			return cmp.Or(body.broken, err)
		case err != nil:
			return g.Damaged("has the damaged file %s (%v)", fileName(f), err)
		}
		has.Position, has.Written = f.MaxTXID, time.UnixMilli(header.Timestamp).UTC()
	}
	return err
}

// apply writes the pages of one of Litestream's files, and verifies its checksum.
func apply(to *os.File, from io.Reader) (header ltx.Header, err error) {
	defer func() {
		if cause := recover(); cause != nil {
			err = fmt.Errorf("%v", cause)
		}
	}()
	decoder := ltx.NewDecoder(from)
	if err := decoder.DecodeHeader(); err != nil {
		return header, err
	}
	header = decoder.Header()
	var at ltx.PageHeader
	for page := make([]byte, pageSize); err == nil; {
		if err = decoder.DecodePage(&at, page); err == nil && at.Pgno <= header.Commit {
			_, err = to.WriteAt(page, int64(at.Pgno-1)*pageSize)
		}
	}
	if errors.Is(err, io.EOF) {
		err = decoder.Close()
	}
	if err != nil {
		return header, err
	}
	return header, to.Truncate(int64(header.Commit) * pageSize)
}

// Fill uploads a closed database file as the first transaction, whole or not at all.
func (g Generation) Fill(ctx context.Context, name string) error {
	return g.upload(ctx, name, 0, 1)
}

// Snapshot uploads a database file to which nothing writes, with its write-ahead log, in place of the transactions up to one.
func (g Generation) Snapshot(ctx context.Context, name string, last ltx.TXID) error {
	return g.upload(ctx, name, litestream.SnapshotLevel, last)
}

func (g Generation) upload(ctx context.Context, name string, level int, last ltx.TXID) error {
	from, to := io.Pipe()
	defer from.Close() //nolint:errcheck // it never fails
	go func() { to.CloseWithError(encode(ctx, to, name, 1, last)) }()
	_, err := g.WriteLTXFile(ctx, level, 1, last, from)
	return err
}

// Encode writes a transaction that leaves a database as a closed file has it. The first has all pages. A later one must follow that state, and
// only repeats a page. It belongs to no write-ahead log, so Litestream puts the whole database into the next one.
func Encode(ctx context.Context, to io.Writer, name string, id ltx.TXID) error {
	return encode(ctx, to, name, id, id)
}

func encode(ctx context.Context, to io.Writer, name string, first, last ltx.TXID) error {
	file, err := openPages(ctx, name)
	if err != nil {
		return err
	}
	defer file.close()
	buffer := bufio.NewWriterSize(to, 1<<20)
	encoder, err := ltx.NewEncoder(buffer)
	if err != nil {
		return err
	}
	pages := file.count
	err = encoder.EncodeHeader(ltx.Header{
		Version: ltx.Version, Flags: ltx.HeaderFlagNoChecksum, PageSize: pageSize, Commit: pages, MinTXID: first, MaxTXID: last,
		Timestamp: time.Now().UnixMilli(), WALOffset: litestream.WALHeaderSize,
	})
	if first > 1 {
		pages = 1
	}
	for n, page := uint32(1), make([]byte, pageSize); n <= pages && err == nil; n++ {
		if n == ltx.LockPgno(pageSize) {
			continue
		}
		if err = file.read(n, page); err == nil {
			err = encoder.EncodePage(ltx.PageHeader{Pgno: n}, page)
		}
	}
	if err != nil {
		return err
	}
	return cmp.Or(encoder.Close(), buffer.Flush())
}
