package inventory

import (
	"maps"
	"sync"
	"time"
)

// Accepted remembers for which resources the cloud has accepted a deletion. Many clouds refuse another
// one while they carry it out. The zero value is ready, and safe for concurrent use.
type Accepted struct {
	mu sync.Mutex
	at map[string]time.Time
}

const (
	// acceptedFor is how long an accepted deletion is not repeated: longer than it usually takes.
	acceptedFor = 30 * time.Second
	// rememberedFor is longer than the requests for the deletion of a thousand machines take at a cloud's rate limit.
	rememberedFor = 10 * time.Minute
)

// Add records that the cloud has accepted a deletion.
func (a *Accepted) Add(id string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.at == nil {
		a.at = map[string]time.Time{}
	}
	maps.DeleteFunc(a.at, func(_ string, at time.Time) bool { return time.Since(at) > rememberedFor })
	a.at[id] = time.Now()
}

// Has reports whether the cloud has accepted a deletion recently.
func (a *Accepted) Has(id string) bool { return a.within(id, acceptedFor) }

// Had reports whether the cloud has accepted a deletion, which may be due for a repetition by now.
func (a *Accepted) Had(id string) bool { return a.within(id, rememberedFor) }

func (a *Accepted) within(id string, d time.Duration) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	at, ok := a.at[id]
	return ok && time.Since(at) <= d
}

// Forget makes a deletion possible at once, for ids that are used again.
func (a *Accepted) Forget(id string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.at, id)
}
