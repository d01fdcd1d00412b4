package world

import (
	"slices"
	"strconv"
	"time"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
)

// Times of a node.
const (
	// bootTime ends when Talos answers, and serviceTime when kubelet and static pods run with the config.
	bootTime    = 20 * time.Second
	serviceTime = 6 * time.Second
	// bootTimeout ends with a reboot if the machine API or another service has not started (BootTimeout in Talos' constants).
	bootTimeout = 70 * time.Minute
)

// machine is a machine of the cloud with the Talos on it.
type machine struct {
	cloud.Machine
	node
	programs
	gone bool
	// built has the settings that the cloud has given it beyond those of Machine.
	built Built
	// translated says that it cannot see its public address.
	translated bool
	// ephemeral says that it loses its public address when it is stopped.
	ephemeral bool
	// hidesDisk says that lists lack the size of its disk, as DescribeInstances does.
	hidesDisk bool
	// dataDisks are the GiB of its further disks.
	dataDisks []int
	// box is set for a machine of a pool. No controller knows such a one.
	box *box
	// hangs is in how many of its next boots it hangs.
	hangs int
	// cutOff is the fault of World.CutOff.
	cutOff bool
	// lacksLink says that its config selects a link that it no longer has. Nobody can tell that from a machine that is off.
	lacksLink bool
	// otherLinks are those of World.SetLinks.
	otherLinks []live.Link
	// lostMACs are those of its former mainboards.
	lostMACs []string
	// brokenKubelet is the fault of World.BreakKubelet.
	brokenKubelet bool
	storage       storageFaults
	// unreachable is what isCutOff has found for the network judged.
	judged      network
	unreachable bool
	// struck is when a fault has last hit it.
	struck time.Time
}

// system is what a slot of the boot loader has; the zero value is an empty one.
type system struct {
	version, build, schematic string
	// installer is the image that has written it, and platform empty for metal.
	installer, platform string
}

type node struct {
	system, other system
	// switches says that the next boot is that of the other slot, and installing that an installer runs.
	switches, installing bool
	pulled               map[string]bool
	// fallsBack says that the next system that is installed does not start.
	fallsBack bool

	// first is the user data, booted the config of this boot's start, and saved that of the next boot. services is the one with
	// which kubelet and static pods run; nil until they do.
	first, booted, active, saved, services *config
	// savedNow says that a config was saved in this boot: Talos reports no other.
	savedNow bool
	// trial is the number of the config that is being tried; 0 for none.
	trial int

	boots int
	// life changes whenever the machine stops, which ends all that was to happen later.
	life int
	// since is when this boot began, and zero while Talos does not answer. halted is when it last stopped.
	since, halted time.Time

	// etcd is the cluster whose data the node has. left says that it has left one in this boot, and does not join again.
	etcd *etcd
	left bool
	// staysLearner is the fault LearnersStick, which a member keeps.
	staysLearner bool
	// kubeletCA is the authority that has signed the kubelet's certificate.
	kubeletCA string
	// certified says that it has got the certificate of its machine API in this boot.
	certified bool
}

func (m *machine) cluster() cluster.Ref { return m.Ref.Owner.Cluster }
func (m *machine) controlPlane() bool   { return m.Role == cluster.RoleControlPlane }
func (m *machine) running() bool        { return m.State == cloud.MachineRunning }
func (m *machine) up() bool             { return !m.since.IsZero() }
func (m *machine) bootID() string       { return m.Ref.ID + "-boot-" + strconv.Itoa(m.boots) }

func (m *machine) healthy() bool {
	return m.services != nil && !m.services.broken && !m.brokenKubelet && !m.exits(upgradeplan.ComponentKubelet)
}

func (m *machine) of(o cloud.Owner) bool {
	return m.cluster().UID == o.Cluster.UID && (o.Group == "" || o.Group == m.Ref.Owner.Group)
}

// later does something unless the machine stops before.
func (w *World) later(m *machine, d time.Duration, f func()) {
	life := m.life
	w.after(d, func() {
		if m.life == life {
			f()
		}
	})
}

// halt stops a machine at once.
func (w *World) halt(m *machine) {
	if m.up() {
		m.halted = time.Now()
		w.after(nodeGrace, func() {})
	}
	m.life++
	m.since, m.services, m.installing, m.trial, m.certified = time.Time{}, nil, false, 0, false
	w.judge(m)
}

// restart stops a machine, and boots its default slot with the saved config.
func (w *World) restart(m *machine) {
	if w.halt(m); m.lacksLink {
		return
	}
	w.later(m, w.scaled(bootTime), func() {
		if m.switches && m.fallsBack {
			m.switches, m.fallsBack = false, false
		}
		if m.switches {
			m.system, m.other, m.switches = m.other, m.system, false
			if !m.readsConfig() {
				return // Talos starts no service without a config
			}
		}
		m.boots++
		m.since, m.booted, m.savedNow, m.left = time.Now(), m.saved, false, false
		w.judge(m)
		w.activate(m, m.saved)
		w.later(m, bootTimeout, func() {
			if service, _ := w.awaitedService(m); !m.certified || service != "" {
				w.restart(m)
			}
		})
	})
}

// runTrustd gives a node its certificate if it finds a control plane with the same machine token.
func (w *World) runTrustd(m *machine) {
	m.certified = m.certified || m.up() && slices.ContainsFunc(w.machines, func(p *machine) bool {
		return p.up() && p.controlPlane() && p.cluster() == m.cluster() && p.active.machineToken == m.active.machineToken && m.finds(p)
	})
}

// finds reports whether a node knows the address of a control plane. One of a pool has it from the discovery service, or uses the shared address,
// which needs etcd (APIController of machined's controllers/secrets).
func (m *machine) finds(p *machine) bool {
	return m == p || m.box == nil || p.serves() || m.active.discovers && p.active.discovers
}

// activate makes a config the running one.
func (w *World) activate(m *machine, c *config) {
	w.componentsNotDown(m, m.active, c)
	m.active = c
	w.checkCredentialProviders(m)
	m.takeAddress()
	w.later(m, w.scaled(serviceTime), func() {
		m.services = m.active
		w.judge(m)
		w.openVolumes(m)
	})
}
