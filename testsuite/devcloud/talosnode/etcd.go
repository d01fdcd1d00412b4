package talosnode

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"net"
	"strconv"
	"sync"
	"time"

	"github.com/ichor-project/ichor/testsuite/devcloud/talosnode/etcdsim"
)

// etcdState is this boot's etcd process.
type etcdState struct {
	running bool
	left    bool      // through the API: no new attempt before the next boot
	joined  time.Time // as a learner
	begun   time.Time // as the first one: the process runs some time later
	failure string
	failed  bool // before its process ran, which Talos does not repeat
}

// etcdService runs this node's etcd member.
type etcdService struct {
	s        *session
	state    etcdState  // guarded by the session's mu
	dataLock sync.Mutex // guards the decision whether the data directory stays empty
	retry    retry
}

// etcdFingerprint is the fingerprint of the CA that peers compare.
func etcdFingerprint(config *nodeConfig) string {
	sum := sha256.Sum256(config.etcdCA.Crt)

	return hex.EncodeToString(sum[:])
}

func (e *etcdService) peerURL() string {
	return "https://" + net.JoinHostPort(e.s.discovery.preferredAddress().String(), strconv.Itoa(PortEtcdPeer))
}

// member is the member of this node while its process runs.
func (e *etcdService) member() etcdData {
	e.s.mu.Lock()
	running := e.state.running
	e.s.mu.Unlock()

	if !running {
		return etcdData{}
	}

	return e.s.node.read().etcd
}

// healthy says whether etcd of this node answers linearizable reads: a
// voter in a cluster with quorum.
func (e *etcdService) healthy() bool {
	data := e.member()
	if data.empty() {
		return false
	}

	m, ok := data.cluster.Member(data.id)

	return ok && !m.Learner && data.cluster.HasQuorum()
}

// reconcile starts, joins and promotes.
func (e *etcdService) reconcile() {
	config := e.s.current()
	if config == nil || !config.controlPlane || !e.s.timeSynced() {
		return
	}

	if config.etcdCA == nil {
		e.setFailure("etcd CA is missing in the machine configuration (cluster.etcd.ca)")

		return
	}

	if e.exits(config) {
		return
	}

	if data := e.s.node.read().etcd; !data.empty() {
		e.keep(data)

		return
	}

	e.s.mu.Lock()
	left := e.state.left
	e.s.mu.Unlock()

	if !left && e.retry.due(e.s) {
		e.join(config)
	}
}

// keep runs the member that the data directory holds.
func (e *etcdService) keep(data etcdData) {
	if data.partial {
		e.s.mu.Lock()
		e.state.failed = true
		e.s.mu.Unlock()
		e.setFailure("Failed to run pre stage: error recovering from the snapshot")

		return
	}

	m, ok := data.cluster.Member(data.id)
	if !ok {
		data.cluster.SetAlive(data.id, false)
		e.setRunning(false)
		e.setFailure("the member has been permanently removed from the cluster")

		return
	}

	e.s.mu.Lock()
	running, joined, begun := e.state.running, e.state.joined, e.state.begun
	e.s.mu.Unlock()

	if !running {
		if !e.s.elapsed(e.s.booted, etcdStartDelay) && joined.IsZero() {
			return
		}

		if !begun.IsZero() && !e.s.elapsed(begun, etcdStartDelay) {
			return
		}

		if err := data.cluster.Start(data.id, e.s.version.etcdMinor()); err != nil {
			e.setFailure(err.Error())

			return
		}

		e.setRunning(true)
		e.setFailure("")
		e.s.logf("[etcd] member %x runs", data.id)
		e.publishMember(data.id)
		e.s.fleet.trigger()
	}

	if alarm := e.s.node.takeAlarm(); alarm != "" {
		data.cluster.Raise(data.id, alarm)
	}

	if !m.Learner || e.s.node.Faults().LearnerNeverPromotes {
		return
	}

	if joined.IsZero() {
		e.s.mu.Lock()
		e.state.joined = time.Now()
		e.s.mu.Unlock()

		return
	}

	if e.s.elapsed(joined, promotionDelay) {
		if err := data.cluster.Promote(data.id); err != nil {
			e.s.node.console.onChange("etcd", "promotion: %v", err)

			return
		}

		e.s.logf("[etcd] member %x promoted to voter", data.id)
		e.s.fleet.trigger()
	}
}

// join looks for a cluster to join; without one the node waits for
// Bootstrap.
func (e *etcdService) join(config *nodeConfig) {
	e.dataLock.Lock()
	defer e.dataLock.Unlock()

	if !e.s.node.read().etcd.empty() {
		return
	}

	reason := "waiting for bootstrap: no etcd member in sight"

	for _, p := range e.s.discovery.members(config) {
		if !p.config.controlPlane || p.etcd.empty() {
			continue
		}

		switch {
		case p.etcd.cluster.CA() != etcdFingerprint(config):
			reason = fmt.Sprintf("%s: x509: certificate signed by unknown authority (etcd CA differs)", p.hostname)
		case !e.s.discovery.reaches(p, PortEtcdClient) || !e.s.discovery.reaches(p, PortEtcdPeer) || !e.s.discovery.reachedBy(p, config, PortEtcdPeer):
			reason = fmt.Sprintf("%s: etcd ports %d-%d are not reachable in both directions", p.hostname, PortEtcdClient, PortEtcdPeer)
		case e.s.node.Faults().LearnerNeverStarts:
			_, err := p.etcd.cluster.AddLearner("", e.peerURL())
			reason = fmt.Sprintf("its member does not start (adding it: %v)", err)
		default:
			id, err := p.etcd.cluster.AddLearner(e.s.shortHostname(), e.peerURL())
			if err == nil {
				e.own(etcdData{cluster: p.etcd.cluster, id: id}, true)
				e.s.logf("[etcd] joined the cluster of %s as learner %x", p.hostname, id)

				return
			}

			reason = fmt.Sprintf("join through %s: %v", p.hostname, err)
		}
	}

	e.setFailure(reason)
}

// own records a new member in the data directory and starts it. The first one of a
// cluster runs later: Talos answers when its service was started, and pulls the image and
// reads a snapshot after that.
func (e *etcdService) own(data etcdData, learner bool) {
	e.s.node.write(func(d *disk) { d.etcd = data })
	e.s.mu.Lock()

	e.state.running, e.state.left = learner, false
	e.state.failure = ""

	if learner {
		e.state.joined = time.Now()
	} else {
		e.state.begun = time.Now()
	}
	e.s.mu.Unlock()

	if learner {
		if err := data.cluster.Start(data.id, e.s.version.etcdMinor()); err != nil {
			e.setRunning(false)
			e.setFailure(err.Error())
		}
	}

	// A call may still run when the power goes.
	if e.s.ctx.Err() != nil {
		data.cluster.SetAlive(data.id, false)
	}

	e.publishMember(data.id)
	e.s.fleet.trigger()
}

// bootstrap starts a cluster of one.
func (e *etcdService) bootstrap(config *nodeConfig, recovery *etcdsim.Recovery) error {
	cluster, id, err := e.s.fleet.etcd.Bootstrap(etcdFingerprint(config), e.s.shortHostname(), e.peerURL(), recovery)
	if err != nil {
		return err
	}

	e.s.logf("[etcd] bootstrapped cluster %s, member %x", cluster.Name(), id)
	partial := recovery != nil && e.s.node.takeFault(func(f *Faults) *bool { return &f.RecoveryBreaksOff })
	e.own(etcdData{cluster: cluster, id: id, partial: partial}, false)

	return nil
}

// leave removes this node's member and empties the data directory.
func (e *etcdService) leave() error {
	e.dataLock.Lock()
	defer e.dataLock.Unlock()

	data := e.s.node.read().etcd
	if data.empty() {
		return nil
	}

	if err := data.cluster.Remove(data.id); err != nil && !errors.Is(err, etcdsim.ErrMemberNotFound) {
		return err
	}

	e.stop()
	e.s.mu.Lock()
	e.state.left = true
	e.state.failure = "left the cluster"
	e.s.mu.Unlock()
	e.s.node.write(func(d *disk) { d.etcd = etcdData{} })
	e.s.logf("[etcd] member %x left the cluster", data.id)
	e.s.fleet.etcdDataLost(data)
	e.s.fleet.trigger()

	return nil
}

// stop ends the process; the data stays.
func (e *etcdService) stop() {
	data := e.s.node.read().etcd

	e.s.mu.Lock()
	running := e.state.running
	e.state = etcdState{}
	e.s.mu.Unlock()

	if running && !data.empty() {
		data.cluster.SetAlive(data.id, false)
		e.s.fleet.trigger()
	}
}

func (e *etcdService) setRunning(running bool) {
	e.s.mu.Lock()
	defer e.s.mu.Unlock()

	e.state.running = running
}

func (e *etcdService) setFailure(reason string) {
	e.s.mu.Lock()
	e.state.failure = reason
	e.s.mu.Unlock()

	if reason != "" {
		e.s.node.console.onChange("etcd", "%s", reason)
	}
}
