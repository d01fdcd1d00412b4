package store

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
)

// copiesFolder has the sealed bytes of an object a second time, under its key. An older version or a backup would bring back old news:
// a claim that says free, a record without its pause.
const copiesFolder = "copies/"

// copiedFolders have the objects that nothing could make again.
var copiedFolders = []string{"clusters/", claimsPrefix, "secrets/", "sources/", "standalone/"}

// hasCopy reports whether an object is kept twice. Snapshots are too large for that.
func hasCopy(key string) bool { return isIn(key, copiedFolders) && !isPart(key) && !isDisposable(key) }

func isIn(key string, folders []string) bool {
	return slices.ContainsFunc(folders, func(folder string) bool { return strings.HasPrefix(key, folder) })
}

func isPart(key string) bool { return strings.Contains(key, partsSuffix) }

// isDisposable reports whether an object among those of clusters and sources only saves work, or tests the store.
func isDisposable(key string) bool {
	switch parts := strings.Split(key, "/"); {
	case len(parts) < 5:
		return false
	case parts[0] == "sources":
		return parts[3] == readsFolder
	default:
		return parts[2] == "instances" && (parts[4] == "bindings" || strings.HasPrefix(parts[4], probePrefix))
	}
}

// copying is a backend that writes and removes the copies with their objects. A copy is never older than its object, wherever a writer is killed.
type copying struct{ backend }

func (c copying) put(ctx context.Context, key string, body []byte) error {
	if hasCopy(key) {
		if err := c.backend.put(ctx, copiesFolder+key, body); err != nil {
			return err
		}
	}
	return c.backend.put(ctx, key, body)
}

// create writes the copy last, since only the winner may.
func (c copying) create(ctx context.Context, key string, body []byte) error {
	err := c.backend.create(ctx, key, body)
	if err == nil && hasCopy(key) {
		_ = c.backend.put(ctx, copiesFolder+key, body) // the object is written, and EnsureCopies adds what is missing
	}
	return err
}

// remove deletes the copy first, so that a deletion that is killed does not look like the loss of an object.
func (c copying) remove(ctx context.Context, key string) error {
	if hasCopy(key) {
		if err := c.backend.remove(ctx, copiesFolder+key); err != nil {
			return err
		}
	}
	return c.backend.remove(ctx, key)
}

// Maintenance makes missing copies, and finds and repairs damaged objects.
type Maintenance struct{ *Store }

// Maintenance returns the operations that check and repair the store.
func (s *Store) Maintenance() Maintenance { return Maintenance{s} }

// copyLag is by how much an object can be newer than its copy, which is written just before it.
const copyLag = time.Minute

// EnsureCopies copies the objects that older releases, or writers that were killed, have written without a copy. Safe to repeat.
func (s Maintenance) EnsureCopies(ctx context.Context) error {
	all, err := s.current(ctx, append([]string{copiesFolder}, copiedFolders...))
	if err != nil {
		return err
	}
	written := map[string]time.Time{}
	for _, e := range all {
		written[e.key] = e.modified
	}
	all = slices.DeleteFunc(all, func(e entry) bool {
		return !hasCopy(e.key) || written[copiesFolder+e.key].Add(copyLag).After(e.modified)
	})
	errs := make([]error, len(all))
	readAll(len(all), func(i int) { errs[i] = s.copyObject(ctx, all[i].key) })
	return cmp.Or(errs...)
}

// copyObject copies an object unless it is damaged. If that is replaced or deleted meanwhile, no copy is better than a wrong one.
func (s Maintenance) copyObject(ctx context.Context, key string) error {
	sealed, _, err := s.read(ctx, key, key)
	if fault.Is(err, fault.NotFound) || isDamage(err) {
		return nil
	}
	if err == nil {
		err = s.back.put(ctx, copiesFolder+key, sealed)
	}
	if err != nil {
		return err
	}
	if now, err := s.back.get(ctx, key); err != nil || !slices.Equal(now, sealed) {
		return s.back.remove(ctx, copiesFolder+key)
	}
	return nil
}

// current lists the objects in some folders, without the parts of streams, and without superseded versions of records and claims.
func (s Maintenance) current(ctx context.Context, folders []string) (out []entry, _ error) {
	for _, folder := range folders {
		entries, err := s.back.list(ctx, folder)
		if err != nil {
			return nil, err
		}
		out = append(out, currentOf(entries)...)
	}
	return out, nil
}

func currentOf(sorted []entry) (out []entry) {
	for i, e := range sorted {
		if superseded := i+1 < len(sorted) && follows(sorted[i+1].key, e.key); !superseded && !isPart(e.key) {
			out = append(out, e)
		}
	}
	return out
}

// withCopied adds the objects in a folder of which only the copy is left, and sorts all by key.
func (s Maintenance) withCopied(ctx context.Context, folder string, entries []entry) ([]entry, error) {
	copies, err := s.back.list(ctx, copiesFolder+folder)
	for _, e := range copies {
		if e.key = strings.TrimPrefix(e.key, copiesFolder); hasCopy(e.key) {
			entries = append(entries, e)
		}
	}
	slices.SortStableFunc(entries, func(a, b entry) int { return strings.Compare(a.key, b.key) })
	return slices.CompactFunc(entries, func(a, b entry) bool { return a.key == b.key }), err
}

// follows reports whether two keys, in their order, are versions of one record or claim.
func follows(later, key string) bool {
	folder := key[:strings.LastIndexByte(key, '/')+1]
	versioned := strings.HasPrefix(key, claimsPrefix) || recordOf(key) != ""
	return versioned && strings.HasPrefix(later, folder) && revisionOf(later) > 0
}

// recordOf returns the name of the cluster whose record has a key; none for other keys.
func recordOf(key string) string {
	if parts := strings.Split(key, "/"); len(parts) == 4 && parts[0] == "clusters" && parts[2] == "record" {
		return parts[1]
	}
	return ""
}
