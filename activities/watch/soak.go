package watch

import (
	"context"
	"slices"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/addons"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/health"
)

// SoakCheck says what a cluster must be like after the soak of a canary node.
type SoakCheck struct {
	// Before names what was wrong before the canary's turn. DueAddons are not judged, since the change still has to apply them.
	Before    []string       `json:"before,omitempty"`
	DueAddons []string       `json:"dueAddons,omitempty"`
	Gates     []cluster.Gate `json:"gates,omitempty"`
}

// knownOfCluster returns what the group of the control planes has found. That has lasted, unlike what a drain or a reboot leaves for a moment.
func (t *turns) knownOfCluster(ctx context.Context) health.Observations {
	planes, _ := t.States.GroupState(ctx, t.rec.Ref, cluster.ControlPlaneGroup) // without an answer nothing is known
	return planes.Observed
}

// worseInCluster reads control planes, addons and gates now, since a fault may be newer than the last read of the group.
func (t *turns) worseInCluster(ctx context.Context, c SoakCheck) (health.Conditions, error) {
	api, _, err := t.Kube.API(ctx, t.rec.Ref)
	if err != nil {
		return nil, err
	}
	in := WatchNodesInput{Cluster: t.rec.Ref, Etcd: true, Nodes: activities.NodeNames(activities.ControlPlanes(t.rec.ControlPlanes)), read: 1, atOnce: true}
	in.Known.Observations = t.knownOfCluster(ctx)
	var seen NodesSeen
	seen.Etcd, seen.Database = t.seeEtcd(ctx, in), t.seeDatabase(ctx, in, false)
	seen.Leaderless = t.seeLeaders(ctx, in, api, seen)
	all := addons.Observer{Store: t.Kube.Store, Kube: t.Kube}.Conditions(ctx, t.rec)
	all = slices.DeleteFunc(all, func(a health.Condition) bool { return slices.Contains(c.DueAddons, a.Key) })
	seen.Found = append(faultReader{t.Watch}.seeAPIServers(ctx, in, t.rec, seen.Etcd), health.WorseAddons(t.rec.AddonBaselines, nil, all)...)
	out := seen.WorseAfterSoak(c.Before)
	for _, g := range c.Gates {
		if err := t.Kube.GateHolds(ctx, api, t.rec.Ref, g); err != nil {
			out = append(out, health.Condition{Message: "gate " + g.Name + ": " + fault.MessageOf(err)})
		}
	}
	return out, nil
}
