package world

import (
	"maps"

	"github.com/ichor-project/ichor/internal/secrets/store"
)

// ArchiveStore returns a function that takes the store back to what it is now.
func (w *World) ArchiveStore() (restore func()) {
	o := w.stores.objects
	o.mu.Lock()
	defer o.mu.Unlock()
	archive := maps.Clone(o.all)
	return func() {
		o.mu.Lock()
		o.all = maps.Clone(archive)
		o.mu.Unlock()
		w.change(func() { w.stores.claims = w.stores.observed.Claims() })
	}
}

// CopyStore copies the store to another place. After swap, commands and new workers use the copy, and after the next the original again.
func (w *World) CopyStore() (swap func()) {
	from := w.stores.objects
	from.mu.Lock()
	w.stores.copied = &objects{all: maps.Clone(from.all)}
	from.mu.Unlock()
	o := w.StoreOptions()
	o.URL = storeScheme + "://" + copiedHost
	other, err := store.Open(w.t.Context(), o)
	w.must(err)
	return func() { w.stores.used, other = other, w.stores.used }
}
