package nodetest

import (
	"context"
	"net/netip"
	"slices"
	"sync"

	"github.com/ichor-project/ichor/testsuite/devcloud/guest"
)

// Kubernetes records the requests of the nodes; everything is ready at once.
type Kubernetes struct {
	// Budget holds drains until it is done.
	Budget sync.WaitGroup
	// Starts holds the starts of control planes until it is done.
	Starts sync.WaitGroup

	campaigns sync.Map

	mu       sync.Mutex
	controls []guest.ControlPlane
	kubelets []guest.Kubelet
	restarts []guest.ControlPlane
	dropped  []string
	drained  []string
	objects  []byte
	restored map[string][]byte
	backend  netip.AddrPort
	quorum   map[string]bool
	stopped  int
	// containers are those that run.
	containers []*container
}

// StartControlPlane implements guest.Kubernetes.
func (k *Kubernetes) StartControlPlane(_ context.Context, spec guest.ControlPlane) (guest.RunningControlPlane, error) {
	k.mu.Lock()
	k.controls = append(k.controls, spec)
	k.mu.Unlock()

	k.Starts.Wait()

	return &running{k: k, name: spec.NodeName}, nil
}

// StartKubelet implements guest.Kubernetes.
func (k *Kubernetes) StartKubelet(spec guest.Kubelet) guest.RunningKubelet {
	k.mu.Lock()
	defer k.mu.Unlock()

	k.kubelets = append(k.kubelets, spec)

	return &running{k: k, name: spec.NodeName}
}

// StartContainer implements guest.Kubernetes.
func (k *Kubernetes) StartContainer(spec guest.Container) guest.RunningContainer {
	k.mu.Lock()
	defer k.mu.Unlock()

	c := &container{k: k, spec: spec}
	k.containers = append(k.containers, c)

	return c
}

// Containers returns those that run.
func (k *Kubernetes) Containers() (out []guest.Container) {
	k.mu.Lock()
	defer k.mu.Unlock()

	for _, c := range k.containers {
		out = append(out, c.spec)
	}

	return out
}

type container struct {
	k    *Kubernetes
	spec guest.Container
}

func (c *container) Running() bool { return true }
func (c *container) Stop()         { c.Kill() }

func (c *container) Kill() {
	c.k.mu.Lock()
	defer c.k.mu.Unlock()

	c.k.containers = slices.DeleteFunc(c.k.containers, func(other *container) bool { return other == c })
}

// Snapshot implements guest.Kubernetes: the objects are what SetObjects said.
func (k *Kubernetes) Snapshot(string) ([]byte, error) {
	k.mu.Lock()
	defer k.mu.Unlock()

	return slices.Clone(k.objects), nil
}

// SetObjects makes every snapshot hold these bytes.
func (k *Kubernetes) SetObjects(objects []byte) {
	k.mu.Lock()
	defer k.mu.Unlock()

	k.objects = objects
}

// Restore implements guest.Kubernetes.
func (k *Kubernetes) Restore(cluster string, objects []byte, _ int64) error {
	k.mu.Lock()
	defer k.mu.Unlock()

	if k.restored == nil {
		k.restored = map[string][]byte{}
	}

	k.restored[cluster] = slices.Clone(objects)

	return nil
}

// Restored returns what was put into the datastore of an etcd cluster.
func (k *Kubernetes) Restored(cluster string) []byte {
	k.mu.Lock()
	defer k.mu.Unlock()

	return k.restored[cluster]
}

// DropCluster implements guest.Kubernetes.
func (k *Kubernetes) DropCluster(name string) {
	k.mu.Lock()
	defer k.mu.Unlock()

	k.dropped = append(k.dropped, name)
}

// Kubelet returns what a node asked for first.
func (k *Kubernetes) Kubelet(name string) (guest.Kubelet, bool) {
	k.mu.Lock()
	defer k.mu.Unlock()

	for _, s := range k.kubelets {
		if s.NodeName == name {
			return s, true
		}
	}

	return guest.Kubelet{}, false
}

// LastKubelet returns what a node asked for last.
func (k *Kubernetes) LastKubelet(name string) guest.Kubelet {
	k.mu.Lock()
	defer k.mu.Unlock()

	for _, s := range slices.Backward(k.kubelets) {
		if s.NodeName == name {
			return s
		}
	}

	return guest.Kubelet{}
}

// StaticPods returns a node's static pods as its kubelet sees them now, by name.
func (k *Kubernetes) StaticPods(node string) map[string]guest.StaticPod {
	out := map[string]guest.StaticPod{}

	if pods := k.LastKubelet(node).StaticPods; pods != nil {
		for _, pod := range pods() {
			out[pod.Name] = pod
		}
	}

	return out
}

// Control returns what a control plane node asked for first.
func (k *Kubernetes) Control(name string) (guest.ControlPlane, bool) {
	k.mu.Lock()
	defer k.mu.Unlock()

	for _, s := range k.controls {
		if s.NodeName == name {
			return s, true
		}
	}

	return guest.ControlPlane{}, false
}

type running struct {
	k    *Kubernetes
	name string
}

// Restart implements guest.RunningControlPlane.
func (r *running) Restart(spec guest.ControlPlane) error {
	r.k.mu.Lock()
	defer r.k.mu.Unlock()

	r.k.restarts = append(r.k.restarts, spec)

	return nil
}

// Drain implements guest.RunningKubelet.
func (r *running) Drain(context.Context) error {
	r.k.mu.Lock()
	r.k.drained = append(r.k.drained, r.name)
	r.k.mu.Unlock()

	r.k.Budget.Wait()

	return nil
}

// Drained returns the nodes that drained themselves, in order.
func (k *Kubernetes) Drained() []string {
	k.mu.Lock()
	defer k.mu.Unlock()

	return slices.Clone(k.drained)
}

// Restarts returns the specs that API servers were restarted with, in order.
func (k *Kubernetes) Restarts() []guest.ControlPlane {
	k.mu.Lock()
	defer k.mu.Unlock()

	return slices.Clone(k.restarts)
}

// Campaign implements guest.RunningControlPlane: nobody ever leads.
func (r *running) Campaign(component string, c guest.Campaign) bool {
	r.k.campaigns.Store(r.name+" "+component, c)

	return false
}

// Campaign returns how a component of a node last took part in leader election.
func (k *Kubernetes) Campaign(node, component string) guest.Campaign {
	last, _ := k.campaigns.Load(node + " " + component)
	c, _ := last.(guest.Campaign)

	return c
}

func (r *running) Backend() netip.AddrPort { return r.k.backend }
func (r *running) Ready() bool             { return true }
func (r *running) Registered() bool        { return true }
func (r *running) LastError() string       { return "" }
func (r *running) Certificate() []byte     { return nil }

// Stop implements guest.RunningControlPlane and guest.RunningKubelet.
func (r *running) Stop() {
	r.k.mu.Lock()
	defer r.k.mu.Unlock()

	r.k.stopped++
}

// Kubelets returns how many kubelets were started, and how many processes were stopped.
func (k *Kubernetes) Kubelets() (started, stopped int) {
	k.mu.Lock()
	defer k.mu.Unlock()

	return len(k.kubelets), k.stopped
}

// Quorum returns what a control plane was told last.
func (k *Kubernetes) Quorum(name string) (ok, told bool) {
	k.mu.Lock()
	defer k.mu.Unlock()

	ok, told = k.quorum[name]

	return ok, told
}

// Dropped returns the datastores that were forgotten.
func (k *Kubernetes) Dropped() []string {
	k.mu.Lock()
	defer k.mu.Unlock()

	return slices.Clone(k.dropped)
}

func (r *running) SetQuorum(ok bool) {
	r.k.mu.Lock()
	defer r.k.mu.Unlock()

	if r.k.quorum == nil {
		r.k.quorum = map[string]bool{}
	}

	r.k.quorum[r.name] = ok
}
