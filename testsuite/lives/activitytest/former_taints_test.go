package activitytest

import (
	"fmt"
	"testing"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// A finished change forgets the former taints of deleted groups, those that a group has again, and the oldest of very many.
func TestFormerTaintsArePruned(t *testing.T) {
	var all []cluster.Taint
	for i := range 40 {
		all = append(all, cluster.Taint{Key: "release", Value: fmt.Sprint(i), Effect: "NoSchedule"})
	}
	recorded.test(t, func(c *scene) {
		group := c.Record().Spec.NodeGroups[0].Name
		former := map[string][]cluster.Taint{group: all, "deleted": all[:1]}
		c.Edit(func(r *cluster.Record) {
			r.Former.Taints, r.Spec.NodeGroups[0].Taints = former, all[39:]
			r.Pending.Add(activities.WorkUntil(cluster.WorkBootstrap)...)
		})
		settle := func(done cluster.WorkKind) map[string][]cluster.Taint {
			return act(c, c.SettleRecord, activities.SettleRecordInput{Ref: ref, Done: []cluster.Work{{Kind: done}}}).Former.Taints
		}
		equal(c, former, settle(cluster.WorkBootstrap)) // it may still be taken back
		equal(c, map[string][]cluster.Taint{group: all[7:39]}, settle(cluster.WorkGroups))
	})
}
