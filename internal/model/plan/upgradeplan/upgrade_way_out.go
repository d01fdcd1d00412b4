package upgradeplan

import (
	"slices"

	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
)

// IsAhead reports whether a node has a newer Talos, or a newer component of Kubernetes, than some versions.
func (n UpgradeNode) IsAhead(of plan.Versions) bool {
	return plan.Newer(n.Talos, of.Talos) ||
		slices.ContainsFunc(Components(n.Role), func(name string) bool { return plan.Newer(n.Component(name), of.Kubernetes) })
}

// PatchMayFix reports whether a stage gives a broken node a newer patch release of what an unfinished upgrade has given it. begun are
// the newest versions of that upgrade.
func PatchMayFix(s Stage, begun plan.Versions, nodes []UpgradeNode) bool {
	follows := func(from, to, begun, has string) bool {
		return plan.Newer(to, has) && cluster.MinorOf(to) == cluster.MinorOf(has) && (plan.Newer(has, from) || has == begun)
	}
	return slices.ContainsFunc(nodes, func(n UpgradeNode) bool {
		switch {
		case !n.Broken():
			return false
		case s.Kind == StageTalos:
			return follows(s.From.Talos, s.To.Talos, begun.Talos, n.Talos)
		}
		return s.Kind == StageKubernetes && slices.ContainsFunc(Components(n.Role), func(name string) bool {
			return follows(s.From.Kubernetes, s.To.Kubernetes, begun.Kubernetes, n.Component(name))
		})
	})
}

// WithPatchRelease returns the versions for the config of a node in a fix; keeps has those that it gets otherwise. The components of a broken one
// get a newer patch release together, since any of them may be the one that does not work. They also get it with early configs.
func WithPatchRelease(keeps cluster.Components, n UpgradeNode, s Stage) cluster.Components {
	begun := s.From
	if s.Early != nil {
		s, begun = Stage{Kind: StageKubernetes, From: s.From, To: s.Early.Before}, plan.Versions{}
	}
	if s.Kind != StageKubernetes || !PatchMayFix(s, begun, []UpgradeNode{n}) {
		return keeps
	}
	version := s.To.Kubernetes
	raise := func(gets *string, has string) {
		if plan.Newer(version, has) && cluster.MinorOf(version) == cluster.MinorOf(has) {
			*gets = version
		}
	}
	has := n.Components()
	raise(&keeps.APIServer, has.APIServer)
	raise(&keeps.ControllerManager, has.ControllerManager)
	raise(&keeps.Scheduler, has.Scheduler)
	raise(&keeps.Proxy, has.Proxy)
	raise(&keeps.Kubelet, has.Kubelet)
	return keeps
}

// ContinueChange says how to finish what UnfinishedChange lists.
func ContinueChange(rec cluster.Record) remedy.Remedy {
	do := "continue it with: " + remedy.FinishChange(rec.Ref.Name, rec.VersionsAhead.APIServer, rec.Spec.ControlPlane.Replicas == 1)
	if rec.VersionsAhead.APIServer != "" || len(rec.Former.Images) > 0 {
		do += "; " + plan.CorrectTheSpec()
	}
	return do
}

// WayOut says how to get on when nodes do not work in an unfinished upgrade. nodes has all control planes, and previous is the Talos before that
// upgrade. It names a rollback for a node with a newer one, a broken one first, unless etcd forbids that. running says that a run has the lock.
func WayOut(name string, nodes []UpgradeNode, previous string, running bool) remedy.Remedy {
	upgraded := slices.DeleteFunc(slices.Clone(nodes), func(n UpgradeNode) bool { return !plan.Newer(n.Talos, previous) })
	if len(upgraded) == 0 {
		return plan.CorrectTheSpec()
	}
	n := upgraded[max(slices.IndexFunc(upgraded, UpgradeNode.Broken), 0)]
	planes := slices.DeleteFunc(slices.Clone(nodes), func(o UpgradeNode) bool { return o.Role != cluster.RoleControlPlane })
	if n.Role != cluster.RoleControlPlane {
		return plan.CorrectTheSpec() + "; or boot the previous Talos: " + remedy.GiveUpTalos(name, n.Name, "", false, running)
	}
	// The storage version of etcd rises when all members have started with the newer one.
	waits := slices.ContainsFunc(planes, func(o UpgradeNode) bool { return o.Problem == "" && (o.LeftEtcd || !plan.Newer(o.Talos, previous)) })
	if same, _ := EtcdReadableAfterRollback(n.Talos, previous, ""); !same && !waits {
		return plan.CorrectTheSpec()
	}
	return plan.CorrectTheSpec() + "; or boot the previous Talos: " + remedy.GiveUpTalos(name, n.Name, previous, len(planes) == 1, running)
}
