package snapshot

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// cloudLists has the machines that each cloud account listed last. Requests never wait for a cloud.
type cloudLists struct {
	s  *Source
	mu sync.Mutex
	// accounts by provider and credentials.
	accounts map[string]*account
}

type account struct {
	label    string
	asked    time.Time
	running  chan struct{} // closed at the end of the list under way; nil if none
	listed   time.Time
	machines []cloud.Machine
}

// listTimeout limits a list, so that one that hangs is repeated.
const listTimeout = 2 * time.Minute

func newCloudLists(s *Source) *cloudLists { return &cloudLists{s: s, accounts: map[string]*account{}} }

// ages returns when each account was last listed.
func (l *cloudLists) ages() map[string]time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	out := make(map[string]time.Time, len(l.accounts))
	for _, a := range l.accounts {
		out[a.label] = a.listed
	}
	return out
}

// start lists the accounts of groups whose last list is older than the given time. It returns a
// channel for each list that it began, which is closed at the end of the list.
func (l *cloudLists) start(groups []*groupState, older time.Duration) []chan struct{} {
	if l.s.cfg.Cloud == nil {
		return nil
	}
	type ask struct {
		cloud cluster.Cloud
		refs  []cluster.Ref
	}
	asks := map[string]*ask{}
	for _, v := range groups {
		if v.Facts.Cloud.Pool != (cluster.Source{}) {
			continue // only workers read the claims of a pool
		}
		k := accountOf(v)
		if asks[k] == nil {
			asks[k] = &ask{cloud: v.Facts.Cloud}
		}
		if !slices.Contains(asks[k].refs, v.Facts.Cluster) {
			asks[k].refs = append(asks[k].refs, v.Facts.Cluster)
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	var begun []chan struct{}
	now := l.s.cfg.now()
	for _, k := range slices.Sorted(maps.Keys(asks)) {
		q := asks[k]
		a := l.accounts[k]
		if a == nil {
			a = &account{label: strings.TrimSpace(q.cloud.Provider + " " + q.cloud.Zone)}
			l.accounts[k] = a
		}
		if a.running != nil || !a.asked.IsZero() && now.Sub(a.asked) < older {
			continue
		}
		done := make(chan struct{})
		a.running, a.asked = done, now
		begun = append(begun, done)
		l.s.background(func(ctx context.Context) { l.list(ctx, a, q.cloud, q.refs, done) })
	}
	return begun
}

func accountOf(v *groupState) string {
	c := v.Facts.Cloud
	return strings.TrimSpace(c.Provider + " " + c.Credentials + " " + c.Region)
}

func (l *cloudLists) list(ctx context.Context, a *account, c cluster.Cloud, refs []cluster.Ref, done chan struct{}) {
	ctx, stop := context.WithTimeout(ctx, listTimeout)
	defer stop()
	l.s.count.lists.Add(1)
	machines, err := l.s.cfg.Cloud(ctx, c, refs)
	l.mu.Lock()
	if a.running = nil; err == nil {
		a.listed, a.machines = l.s.cfg.now(), machines
	}
	l.mu.Unlock()
	close(done)
	if err != nil {
		l.s.count.listsFailed.Add(1)
		l.s.cfg.Log.Warn("the cloud's list of machines failed; the last one stays in use", "account", a.label, "error", err)
		return
	}
	l.s.addLateNames()
}

// of returns the machines of a group as last listed; nil if there is no list.
func (l *cloudLists) of(v *groupState) []cloud.Machine {
	l.mu.Lock()
	defer l.mu.Unlock()
	a := l.accounts[accountOf(v)]
	if a == nil || a.listed.IsZero() {
		return nil
	}
	out := []cloud.Machine{}
	for _, m := range a.machines {
		if m.Ref.Owner.Group == v.Facts.Group && m.Ref.Owner.Cluster.UID == v.Facts.Cluster.UID {
			out = append(out, m)
		}
	}
	return out
}

// addNames names members that only the cloud's list can name. Only if there are any, it waits for the
// lists that are under way.
func (l *cloudLists) addNames(ctx context.Context, begun []chan struct{}, observations []*observation) {
	ctx, stop := context.WithTimeout(ctx, l.s.cfg.ListBudget)
	defer stop()
	for _, r := range observations {
		if !r.hasUnnamed() {
			continue
		}
		for _, done := range begun {
			select {
			case <-done:
			case <-ctx.Done():
			}
		}
		if machines := l.of(r.state); machines != nil {
			r.build(machines)
		}
	}
}

// addLateNames names members of observations that were accepted before the list ended.
func (s *Source) addLateNames() {
	s.mu.Lock()
	defer s.mu.Unlock()
	var changed []*entry
	for _, e := range s.entries {
		if e.observed == nil || !e.observed.hasUnnamed() {
			continue
		}
		r := *e.observed
		if machines := s.lists.of(r.state); machines != nil {
			r.build(machines)
			if s.acceptOne(e, &r) {
				changed = append(changed, e)
			}
		}
	}
	if len(changed) > 0 {
		s.publish(changed, nil)
	}
}
