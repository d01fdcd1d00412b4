package talosnode

import (
	"time"

	"github.com/ichor-project/ichor/testsuite/devcloud/components"
)

// Faults are what can be wrong with one machine. The zero value is a healthy one. Fields
// marked "Once" are cleared when they have taken effect.
type Faults struct {
	// NeverBoots keeps the machine from booting although its state in the cloud is running.
	NeverBoots bool `json:"neverBoots,omitempty"`
	// HangsAtFirstBoot does the same to the next boot. Once; only the cloud's API can reset it.
	HangsAtFirstBoot bool `json:"hangsAtFirstBoot,omitempty"`
	// UserDataDelay is how much later (simulated) the metadata service answers.
	UserDataDelay time.Duration `json:"userDataDelay,omitempty"`
	// ProbesHang keeps the discovery of volumes in a boot from ending, until the fault is cleared. The disks are listed all the same.
	ProbesHang bool `json:"probesHang,omitempty"`
	// NTPNeverSyncs keeps the time out of sync, which holds up etcd, the
	// kubelet and Bootstrap.
	NTPNeverSyncs bool `json:"ntpNeverSyncs,omitempty"`
	// NeverJoins keeps the kubelet from starting.
	NeverJoins bool `json:"neverJoins,omitempty"`
	// LearnerNeverStarts adds this node's etcd member and does not start it, so it gets no name.
	LearnerNeverStarts bool `json:"learnerNeverStarts,omitempty"`
	// LearnerNeverPromotes leaves this node's etcd member a learner.
	LearnerNeverPromotes bool `json:"learnerNeverPromotes,omitempty"`
	// EtcdIsKine makes etcd's status that of kine: without a member id and a leader.
	EtcdIsKine bool `json:"etcdIsKine,omitempty"`
	// EtcdBytes is the least size of this node's snapshots. They are filled with objects that no API server sees.
	EtcdBytes int64 `json:"etcdBytes,omitempty"`
	// HangAfterReboot makes the machine hang in its next reboot: open connections stay open
	// and silent. Once; only the cloud's API can reset it.
	HangAfterReboot bool `json:"hangAfterReboot,omitempty"`
	// Hangs makes the machine hang at once, as HangAfterReboot does. Once; only the cloud's
	// API can reset it.
	Hangs bool `json:"hangs,omitempty"`
	// KubeletHangs keeps the kubelet from reporting, until the machine restarts or the
	// fault is cleared.
	KubeletHangs bool `json:"kubeletHangs,omitempty"`
	// PodsHang keeps the kubelet from starting and reporting pods, until the fault is cleared. Their
	// statuses stay as they are, also from before a reboot, and the node is ready.
	PodsHang bool `json:"podsHang,omitempty"`
	// Exit makes a component exit.
	Exit components.Exit `json:"exit,omitzero"`
	// Isolated cuts the kubelet off from the Kubernetes API. The machine API answers, and
	// a reboot changes nothing.
	Isolated bool `json:"isolated,omitempty"`
	// BootOldSlot makes the next boot after an upgrade fall back. Once.
	BootOldSlot bool `json:"bootOldSlot,omitempty"`
	// LoseApplyResponse breaks the connection after the next
	// ApplyConfiguration has taken effect. Once.
	LoseApplyResponse bool `json:"loseApplyResponse,omitempty"`
	// LoseBootstrapResponse does the same to Bootstrap. Once.
	LoseBootstrapResponse bool `json:"loseBootstrapResponse,omitempty"`
	// RecoveryBreaksOff lets the next Bootstrap from a snapshot write only a part of etcd's data, with which the service fails. Once.
	RecoveryBreaksOff bool `json:"recoveryBreaksOff,omitempty"`
	// InstallExitCode, when not zero, is what the installer ends with.
	InstallExitCode int32 `json:"installExitCode,omitempty"`
	// InstallHangs keeps the installer busy and silent, until the fault is
	// cleared or the machine restarts.
	InstallHangs bool `json:"installHangs,omitempty"`
	// BreakInstallStream breaks the connection in the middle of the next
	// LifecycleService.Upgrade; the installer goes on. Once.
	BreakInstallStream bool `json:"breakInstallStream,omitempty"`
	// ImagePullFails makes every pull of an image fail that is not on the disk.
	ImagePullFails bool `json:"imagePullFails,omitempty"`
	// DamagePull leaves the files of the next pulled image empty, as a power loss soon after a pull does. Once.
	DamagePull bool `json:"damagePull,omitempty"`
	// LoseRebootResponse breaks the connection after the next Reboot, Rollback, Reset
	// or MachineService.Upgrade has been accepted. Once.
	LoseRebootResponse bool `json:"loseRebootResponse,omitempty"`
	// BootDelay is how much longer (simulated) a boot takes.
	BootDelay time.Duration `json:"bootDelay,omitempty"`
	// DiskFull leaves no room on /var: Mounts says so, pulls and installations
	// fail.
	DiskFull bool `json:"diskFull,omitempty"`
	// BootPartitionFull makes installers fail while they write the new system.
	BootPartitionFull bool `json:"bootPartitionFull,omitempty"`
	// EtcdAlarm raises an alarm of this node's etcd member, "NOSPACE" for one;
	// EtcdAlarmDisarm ends it. Once; writes are not refused because of it.
	EtcdAlarm string `json:"etcdAlarm,omitempty"`
	// KubeletCertificateLeft, when not zero, is how long the kubelet's client
	// certificate still lives, of a year; less than zero has it expired.
	KubeletCertificateLeft time.Duration `json:"kubeletCertificateLeft,omitempty"`
}

// hangs reports whether the machine is to hang, and has it do so when the session ends.
func (s *session) hangs() bool {
	if !s.node.takeFault(func(f *Faults) *bool { return &f.Hangs }) {
		return false
	}

	s.logf("[kernel] watchdog: BUG: soft lockup")

	s.node.mu.Lock()
	s.node.faults.HangAfterReboot = true
	s.node.mu.Unlock()

	return true
}

// Inject replaces the machine's faults. It takes effect at once where that
// makes sense, else at the next step that asks.
func (n *Node) Inject(f Faults) {
	n.mu.Lock()
	n.faults = f
	n.mu.Unlock()

	if s := n.session.Load(); s != nil {
		s.trigger()
	}
}

// Faults returns what is still wrong with the machine.
func (n *Node) Faults() Faults {
	n.mu.Lock()
	defer n.mu.Unlock()

	return n.faults
}

// takeFault reports and clears a fault that takes effect once.
func (n *Node) takeFault(pick func(*Faults) *bool) bool {
	n.mu.Lock()
	defer n.mu.Unlock()

	p := pick(&n.faults)
	was := *p
	*p = false

	return was
}

// takeAlarm reports and clears the etcd alarm to raise.
func (n *Node) takeAlarm() string {
	n.mu.Lock()
	defer n.mu.Unlock()

	alarm := n.faults.EtcdAlarm
	n.faults.EtcdAlarm = ""

	return alarm
}
