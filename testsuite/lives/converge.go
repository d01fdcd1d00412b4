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

// PutRight ends all faults, and does what the manual says until the cluster has the last good file. A run for another file gets
// no help: the newer file has to take its place.
func (l *Life) PutRight() {
	l.Say("The faults end, and people put things right.")
	l.Heal()
	l.unprotect()
	l.replaceDead()
	l.mendDirty()
	if l.Idle() && l.Record().Pause.Active() {
		l.Ichor("resume", Demo)
	}
	if f := l.lastGood(); f != l.File || !l.Followed && !l.Steady {
		l.Deliver(f)
	}
	helped := time.Time{}
	l.Await("the cluster gets the last good file", func() bool {
		l.waves.help()
		l.heed()
		if !l.Arrived() && time.Since(helped) > 10*time.Minute {
			helped = time.Now()
			l.help()
		}
		return l.Arrived()
	})
	l.Stopped = nil
	l.waves.finish()
	if l.ledger.paused() && l.Record().Pause.Active() { // the file has changed no node
		l.Ichor("resume", Demo)
	}
	if !l.Within(time.Hour, func() bool { l.heed(); return l.Unhealthy() == "" }) {
		l.T.Fatalf("the cluster has its file, but %s", l.Unhealthy())
	}
	attempts := 1 + When(l.small != nil, 1) // the first may ask for a consent
	if !l.Within(time.Duration(20*attempts)*time.Minute, func() bool { l.heed(); return l.returning() == 0 }) {
		l.T.Fatal("a dirty machine is back, and is not reset")
	}
	// Groups compare themselves with the cloud every 15 minutes, and back off for up to 30 after failed creates.
	for waits := 0; !l.Try("status", Demo, "--drift"); waits++ {
		if waits == 2 {
			l.Ichor("status", Demo, "--drift")
		}
		l.Within(20*time.Minute, func() bool { l.heed(); return false })
	}
	l.settled()
}

// lastGood is the newest file if that needs no help, and otherwise the last one that the cluster has got. Its versions are not
// older than those of the record or a node.
func (l *Life) lastGood() File {
	f := l.File
	if f.Flaws != (Flaws{}) || f.Waits != "" || f.Limits.waits() {
		f = l.good
	}
	f.Waits, f.Limits = "", limits{keepsEmptyDirs: f.Limits.keepsEmptyDirs}
	spec := l.Record().Spec
	for _, m := range append(l.OwnMachines(), world.Machine{Talos: spec.Talos.Version, Kubelet: spec.Kubernetes.Version}) {
		f.Talos = max(f.Talos, slices.Index(TalosVersions, m.Talos))
		f.Kubernetes = max(f.Kubernetes, slices.Index(KubernetesVersions, m.Kubelet), slices.Index(KubernetesVersions, m.APIServer))
	}
	return f
}

// help does what the source or the run of the newest file asks for.
func (l *Life) help() {
	status, c := l.Source()
	source, f := l.origin(l.Latest())
	l.consentTo(l.Failure(l.Latest()))
	for _, g := range []string{Batch, jobs} {
		if strings.Contains(l.Failure(l.Latest()), "run: ichor resume "+Demo+"/"+g) { // its first machine has failed
			l.Ichor("resume", Demo+"/"+g)
		}
	}
	switch {
	case status.Rewritten:
		l.Ichor("source", "resume", Fleet, "--commit", l.Head)
	case c.State == gitops.FollowApproval:
		l.approveDeletions()
	case (c.State == gitops.FollowRefused || c.State == gitops.FollowWaiting) && l.lastGood() != l.File:
		// Nodes have got a newer version since the revert was written.
		l.Deliver(l.lastGood())
	case c.State == gitops.FollowStopped, c.State == gitops.FollowFailed:
		l.resumeCluster()
	case l.Busy() && (source == "" || f == l.File):
		l.Try("resume", Demo)
	case l.Idle() && !l.Followed:
		l.Deliver(l.File)
	}
}

// replaceDead replaces the machines that have died, unless Ichor has done so.
func (l *Life) replaceDead() {
	if l.small != nil && len(l.Dead) > 0 && l.World.Quorum(Demo) {
		l.exchangeParts()
	}
	for _, name := range slices.Sorted(maps.Keys(l.Dead)) {
		if l.Progress().TakesReplacement && l.World.Quorum(Demo) && l.Try("replace", Demo, l.present(name)) {
			delete(l.Dead, name)
			continue
		}
		l.takeLock()
		l.Pass(5 * time.Minute)
		switch {
		case !l.World.Quorum(Demo):
			l.RestoreEtcd()
		case GroupOf(name) == Planes && !strings.Contains(l.Run("status", Demo).Out, name): // a change has removed it
		case l.Try("replace", Demo, l.present(name), "--detach"):
			l.Await("the replacement ends", l.Idle)
		}
		delete(l.Dead, name)
		if l.Followed {
			l.resumeCluster()
		}
	}
}

// takeLock ends the running operation, and keeps the source from starting another.
func (l *Life) takeLock() {
	if l.Followed {
		l.Ichor("source", "pause", Fleet, "--cluster", Demo)
		l.Pass(time.Minute)
	}
	if l.Busy() {
		l.Cancel()
	}
}

// Succeeds waits for the operation that people have just started.
func (l *Life) Succeeds() {
	l.T.Helper()
	run := l.Latest()
	l.Await(run.Type+" ends", func() bool {
		all := l.Operations()
		run = all[slices.IndexFunc(all, func(r temporal.Run) bool { return r.RunID == run.RunID })]
		return !api.Running(run.Status)
	})
	if l.consentTo(l.Failure(run)) {
		l.Ichor(l.command...)
		l.Succeeds()
	} else if run.Status != enumspb.WORKFLOW_EXECUTION_STATUS_COMPLETED {
		l.T.Fatalf("%s ends as %s: %s", run.Type, run.Status, l.Failure(run))
	}
}

// Arrived reports whether Ichor says that the cluster has the newest file.
func (l *Life) Arrived() bool {
	run := l.Latest()
	if !l.Followed {
		return l.seen.applying.Equal(run.Started) && l.IsMet(run)
	}
	status, c := l.Source()
	if l.Busy() || status.Commit.ID != l.Head || c.State != gitops.FollowApplied {
		return false
	}
	if source, f := l.origin(run); source == Fleet && f == l.File && !l.IsMet(run) {
		l.T.Fatal("the source calls a file applied whose run has not seen the cluster as the file says")
	}
	return true
}

// settled notes that the cluster is healthy and has the newest file.
func (l *Life) settled() {
	l.Steady, l.Poisoned = true, false
	l.good, l.Floor = l.File, l.Sizes()
	l.ledger.settle(l.File, l.Floor[Workers])
	if l.small != nil {
		l.World.FillVolumes()
	}
}

// Unhealthy says what is wrong with a cluster that is left alone; it is empty if nothing is.
func (l *Life) Unhealthy() string {
	for _, m := range l.OwnMachines() {
		if !m.Ready || m.Cordoned || m.ControlPlane != m.EtcdMember {
			return fmt.Sprintf("%s is ready: %t, cordoned: %t, in etcd: %t", m.Name, m.Ready, m.Cordoned, m.EtcdMember)
		}
		if how := l.unfit(m); how != "" {
			return how
		}
	}
	for g, n := range l.Sizes() {
		if most := l.File.most(g); n > most || n < most && (g != Workers || n == 0) {
			return fmt.Sprintf("group %s has %d machines", g, n)
		}
	}
	if got, want := l.World.Objects(Demo)["ConfigMap default/settings"]["data.edition"], fmt.Sprint("e", l.File.Manifest); !strings.Contains(got, want) {
		return fmt.Sprintf("its ConfigMap has %q, and not %q", got, want)
	}
	got, has := l.World.Objects(Demo)["Helm release shop/shop"]["values"]
	if has != (l.File.Addon > 0) || has && !strings.Contains(got, fmt.Sprint("e", l.File.Addon)) {
		return fmt.Sprintf("its addon has the values %q", got)
	}
	return l.Differs()
}

// Differs says how a node differs from the newest file; it is empty if none does.
func (l *Life) Differs() string {
	f := l.File
	for _, m := range l.OwnMachines() {
		lacks := slices.DeleteFunc(f.Settings(m.Group), func(s string) bool { return strings.Contains(m.Config, s) })
		switch {
		case !m.Alive, l.isLeaving(m):
		case m.Talos != TalosVersions[f.Talos] || m.Kubelet != KubernetesVersions[f.Kubernetes]:
			return fmt.Sprintf("%s has Talos %s and kubelet %s", m.Name, m.Talos, m.Kubelet)
		case len(lacks) > 0:
			return fmt.Sprintf("the config of %s lacks %s", m.Name, lacks)
		case !strings.Contains(m.BootConfig, f.ephemeralOf(m.Group)):
			return m.Name + " has another size of EPHEMERAL"
		case m.NextConfig != m.Config:
			return m.Name + " gets another config at its next boot"
		case m.Group == Workers && !strings.Contains(m.BootConfig, f.Settings(Workers)[1]):
			return m.Name + " has not booted with its environment"
		case m.Group == Workers && m.Flavor != f.flavorOf(Workers):
			return m.Name + " has the flavor " + m.Flavor
		}
	}
	return ""
}

// isLeaving reports whether a group drains a machine to delete it.
func (l *Life) isLeaving(m world.Machine) bool {
	return m.Cordoned && slices.ContainsFunc(l.ownEvents(), func(e world.Event) bool {
		return e.Machine == m.Name && e.Kind == world.Cordoned && e.By.WorkflowType == api.TypeScaleNodeGroup
	})
}
