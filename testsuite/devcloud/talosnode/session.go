package talosnode

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/cosi-project/runtime/pkg/state"
	"google.golang.org/grpc"
	"google.golang.org/grpc/test/bufconn"

	"github.com/ichor-project/ichor/testsuite/devcloud/guest"
)

// session is one boot of a node: the state that a reboot loses.
type session struct {
	node  *Node
	fleet *Fleet

	ctx    context.Context
	cancel context.CancelFunc
	wg     sync.WaitGroup

	wake chan struct{}

	bootID  string
	slot    slot
	version talosVersion
	booted  time.Time

	cosi      state.State
	machined  *grpc.Server
	local     *grpc.ClientConn
	pipe      *bufconn.Listener
	listeners []*listener

	boot      bootProcess
	sequencer sequencer
	status    machineStatus
	apid      apidService
	discovery discoveryService
	etcd      etcdService
	kube      kubernetesService
	kine      kineService
	images    imageStore
	changes   configChanges
	resources resourcePublisher

	mu       sync.Mutex  // guards the state of all parts
	config   *nodeConfig // nil in maintenance
	timeSync bool
	closed   bool // nothing new may start in the background
}

// affiliate is what a running node publishes to others through discovery. It is replaced as a
// whole.
type affiliate struct {
	node      *Node
	hostname  string
	nodename  string
	addresses []netip.Addr
	config    *nodeConfig
	since     time.Time
	etcd      etcdData // empty unless etcd runs here
	version   string
}

func newSession(ctx context.Context, n *Node) *session {
	s := &session{
		node:   n,
		fleet:  n.fleet,
		wake:   make(chan struct{}, 1),
		bootID: newBootID(),
		booted: time.Now(),
	}
	s.boot.s, s.apid.s, s.discovery.s, s.etcd.s, s.kube.s, s.changes.s, s.resources.s = s, s, s, s, s, s, s
	s.kine.s = s
	s.sequencer = sequencer{s: s, queue: make(chan sequence, 1)}
	s.status = machineStatus{s: s, services: newServices()}
	s.images = imageStore{s: s, fetching: map[string]bool{}}
	s.ctx, s.cancel = context.WithCancel(ctx)

	return s
}

func newID() string {
	var b [16]byte
	// crypto/rand never returns an error.
	_, _ = rand.Read(b[:])

	return hex.EncodeToString(b[:])
}

// newBootID has the form of /proc/sys/kernel/random/boot_id.
func newBootID() string {
	id := newID()

	return fmt.Sprintf("%s-%s-%s-%s-%s", id[:8], id[8:12], id[12:16], id[16:20], id[20:])
}

// run boots the machine and keeps it going until its power goes or it leaves
// by itself.
func (s *session) run() sequenceEnd {
	defer s.teardown()

	if !s.boot.run() {
		<-s.ctx.Done()

		return endOff
	}

	interval := max(s.scale(time.Second), 100*time.Millisecond)
	tick := time.NewTicker(interval)

	defer tick.Stop()

	for {
		if s.hangs() {
			return endReboot
		}

		s.reconcile()

		select {
		case <-s.ctx.Done():
			return endOff
		case d := <-s.sequencer.queue:
			if s.sequencer.run(&d) {
				return d.end
			}
		case <-s.wake:
		case <-tick.C:
		}
	}
}

// reconcile moves everything one step on. It never blocks for long; whatever
// would has a goroutine.
func (s *session) reconcile() {
	s.boot.configure()
	s.reconcileTime()

	if !s.resources.probed.Load() {
		s.resources.publishDisks()
	}

	s.apid.reconcile()

	if s.boot.installing.Load() {
		s.discovery.reconcile()
	} else {
		s.apid.reconcileTrustd()
		s.discovery.reconcile()
		s.etcd.reconcile()
		s.kube.reconcile()
	}

	s.status.reconcile()
}

// trigger makes the session reconcile at once.
func (s *session) trigger() {
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// sleep waits for a simulated duration; false means that the session ended.
func (s *session) sleep(d time.Duration) bool {
	return s.fleet.opts.Clock.Sleep(s.ctx, d) == nil && s.ctx.Err() == nil
}

func (s *session) scale(d time.Duration) time.Duration { return s.fleet.opts.Clock.Scale(d) }

// since is whether a simulated duration has passed after t.
func (s *session) elapsed(t time.Time, d time.Duration) bool {
	return !t.IsZero() && time.Since(t) >= s.scale(d)
}

func (s *session) logf(format string, args ...any) { s.node.console.printf(format, args...) }

// background runs f until the session ends; f must heed s.ctx. After that it
// runs nothing.
func (s *session) background(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.closed {
		return
	}

	s.wg.Add(1)

	go func() {
		defer s.wg.Done()
		f()
	}()
}

// listen opens a port of the node behind its ingress rules.
func (s *session) listen(port uint16) (*listener, error) { return s.listenAt(s.node.loopback(), port) }

func (s *session) listenAt(address netip.Addr, port uint16) (*listener, error) {
	g, err := newListener(netip.AddrPortFrom(address, port), func(source netip.Addr) bool {
		return s.admits(port, source)
	})
	if err != nil {
		return nil, err
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	// teardown cancels the context before it closes the listeners.
	if err := s.ctx.Err(); err != nil {
		closeQuietly(g)

		return nil, err
	}

	s.listeners = append(s.listeners, g)

	return g, nil
}

func (s *session) openListeners() []*listener {
	s.mu.Lock()
	defer s.mu.Unlock()

	return slices.Clone(s.listeners)
}

// admits reports whether a connection to this node is accepted, and logs refusals to the
// console.
func (s *session) admits(port uint16, source netip.Addr) bool {
	if s.permitted(port, source) {
		return true
	}

	s.node.console.onChange("firewall", "dropped connection from %v to port %d", s.fleet.opts.Network.Identities(source), port)

	return false
}

// permitted reports whether a connection is accepted by the network's packet filter, by the
// kind of the node's interfaces and by its ingress rules.
func (s *session) permitted(port uint16, source netip.Addr) bool {
	if source == s.node.loopback() {
		return true
	}

	if f, ok := s.fleet.opts.Network.(guest.PacketFilter); ok && !f.Delivers(source, s.node.loopback(), port) {
		return false
	}

	identities := s.fleet.opts.Network.Identities(source)
	if !s.node.server.Public && !s.node.server.NAT && !private(s.fleet.opts.Network, source, identities) {
		return false
	}

	config := s.current()

	return config == nil || config.firewall.allows(port, identities) && s.node.routes(config, identities)
}

// private says whether a source has an address in some private network.
func private(n guest.Network, source netip.Addr, identities []netip.Addr) bool {
	for _, a := range identities {
		if a.IsPrivate() {
			return true
		}

		if a == source {
			continue
		}

		if l, ok := n.Loopback(a); ok && l != a {
			return true
		}
	}

	return false
}

func (s *session) current() *nodeConfig {
	s.mu.Lock()
	defer s.mu.Unlock()

	return s.config
}

func (s *session) hostname() string {
	name := s.node.server.Name
	if c := s.current(); c != nil && c.hostname != "" {
		name = c.hostname
	}

	return name
}

// shortHostname lacks the domain. It names the member of etcd (machined's etcd.SpecController).
func (s *session) shortHostname() string {
	name, _, _ := strings.Cut(s.hostname(), ".")

	return name
}

// addresses are the node's own, private ones first, as Talos sorts them.
func (s *session) addresses() []netip.Addr {
	out := append([]netip.Addr{}, s.node.server.Private...)
	if s.node.server.Public {
		out = append(out, s.node.loopback())
	}

	return out
}

// dialer connects from the node's own address.
func (s *session) dialer() *net.Dialer {
	return &net.Dialer{LocalAddr: &net.TCPAddr{IP: s.node.loopback().AsSlice()}, Timeout: dialTimeout}
}

// dialTimeout is real time; everything is on this host.
const dialTimeout = 3 * time.Second

// retry spaces the attempts of a loop; only the session's own loop uses it.
type retry struct{ next time.Time }

// due reports whether the next attempt is due, and if so schedules the one after it.
func (r *retry) due(s *session) bool {
	if time.Now().Before(r.next) {
		return false
	}

	r.next = time.Now().Add(s.scale(retryInterval))

	return true
}
