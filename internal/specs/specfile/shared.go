package specfile

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

const (
	// specsAtOnce is how many specs Each reads at the same time. They mostly wait for the store and for Helm.
	specsAtOnce = 8
	// rendersAtOnce leaves one of Helm's four processes to the installations of a worker.
	rendersAtOnce = 3
	// maxShared limits the bytes of the downloads that are kept. The oldest ones go first.
	maxShared = 64 << 20
	// shortRender is the time for a chart that has exceeded the limits of a rendering before. Large charts take a few seconds.
	shortRender = 15 * time.Second
	// maxOverruns is after how many such renderings in a row a chart is given up. It is above rendersAtOnce, so that a few clusters with
	// bad values do not make the others invalid.
	maxOverruns = 2 * rendersAtOnce
)

// Each calls read for 0 … n-1, some at the same time, and begins them in this order. The first error ends the other calls, and is returned.
func Each(ctx context.Context, n int, read func(ctx context.Context, i int) error) error {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	var next atomic.Int64
	var all sync.WaitGroup
	for range min(n, specsAtOnce) {
		all.Go(func() {
			for i := int(next.Add(1)) - 1; i < n && ctx.Err() == nil; i = int(next.Add(1)) - 1 {
				if err := read(ctx, i); err != nil {
					stop(err)
				}
			}
		})
	}
	all.Wait()
	return context.Cause(ctx)
}

// Shared is what the readers of one commit or folder have in common. Each document and chart is downloaded once, also if that fails. A host
// that hangs is waited for once, and a chart that never ends is given up. What a chart renders is not shared: it may have generated passwords.
//
// It is safe for concurrent use. Its readers must resolve logins alike. Nothing in it expires, so it serves one read. nil shares nothing.
type Shared struct {
	renders chan struct{}

	mu        sync.Mutex
	downloads map[downloadKey]*sharedDownload
	// kept are the finished downloads with a body, oldest first, and size is their bytes.
	kept []downloadKey
	size int
	// silent are the hosts and repositories that have not answered in time.
	silent map[string]bool
	// overruns are by the digests of archives.
	overruns map[string]overrun
}

// NewShared returns a Shared that knows nothing yet.
func NewShared() *Shared {
	return &Shared{
		renders: make(chan struct{}, rendersAtOnce), downloads: map[downloadKey]*sharedDownload{}, silent: map[string]bool{}, overruns: map[string]overrun{},
	}
}

// downloadKey has all on which a download depends: a document's URL or a chart with its login, and the policy, which limits redirects.
type downloadKey struct {
	url    string
	chart  cluster.Chart
	policy string
}

func (p *Policy) key() string {
	if p == nil {
		return ""
	}
	return fmt.Sprintf("%q", p.URLs)
}

type sharedDownload struct {
	done chan struct{}
	body []byte
	err  error
	// abandoned says that its reader has given up, which tells the others nothing.
	abandoned bool
}

// download returns the result of get, which is called once for a key. Callers must not change the body.
func (s *Shared) download(ctx context.Context, key downloadKey, get func() ([]byte, error)) ([]byte, error) {
	if s == nil {
		return get()
	}
	for {
		s.mu.Lock()
		d, begun := s.downloads[key]
		if !begun {
			d = &sharedDownload{done: make(chan struct{})}
			s.downloads[key] = d
		}
		s.mu.Unlock()
		if !begun {
			d.body, d.err = get()
			d.abandoned = d.err != nil && ctx.Err() != nil
			s.finish(key, d)
			return d.body, d.err
		}
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-d.done:
		}
		if !d.abandoned {
			return d.body, d.err
		}
	}
}

func (s *Shared) finish(key downloadKey, d *sharedDownload) {
	s.mu.Lock()
	defer s.mu.Unlock()
	defer close(d.done)
	switch {
	case d.abandoned:
		delete(s.downloads, key)
	case len(d.body) > 0:
		s.kept, s.size = append(s.kept, key), s.size+len(d.body)
	}
	for ; s.size > maxShared; s.kept = s.kept[1:] {
		s.size -= len(s.downloads[s.kept[0]].body)
		delete(s.downloads, s.kept[0])
	}
}

func (s *Shared) isSilent(host string) bool {
	if s == nil {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.silent[host]
}

func (s *Shared) noteSilent(host string) {
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.silent[host] = true
}

// overrun is about a chart that has exceeded the limits of a rendering: with which error, and how often since it last kept them.
type overrun struct {
	err   error
	inRow int
}

// render renders a release, unless its chart has been given up.
func (s *Shared) render(ctx context.Context, r cluster.Release, charts Charts) (none cluster.RenderedChart, _ error) {
	if s == nil {
		return charts.Render(ctx, r)
	}
	select {
	case s.renders <- struct{}{}:
		defer func() { <-s.renders }()
	case <-ctx.Done():
		return none, ctx.Err()
	}
	chart := cluster.Digest(r.Archive)
	s.mu.Lock()
	before := s.overruns[chart]
	s.mu.Unlock()
	if before.inRow >= maxOverruns {
		return none, overrunFault("it was not tried, since it has exceeded its limits for other clusters: %s", fault.MessageOf(before.err))
	}
	limited := ctx
	if before.err != nil {
		var cancel context.CancelFunc
		limited, cancel = context.WithTimeout(ctx, shortRender)
		defer cancel()
	}
	made, err := charts.Render(limited, r)
	if err != nil && limited.Err() != nil && ctx.Err() == nil {
		err = overrunFault("it was stopped after %s, since it has exceeded its limits for another cluster: %s", shortRender, fault.MessageOf(before.err))
	}
	s.noteRender(chart, err)
	return made, err
}

func (s *Shared) noteRender(chart string, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch o := s.overruns[chart]; {
	case isOverrun(err) && o.err == nil:
		s.overruns[chart] = overrun{err, 1}
	case isOverrun(err):
		s.overruns[chart] = overrun{o.err, o.inRow + 1}
	case err == nil && o.err != nil:
		s.overruns[chart] = overrun{o.err, 0}
	}
}

func isOverrun(err error) bool { return fault.ReasonOf(err) == fault.RenderLimit }

func overrunFault(format string, args ...any) error {
	f := fault.New(fault.Invalid, "render the chart", format, args...)
	f.Reason = fault.RenderLimit
	return f
}
