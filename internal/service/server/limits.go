package server

import (
	"crypto/sha256"
	"net/http"
	"net/netip"
	"strings"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/ichor-project/ichor/internal/base/fault"
)

// Limits of one server. A watching command makes about five requests a second, and holds one open.
const (
	addressRate, addressBurst = 10, 100
	personRate, personBurst   = 50, 250
	changeRate, changeBurst   = 1, 100
	signInEvery, signInBurst  = 5 * time.Second, 100
	// Refusals beyond these go only to the log.
	refusalEvery, refusalBurst = 10 * time.Minute, 50
	openPerPerson, openInAll   = 64, 2048
	// repeatedEvery is how often the trail gets what programs repeat by themselves: a token that is refused, and the read of a log.
	repeatedEvery = time.Hour
	// mostRemembered bounds a generation of a table.
	mostRemembered = 10_000
)

// expiringMap is a map that forgets the keys which were not used for a generation.
type expiringMap[V any] struct{ now, before map[string]V }

func (m *expiringMap[V]) get(key string) (V, bool) {
	v, ok := m.now[key]
	if !ok {
		if v, ok = m.before[key]; ok {
			m.put(key, v)
		}
	}
	return v, ok
}

func (m *expiringMap[V]) put(key string, v V) {
	if m.now == nil || len(m.now) >= mostRemembered {
		m.now, m.before = map[string]V{}, m.now
	}
	m.now[key] = v
}

// buckets has a token bucket for each key.
type buckets struct {
	rate  rate.Limit
	burst int

	mu  sync.Mutex
	all expiringMap[*rate.Limiter]
}

func (b *buckets) allow(key string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	l, ok := b.all.get(key)
	if !ok {
		l = rate.NewLimiter(b.rate, b.burst)
		b.all.put(key, l)
	}
	return l.Allow()
}

type limits struct {
	addresses, people, changes, refusals, repeated, signIns *buckets

	mu sync.Mutex
	// known has the people whose credentials have worked, by a digest of those. So strangers at the same address cannot lock them out.
	known expiringMap[string]
	open  map[string]int
	total int
}

func newLimits() *limits {
	return &limits{
		addresses: &buckets{rate: addressRate, burst: addressBurst}, people: &buckets{rate: personRate, burst: personBurst},
		changes: &buckets{rate: changeRate, burst: changeBurst}, refusals: &buckets{rate: rate.Every(refusalEvery), burst: refusalBurst},
		signIns: &buckets{rate: rate.Every(signInEvery), burst: signInBurst}, repeated: &buckets{rate: rate.Every(repeatedEvery), burst: 1},
		open: map[string]int{},
	}
}

func tooMany(format string, args ...any) error {
	return withStatus(http.StatusTooManyRequests, fault.Unavailable, format+"; nothing was done; try again in a moment", args...)
}

func credentialsOf(r *http.Request) string {
	sum := sha256.Sum256([]byte(r.Header.Get("Authorization") + "\n" + r.Header.Get("Cookie")))
	return string(sum[:])
}

// admit limits the rate of requests before they cost a read of the store.
func (l *limits) admit(r *http.Request, behindProxy bool) error {
	l.mu.Lock()
	person, known := l.known.get(credentialsOf(r))
	l.mu.Unlock()
	switch {
	case known && !l.people.allow(person):
		return tooMany("you have sent more than %d requests a second", personRate)
	case !known && !l.addresses.allow(addressOf(r, behindProxy)):
		return tooMany("your address has sent more than %d requests a second without a sign-in", addressRate)
	}
	return nil
}

// enter counts an open request of a person who has signed in, until leave is called.
func (l *limits) enter(r *http.Request, person string) (leave func(), err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.known.put(credentialsOf(r), person)
	switch {
	case l.open[person] >= openPerPerson:
		return nil, tooMany("you have %d requests open, which is the limit", openPerPerson)
	case l.total >= openInAll:
		return nil, tooMany("the server has %d requests open, which is the limit", openInAll)
	}
	l.open[person]++
	l.total++
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.total--
		if l.open[person]--; l.open[person] == 0 {
			delete(l.open, person)
		}
	}, nil
}

// addressOf returns the sender's address; for IPv6 its network, since one sender has all of that. Only the last entry of X-Forwarded-For is
// the proxy's own.
func addressOf(r *http.Request, behindProxy bool) string {
	texts := []string{r.RemoteAddr}
	if all := strings.Join(r.Header.Values("X-Forwarded-For"), ","); behindProxy {
		texts = []string{strings.TrimSpace(all[strings.LastIndex(all, ",")+1:]), r.RemoteAddr}
	}
	for _, text := range texts {
		ip, err := netip.ParseAddr(text)
		if withPort, perr := netip.ParseAddrPort(text); perr == nil {
			ip, err = withPort.Addr(), nil
		}
		if ip = ip.Unmap(); err == nil && ip.Is6() {
			return netip.PrefixFrom(ip, 64).Masked().String()
		} else if err == nil {
			return ip.String()
		}
	}
	return ""
}
