package dataplane

import (
	"slices"
	"time"
)

// Event is something that happened to a server or a load balancer, named as in the timeline of cloudscale.ch. What OpenStack does by
// itself has the time at which the plane saw it.
type Event struct {
	Time          time.Time
	Name, Subject string
}

// Timeline returns the events in their order.
func (p *Plane) Timeline() []Event {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.timeline)
}

// note records an event once.
func (p *Plane) note(name, subject string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !slices.ContainsFunc(p.timeline, func(e Event) bool { return e.Name == name && e.Subject == subject }) {
		p.timeline = append(p.timeline, Event{time.Now(), name, subject})
	}
}

// noteGone records the end of each deleted resource of a kind that a list no longer has.
func (p *Plane) noteGone(kind string, listed func(id string) bool) {
	for _, e := range p.Timeline() {
		if e.Name == kind+"_delete" && !listed(e.Subject) {
			p.note(kind+"_is_gone", e.Subject)
		}
	}
}
