// Package etcdsim models etcd clusters as their members see them: membership,
// learners, leadership, quorum and the refusals that follow from them. It keeps
// no keys; the datastore that really holds them is named by Cluster.Datastore.
package etcdsim

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"

	"github.com/ichor-project/ichor/testsuite/devcloud/quorum"
)

// The errors have the texts of etcd.
var (
	// ErrNoLeader says that the cluster is below quorum.
	ErrNoLeader = errors.New("etcdserver: no leader")
	// ErrUnhealthy says that a membership change was refused because too few
	// voting members are connected (strict reconfiguration check).
	ErrUnhealthy = errors.New("etcdserver: unhealthy cluster")
	// ErrTooManyLearners says that another learner is still waiting; etcd
	// allows one by default.
	ErrTooManyLearners = errors.New("etcdserver: too many learner members in cluster")
	// ErrNotEnoughStarted says that a removal would leave the cluster without
	// a voter.
	ErrNotEnoughStarted = errors.New("etcdserver: re-configuration failed due to not enough started members")
	// ErrMemberNotFound says that no member has this id.
	ErrMemberNotFound = errors.New("etcdserver: member not found")
	// ErrStopped says that the asked member itself is not running.
	ErrStopped = errors.New("etcdserver: server stopped")
	// ErrNotLearner says that the member to promote is a voter already.
	ErrNotLearner = errors.New("etcdserver: can only promote a learner member")
	// ErrLearnerNotReady says that a learner has not caught up.
	ErrLearnerNotReady = errors.New("etcdserver: can only promote a learner member which is in sync with leader")
	// ErrOnlyMember says that no other member can take the leadership.
	ErrOnlyMember = errors.New("cannot forfeit leadership, only one member")
	// ErrBadTransferee says that the member that is to lead is a learner.
	ErrBadTransferee = errors.New("etcdserver: bad leader transferee")
	// ErrTransferTimeout says that the member that is to lead does not run.
	ErrTransferTimeout = errors.New("context deadline exceeded")
	// ErrLearner is the answer of a learner to all calls but those for its status and a snapshot.
	ErrLearner = errors.New("etcdserver: rpc not supported for learner")
	// ErrCorrupt is the answer to a write while there is an alarm CORRUPT.
	ErrCorrupt = errors.New("etcdserver: corrupt cluster")
	// ErrNoSpace is the answer to a write while there is an alarm NOSPACE.
	ErrNoSpace = errors.New("etcdserver: mvcc: database space exceeded")
	// ErrBadSnapshot says that bytes are no snapshot, or a damaged one.
	ErrBadSnapshot = errors.New("snapshot file integrity check failed")
)

// Member is one etcd member.
type Member struct {
	ID      uint64
	Name    string
	PeerURL string
	Learner bool
	// Alive says that the member's process runs and reaches its peers.
	Alive bool
}

// Cluster is one etcd cluster: what one Bootstrap began.
type Cluster struct {
	mu        sync.Mutex
	name      string
	datastore string
	ca        string
	members   []Member
	leader    uint64
	term      uint64
	index     uint64
	nextID    uint64
	observe   func(quorum.Change)
	alarms    []Alarm
	// minors are what members run, storage is what their data is of.
	minors  map[uint64]int
	storage int
	large   filled
}

// changed tells the observer; mu is held.
func (c *Cluster) changed(forfeit bool, cause string, args ...any) {
	if c.observe == nil {
		return
	}

	change := quorum.Change{Cluster: c.name, Cause: fmt.Sprintf(cause, args...), Forfeit: forfeit, Leader: c.leader, Members: []quorum.Member{}}
	for _, m := range c.members {
		change.Members = append(change.Members, quorum.Member{ID: m.ID, Name: m.Name, Learner: m.Learner, Alive: m.Alive})
	}

	c.observe(change)
}

// Name is unique per Bootstrap.
func (c *Cluster) Name() string { return c.name }

// Datastore names the keys behind the cluster; it differs from Name only after
// a recovery from a snapshot.
func (c *Cluster) Datastore() string { return c.datastore }

// CA is the fingerprint of the CA that peers must share.
func (c *Cluster) CA() string { return c.ca }

func (c *Cluster) newID() uint64 {
	c.nextID = c.nextID*6364136223846793005 + 1442695040888963407

	return c.nextID
}

// Members returns all members, by id.
func (c *Cluster) Members() []Member {
	c.mu.Lock()
	defer c.mu.Unlock()

	out := slices.Clone(c.members)
	slices.SortFunc(out, func(a, b Member) int { return cmp.Compare(a.ID, b.ID) })

	return out
}

// Member returns one member.
func (c *Cluster) Member(id uint64) (Member, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if m := c.find(id); m != nil {
		return *m, true
	}

	return Member{}, false
}

func (c *Cluster) find(id uint64) *Member {
	for i := range c.members {
		if c.members[i].ID == id {
			return &c.members[i]
		}
	}

	return nil
}

func (c *Cluster) voters() (all, alive int) {
	for _, m := range c.members {
		if m.Learner {
			continue
		}

		all++

		if m.Alive {
			alive++
		}
	}

	return all, alive
}

func (c *Cluster) quorum() bool {
	all, alive := c.voters()

	return alive > all/2
}

// HasQuorum says whether a majority of the voting members is alive.
func (c *Cluster) HasQuorum() bool {
	c.mu.Lock()
	defer c.mu.Unlock()

	return c.quorum()
}

// Leader returns the id of the leader; 0 without quorum.
func (c *Cluster) Leader() uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()

	return c.leader
}

// Serves returns why a running member refuses the calls that need a leader, if it does: lists of members and alarms, and their changes.
//
// Source: newUnaryInterceptor in etcd's server/etcdserver/api/v3rpc.
func (c *Cluster) Serves(id uint64) error {
	c.mu.Lock()
	defer c.mu.Unlock()

	switch m := c.find(id); {
	case m != nil && m.Learner:
		return ErrLearner
	case !c.quorum():
		return ErrNoLeader
	}

	return nil
}

// elect keeps the leader a living voter while there is quorum.
func (c *Cluster) elect() {
	if m := c.find(c.leader); m != nil && m.Alive && !m.Learner && c.quorum() {
		return
	}

	c.leader = 0

	if !c.quorum() {
		return
	}

	for _, m := range c.members {
		if m.Alive && !m.Learner {
			c.leader = m.ID
			c.term++

			return
		}
	}
}

// SetAlive reports that a member's process started or stopped. It is a no-op
// for a member that is gone.
func (c *Cluster) SetAlive(id uint64, alive bool) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if m := c.find(id); m != nil && m.Alive != alive {
		m.Alive = alive
		c.elect()

		verb := "stopped"
		if alive {
			verb = "started"
		}

		c.changed(false, "%s %s", m.Name, verb)
	}
}

// Start runs a member by an etcd 3 of this minor. One that is earlier than that of the
// data refuses it.
//
// Source: MustDetectDowngrade of etcd's server.
func (c *Cluster) Start(id uint64, minor int) error {
	storage := c.Storage()
	if minor < storage {
		c.SetAlive(id, false)

		return fmt.Errorf("invalid downgrade; server version 3.%d is lower than determined cluster version 3.%d", minor, storage)
	}

	c.mu.Lock()
	if c.minors == nil {
		c.minors = map[uint64]int{}
	}

	c.minors[id] = minor
	c.mu.Unlock()
	c.SetAlive(id, true)

	return nil
}

// Storage is the minor of etcd 3 whose data the members have: it follows when all of them
// run a later one, and never goes back.
//
// Source: the monitors of etcd's cluster and storage version.
func (c *Cluster) Storage() int {
	c.mu.Lock()
	defer c.mu.Unlock()

	least := 0
	for i, m := range c.members {
		if minor := c.minors[m.ID]; i == 0 || minor < least {
			least = minor
		}
	}

	c.storage = max(c.storage, least)

	return c.storage
}

// Forfeit hands leadership from id to the other member with the lowest id, whatever its state, and returns its name; it
// returns "" when id does not lead.
//
// Source: ForfeitLeadership in Talos' internal/pkg/etcd.
func (c *Cluster) Forfeit(id uint64) (string, error) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if !c.quorum() {
		return "", ErrNoLeader
	}

	if c.leader != id {
		return "", nil
	}

	if len(c.members) == 1 {
		return "", ErrOnlyMember
	}

	others := slices.DeleteFunc(slices.Clone(c.members), func(m Member) bool { return m.ID == id })
	next := slices.MinFunc(others, func(a, b Member) int { return cmp.Compare(a.ID, b.ID) })

	switch {
	case next.Learner:
		return "", ErrBadTransferee
	case !next.Alive:
		return "", ErrTransferTimeout
	}

	c.leader = next.ID
	c.term++
	c.changed(true, "%s leads, the leader gave way", next.Name)

	return next.Name, nil
}

// Status is the status of one member.
type Status struct {
	Member Member
	Leader uint64
	Term   uint64
	Index  uint64
	// Errors say that the member sees no leader, and name the alarms of all members.
	Errors []string
}

// Status answers for a living member, also below quorum.
func (c *Cluster) Status(id uint64) (Status, error) {
	c.mu.Lock()
	defer c.mu.Unlock()

	m := c.find(id)
	if m == nil {
		return Status{}, ErrMemberNotFound
	}

	if !m.Alive {
		return Status{}, ErrStopped
	}

	s := Status{Member: *m, Leader: c.leader, Term: c.term, Index: c.index}
	if c.leader == 0 {
		s.Errors = []string{ErrNoLeader.Error()}
	}

	for _, a := range c.alarms {
		s.Errors = append(s.Errors, a.String())
	}

	return s, nil
}

// Snapshot returns the database of a living member with the keys of its
// datastore; without keys a recovery goes on with the datastore itself. It is filled up to least bytes.
func (c *Cluster) Snapshot(id uint64, keys []byte, least int64) ([]byte, error) {
	var out bytes.Buffer

	err := c.WriteSnapshot(&out, id, keys, least)

	return out.Bytes(), err
}

// WriteSnapshot streams what Snapshot returns, as etcd does.
func (c *Cluster) WriteSnapshot(w io.Writer, id uint64, keys []byte, least int64) error {
	s, err := c.snapshot(id, keys)
	if err != nil {
		return err
	}

	return s.encode(w, &c.large, least)
}

func (c *Cluster) snapshot(id uint64, keys []byte) (snapshot, error) {
	c.mu.Lock()
	defer c.mu.Unlock()

	m := c.find(id)

	switch {
	case m == nil:
		return snapshot{}, ErrMemberNotFound
	case !m.Alive:
		return snapshot{}, ErrStopped
	}

	return snapshot{
		Datastore: c.datastore, Index: c.index, keys: keys, members: slices.Clone(c.members), minor: max(c.storage, 5), term: c.term,
	}, nil
}
