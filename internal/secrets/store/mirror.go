package store

import (
	"context"
	"errors"
	"net/url"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
)

// Objects of a mirror. Commands write the setting, and whoever has the lock writes the others. The last one is in the mirror.
const (
	mirrorKey           = "store/mirror"
	mirrorStateKey      = "store/mirror-state"
	mirrorGenerationKey = "store/mirror-generation"
)

// Mirror is a second store, off the machine, with the sealed objects of a store that is a directory. It is safe for concurrent use, also
// by several processes.
type Mirror struct{ store *Store }

// Mirror returns the mirror of the store, which may not be set.
func (s *Store) Mirror() Mirror { return Mirror{s} }

type mirrorSetting struct {
	URL      string `json:"url,omitempty"`
	Declined bool   `json:"declined,omitempty"`
	// Ordered says that Ichor creates the bucket.
	Ordered bool `json:"ordered,omitempty"`
}

type mirrorState struct {
	// Generation rises before each change of the mirror, here first. So a mirror with a higher one was changed by another copy of the store.
	Generation int64 `json:"generation"`
	// Inode is that of the store's directory. A copy of it must not win the mirror by being the first to change it.
	Inode uint64 `json:"inode"`
	// Copied is the start of the last complete pass, and Failure why a later one has failed.
	Copied     time.Time `json:"copied,omitzero"`
	Failure    string    `json:"failure,omitempty"`
	Superseded bool      `json:"superseded,omitempty"`
}

// MirrorStatus is what a store knows of its mirror. It holds no credentials.
type MirrorStatus struct {
	// Needed says that the store is a directory, and Declined that a person has chosen to have no mirror.
	Needed   bool `json:"needed"`
	Declined bool `json:"declined,omitempty"`
	// URL is empty without a mirror.
	URL string `json:"url,omitempty"`
	// Copied is the time up to which the mirror has everything, and Failure why the last attempt has failed.
	Copied  time.Time `json:"copied,omitzero"`
	Failure string    `json:"failure,omitempty"`
	// Superseded says that another copy of the store has changed the mirror, which this one therefore leaves alone.
	Superseded bool `json:"superseded,omitempty"`
}

// Missing reports whether the store needs a mirror, and has none without anybody's choice.
func (s MirrorStatus) Missing() bool { return s.Needed && !s.Declined && s.URL == "" }

// Status reads only the store.
func (m Mirror) Status(ctx context.Context) (MirrorStatus, error) {
	if rootOf(m.store) == "" {
		return MirrorStatus{}, nil
	}
	setting, err := readOptional[mirrorSetting](ctx, m.store, mirrorKey)
	out := MirrorStatus{Needed: true, Declined: setting.Declined, URL: setting.URL}
	if err != nil || out.URL == "" {
		return out, err
	}
	state, err := readOptional[mirrorState](ctx, m.store, mirrorStateKey)
	out.Copied, out.Failure, out.Superseded = state.Copied, state.Failure, state.Superseded
	return out, err
}

// readOptional is readJSON that returns the zero value for an absent object.
func readOptional[T any](ctx context.Context, s *Store, key string) (T, error) {
	out, err := readJSON[T](ctx, s, key)
	return out, unlessAbsent(err)
}

const opSetMirror = "set the mirror"

// Set proves that a place can be written, and makes it the mirror. Sync then fills it. A former mirror stays as it is. Safe to repeat.
// Errors: Invalid for a place that would be lost with the store; Conflict for one that has another store or mirror; those of Create.
func (m Mirror) Set(ctx context.Context, where string) error {
	return m.locked(ctx, func() error {
		if err := m.refuseSameDisk(where); err != nil {
			return err
		}
		was, err := readOptional[mirrorSetting](ctx, m.store, mirrorKey)
		if err != nil {
			return err
		}
		if was.Ordered && was.URL == where {
			if err := createBucket(ctx, where); err != nil {
				return err
			}
		}
		to, err := m.open(ctx, where, true)
		if err != nil {
			return err
		}
		defer func() { _ = to.back.close() }() // nothing is buffered
		if err := to.Probe(ctx, "store"); err != nil {
			return err
		}
		if was.URL == "" || Location(Options{URL: was.URL}) != to.location {
			if err := m.begin(ctx, to); err != nil {
				return err
			}
		}
		state, err := readOptional[mirrorState](ctx, m.store, mirrorStateKey)
		if err != nil {
			return err
		}
		state.Inode = Inode(rootOf(m.store))
		if err := m.store.Sources().writeJSON(ctx, mirrorStateKey, state); err != nil {
			return err
		}
		return m.store.Sources().writeJSON(ctx, mirrorKey, mirrorSetting{URL: where})
	})
}

// begin starts a new mirror. What a place has of former times would come back with a restore, so it may have only backups.
func (m Mirror) begin(ctx context.Context, to *Store) error {
	generation, err := readOptional[int64](ctx, to, mirrorGenerationKey)
	if err != nil {
		return err
	}
	clusters, err := to.List(ctx, "clusters/")
	if err != nil {
		return err
	}
	if generation > 0 || len(clusters) > 0 {
		return fault.New(fault.Conflict, opSetMirror, "%s has another store, or its mirror. Choose an empty place, such as another prefix, "+
			"or continue with what it has: %s", to.location, remedy.UpFromMirror(remedy.URL))
	}
	if err := m.store.DeleteObject(ctx, mirrorKey); err != nil { // first, so that no mirror has the state of another
		return err
	}
	return m.store.DeleteObject(ctx, mirrorStateKey)
}

// Decline records that the store is to have no mirror. One that it has stays as it is. Safe to repeat.
func (m Mirror) Decline(ctx context.Context) error {
	return m.locked(ctx, func() error {
		if err := m.store.Sources().writeJSON(ctx, mirrorKey, mirrorSetting{Declined: true}); err != nil {
			return err
		}
		return m.store.DeleteObject(ctx, mirrorStateKey)
	})
}

// rootOf returns the directory of the store; empty for an object store.
func rootOf(s *Store) string {
	if u, err := url.Parse(s.location); err == nil && u.Scheme == "file" {
		return filepath.Clean(u.Path)
	}
	return ""
}

// refuseSameDisk refuses a directory on the file system of the store. It need not exist yet.
func (m Mirror) refuseSameDisk(where string) error {
	u, err := Options{URL: where}.parse()
	if err != nil || u.Scheme != "file" {
		return err
	}
	if deviceOf(u.Path) == deviceOf(rootOf(m.store)) {
		return fault.New(fault.Invalid, opSetMirror, "%s is on the disk of the store, and would be lost with it; choose a bucket, or another disk", u.Path)
	}
	return nil
}

func deviceOf(name string) uint64 {
	var stat syscall.Stat_t
	for syscall.Stat(name, &stat) != nil && name != filepath.Dir(name) {
		name = filepath.Dir(name)
	}
	return uint64(stat.Dev) //nolint:unconvert // it has 32 bits on macOS
}

// open opens the place of a mirror with the key of the store. The caller closes only its backend.
func (m Mirror) open(ctx context.Context, where string, create bool) (*Store, error) {
	to, err := newStore(ctx, Options{URL: where})
	if err != nil {
		return nil, err
	}
	to.key = m.store.key
	if err := to.checkKey(ctx, create); err != nil {
		if errors.Is(err, ErrNoStore) { // its advice is for the store itself
			err = fault.New(fault.Unavailable, "open the mirror", "%s is empty, or not mounted", to.location)
		}
		return nil, errors.Join(err, to.back.close())
	}
	return to, nil
}

// lockPoll is the time between two attempts to get the lock.
const lockPoll = 100 * time.Millisecond

// locked calls do while no other process of this machine works on the mirror. The lock ends with its process.
func (m Mirror) locked(ctx context.Context, do func() error) error {
	const op = "lock the mirror"
	if rootOf(m.store) == "" {
		return fault.New(fault.Invalid, opSetMirror, "the store %s is not on this machine, and needs none", m.store.location)
	}
	f, err := os.OpenFile(filepath.Join(rootOf(m.store), "store", ".mirror-lock"), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return writeFault(fileFault(op, err), fault.Unavailable)
	}
	defer func() { _ = f.Close() }() // nothing was written
	for {
		switch err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); {
		case err == nil:
			return do()
		case !errors.Is(err, syscall.EWOULDBLOCK):
			return fileFault(op, err)
		}
		select {
		case <-ctx.Done():
			return fault.Wrap(fault.Unavailable, op, ctx.Err())
		case <-time.After(lockPoll):
		}
	}
}
