package world

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"slices"
	"strings"
	"sync"
	"time"

	"gocloud.dev/blob/driver"
	"gocloud.dev/gcerrors"

	"github.com/ichor-project/ichor/internal/base/fault"
)

type objects struct {
	mu  sync.Mutex
	all map[string]stored
}

type stored struct {
	body []byte
	at   time.Time
}

// bucket is an object store in memory that can be away. It has the methods of driver.Bucket that the store calls.
type bucket struct {
	driver.Bucket
	objects *objects
	// w is nil for one that has neither faults nor hooks.
	w *World
	// host begins the targets of the calls of a further store.
	host string
}

func (b bucket) with(ctx context.Context, method, key string, f func(all map[string]stored) error) error {
	effect := func() error {
		if b.w != nil && b.w.has(StoreAway) {
			return errors.New("connection refused")
		}
		if err := ctx.Err(); err != nil {
			return err
		}
		b.objects.mu.Lock()
		defer b.objects.mu.Unlock()
		return f(b.objects.all)
	}
	if b.w == nil {
		return effect()
	}
	return line{b.w, Call{System: ToStore, Method: method, Target: b.host + key, Writes: method == "Write" || method == "Delete"}}.intercepted(ctx, effect)
}

func (bucket) ErrorCode(err error) gcerrors.ErrorCode {
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return gcerrors.NotFound
	case errors.Is(err, fs.ErrExist):
		return gcerrors.FailedPrecondition
	case fault.Is(err, fault.Unauthorized):
		return gcerrors.PermissionDenied
	}
	return gcerrors.Unknown
}

func (bucket) Close() error { return nil }

func (b bucket) ListPaged(ctx context.Context, opts *driver.ListOptions) (*driver.ListPage, error) {
	var page driver.ListPage
	err := b.with(ctx, "List", opts.Prefix, func(all map[string]stored) error {
		for key, o := range all {
			rest, below := strings.CutPrefix(key, opts.Prefix)
			if folder, _, deeper := strings.Cut(rest, opts.Delimiter); below && deeper && opts.Delimiter != "" {
				page.Objects = append(page.Objects, &driver.ListObject{Key: opts.Prefix + folder + opts.Delimiter, IsDir: true})
			} else if below {
				page.Objects = append(page.Objects, &driver.ListObject{Key: key, ModTime: o.at, Size: int64(len(o.body))})
			}
		}
		return nil
	})
	slices.SortFunc(page.Objects, func(a, b *driver.ListObject) int { return strings.Compare(a.Key, b.Key) })
	page.Objects = slices.CompactFunc(page.Objects, func(a, b *driver.ListObject) bool { return a.Key == b.Key })
	return &page, err
}

func (b bucket) Delete(ctx context.Context, key string, _ *driver.DeleteOptions) error {
	return b.with(ctx, "Delete", key, func(all map[string]stored) error {
		delete(all, key)
		return nil
	})
}

func (b bucket) NewRangeReader(ctx context.Context, key string, _, _ int64, _ *driver.ReaderOptions) (r driver.Reader, err error) {
	err = b.with(ctx, "Read", key, func(all map[string]stored) error {
		o, ok := all[key]
		if !ok {
			return fs.ErrNotExist
		}
		r = reader{bytes.NewBuffer(o.body), driver.ReaderAttributes{ModTime: o.at, Size: int64(len(o.body))}}
		return nil
	})
	return r, err
}

type reader struct {
	*bytes.Buffer
	attributes driver.ReaderAttributes
}

func (r reader) Attributes() *driver.ReaderAttributes { return &r.attributes }
func (reader) As(any) bool                            { return false }
func (reader) Close() error                           { return nil }

func (b bucket) NewTypedWriter(ctx context.Context, key, _ string, opts *driver.WriterOptions) (driver.Writer, error) {
	w := &writer{}
	w.close = func() error {
		return b.with(ctx, "Write", key, func(all map[string]stored) error {
			if _, exists := all[key]; exists && opts.IfNotExist {
				return fs.ErrExist
			}
			all[key] = stored{w.Bytes(), time.Now()}
			return nil
		})
	}
	return w, nil
}

type writer struct {
	bytes.Buffer
	close func() error
}

func (w *writer) Close() error { return w.close() }
