package plan

import (
	"maps"
	"slices"
	"time"

	"github.com/ichor-project/ichor/internal/model/cluster"
)

// NoticesUpdate has all notices about one subject of a cluster. What the update before had, and this one lacks, is over.
type NoticesUpdate struct {
	Cluster string `json:"cluster"`
	// Subject is an operation, a node group or the backups.
	Subject string           `json:"subject"`
	Notices []cluster.Notice `json:"notices,omitempty"`
	// Keeps is the ID of one that stands on, if it does.
	Keeps string `json:"keeps,omitempty"`
	// Outcome says how those have ended that are over.
	Outcome string `json:"outcome,omitempty"`
	// At is when the update was made. One that arrives again, or after a later one, is ignored.
	At time.Time `json:"at"`
	// Deleted says that the cluster was deleted or released, so that everything is over.
	Deleted bool `json:"deleted,omitempty"`
	// Receivers are those that the cluster's spec had last, if the sender knows them. They count while the store cannot be read.
	Receivers []cluster.Receiver `json:"receivers,omitempty"`
}

// TrackedNotice is a notice until its receivers know its end.
type TrackedNotice struct {
	cluster.Notice
	Subject string `json:"subject"`
	// Number is its own among all notices of a Notices.
	Number int `json:"number"`
	// Ended is when it was over; zero while it stands. Outcome says how it has ended, if that is known.
	Ended   time.Time `json:"ended,omitzero"`
	Outcome string    `json:"outcome,omitempty"`
}

// Notices has what people should know about a cluster, and what each receiver knows of it.
type Notices struct {
	All     []TrackedNotice `json:"all,omitempty"` // by number
	Counter int             `json:"made,omitempty"`
	// Known are, by receiver, the numbers of the notices whose beginning it got and whose end it did not.
	Known map[string][]int `json:"known,omitempty"`
	// Updated is when the last update of each subject was made.
	Updated map[string]time.Time `json:"updated,omitempty"`
}

// Apply adds the notices that are new, and ends those that the update lacks. A notice that stands keeps its text: people
// get one message about it.
func (n *Notices) Apply(u NoticesUpdate) {
	if !u.At.After(n.Updated[u.Subject]) {
		return
	}
	if n.Updated == nil {
		n.Updated = map[string]time.Time{}
	}
	n.Updated[u.Subject] = u.At
	for i := range n.All {
		s := &n.All[i]
		same := func(o cluster.Notice) bool { return o.ID == s.ID }
		stays := s.Subject != u.Subject || s.ID == u.Keeps || slices.ContainsFunc(u.Notices, same)
		if s.Ended.IsZero() && (u.Deleted || !stays) {
			s.Ended, s.Outcome = u.At, u.Outcome
		}
	}
	for _, notice := range u.Notices {
		stands := func(s TrackedNotice) bool { return s.Ended.IsZero() && s.Subject == u.Subject && s.ID == notice.ID }
		if slices.ContainsFunc(n.All, stands) {
			continue
		}
		if notice.Since.IsZero() {
			notice.Since = u.At
		}
		n.Counter++
		n.All = append(n.All, TrackedNotice{Notice: notice, Subject: u.Subject, Number: n.Counter})
	}
}

// End ends all notices about a subject, for which no update will do it.
func (n *Notices) End(subject string, at time.Time, outcome string) {
	for i := range n.All {
		if s := &n.All[i]; s.Subject == subject && s.Ended.IsZero() {
			s.Ended, s.Outcome = at, outcome
		}
	}
}

// Next returns the notice that a receiver gets next, if one is due: first what is over, then what is new. Of what may pass by
// itself it gets only what has lasted for a while.
func (n *Notices) Next(r cluster.Receiver, now time.Time, lasting time.Duration) (TrackedNotice, bool) {
	for _, s := range n.All {
		if !s.Ended.IsZero() && n.knows(r, s) && wantsEnd(r, s) {
			return s, true
		}
	}
	for _, s := range n.All {
		if n.isNew(r, s) && !now.Before(s.due(lasting)) {
			return s, true
		}
	}
	return TrackedNotice{}, false
}

// NextDue returns when the next notice is due that may pass by itself; zero if none is awaited.
func (n *Notices) NextDue(to []cluster.Receiver, now time.Time, lasting time.Duration) time.Time {
	var next time.Time
	for _, s := range n.All {
		due := s.due(lasting)
		awaited := due.After(now) && slices.ContainsFunc(to, func(r cluster.Receiver) bool { return n.isNew(r, s) })
		if awaited && (next.IsZero() || due.Before(next)) {
			next = due
		}
	}
	return next
}

// Sending records that a receiver is getting the beginning or the end of a notice.
func (n *Notices) Sending(r cluster.Receiver, s TrackedNotice) {
	n.setKnown(r, s, s.Ended.IsZero())
}

// Unsent undoes Sending, so that the receiver gets the notice later if it still matters then.
func (n *Notices) Unsent(r cluster.Receiver, s TrackedNotice) {
	n.setKnown(r, s, !s.Ended.IsZero())
}

func (n *Notices) setKnown(r cluster.Receiver, s TrackedNotice, is bool) {
	known := slices.DeleteFunc(slices.Clone(n.Known[r.String()]), func(number int) bool { return number == s.Number })
	if is {
		known = append(known, s.Number)
	}
	if n.Known == nil {
		n.Known = map[string][]int{}
	}
	n.Known[r.String()] = known
}

// lastTry is how long after its end a notice is forgotten although a receiver could not be told: it may be switched off for good.
const lastTry = 24 * time.Hour

// Prune forgets what is over and whose end no receiver awaits. Call it only while nothing is sent: Unsent needs the notice.
func (n *Notices) Prune(to []cluster.Receiver, now time.Time) {
	n.All = slices.DeleteFunc(n.All, func(s TrackedNotice) bool {
		return !s.Ended.IsZero() && (now.Sub(s.Ended) > lastTry ||
			!slices.ContainsFunc(to, func(r cluster.Receiver) bool { return n.knows(r, s) && wantsEnd(r, s) }))
	})
	known := map[string][]int{}
	for _, r := range to {
		for _, number := range n.Known[r.String()] {
			if slices.ContainsFunc(n.All, func(s TrackedNotice) bool { return s.Number == number }) {
				known[r.String()] = append(known[r.String()], number)
			}
		}
	}
	n.Known = known
}

// FinalNotice is the last message about a notice to a receiver that gets no more messages.
type FinalNotice struct {
	Receiver cluster.Receiver
	TrackedNotice
}

// FinalNotices returns the ends of all that former receivers know, which no update would close. to are the present ones. Chats need
// none.
//
//workflowcheck:ignore The keys are sorted.
func (n *Notices) FinalNotices(to []cluster.Receiver, now time.Time) []FinalNotice {
	var out []FinalNotice
	for _, name := range slices.Sorted(maps.Keys(n.Known)) {
		r, err := cluster.ParseReceiver(name)
		if err != nil || r.Kind == cluster.ReceiverSlack || slices.Contains(to, r) {
			continue
		}
		for _, s := range n.All {
			if !n.knows(r, s) || s.Info && r.Kind != cluster.ReceiverAlertmanager {
				continue
			}
			if s.Ended.IsZero() {
				s.Ended, s.Outcome = now, "its notifications now go to other receivers"
			}
			out = append(out, FinalNotice{r, s})
		}
	}
	return out
}

// Open returns the notices that stand and whose beginning a receiver knows.
func (n *Notices) Open(r cluster.Receiver) []TrackedNotice {
	return slices.DeleteFunc(slices.Clone(n.All), func(s TrackedNotice) bool { return !s.Ended.IsZero() || !n.knows(r, s) })
}

func (n *Notices) knows(r cluster.Receiver, s TrackedNotice) bool {
	return slices.Contains(n.Known[r.String()], s.Number)
}

func (n *Notices) isNew(r cluster.Receiver, s TrackedNotice) bool {
	return s.Ended.IsZero() && !n.knows(r, s) && (!s.Info || r.Kind != cluster.ReceiverPagerDuty) // which wakes people
}

// wantsEnd reports whether a receiver is told that a notice is over. Chats do not need the end of what was only good to know,
// unless there is something to say about it: the next message says what has happened instead.
func wantsEnd(r cluster.Receiver, s TrackedNotice) bool {
	return !s.Info || s.Outcome != "" || r.Kind == cluster.ReceiverAlertmanager
}

// due is when people are told of a notice.
func (s TrackedNotice) due(lasting time.Duration) time.Time {
	if s.Passing {
		return s.Since.Add(lasting)
	}
	return s.Since
}
