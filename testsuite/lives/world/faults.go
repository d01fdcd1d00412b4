package world

import (
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// Fault is a condition that lasts until it is turned off.
type Fault string

// Faults.
const (
	CloudAway Fault = "the cloud is away"
	StoreAway Fault = "the store is away"
	GitAway   Fault = "the Git server is away"
	// NoCapacity refuses new machines.
	NoCapacity Fault = "the cloud has no capacity"
	// CreatesUnanswered loses the answers to creates of machines, which appear later.
	CreatesUnanswered Fault = "the cloud does not answer creates"
	// NoRoute keeps the worker from the private addresses of machines.
	NoRoute Fault = "the worker has no route to the private network"
	// SharedPublicNetwork gives new machines their public addresses on an interface, also on a cloud that can translate them.
	SharedPublicNetwork Fault = "the public network is shared"
	// SlowListener keeps a new listener from becoming ready, and FailedListener makes the cloud give it up.
	SlowListener   Fault = "the listener is not ready"
	FailedListener Fault = "the listener has failed"
	// OnlyEndpoint keeps the worker from port 6443 of control planes.
	OnlyEndpoint Fault = "the worker reaches Kubernetes only through the endpoint"
	// LeasesRefused keeps controller managers and schedulers from leading. They stay ready.
	LeasesRefused Fault = "a webhook refuses the leases of elections"
	// BudgetBlocks refuses the eviction of pods that are ready.
	BudgetBlocks Fault = "the disruption budget allows no eviction"
	// BudgetIsStuck does the same in a way that the pre-flight can foresee.
	BudgetIsStuck Fault = "the disruption budget can never allow an eviction"
	// PodsHaveEmptyDirs lets only drains with the option deleteEmptyDir evict them.
	PodsHaveEmptyDirs Fault = "pods have an emptyDir"
	GatesFail         Fault = "no health gate holds"
	// LearnersStick keeps the members of etcd that join meanwhile from ever voting.
	LearnersStick Fault = "new members of etcd do not catch up"
	// WebhookFails refuses the deletion of revoked secrets in a restored cluster.
	WebhookFails Fault = "a webhook does not answer"
)

// Broken marks what does harm. A node is not Ready while the config that it runs has this text, and Kubernetes refuses an
// object with it.
const Broken = "breaks-the-node"

// Set turns a fault on or off.
func (w *World) Set(f Fault, on bool) { w.change(func() { w.faults[f] = on }) }

// Heal turns all faults off. Machines that were killed stay so.
func (w *World) Heal() { w.change(func() { clear(w.faults) }) }

func (w *World) has(f Fault) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.faults[f]
}

// Kill makes a machine hang. The cloud still shows it as running.
func (w *World) Kill(name string) { w.strike(name, w.halt) }

// CutOff lets the next machine whose name contains a text run unseen: the worker gets no answer from it, and its kubelet registers
// no Node. If it is a control plane, it still joins etcd.
func (w *World) CutOff(name string) { w.change(func() { w.cutOff = name }) }

func (w *World) takeCutOff(name string) bool {
	if w.cutOff == "" || !strings.Contains(name, w.cutOff) {
		return false
	}
	w.cutOff = ""
	return true
}

// Crash makes a machine reboot by itself. It also brings back one that was killed.
func (w *World) Crash(name string) { w.strike(name, w.restart) }

// Vanish deletes a machine, as a person does in the cloud's panel.
func (w *World) Vanish(name string) {
	w.strike(name, func(m *machine) {
		w.halt(m)
		m.gone = true
	})
}

// FallBack makes the next system that is installed on a machine fail to start, so that its boot loader starts the former one.
func (w *World) FallBack(name string) {
	w.change(func() {
		for _, m := range w.existing() {
			m.fallsBack = m.fallsBack || m.Name == name
		}
	})
}

// SetTalos makes all machines run a version of Talos, as if they had been made with it.
func (w *World) SetTalos(version string) {
	w.change(func() {
		for _, m := range w.existing() {
			m.system.version = version
		}
	})
}

func (w *World) strike(name string, f func(*machine)) {
	w.change(func() {
		for _, m := range w.existing() {
			if m.Name == name && m.running() {
				m.struck = time.Now()
				f(m)
			}
		}
	})
}

// AddOrphan adds a machine with the tags of another one's group, which that group has not made. It does not run.
func (w *World) AddOrphan(like string) (name string) { return w.addCopy(like, "xxxxx") }

// AddDuplicate adds a newer machine with the identity of another one, as a create does that takes effect too late. It does not run.
func (w *World) AddDuplicate(of string) { w.addCopy(of, of[len(of)-5:]) }

func (w *World) addCopy(like, id string) (name string) {
	w.change(func() {
		for _, m := range w.existing() {
			if m.Name == like {
				orphan := &machine{Machine: m.Machine}
				orphan.Ref.ID, orphan.Ref.Cloud, orphan.Name, orphan.State = id, "orphan-"+id, like[:len(like)-5]+id, cloud.MachineStopped
				if orphan.Name == like { // the Node object is not its own
					orphan.ProviderID += "-duplicate"
				}
				orphan.first, orphan.booted, orphan.active, orphan.saved = m.first, m.booted, m.active, m.saved
				w.machines, name = append(w.machines, orphan), orphan.Name
			}
		}
	})
	return name
}

// DeleteEndpoint deletes the load balancer of a cluster, as a person does in the cloud's panel.
func (w *World) DeleteEndpoint(of cluster.Ref) {
	w.change(func() {
		lb := w.resource(of.UID, endpointKey)
		w.resources = slices.DeleteFunc(w.resources, func(r *resource) bool { return r == lb })
	})
}
