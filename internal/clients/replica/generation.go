package replica

import (
	"context"
	"errors"
	"log/slog"
	"strconv"
	"strings"
	"time"

	"github.com/benbjohnson/litestream"
	"github.com/superfly/ltx"

	"github.com/ichor-project/ichor/internal/base/fault"
)

// Markers of a generation. Each has the number of a transaction.
const (
	// Closed is written by the worker. The control plane then stops serving for good.
	Closed = "closed"
	// Final is its answer, after it has uploaded the last transaction.
	Final = "final"
	// Restored says that the control plane has lost its file, and went on from the replica.
	Restored = "restored"
)

// Generation is the replica of one control plane.
type Generation struct {
	Folder
	clusterUID string
}

// Generation returns one of a cluster.
func (f Folder) Generation(clusterUID string, number int) Generation {
	return Generation{Folder: f.Sub(clusterUID).Sub(strconv.Itoa(number)), clusterUID: clusterUID}
}

// Mark writes a marker.
func (f Folder) Mark(ctx context.Context, marker string, at ltx.TXID) error {
	_, err := f.Put(ctx, marker, strings.NewReader(at.String()))
	return err
}

// Markers has the times at which they were written, by their names.
type Markers map[string]time.Time

// Has reports whether there is a marker.
func (m Markers) Has(name string) bool {
	_, ok := m[name]
	return ok
}

// Markers lists them. To a key that opens only a prefix, S3 reports a missing object as forbidden.
func (f Folder) Markers(ctx context.Context) (Markers, error) {
	objects, _, err := f.List(ctx, "")
	out := Markers{}
	for _, o := range objects {
		out[o.Name] = o.Modified
	}
	return out, err
}

// State is what a generation has.
type State struct {
	Markers
	// Position is its last transaction: 0 for none, and 1 for the one of the worker.
	Position ltx.TXID
	// Written is when the control plane took that from its file, by its own clock. An upload may be much later.
	Written time.Time
	// Last is the header of that transaction, with its place in the write-ahead log. Only the method State reads it.
	Last ltx.Header
}

// State reads the markers before the files, so that these are complete if Final is among them.
func (g Generation) State(ctx context.Context) (out State, err error) {
	if out.Markers, err = g.Markers(ctx); err != nil {
		return out, err
	}
	newest := &ltx.FileInfo{}
	for _, level := range []int{litestream.SnapshotLevel, 0} { // the others are made of level 0, whose last file stays
		files, err := g.lastFiles(ctx, level, newest.MaxTXID)
		if err != nil {
			return out, err
		}
		for _, f := range files {
			if f.MaxTXID >= newest.MaxTXID {
				newest = f
			}
		}
	}
	if out.Position, out.Written = newest.MaxTXID, newest.CreatedAt; newest.Size < ltx.HeaderSize {
		return out, nil
	}
	var header ltx.Header
	raw, err := g.Head(ctx, fileName(newest), ltx.HeaderSize)
	if err == nil && header.UnmarshalBinary(raw) == nil { // a restore reports the damage
		out.Last, out.Written = header, time.UnixMilli(header.Timestamp).UTC()
	}
	return out, err
}

// Plan returns the files that make up the database, at least one, in their order. It does not read them.
func (g Generation) Plan(ctx context.Context) ([]*ltx.FileInfo, error) {
	files, err := litestream.CalcRestorePlan(ctx, g, 0, time.Time{}, slog.New(slog.DiscardHandler))
	switch _, ours := errors.AsType[*fault.Error](err); {
	case err == nil, ours:
		return files, err
	case errors.Is(err, litestream.ErrTxNotAvailable):
		return nil, g.Damaged("is empty, or lacks its first files")
	}
	return nil, g.Damaged("lacks files (%v)", err)
}

// Damaged returns an error with the reason DamagedReplica. The text follows the name of the replica.
func (g Generation) Damaged(format string, args ...any) error {
	f := fault.New(fault.Invalid, "", "the replica %s "+format, append([]any{g}, args...)...)
	f.Reason = fault.DamagedReplica
	return f
}

// IsDamaged reports whether an error is one of Damaged.
func IsDamaged(err error) bool { return fault.ReasonOf(err) == fault.DamagedReplica }
