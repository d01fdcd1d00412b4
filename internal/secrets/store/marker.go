package store

import (
	"context"
	"errors"
	"net/url"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
)

// ErrNoStore says that there is no store at the place that was named. Its kind is
// Unavailable: a volume may be mounted later, and that a cluster is absent does not
// follow from it.
var ErrNoStore = errors.New("there is no store")

// markerGuard is a backend that never takes a store that is not there for an empty one:
// before it says that something is absent it makes sure of the marker.
type markerGuard struct {
	backend
	location string
}

func (w *markerGuard) get(ctx context.Context, key string) ([]byte, error) {
	body, err := w.backend.get(ctx, key)
	err = w.confirmAbsence(ctx, err)
	if key == markerKey && fault.Is(err, fault.NotFound) {
		return w.backend.get(ctx, key) // another process has created the store between the two reads
	}
	return body, err
}

func (w *markerGuard) put(ctx context.Context, key string, body []byte) error {
	return w.confirmAbsence(ctx, w.backend.put(ctx, key, body))
}

func (w *markerGuard) create(ctx context.Context, key string, body []byte) error {
	return w.confirmAbsence(ctx, w.backend.create(ctx, key, body))
}

// confirmAbsence replaces "not found" where nothing can be found. A write says so when
// there is no place for its object.
func (w *markerGuard) confirmAbsence(ctx context.Context, err error) error {
	if fault.Is(err, fault.NotFound) {
		if none := w.checkMarker(ctx); none != nil {
			return none
		}
	}
	return err
}

func (w *markerGuard) list(ctx context.Context, prefix string) ([]entry, error) {
	out, err := w.backend.list(ctx, prefix)
	if err == nil && len(out) == 0 {
		err = w.checkMarker(ctx)
	}
	return out, err
}

func (w *markerGuard) listDirect(ctx context.Context, prefix string) ([]entry, error) {
	out, err := w.backend.listDirect(ctx, prefix)
	if err == nil && len(out) == 0 {
		err = w.checkMarker(ctx)
	}
	return out, err
}

// remove has nothing to say about an object that was absent before, so it asks
// first whether there is a store.
func (w *markerGuard) remove(ctx context.Context, key string) error {
	if err := w.checkMarker(ctx); err != nil {
		return err
	}
	return w.backend.remove(ctx, key)
}

// checkMarker returns nil when the store's marker is there.
func (w *markerGuard) checkMarker(ctx context.Context) error {
	_, err := w.backend.get(ctx, markerKey)
	if fault.Is(err, fault.NotFound) {
		return w.noStore()
	}
	if isDamage(err) { // it is there
		return nil
	}
	return err
}

func (w *markerGuard) noStore() error {
	create := remedy.CreateStore(w.location)
	return &fault.Error{
		Kind: fault.Unavailable, Op: opOpen, Err: ErrNoStore, Remedy: create,
		Message: "there is no store at " + w.location +
			". Check the URL (--store, ICHOR_STORE), and that its volume is mounted; a new store is made with: " + string(create),
	}
}

// Location says where a store is, for people; empty when the URL is none. It holds no
// credentials.
func Location(o Options) string {
	u, err := o.parse()
	if err != nil {
		return ""
	}
	return locationOf(u)
}

// locationOf is a URL without the parameters that only say how to get there, and
// without anything that might be a credential.
func locationOf(u *url.URL) string {
	out := (&url.URL{Scheme: u.Scheme, Host: u.Host, Path: u.Path}).String()
	if u.Scheme != "s3" {
		return out
	}
	sep := "?"
	for _, name := range []string{paramEndpoint, paramPrefix} {
		if v := u.Query().Get(name); v != "" {
			out, sep = out+sep+name+"="+v, "&"
		}
	}
	return out
}
