package replica

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"math"
	"slices"
	"time"

	"github.com/benbjohnson/litestream"
	"github.com/superfly/ltx"
)

func levelName(level int) string { return fmt.Sprintf("%04x", level) }

func fileName(f *ltx.FileInfo) string {
	return levelName(f.Level) + "/" + ltx.FormatFilename(f.MinTXID, f.MaxTXID)
}

// Files lists those of one of Litestream's levels, from a transaction on, the oldest first.
func (g Generation) Files(ctx context.Context, level int, from ltx.TXID) ([]*ltx.FileInfo, error) {
	return g.files(ctx, level, from, math.MaxInt)
}

// listPage is how many objects S3 lists in one request.
const listPage = 1000

// lastFiles is Files, but may leave out early ones. In a bucket that deletes nothing, level 0 gains dozens of pages a day, which the
// merged levels skip.
func (g Generation) lastFiles(ctx context.Context, level int, from ltx.TXID) ([]*ltx.FileInfo, error) {
	files, err := g.files(ctx, level, from, listPage)
	if err != nil || len(files) < listPage {
		return files, err
	}
	merged := from
	for _, l := range slices.Backward(litestream.DefaultCompactionLevels[1:]) {
		if files, err = g.Files(ctx, l.Level, merged); err != nil {
			return nil, err
		}
		for _, f := range files {
			merged = max(merged, f.MaxTXID)
		}
	}
	if files, err = g.Files(ctx, level, merged); err != nil || len(files) > 0 {
		return files, err
	}
	return g.Files(ctx, level, from)
}

func (g Generation) files(ctx context.Context, level int, from ltx.TXID, enough int) (out []*ltx.FileInfo, err error) {
	objects, _, err := g.Sub(levelName(level)).list(ctx, from.String(), enough)
	for _, o := range objects {
		if first, last, err := ltx.ParseFilename(o.Name); err == nil && first >= from {
			out = append(out, &ltx.FileInfo{Level: level, MinTXID: first, MaxTXID: last, Size: o.Size, CreatedAt: o.Modified})
		}
	}
	return out, err
}

// Type implements litestream.ReplicaClient.
func (Generation) Type() string { return "s3" }

// Init implements litestream.ReplicaClient.
func (Generation) Init(context.Context) error { return nil }

// SetLogger implements litestream.ReplicaClient.
func (Generation) SetLogger(*slog.Logger) {}

// LTXFiles implements litestream.ReplicaClient. The list is complete, since Litestream does not always check its iterators for errors.
func (g Generation) LTXFiles(ctx context.Context, level int, from ltx.TXID, _ bool) (ltx.FileIterator, error) {
	files, err := g.Files(ctx, level, from)
	return ltx.NewFileInfoSliceIterator(files), err
}

// OpenLTXFile implements litestream.ReplicaClient.
func (g Generation) OpenLTXFile(ctx context.Context, level int, first, last ltx.TXID, offset, size int64) (io.ReadCloser, error) {
	body, err := g.open(ctx, fileName(&ltx.FileInfo{Level: level, MinTXID: first, MaxTXID: last}), offset, size)
	if err != nil {
		return nil, err
	}
	return body, nil
}

// WriteLTXFile implements litestream.ReplicaClient.
func (g Generation) WriteLTXFile(ctx context.Context, level int, first, last ltx.TXID, body io.Reader) (out *ltx.FileInfo, err error) {
	out = &ltx.FileInfo{Level: level, MinTXID: first, MaxTXID: last, CreatedAt: time.Now()}
	out.Size, err = g.Put(ctx, fileName(out), body)
	return out, err
}

// DeleteLTXFiles implements litestream.ReplicaClient.
func (g Generation) DeleteLTXFiles(ctx context.Context, files []*ltx.FileInfo) error {
	names := make([]string, len(files))
	for i, f := range files {
		names[i] = fileName(f)
	}
	return g.Delete(ctx, names...)
}
