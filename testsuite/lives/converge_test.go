package lives

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	enumspb "go.temporal.io/api/enums/v1"

	"github.com/ichor-project/ichor/internal/model/gitops"
	"github.com/ichor-project/ichor/testsuite/lives/temporal"
	"github.com/ichor-project/ichor/testsuite/lives/world"
	"github.com/ichor-project/ichor/workflows/api"
)

// putRight ends all faults, and does what the manual says until the cluster has the last good file. A run for another file gets
// no help: the newer file has to take its place.
func (l *life) putRight() {
	l.say("The faults end, and people put things right.")
	l.heal()
	l.unprotect()
	l.replaceDead()
	l.mendDirty()
	if l.idle() && l.record().Pause.Active() {
		l.ichor("resume", demo)
	}
	if f := l.lastGood(); f != l.file || !l.followed && !l.steady {
		l.deliver(f)
	}
	helped := time.Time{}
	l.await("the cluster gets the last good file", func() bool {
		l.waves.help()
		l.heed()
		if !l.arrived() && time.Since(helped) > 10*time.Minute {
			helped = time.Now()
			l.help()
		}
		return l.arrived()
	})
	l.stopped = nil
	l.waves.finish()
	if l.ledger.paused() && l.record().Pause.Active() { // the file has changed no node
		l.ichor("resume", demo)
	}
	if !l.within(time.Hour, func() bool { l.heed(); return l.unhealthy() == "" }) {
		l.t.Fatalf("the cluster has its file, but %s", l.unhealthy())
	}
	attempts := 1 + when(l.small != nil, 1) // the first may ask for a consent
	if !l.within(time.Duration(20*attempts)*time.Minute, func() bool { l.heed(); return l.returning() == 0 }) {
		l.t.Fatal("a dirty machine is back, and is not reset")
	}
	// Groups compare themselves with the cloud every 15 minutes, and back off for up to 30 after failed creates.
	for waits := 0; !l.try("status", demo, "--drift"); waits++ {
		if waits == 2 {
			l.ichor("status", demo, "--drift")
		}
		l.within(20*time.Minute, func() bool { l.heed(); return false })
	}
	l.settled()
}

// lastGood is the newest file if that needs no help, and otherwise the last one that the cluster has got. Its versions are not
// older than those of the record or a node.
func (l *life) lastGood() file {
	f := l.file
	if f.flaws != (flaws{}) || f.waits != "" || f.limits.waits() {
		f = l.good
	}
	f.waits, f.limits = "", limits{keepsEmptyDirs: f.limits.keepsEmptyDirs}
	spec := l.record().Spec
	for _, m := range append(l.ownMachines(), world.Machine{Talos: spec.Talos.Version, Kubelet: spec.Kubernetes.Version}) {
		f.talos = max(f.talos, slices.Index(talosVersions, m.Talos))
		f.kubernetes = max(f.kubernetes, slices.Index(kubernetesVersions, m.Kubelet), slices.Index(kubernetesVersions, m.APIServer))
	}
	return f
}

// help does what the source or the run of the newest file asks for.
func (l *life) help() {
	status, c := l.source()
	source, f := l.origin(l.latest())
	l.consentTo(l.failure(l.latest()))
	for _, g := range []string{batch, jobs} {
		if strings.Contains(l.failure(l.latest()), "run: ichor resume "+demo+"/"+g) { // its first machine has failed
			l.ichor("resume", demo+"/"+g)
		}
	}
	switch {
	case status.Rewritten:
		l.ichor("source", "resume", fleet, "--commit", l.head)
	case c.State == gitops.FollowApproval:
		l.approveDeletions()
	case (c.State == gitops.FollowRefused || c.State == gitops.FollowWaiting) && l.lastGood() != l.file:
		// Nodes have got a newer version since the revert was written.
		l.deliver(l.lastGood())
	case c.State == gitops.FollowStopped, c.State == gitops.FollowFailed:
		l.resumeCluster()
	case l.busy() && (source == "" || f == l.file):
		l.try("resume", demo)
	case l.idle() && !l.followed:
		l.deliver(l.file)
	}
}

// replaceDead replaces the machines that have died, unless Ichor has done so.
func (l *life) replaceDead() {
	if l.small != nil && len(l.dead) > 0 && l.world.Quorum(demo) {
		l.exchangeParts()
	}
	for _, name := range slices.Sorted(maps.Keys(l.dead)) {
		if l.progress().TakesReplacement && l.world.Quorum(demo) && l.try("replace", demo, l.present(name)) {
			delete(l.dead, name)
			continue
		}
		l.takeLock()
		l.pass(5 * time.Minute)
		switch {
		case !l.world.Quorum(demo):
			l.restoreEtcd()
		case groupOf(name) == planes && !strings.Contains(l.run("status", demo).out, name): // a change has removed it
		case l.try("replace", demo, l.present(name), "--detach"):
			l.await("the replacement ends", l.idle)
		}
		delete(l.dead, name)
		if l.followed {
			l.resumeCluster()
		}
	}
}

// takeLock ends the running operation, and keeps the source from starting another.
func (l *life) takeLock() {
	if l.followed {
		l.ichor("source", "pause", fleet, "--cluster", demo)
		l.pass(time.Minute)
	}
	if l.busy() {
		l.cancel()
	}
}

// succeeds waits for the operation that people have just started.
func (l *life) succeeds() {
	l.t.Helper()
	run := l.latest()
	l.await(run.Type+" ends", func() bool {
		all := l.operations()
		run = all[slices.IndexFunc(all, func(r temporal.Run) bool { return r.RunID == run.RunID })]
		return !api.Running(run.Status)
	})
	if l.consentTo(l.failure(run)) {
		l.ichor(l.command...)
		l.succeeds()
	} else if run.Status != enumspb.WORKFLOW_EXECUTION_STATUS_COMPLETED {
		l.t.Fatalf("%s ends as %s: %s", run.Type, run.Status, l.failure(run))
	}
}

// arrived reports whether Ichor says that the cluster has the newest file.
func (l *life) arrived() bool {
	run := l.latest()
	if !l.followed {
		return l.seen.applying.Equal(run.Started) && l.isMet(run)
	}
	status, c := l.source()
	if l.busy() || status.Commit.ID != l.head || c.State != gitops.FollowApplied {
		return false
	}
	if source, f := l.origin(run); source == fleet && f == l.file && !l.isMet(run) {
		l.t.Fatal("the source calls a file applied whose run has not seen the cluster as the file says")
	}
	return true
}

// settled notes that the cluster is healthy and has the newest file.
func (l *life) settled() {
	l.steady, l.poisoned = true, false
	l.good, l.floor = l.file, l.sizes()
	l.ledger.settle(l.file, l.floor[workers])
	if l.small != nil {
		l.world.FillVolumes()
	}
}

// unhealthy says what is wrong with a cluster that is left alone; it is empty if nothing is.
func (l *life) unhealthy() string {
	for _, m := range l.ownMachines() {
		if !m.Ready || m.Cordoned || m.ControlPlane != m.EtcdMember {
			return fmt.Sprintf("%s is ready: %t, cordoned: %t, in etcd: %t", m.Name, m.Ready, m.Cordoned, m.EtcdMember)
		}
		if how := l.unfit(m); how != "" {
			return how
		}
	}
	for g, n := range l.sizes() {
		if most := l.file.most(g); n > most || n < most && (g != workers || n == 0) {
			return fmt.Sprintf("group %s has %d machines", g, n)
		}
	}
	if got, want := l.world.Objects(demo)["ConfigMap default/settings"]["data.edition"], fmt.Sprint("e", l.file.manifest); !strings.Contains(got, want) {
		return fmt.Sprintf("its ConfigMap has %q, and not %q", got, want)
	}
	got, has := l.world.Objects(demo)["Helm release shop/shop"]["values"]
	if has != (l.file.addon > 0) || has && !strings.Contains(got, fmt.Sprint("e", l.file.addon)) {
		return fmt.Sprintf("its addon has the values %q", got)
	}
	return l.differs()
}

// differs says how a node differs from the newest file; it is empty if none does.
func (l *life) differs() string {
	f := l.file
	for _, m := range l.ownMachines() {
		lacks := slices.DeleteFunc(f.settings(m.Group), func(s string) bool { return strings.Contains(m.Config, s) })
		switch {
		case !m.Alive, l.isLeaving(m):
		case m.Talos != talosVersions[f.talos] || m.Kubelet != kubernetesVersions[f.kubernetes]:
			return fmt.Sprintf("%s has Talos %s and kubelet %s", m.Name, m.Talos, m.Kubelet)
		case len(lacks) > 0:
			return fmt.Sprintf("the config of %s lacks %s", m.Name, lacks)
		case !strings.Contains(m.BootConfig, f.ephemeralOf(m.Group)):
			return m.Name + " has another size of EPHEMERAL"
		case m.NextConfig != m.Config:
			return m.Name + " gets another config at its next boot"
		case m.Group == workers && !strings.Contains(m.BootConfig, f.settings(workers)[1]):
			return m.Name + " has not booted with its environment"
		case m.Group == workers && m.Flavor != flavors[f.flavor]:
			return m.Name + " has the flavor " + m.Flavor
		}
	}
	return ""
}

// isLeaving reports whether a group drains a machine to delete it.
func (l *life) isLeaving(m world.Machine) bool {
	return m.Cordoned && slices.ContainsFunc(l.ownEvents(), func(e world.Event) bool {
		return e.Machine == m.Name && e.Kind == world.Cordoned && e.By.WorkflowType == api.TypeScaleNodeGroup
	})
}
