// Package store has Ichor's own encrypted store: PKI bundles, rendered base configs,
// documents of specs, snapshots of etcd, and the record of each cluster. It is a
// directory or an object store. Every object is encrypted with a data key of its own,
// which is encrypted with the store's key; names of objects are not encrypted.
//
// Every method may be repeated and may run in several processes at once.
// Errors are faults: NotFound for proven absence, Unauthorized when the key or
// the credentials are wrong, Invalid for damaged objects and bad names,
// Conflict when another process was first, RateLimited and Quota as the object
// store says, and Unavailable when a repetition may help.
package store

import (
	"context"
	"errors"
	"net/url"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"time"

	"gocloud.dev/blob"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/secrets"
)

// Options say where a store is and what opens it.
type Options struct {
	// URL is file:///path for a directory, s3://bucket?region=…&prefix=ichor/
	// for S3 and what speaks it (endpoint=https://…), and whatever else
	// gocloud.dev/blob knows by a registered scheme. Default: DefaultURL. The
	// parameters of s3:// are described in docs/reference/store.md.
	URL string
	// Key is file:///path for a key file, base64key://… for 32 random bytes, or
	// awskms://alias/name?region=…. Default for directories: a key file beside
	// the directory, its name followed by ".key", which Create makes with the
	// store. Other stores have no default: a key beside the data protects
	// nothing.
	Key string
}

// Store is an open store with its objects and records. Backups, Sources and Streams build on it. All are safe for concurrent use.
type Store struct {
	back     backend
	location string
	key      *wrapper
	now      func() time.Time
	// pruneAge is how old a superseded record version must be to be deleted.
	pruneAge time.Duration
}

// DefaultURL is the store in the user's data folder: $XDG_DATA_HOME/ichor/store,
// ~/.local/share/ichor/store, or ~/Library/Application Support/ichor/store.
func DefaultURL() (string, error) {
	dir, err := DataFolder()
	if err != nil {
		return "", err
	}
	return fileURL(filepath.Join(dir, "store")), nil
}

// DataFolder is Ichor's folder in the user's data folder.
func DataFolder() (string, error) {
	base := os.Getenv("XDG_DATA_HOME")
	if !filepath.IsAbs(base) {
		home, err := os.UserHomeDir()
		if err != nil {
			return "", fault.Wrap(fault.Invalid, "find the user's data folder", err)
		}
		base = filepath.Join(home, ".local", "share")
		if runtime.GOOS == "darwin" {
			base = filepath.Join(home, "Library", "Application Support")
		}
	}
	return filepath.Join(base, "ichor"), nil
}

func fileURL(path string) string {
	return (&url.URL{Scheme: "file", Path: filepath.ToSlash(path)}).String()
}

// markerKey is an object that every store has. It tells a store from a place
// where there is none, and shows at once that a key is the wrong one, before two
// keys are in use in one store.
const markerKey = "store/key-check"

var markerContent = secrets.NewValue([]byte("ok"))

// Open opens a store that exists and proves that the key fits. It makes nothing:
// where there is no store, because the URL is mistyped or a volume is not mounted,
// it fails with ErrNoStore. Close the store after use.
func Open(ctx context.Context, o Options) (*Store, error) { return openStore(ctx, o, false) }

// Create is Open that makes the store first where there is none: the directory, its
// key file and the marker. The key file of a store that has objects is never made
// anew. Several processes may create one store at once.
func Create(ctx context.Context, o Options) (*Store, error) { return openStore(ctx, o, true) }

// KeyFile is the path of the store's key file, empty when the key is none.
func (o Options) KeyFile() string {
	if o.Key == "" {
		if u, err := o.parse(); err == nil && u.Scheme == "file" {
			return filepath.Clean(u.Path) + ".key"
		}
	}
	if name, ok := strings.CutPrefix(o.Key, "file:"); ok {
		return strings.TrimPrefix(name, "//")
	}
	return ""
}

func (o Options) parse() (*url.URL, error) {
	if o.URL == "" {
		var err error
		if o.URL, err = DefaultURL(); err != nil {
			return nil, err
		}
	}
	u, err := url.Parse(o.URL)
	if err != nil || u.Scheme == "" {
		return nil, fault.New(fault.Invalid, opOpen, "its location is not a URL such as file:///path or s3://bucket?region=…")
	}
	return u, nil
}

// newStore returns a store without its key.
func newStore(ctx context.Context, o Options) (*Store, error) {
	u, err := o.parse()
	if err != nil {
		return nil, err
	}
	back, err := openBackend(ctx, u)
	if err != nil {
		return nil, err
	}
	return &Store{back: &markerGuard{copying{back}, locationOf(u)}, location: locationOf(u), now: time.Now, pruneAge: time.Hour}, nil
}

func openStore(ctx context.Context, o Options, create bool) (*Store, error) {
	s, err := newStore(ctx, o)
	if err != nil {
		return nil, err
	}
	if o.Key == "" && rootOf(s) != "" {
		o.Key = fileURL(o.KeyFile())
	}
	if err := s.unlock(ctx, o.Key, create); err != nil {
		return nil, errors.Join(err, s.back.close())
	}
	return s, nil
}

func openBackend(ctx context.Context, u *url.URL) (backend, error) {
	if u.Scheme == "file" {
		if u.Host != "" || !filepath.IsAbs(u.Path) || u.RawQuery != "" {
			return nil, fault.New(fault.Invalid, opOpen, "a directory is written file:///absolute/path, without parameters")
		}
		return &dir{root: filepath.Clean(u.Path)}, nil
	}
	if u.Scheme == "s3" {
		return openS3(ctx, u)
	}
	b, err := blob.OpenBucket(ctx, u.String())
	if err != nil {
		// The URL may carry credentials in its parameters; the error repeats it.
		return nil, fault.New(fault.Invalid, opOpen, "no object store supports %s:// URLs, or the parameters are wrong", u.Scheme)
	}
	return &bucket{b: b, fault: cloudFault}, nil
}

func (s *Store) unlock(ctx context.Context, key string, create bool) error {
	if key == "" {
		return fault.New(fault.Invalid, opKey, "an object store needs one; set file:///path, base64key://… or awskms://…")
	}
	w, err := openKey(ctx, key, func() error {
		// An empty list is an error where there is no store.
		have, err := s.back.list(ctx, "")
		switch {
		case errors.Is(err, ErrNoStore) && create:
			return nil
		case err != nil:
			return err
		}
		return fault.New(fault.Unauthorized, opKey, "the key file is missing, but the store has %d objects that only this key opens; restore the file",
			len(have))
	})
	if fault.Is(err, fault.NotFound) {
		err = fault.Wrap(fault.Unauthorized, opKey, err)
	}
	if err != nil {
		return err
	}
	s.key = w
	if err := s.checkKey(ctx, create); err != nil {
		return errors.Join(err, w.keeper.Close())
	}
	return nil
}

func (s *Store) checkKey(ctx context.Context, create bool) error {
	if err := s.Ready(ctx); !create || !errors.Is(err, ErrNoStore) {
		return err
	}
	if err := s.opensClusters(ctx); err != nil {
		return err
	}
	if err := s.CreateObject(ctx, markerKey, markerContent); err != nil && !fault.Is(err, fault.Conflict) {
		return err
	}
	return s.Ready(ctx)
}

// opensClusters checks the key without the marker: a store that has lost that is still opened by its own key alone.
func (s *Store) opensClusters(ctx context.Context) error {
	have, err := s.back.list(ctx, "clusters/")
	if errors.Is(err, ErrNoStore) {
		return nil
	}
	if len(have) > 0 {
		_, err = s.GetObject(ctx, have[0].key)
	}
	return err
}

// Location says where the store is, for people: Location its options.
func (s *Store) Location() string { return s.location }

// Ready reports whether the store can be read and the key opens it.
func (s *Store) Ready(ctx context.Context) error {
	_, err := s.GetObject(ctx, markerKey)
	if isDamage(err) {
		return s.opensClusters(ctx)
	}
	return err
}

// Close releases the connections of the store.
func (s *Store) Close() error {
	return errors.Join(s.back.close(), s.key.keeper.Close())
}

// validKey refuses names that a backend might read differently from another
// one or that leave the store.
func validKey(key string) error {
	if len(key) == 0 || len(key) > 512 {
		return fault.New(fault.Invalid, "name an object", "the name must have 1 to 512 characters")
	}
	for segment := range strings.SplitSeq(key, "/") {
		if segment == "" || segment[0] == '.' || strings.IndexFunc(segment, forbidden) >= 0 {
			return fault.New(fault.Invalid, "name an object", "the name must be of segments of letters, digits, '.', '-' and '_' that do not start with a dot")
		}
	}
	return nil
}

func forbidden(r rune) bool {
	return (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') && (r < '0' || r > '9') && !strings.ContainsRune(".-_", r)
}
