package store

import (
	"context"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
)

// partsAbandoned is the time without a new part after which a stream is not being written any more. Writers give up after minutes.
const partsAbandoned = 3 * time.Hour

// removeLeftParts deletes the parts in a folder that belong to no stream: a writer was killed or has failed, or so has a deletion.
func (s Streams) removeLeftParts(ctx context.Context, folder string) error {
	entries, err := s.store.back.list(ctx, folder)
	if err != nil {
		return err
	}
	written := map[string]time.Time{} // last, by the folder of the parts
	for _, e := range entries {
		if parts := path.Dir(e.key) + "/"; strings.Contains(e.key[len(folder):], partsSuffix) && e.modified.After(written[parts]) {
			written[parts] = e.modified
		}
	}
	for _, parts := range slices.Sorted(maps.Keys(written)) {
		if s.store.now().Sub(written[parts]) < partsAbandoned {
			continue
		}
		head, err := s.head(ctx, parts[:strings.LastIndex(parts, partsSuffix)])
		switch {
		case fault.Is(err, fault.Invalid): // a damaged head may name them
			continue
		case err != nil && !fault.Is(err, fault.NotFound):
			return err
		case head.Folder == parts:
			continue
		}
		if err := s.store.DeletePrefix(ctx, parts); err != nil {
			return err
		}
	}
	return nil
}
