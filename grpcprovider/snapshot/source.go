package snapshot

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/google/uuid"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/converter"

	"github.com/ichor-project/ichor/grpcprovider/provider"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
)

// CloudList lists all machines of the clusters in one account. It may hang: requests do not wait for
// it.
type CloudList func(ctx context.Context, account cluster.Cloud, clusters []cluster.Ref) ([]cloud.Machine, error)

// AllGroupsTimeout is how long a start waits for groups that cannot be read, before it serves the
// others. It is longer than a workflow task of a killed worker and a restart of Temporal, and far
// shorter than the 15 minutes after which the autoscaler forgets its requests to a missing group.
const AllGroupsTimeout = 2 * time.Minute

// Config has the settings of a Source. Zero durations mean the defaults.
type Config struct {
	Temporal client.Client
	// Namespace of Temporal; client.DefaultNamespace if empty.
	Namespace string
	// Converter is the client's; the SDK's own if nil.
	Converter converter.DataConverter
	// Identity is what Temporal shows as the sender of signals.
	Identity string
	// Cluster restricts the groups to those of one cluster; empty for all.
	Cluster string
	// Cloud may be nil. Then members are named by their groups only.
	Cloud CloudList
	Log   *slog.Logger

	// QueryBudget is how long a Refresh waits for the answers of all groups; 200 ms, ten times the
	// longest query with Temporal in the same region. Like DiscoverBudget, it grows with the round trip
	// to Temporal.
	QueryBudget time.Duration
	// RefreshBudget limits a Refresh; 4 s, below the autoscaler's own 5 s.
	RefreshBudget time.Duration
	// SignalBudget limits a request; 3 s.
	SignalBudget time.Duration
	// Requery is the time between two queries to a group that does not answer; 10 s, the
	// autoscaler's scan interval.
	Requery time.Duration
	// ListBudget is how long a Refresh waits for the cloud's list if that is
	// needed to name members; 200 ms.
	ListBudget time.Duration
	// ListEvery is the least time between two lists of one account; 30 s.
	ListEvery time.Duration
	// ReadBudget is how long a Refresh waits for the last groups when most are read;
	// 2 s. What takes longer is read in the background.
	ReadBudget time.Duration
	// DiscoverBudget is how long a Refresh that knows groups waits for the list of new ones;
	// 200 ms, ten times the usual time.
	DiscoverBudget time.Duration
	// AllGroupsUntil is until when the first Refresh fails if one group cannot be read. Later it leaves
	// such groups out.
	AllGroupsUntil time.Time
	// Concurrency limits the concurrent calls to Temporal; 32.
	Concurrency int

	// now and newID are replaced by tests of the logic.
	now   func() time.Time
	newID func() string
}

func (c *Config) defaults() {
	c.Namespace = cmp.Or(c.Namespace, client.DefaultNamespace)
	if c.Converter == nil {
		c.Converter = converter.GetDefaultDataConverter()
	}
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	c.QueryBudget = cmp.Or(c.QueryBudget, 200*time.Millisecond)
	c.RefreshBudget = cmp.Or(c.RefreshBudget, 4*time.Second)
	c.SignalBudget = cmp.Or(c.SignalBudget, 3*time.Second)
	c.Requery = cmp.Or(c.Requery, 10*time.Second)
	c.ListBudget = cmp.Or(c.ListBudget, 200*time.Millisecond)
	c.ListEvery = cmp.Or(c.ListEvery, 30*time.Second)
	c.ReadBudget = cmp.Or(c.ReadBudget, 2*time.Second)
	c.DiscoverBudget = cmp.Or(c.DiscoverBudget, 200*time.Millisecond)
	c.Concurrency = cmp.Or(c.Concurrency, 32)
	if c.now == nil {
		c.now = time.Now
	}
	if c.newID == nil {
		c.newID = uuid.NewString
	}
}

// Source implements provider.Source.
type Source struct {
	cfg  Config
	back backend
	// ctx is that of the background work. Close ends it.
	ctx    context.Context
	cancel context.CancelFunc
	tasks  sync.WaitGroup
	// refreshing is held by the running Refresh. Neither reads nor requests wait for it.
	refreshing chan struct{}
	// queries limits the queries in the background.
	queries chan struct{}

	latency latency

	shown atomic.Pointer[snapshot]
	lists *cloudLists
	count counters

	mu      sync.Mutex // held for work in memory only
	entries map[string]*entry
	// clock orders observations and requests.
	clock     uint64
	refreshed time.Time
	// discovery is the running list of groups, nil if there is none. discovered is when the last one
	// succeeded, indexed its groups that were not read yet.
	discovery  *discovery
	discovered time.Time
	indexed    []string
	// cancelling is true while pending cancellations are sent in the background.
	cancelling bool

	life   sync.Mutex // between background and Close
	closed bool
}

var _ provider.Source = (*Source)(nil)

// entry is one group: its last observation, and the requests that it does not contain yet.
type entry struct {
	id       string // of the workflow
	observed *observation
	// pending are requests that no observation contains yet, oldest first. all is
	// the observation with every one of them, acked with those that are durable.
	pending    []*request
	all, acked *groupState
	// removed are machines that have left the group, oldest first: those that this process
	// has seen leave, and those that the group has reported.
	removed []api.GoneInstance
	// cancellations are requests whose cancellation must be durable before the group is
	// read again. Observations that began before notBefore may show them.
	cancellations map[string]bool
	notBefore     uint64
	// cancelled are requests that this process has cancelled.
	cancelled map[string]bool
	// silent is set when the group did not answer its last query, at queried. querying is
	// set while it is read in the background.
	silent, querying bool
	queried          time.Time
	// unread is the error of a group that cannot be read since unreadSince, else nil.
	unread      error
	unreadSince time.Time

	// shown is the published group. It was made from rendered and is valid until due; keys find its
	// nodes.
	shown    *provider.Group
	rendered *groupState
	keys     map[key]nodeOwner
	due      time.Time
}

// request is a change that the autoscaler has asked of this process.
type request struct {
	signal
	// acked is true once the signal is durable, confirmed once an observation contained it.
	acked, confirmed bool
	ackedAt          uint64 // by the Source's clock
}

// snapshot has the published groups. It is never changed.
type snapshot struct {
	groups []*provider.Group // sorted by id
	byID   map[string]*provider.Group
	nodes  *index
	stats  provider.Stats
}

// Open reads all groups for the first time. It fails with Unavailable if Temporal does not answer. It
// needs neither a worker nor a cloud.
func Open(ctx context.Context, cfg Config) (*Source, error) {
	cfg.defaults()
	return open(ctx, cfg, &temporal{client: cfg.Temporal, namespace: cfg.Namespace, converter: cfg.Converter, identity: cfg.Identity})
}

func open(ctx context.Context, cfg Config, back backend) (*Source, error) {
	cfg.defaults()
	s := &Source{cfg: cfg, back: back, entries: map[string]*entry{}, refreshing: make(chan struct{}, 1), queries: make(chan struct{}, cfg.Concurrency)}
	s.ctx, s.cancel = context.WithCancel(context.WithoutCancel(ctx))
	s.lists = newCloudLists(s)
	s.shown.Store(&snapshot{byID: map[string]*provider.Group{}, nodes: &index{}})
	if err := s.Refresh(ctx); err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

// Close ends the background work. Before that it sends pending cancellations.
func (s *Source) Close() {
	s.flushCancellations(s.ctx)
	s.cancel()
	s.life.Lock()
	s.closed = true
	s.life.Unlock()
	s.tasks.Wait()
}

// flushCancellations waits a second at most for pending cancellations.
func (s *Source) flushCancellations(ctx context.Context) {
	ctx, stop := context.WithTimeout(ctx, time.Second)
	defer stop()
	// The process ends, so there is no caller for the errors.
	s.sendCancellations(ctx)
}

// Know adds a group whose workflow was just started. Temporal may not list it yet.
func (s *Source) Know(clusterName, group string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.entry(cluster.GroupID(clusterName, group))
}

// entry finds or makes the entry of a workflow id.
func (s *Source) entry(id string) *entry {
	e := s.entries[id]
	if e == nil {
		e = &entry{id: id, cancellations: map[string]bool{}, cancelled: map[string]bool{}}
		s.entries[id] = e
	}
	return e
}

// Groups implements provider.Source.
func (s *Source) Groups() []*provider.Group { return s.shown.Load().groups }

// Group implements provider.Source.
func (s *Source) Group(id string) (*provider.Group, bool) {
	g, ok := s.shown.Load().byID[id]
	return g, ok
}

// GroupForNode implements provider.Source.
func (s *Source) GroupForNode(ref provider.NodeRef) (string, bool) {
	return s.shown.Load().nodes.find(ref)
}

// Stats implements provider.Source.
func (s *Source) Stats() provider.Stats {
	st := s.shown.Load().stats
	st.Listed = s.lists.ages()
	return st
}

// tick advances the clock that orders observations and requests. mu is held.
func (s *Source) tick() uint64 {
	s.clock++
	return s.clock
}

// publish replaces the snapshot that readers see. changed are entries with another state; those with
// a deadline that has passed are updated as well. gone are removed entries. mu is held.
func (s *Source) publish(changed, gone []*entry) {
	now := s.cfg.now()
	old := s.shown.Load()
	next := &snapshot{groups: old.groups, byID: old.byID, nodes: old.nodes, stats: provider.Stats{Refreshed: s.refreshed}}
	for _, e := range s.entries {
		if !e.due.IsZero() && !now.Before(e.due) && !slices.Contains(changed, e) {
			changed = append(changed, e)
		}
	}
	if len(changed)+len(gone) > 0 {
		next.byID = maps.Clone(old.byID)
	}
	for _, e := range gone {
		if e.shown != nil {
			delete(next.byID, e.shown.ID)
			next.nodes = next.nodes.with(e.keys, nil)
		}
	}
	for _, e := range changed {
		if e.reuseInstances(now) {
			next.byID[e.shown.ID] = e.shown
			continue
		}
		var keys map[key]nodeOwner
		before := e.shown
		e.shown, e.rendered, e.due = nil, nil, time.Time{}
		if e.acked != nil && isAutoscaled(e.acked) {
			e.shown, e.due = e.acked.render(now)
			e.shown.Unread = e.whyUnread()
			// The published group must not change with the next request.
			e.rendered = e.acked.clone()
			keys = e.acked.keys()
			next.byID[e.shown.ID] = e.shown
		} else if before != nil {
			delete(next.byID, before.ID)
		}
		next.nodes = next.nodes.with(e.keys, keys)
		e.keys = keys
	}
	if len(changed)+len(gone) > 0 {
		next.groups = slices.SortedFunc(maps.Values(next.byID), func(a, b *provider.Group) int { return strings.Compare(a.ID, b.ID) })
	}
	s.shown.Store(next)
}

// reuseInstances publishes an entry with its previous instances if they are the same.
func (e *entry) reuseInstances(now time.Time) bool {
	if e.shown == nil || e.acked == nil || !isAutoscaled(e.acked) || !e.due.IsZero() && !now.Before(e.due) || !e.acked.sameInstances(e.rendered) {
		return false
	}
	g := *e.shown
	g.Facts, g.Generation, g.Paused, g.Unread = e.acked.Facts, e.acked.Generation, e.acked.whyPaused(), e.whyUnread()
	e.shown = &g
	return true
}

// whyUnread is why the group could not be read, empty if it could.
func (e *entry) whyUnread() string {
	if e.unread == nil {
		return ""
	}
	return e.unread.Error()
}

// isAutoscaled reports whether the autoscaler scales a group.
func isAutoscaled(v *groupState) bool {
	return v.Facts.Max > 0 && v.Facts.Role != cluster.RoleControlPlane
}

// background runs f independently of the caller. Close ends its context and waits for it.
func (s *Source) background(f func(ctx context.Context)) {
	s.life.Lock()
	defer s.life.Unlock()
	if s.closed {
		return
	}
	s.tasks.Go(func() { f(s.ctx) })
}
