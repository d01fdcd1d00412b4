package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/benbjohnson/litestream"
	"github.com/superfly/ltx"

	"github.com/ichor-project/ichor/internal/clients/replica"
)

var errNoSnapshot = errors.New("the replica gets no snapshot")

// guarded is a replica that takes no snapshot of a damaged file. A restore begins with the last one, while the transactions before it are sound.
type guarded struct {
	replica.Generation
	file, clusterUID string

	mu sync.Mutex
	// checked and problem are of the last check, since a snapshot that fails is repeated every second.
	checked time.Time
	problem string
}

func (g *guarded) WriteLTXFile(ctx context.Context, level int, first, last ltx.TXID, body io.Reader) (*ltx.FileInfo, error) {
	if level != litestream.SnapshotLevel {
		return g.Generation.WriteLTXFile(ctx, level, first, last, body)
	}
	if err := g.check(ctx); err != nil {
		return nil, err
	}
	written, err := g.Generation.WriteLTXFile(ctx, level, first, last, body)
	if err == nil {
		g.forget()
	}
	return written, err
}

func (g *guarded) check(ctx context.Context) (err error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if time.Since(g.checked) >= failedPause {
		if g.problem, err = replica.Check(ctx, g.file, g.clusterUID); err != nil {
			return err
		}
		g.checked = time.Now()
	}
	if g.problem != "" {
		return fmt.Errorf("%w, since the file %s", errNoSnapshot, g.problem)
	}
	return nil
}

// forget has the next snapshot check the file again.
func (g *guarded) forget() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.checked = time.Time{}
}
