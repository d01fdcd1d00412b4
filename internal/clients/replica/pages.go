package replica

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"log/slog"
	"os"

	"github.com/benbjohnson/litestream"
)

// pages reads a database to which nothing writes, with its write-ahead log. Unlike a checkpoint, it needs no room on the disk.
type pages struct {
	file, log *os.File
	// frames has the offset of each page that is in the log.
	frames map[uint32]int64
	count  uint32
}

func openPages(ctx context.Context, name string) (*pages, error) {
	info, err := os.Stat(name)
	if err != nil {
		return nil, err
	}
	p := &pages{count: uint32(info.Size() / pageSize)}
	if p.file, err = os.Open(name); err != nil {
		return nil, err
	}
	if err := p.readLog(ctx, name+"-wal"); err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, io.EOF) { // the latter is for an empty one
		p.close()
		return nil, err
	}
	return p, nil
}

func (p *pages) readLog(ctx context.Context, name string) (err error) {
	if p.log, err = os.Open(name); err != nil {
		return err
	}
	log, err := litestream.NewWALReader(p.log, slog.Default())
	if err != nil {
		return err
	}
	var count uint32
	if p.frames, _, count, err = log.PageMap(ctx); count > 0 {
		p.count = count
	}
	return err
}

func (p *pages) read(n uint32, page []byte) error {
	from, at := p.file, int64(n-1)*pageSize
	if frame, ok := p.frames[n]; ok {
		from, at = p.log, frame+litestream.WALFrameHeaderSize
	}
	_, err := from.ReadAt(page, at)
	return err
}

func (p *pages) close() { _, _ = p.file.Close(), p.log.Close() } // they were read
