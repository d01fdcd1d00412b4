// Package talosnode simulates machines that run Talos Linux. Each booted server serves the
// real machine API on port 50000 of its own loopback address, with the real TLS and role
// rules. User data, applied configs and image properties decide whether a node runs, waits in
// maintenance or refuses; its console shows the reason.
package talosnode

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/constants"

	"github.com/ichor-project/ichor/testsuite/devcloud/guest"
	"github.com/ichor-project/ichor/testsuite/devcloud/quorum"
	"github.com/ichor-project/ichor/testsuite/devcloud/talosnode/etcdsim"
)

// Ports of Talos and Kubernetes that a node serves or that its ingress rules
// are asked about.
const (
	PortAPID       = constants.ApidPort
	PortTrustd     = constants.TrustdPort
	PortKubernetes = constants.DefaultControlPlanePort
	PortEtcdClient = constants.EtcdClientPort
	PortEtcdPeer   = constants.EtcdPeerPort
)

// Simulated durations, before the clock scales them. They are guesses for small cloud machines.
const (
	bootDelay        = 20 * time.Second // from power on to the machine API
	configureDelay   = 3 * time.Second  // from an accepted config in maintenance mode to the new apid
	timeSyncDelay    = 2 * time.Second
	discoveryDelay   = 2 * time.Second
	etcdStartDelay   = 4 * time.Second
	promotionDelay   = 8 * time.Second // until a learner of etcd has caught up
	kubeletStart     = 4 * time.Second
	kubeletRestart   = 3 * time.Second
	staticPodRestart = 10 * time.Second
	serviceStopDelay = 3 * time.Second
	imagePullDelay   = 6 * time.Second
	installDelay     = 15 * time.Second
	retryInterval    = 2 * time.Second // between attempts of the node's own loops
)

// Options configure a Fleet. Clock, Network and Kubernetes are required.
type Options struct {
	Clock      guest.Clock
	Network    guest.Network
	Kubernetes guest.Kubernetes
	// ExclusiveAPIServers asks for one kube-apiserver per control plane node;
	// otherwise the nodes of a cluster share one.
	ExclusiveAPIServers bool
	// Extensions returns what a schematic adds to a Talos version, and false
	// when there is no such installer; nil knows only the extensions of images
	// and every installer.
	Extensions func(schematic, version string) ([]string, bool)
	// Defects returns the faults of a new server; nil means none.
	Defects func(guest.Server) Faults
}

// Fleet holds all machines of one simulated cloud. It implements guest.Booter.
type Fleet struct {
	opts   Options
	etcd   *etcdsim.Registry
	quorum *quorum.Recorder

	// changes counts the changes that discovery publishes.
	changes atomic.Uint64

	mu    sync.Mutex
	nodes map[string]*Node
}

var _ guest.Booter = (*Fleet)(nil)

// New returns a fleet without machines.
func New(opts Options) *Fleet {
	record := quorum.NewRecorder()

	return &Fleet{opts: opts, quorum: record, etcd: &etcdsim.Registry{Observe: record.Observe}, nodes: map[string]*Node{}}
}

// Boot implements guest.Booter: the machine is powered on and boots in the
// background.
func (f *Fleet) Boot(s guest.Server) guest.Guest {
	n := newNode(f, s, cloudHardware(s))
	f.add(n)

	return n
}

// add powers a new machine on.
func (f *Fleet) add(n *Node) {
	f.mu.Lock()
	f.nodes[n.server.UUID] = n
	f.mu.Unlock()

	n.PowerOn()
}

// Node returns the machine of a server; nil when there is none.
func (f *Fleet) Node(uuid string) *Node {
	f.mu.Lock()
	defer f.mu.Unlock()

	return f.nodes[uuid]
}

// Nodes returns all machines that exist, by UUID.
func (f *Fleet) Nodes() []*Node {
	f.mu.Lock()
	defer f.mu.Unlock()

	nodes := make([]*Node, 0, len(f.nodes))
	for _, n := range f.nodes {
		nodes = append(nodes, n)
	}

	slices.SortFunc(nodes, func(a, b *Node) int {
		if a.server.UUID < b.server.UUID {
			return -1
		}

		return 1
	})

	return nodes
}

// EtcdClusters returns every etcd cluster with at least one member: more than one per Talos
// cluster means that it was bootstrapped twice.
func (f *Fleet) EtcdClusters() []*etcdsim.Cluster { return f.etcd.Clusters() }

// Quorum is the record of all etcd clusters and their machines.
func (f *Fleet) Quorum() *quorum.Recorder { return f.quorum }

// Close destroys all machines.
func (f *Fleet) Close() {
	var off sync.WaitGroup

	for _, n := range f.Nodes() {
		off.Go(n.PowerOff)
	}

	off.Wait()

	for _, n := range f.Nodes() {
		n.Destroy()
	}
}

func (f *Fleet) forget(n *Node) {
	f.mu.Lock()
	defer f.mu.Unlock()

	if f.nodes[n.server.UUID] == n {
		delete(f.nodes, n.server.UUID)
	}
}

// trigger makes every node reconcile at once.
func (f *Fleet) trigger() {
	for _, n := range f.Nodes() {
		if s := n.session.Load(); s != nil {
			s.trigger()
		}
	}
}

// peers returns the affiliates of all running nodes except one.
func (f *Fleet) peers(except *Node) []*affiliate {
	var out []*affiliate

	for _, n := range f.Nodes() {
		if n == except {
			continue
		}

		if s := n.session.Load(); s != nil {
			if a := s.discovery.affiliate.Load(); a != nil {
				out = append(out, a)
			}
		}
	}

	return out
}
