package world

import (
	"context"
	"encoding/base64"
	"maps"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"gocloud.dev/blob"

	"github.com/ichor-project/ichor/internal/secrets/store"
)

// Hosts in the URLs of the store. The first two have the same objects, and only the first is ever away. Each other host is a further store.
const (
	storeScheme  = "world"
	usedHost     = "store"
	observedHost = "observed"
	copiedHost   = "copied"
)

type stores struct {
	objects, copied *objects
	used, observed  *store.Store
	claims          *store.Claims
	// further has the objects of other hosts.
	further sync.Map
}

// current is the world whose store the URLs name: gocloud takes one opener for a scheme in a process.
var (
	current        atomic.Pointer[World]
	registerScheme = sync.OnceFunc(func() { blob.DefaultURLMux().RegisterBucket(storeScheme, opener{}) })
)

type opener struct{}

func (opener) OpenBucketURL(_ context.Context, u *url.URL) (*blob.Bucket, error) {
	w := current.Load()
	switch u.Host {
	case usedHost:
		return blob.NewBucket(bucket{objects: w.stores.objects, w: w}), nil
	case observedHost:
		return blob.NewBucket(bucket{objects: w.stores.objects}), nil
	case copiedHost:
		return blob.NewBucket(bucket{objects: w.stores.copied}), nil
	}
	further, _ := w.stores.further.LoadOrStore(u.Host, &objects{all: map[string]stored{}})
	return blob.NewBucket(bucket{objects: further.(*objects), w: w, host: u.Host + ":"}), nil
}

func (w *World) openStores() {
	registerScheme()
	w.stores.objects = &objects{all: map[string]stored{}}
	current.Store(w)
	o := w.StoreOptions()
	var err error
	w.stores.used, err = store.Create(w.t.Context(), o)
	w.must(err)
	w.must(store.RecoveryKeyOf(w.stores.used).Settle(w.t.Context(), store.KeySaved)) // StoreOptions has it
	o.URL = storeScheme + "://" + observedHost
	w.stores.observed, err = store.Open(w.t.Context(), o)
	w.must(err)
	w.stores.claims = w.stores.observed.Claims()
}

// StoreOptions open the store, as commands do.
func (w *World) StoreOptions() store.Options {
	location := storeScheme + "://" + usedHost
	if w.stores.used != nil {
		location = w.stores.used.Location()
	}
	return store.Options{URL: location, Key: "base64key://" + base64.URLEncoding.EncodeToString(make([]byte, 32))}
}

// Store returns the store for workers.
func (w *World) Store() *store.Store { return w.stores.used }

// Observed returns the store for the test. It is never away.
func (w *World) Observed() *store.Store { return w.stores.observed }

// StoreKeys returns the keys of all objects in the store, sorted.
func (w *World) StoreKeys() []string {
	o := w.stores.objects
	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.Sorted(maps.Keys(o.all))
}

// LoseStore deletes all that the store has of clusters and machines, except for backups.
func (w *World) LoseStore() {
	o := w.stores.objects
	o.mu.Lock()
	maps.DeleteFunc(o.all, func(key string, _ stored) bool {
		return strings.HasPrefix(key, "clusters/") || strings.HasPrefix(key, "machines/")
	})
	o.mu.Unlock()
	w.change(func() { w.stores.claims = w.stores.observed.Claims() })
}

// Damage changes the bytes of an object in the store, as a bad disk does.
func (w *World) Damage(key string, change func([]byte) []byte) {
	o := w.stores.objects
	o.mu.Lock()
	defer o.mu.Unlock()
	o.all[key] = stored{change(slices.Clone(o.all[key].body)), o.all[key].at}
}
