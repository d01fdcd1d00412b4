package audit

import (
	"context"
	"path"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
)

// Expire deletes the days that are older than Retention. It lists the whole trail, so call it about once a day. It may be interrupted, and
// run in several processes at once.
func (t *Trail) Expire(ctx context.Context) error {
	oldest := t.now().Add(-Retention).UTC().Format(dateLayout)
	expired := func(day string) bool {
		_, err := time.Parse(dateLayout, day)
		return err == nil && day < oldest
	}
	// An id that an entry has is known to be young. The others are of expired entries, of runs, or of a writer that was killed.
	young := map[string]bool{}
	err := t.deleteWhere(ctx, entriesFolder, func(key string) (bool, error) {
		day, _, _ := strings.Cut(strings.TrimPrefix(key, entriesFolder), "/")
		if m := entryKey.FindStringSubmatch(key); m != nil && !expired(day) {
			young[m[2]] = true
		}
		return expired(day), nil
	})
	if err != nil {
		return err
	}
	if err := t.deleteWhere(ctx, daysFolder, func(key string) (bool, error) { return expired(path.Base(key)), nil }); err != nil {
		return err
	}
	return t.deleteWhere(ctx, idsFolder, func(key string) (bool, error) {
		if young[path.Base(key)] {
			return false, nil
		}
		var e Entry
		err := t.objects.read(ctx, key, &e)
		if fault.Is(err, fault.NotFound, fault.Invalid) {
			return false, nil
		}
		return expired(e.Time.Format(dateLayout)), err
	})
}

func (t *Trail) deleteWhere(ctx context.Context, folder string, old func(key string) (bool, error)) error {
	keys, err := t.objects.List(ctx, folder)
	if err != nil {
		return err
	}
	for _, key := range keys {
		is, err := old(key)
		if err == nil && is {
			err = t.objects.DeleteObject(ctx, key)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
