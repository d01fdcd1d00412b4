package talosnode

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/siderolabs/talos/pkg/machinery/resources/block"

	"github.com/ichor-project/ichor/testsuite/devcloud/guest"
	"github.com/ichor-project/ichor/testsuite/devcloud/talosnode/etcdsim"
)

// Node is one machine with its disk. It implements guest.Guest.
type Node struct {
	fleet   *Fleet
	server  guest.Server
	console console
	events  eventLog

	// hardware has the disks as they were at first.
	hardware Hardware
	// iso says that the machine boots the server's image while no disk has Talos.
	iso     bool
	address atomic.Pointer[netip.Addr]

	// power serialises PowerOn, PowerOff, Reboot and Destroy.
	power     sync.Mutex
	cancel    context.CancelFunc
	done      chan struct{}
	destroyed bool

	session atomic.Pointer[session]

	mu     sync.Mutex
	disk   disk
	faults Faults
	// fingerprint is that of the last certificate for maintenance mode.
	fingerprint string
}

var (
	_ guest.Guest      = (*Node)(nil)
	_ guest.Firewalled = (*Node)(nil)
)

// disk is what survives a reboot.
type disk struct {
	drives drives
	// config is the STATE partition.
	config []byte
	// staged waits for the next boot.
	staged []byte
	// nodeID is the discovery identity, kept in STATE.
	nodeID string
	// encryption is that of the system volumes. Talos encrypts only empty ones, so the first config decides.
	encryption map[string]block.EncryptionProviderType
	bootLoader

	etcd etcdData
	// recovery is a snapshot uploaded for the next bootstrap.
	recovery []byte
	// images are the pulled image references.
	images []string
	// damaged is the digest of an image whose files are empty, for as long as it has a name.
	damaged string
	// kubelet is the certificate of the node's kubelet, with its key.
	kubelet []byte
	// volume is the rest of /var. Its files are replaced as a whole.
	volume guest.Volume
}

// etcdData is etcd's data directory.
type etcdData struct {
	cluster *etcdsim.Cluster
	id      uint64
	// partial says that the directory has only a part of a snapshot.
	partial bool
}

func (e etcdData) empty() bool { return e.cluster == nil }

func newNode(f *Fleet, s guest.Server, h Hardware) *Node {
	n := &Node{fleet: f, server: s, hardware: h}
	n.address.Store(&s.Loopback)
	n.disk.drives = drives(h.Disks).clone()
	n.disk.slots[0] = slot{version: s.Image.TalosVersion, schematic: s.Image.Schematic}
	n.disk.nodeID, n.disk.volume.ID = newID(), newID()

	if f.opts.Defects != nil {
		n.faults = f.opts.Defects(s)
	}

	return n
}

// PowerOn implements guest.Guest.
func (n *Node) PowerOn() {
	n.power.Lock()
	defer n.power.Unlock()

	n.powerOn()
}

func (n *Node) powerOn() {
	if n.destroyed {
		return
	}

	if n.done != nil {
		select {
		case <-n.done: // it shut itself down
		default:
			return
		}
	}

	ctx, cancel := context.WithCancel(context.Background())
	n.cancel = cancel
	n.done = make(chan struct{})

	go n.live(ctx, n.done)
}

// PowerOff implements guest.Guest.
func (n *Node) PowerOff() {
	n.power.Lock()
	defer n.power.Unlock()

	n.powerOff()
}

func (n *Node) powerOff() {
	if n.done == nil {
		return
	}

	n.cancel()
	<-n.done
	n.done = nil
}

// Reboot implements guest.Guest: a hard reset, as by the cloud's API.
func (n *Node) Reboot() {
	n.power.Lock()
	defer n.power.Unlock()

	n.powerOff()
	n.powerOn()
}

// Destroy implements guest.Guest.
func (n *Node) Destroy() {
	n.power.Lock()
	defer n.power.Unlock()

	n.powerOff()

	if n.destroyed {
		return
	}

	n.destroyed = true
	n.fleet.forget(n)

	n.mu.Lock()
	data := n.disk.etcd
	n.disk = disk{}
	n.mu.Unlock()

	if !data.empty() {
		n.fleet.quorum.Away(data.cluster.Name(), data.id, "destroyed", false)
	}

	n.fleet.etcdDataLost(data)
}

// Log implements guest.Guest.
func (n *Node) Log() []string { return n.console.all() }

// Datastore names the keys of the machine's etcd; empty if it has no member.
func (n *Node) Datastore() string {
	if data := n.read().etcd; !data.empty() {
		return data.cluster.Datastore()
	}

	return ""
}

// Admits implements guest.Firewalled. A machine that does not run Talos filters
// nothing.
func (n *Node) Admits(source netip.Addr, port uint16) bool {
	if s := n.session.Load(); s != nil {
		return s.permitted(port, source)
	}

	return true
}

// platform is the Talos platform whose metadata service the machine finds.
func (n *Node) platform() string { return cmp.Or(n.server.Platform, "openstack") }

// live runs the machine, boot after boot, until it is powered off.
func (n *Node) live(ctx context.Context, done chan struct{}) {
	defer close(done)

	for ctx.Err() == nil {
		s := newSession(ctx, n)

		n.events.clear()
		n.session.Store(s)
		next := s.run()
		n.session.Store(nil)
		n.takeFault(func(f *Faults) *bool { return &f.KubeletHangs })

		if next == endOff {
			n.console.printf("power off")
			s.release()

			return
		}

		if n.takeFault(func(f *Faults) *bool { return &f.HangAfterReboot }) {
			n.console.printf("kexec: starting new kernel")
			<-ctx.Done() // the machine hangs
			s.release()

			return
		}

		s.release()
	}
}

// read returns a copy of the disk.
func (n *Node) read() disk {
	n.mu.Lock()
	defer n.mu.Unlock()

	d := n.disk
	d.images, d.drives = slices.Clone(d.images), d.drives.clone()

	return d
}

// write changes the disk.
func (n *Node) write(change func(*disk)) {
	n.mu.Lock()
	defer n.mu.Unlock()

	change(&n.disk)
}

// away records that a control plane machine goes away, by the machine API or
// not; back that it is ready again.
func (n *Node) away(cause string, sent bool) {
	if data := n.read().etcd; !data.empty() {
		n.fleet.quorum.Away(data.cluster.Name(), data.id, cause, sent)
	}
}

func (n *Node) back() {
	if data := n.read().etcd; !data.empty() {
		n.fleet.quorum.Back(data.cluster.Name(), data.id)
	}
}

// etcdDataLost drops the datastore when its last copy is lost.
func (f *Fleet) etcdDataLost(data etcdData) {
	if data.empty() {
		return
	}

	data.cluster.SetAlive(data.id, false)
	data.cluster.Destroy(data.id)

	for _, n := range f.Nodes() {
		if d := n.read(); !d.etcd.empty() && d.etcd.cluster.Datastore() == data.cluster.Datastore() {
			return
		}
	}

	f.opts.Kubernetes.DropCluster(data.cluster.Datastore())
}
