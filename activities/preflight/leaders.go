package preflight

import (
	"context"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/internal/model/plan/upgradeplan"
)

// leaders checks that the controller manager and the scheduler have leaders before versions change. Other changes may be their fix.
// What does not answer is reported by the check of the nodes.
func (c *findings) leaders(ctx context.Context) {
	i := slices.IndexFunc(c.in.Nodes, func(t wire.UpgradeTarget) bool { return t.Role == cluster.RoleControlPlane })
	raises := slices.ContainsFunc(c.in.Stages, upgradeplan.Stage.RaisesVersions)
	if i < 0 || !raises || len(c.out.Problems) > 0 {
		return
	}
	reading, cancel := attempt.Within(ctx, attempt.FactsTimeout)
	defer cancel()
	boot, _ := c.Machines.Boot(reading, c.bundle, c.in.Nodes[i].Node.Address)
	if api, _, err := c.Kube.API(ctx, c.in.Ref); err == nil {
		if missing := activities.Leaderless(ctx, api, boot.Elections); missing != "" {
			c.unhealthy("kubernetes", "%s; find the cause in its log, and remove it before you upgrade", missing)
		}
	}
}

// mayFixLeader reports whether the control planes get other patches while a controller manager or a scheduler keeps exiting on a healthy etcd.
// Settings that have once passed the health gates can be the cause.
func (c *findings) mayFixLeader(ctx context.Context) bool {
	if !changesPlanePatches(c) || !hasHealthyEtcd(c) {
		return false
	}
	ctx, cancel := attempt.Within(ctx, attempt.FactsTimeout)
	defer cancel()
	api, _, err := c.Kube.API(ctx, c.in.Ref)
	return err == nil && slices.ContainsFunc(c.unready, func(node string) bool {
		pods, _ := api.SystemPods(ctx, node) // without an answer, the change is refused
		return slices.ContainsFunc(pods, func(p live.SystemPod) bool {
			return (p.Of == upgradeplan.ComponentControllerManager || p.Of == upgradeplan.ComponentScheduler) && p.Lacks != "" && p.Exit != ""
		})
	})
}

// mayFixExtension reports whether the control planes get other patches or extensions while the service of an extension is down on one of them,
// and etcd is healthy. Talos does not end its boot without that service, so no wait makes such a node ready.
func mayFixExtension(ctx context.Context, c *findings) bool {
	if !changesPlanePatches(c) && c.in.Last.Pinned.Schematic == c.rec.Pinned.Schematic || !hasHealthyEtcd(c) {
		return false
	}
	ctx, cancel := attempt.Within(ctx, attempt.FactsTimeout)
	defer cancel()
	return slices.ContainsFunc(c.in.Nodes, func(t wire.UpgradeTarget) bool {
		if !slices.Contains(c.unready, t.Node.Name) {
			return false
		}
		h, _ := c.Machines.Health(ctx, c.bundle, t.Node.Address) // without an answer, the change is refused
		return slices.ContainsFunc(h.Down, func(s live.DownService) bool { return strings.HasPrefix(s.ID, "ext-") })
	})
}

func changesPlanePatches(c *findings) bool {
	digests := func(s cluster.Spec) (out []string) {
		for _, p := range s.PatchesOf(cluster.RoleControlPlane, cluster.ControlPlaneGroup) {
			out = append(out, p.Source.SHA256)
		}
		return out
	}
	return !slices.Equal(digests(c.rec.Spec), digests(c.in.Last.Spec))
}

// hasHealthyEtcd reports whether etcd was checked, and has no problem.
func hasHealthyEtcd(c *findings) bool {
	return !c.in.OnlyNodes && !slices.ContainsFunc(c.out.Problems, func(r plan.Refusal) bool { return r.Field == "etcd" })
}
