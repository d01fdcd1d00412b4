package machines

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets"
)

// sighting is what has answered at an address.
type sighting struct {
	address  string
	hardware live.Hardware
	err      error
	at       time.Time
}

func (s sighting) is(i cluster.Identity) bool { return s.err == nil && s.hardware.Is(i) }

func (s sighting) hasSystemDiskOf(c cluster.Claim) bool {
	return s.err == nil && slices.ContainsFunc(s.hardware.DisksWith(c.Use.Disk), func(d live.Disk) bool { return d.System })
}

// instead says what answers in the place of a machine.
func (s sighting) instead(i cluster.Identity) string {
	switch {
	case s.err == nil:
		return fmt.Sprintf("it has %s, but the machine at %s has %s", i, s.address, s.hardware.Identity())
	case fault.Is(s.err, fault.Unauthorized):
		return fmt.Sprintf("it has %s, and is not in maintenance mode at its address: %s", i, fault.MessageOf(s.err))
	case fault.Is(s.err, fault.NotYet):
		return "it is starting, and has not yet found all its disks"
	}
	return "it does not answer on " + s.address + ":50000"
}

// sightings keeps many creates at once from reading each machine many times.
type sightings struct {
	mu sync.Mutex
	// at has the last answer of each address to a call without credentials.
	at map[string]sighting
	// searched is when a machine was last looked for at all addresses, by its MAC address.
	searched map[string]time.Time
}

const (
	// surveyLife is how long a sighting serves to choose a machine. It is read again before it gets a config.
	surveyLife = 30 * time.Second
	// searchEvery is the least time between two searches for one machine at the addresses of others.
	searchEvery = time.Minute
	// concurrentReads limits the machines that are read at the same time.
	concurrentReads = 64
)

// look reads the machines at some addresses.
func (p *Pools) look(ctx context.Context, bundle secrets.Value, addresses []string) []sighting {
	out := make([]sighting, len(addresses))
	concurrently(len(addresses), func(i int) {
		h, err := p.nodes.Hardware(ctx, bundle, addresses[i])
		out[i] = sighting{addresses[i], h, err, time.Now()}
	})
	return out
}

// concurrently calls f for the numbers below n, and returns when all calls have.
func concurrently(n int, f func(int)) {
	slots := make(chan struct{}, concurrentReads)
	var all sync.WaitGroup
	for i := range n {
		slots <- struct{}{}
		all.Go(func() {
			defer func() { <-slots }()
			f(i)
		})
	}
	all.Wait()
}

// survey returns what answers in maintenance mode at the addresses of a pool, by address. None is older than since.
func (p *Pools) survey(ctx context.Context, pool cluster.Pool, since time.Time) (map[string]sighting, error) {
	out := map[string]sighting{}
	var due []string
	p.seen.mu.Lock()
	for _, m := range pool.Spec.Machines {
		if s, ok := p.seen.at[m.Address]; ok && !s.at.Before(since) {
			out[m.Address] = s
		} else {
			due = append(due, m.Address)
		}
	}
	p.seen.mu.Unlock()
	seen := p.look(ctx, secrets.Value{}, due)
	if ctx.Err() != nil {
		return nil, fault.Wrap(fault.Unavailable, "read the machines of the pool", ctx.Err())
	}
	p.seen.mu.Lock()
	defer p.seen.mu.Unlock()
	for _, s := range seen {
		out[s.address], p.seen.at[s.address] = s, s
	}
	return out, nil
}

// locate finds a claimed machine: at its own addresses, and now and then at those of the others. If it is not found, the result is
// that of its last address, unless a machine waits at its address in maintenance mode. pool may be empty.
func (p *Provider) locate(ctx context.Context, bundle secrets.Value, pool cluster.Pool, c cluster.Claim) (s sighting, found bool) {
	entry, _ := pool.Named(c.Name)
	own := distinct([]string{c.Use.Address, entry.StaticAddress, entry.Address}, nil)
	seen := p.look(ctx, bundle, own)
	is := func(s sighting) bool { return s.is(c.Identity) || p.hasNewBoard(ctx, pool, c, s) }
	if !slices.ContainsFunc(seen, is) && p.seen.searchDue(c.MAC) {
		var others []string
		for _, m := range pool.Spec.Machines {
			others = append(others, m.Address)
		}
		seen = append(seen, p.look(ctx, bundle, distinct(others, own))...)
	}
	i := slices.IndexFunc(seen, is)
	if i >= len(own) {
		p.seen.foundElsewhere(c.MAC)
	}
	if found = i >= 0; !found {
		i = slices.IndexFunc(seen[:len(own)], func(s sighting) bool { return s.err == nil && s.hardware.Maintenance })
	}
	return seen[max(i, 0)], found
}

const (
	// redialEvery is the time between two dials of a control plane that reboots. TCP doubles its own pauses.
	redialEvery = time.Second
	// mostRedials is how many fit into the timeout of a dial. More would be reads of a machine that answers slowly, and slow it further.
	mostRedials = 5
)

// find locates the machine of an installation. A whole cluster may wait for a control plane, so one that has got its config is dialled
// again while earlier dials are still unanswered.
func (i *installation) find(ctx context.Context, pool cluster.Pool) (sighting, bool) {
	c, bundle := i.claim, i.bundle
	if c.Use.Role != cluster.RoleControlPlane || c.Use.Sent.IsZero() {
		return i.locate(ctx, bundle, pool, c)
	}
	var reads sync.WaitGroup
	defer reads.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	first := make(chan sighting, 1)
	report := func(s sighting) {
		select {
		case first <- s:
		default:
		}
	}
	reads.Go(func() {
		s, _ := i.locate(ctx, bundle, pool, c)
		report(s)
	})
	entry, _ := pool.Named(c.Name)
	var redials atomic.Int32
	for {
		select {
		case s := <-first:
			return s, s.is(c.Identity)
		case <-time.After(redialEvery):
			if redials.Load() == mostRedials {
				continue
			}
			redials.Add(1)
			reads.Go(func() {
				defer redials.Add(-1)
				if s := i.look(ctx, bundle, []string{cmp.Or(entry.StaticAddress, c.Use.Address)})[0]; s.is(c.Identity) {
					report(s)
				}
			})
		}
	}
}

func (s *sightings) searchDue(mac string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	due := time.Since(s.searched[mac]) >= searchEvery
	if due {
		s.searched[mac] = time.Now()
	}
	return due
}

// foundElsewhere lets the next call search again, since this one may not store the address.
func (s *sightings) foundElsewhere(mac string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.searched, mac)
}

// distinct returns each of some addresses once, without empty ones and the exceptions.
func distinct(all, except []string) (out []string) {
	taken := map[string]bool{"": true}
	for _, a := range except {
		taken[a] = true
	}
	for _, a := range all {
		if !taken[a] {
			out, taken[a] = append(out, a), true
		}
	}
	return out
}
