package watch

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

func TestFindDeparted(t *testing.T) {
	member := []activities.GroupMember{{ID: "a", CloudID: "c1"}}
	has, removes := activities.GroupState{Members: member}, activities.GroupState{Leaving: member}
	machine := func(state cloud.MachineState) []cloud.Machine {
		return []cloud.Machine{fixture.Machine("a", "c1", state)}
	}
	gone, leaving := FindDepartedResult{Gone: []string{"a"}}, FindDepartedResult{Leaving: []string{"a"}}
	away := fault.New(fault.Unavailable, "list machines", "no answer")
	for name, tc := range map[string]struct {
		group  activities.GroupState
		silent string
		cloud  *fixture.Group
		want   FindDepartedResult
		kind   fault.Kind
	}{
		"it runs":                       {group: has, cloud: &fixture.Group{Machines: machine(cloud.MachineRunning)}},
		"it is stopped":                 {group: has, cloud: &fixture.Group{Machines: machine(cloud.MachineStopped)}},
		"a list lacks it":               {group: has, cloud: &fixture.Group{Machines: machine(cloud.MachineRunning), Hidden: []string{"c1"}}},
		"the cloud does not answer":     {group: has, cloud: &fixture.Group{ListErr: away}, kind: fault.Unavailable},
		"the group does not answer":     {silent: "worker", cloud: &fixture.Group{}, kind: fault.Unavailable},
		"the group of another cluster":  {group: activities.GroupState{Kind: fault.Conflict}, cloud: &fixture.Group{}},
		"the cloud deletes it":          {group: has, cloud: &fixture.Group{Machines: machine(cloud.MachineDeleting)}, want: gone},
		"the cloud has deleted it":      {group: has, cloud: &fixture.Group{}, want: gone},
		"the group has deleted it":      {cloud: &fixture.Group{ListErr: away}, want: gone},
		"the group removes it":          {group: removes, cloud: &fixture.Group{Machines: machine(cloud.MachineRunning)}, want: leaving},
		"it is removed without a cloud": {group: removes, cloud: &fixture.Group{ListErr: away}, want: leaving},
		"it is removed, and deleted":    {group: removes, cloud: &fixture.Group{}, want: gone},
	} {
		t.Run(name, func(t *testing.T) {
			w := &Watch{
				Clouds: tc.cloud, Kube: tc.cloud.Kube().Clients,
				States: unreadyFixture{groups: map[string]activities.GroupState{"worker": tc.group}, silent: tc.silent},
			}
			got, err := fixture.Act(t, w.FindDeparted, FindDepartedInput{
				Ref: fixture.Ref, Nodes: []wire.UpgradeTarget{{Node: cluster.NodeAddress{MachineID: "a"}, Group: "worker", Role: cluster.RoleWorker}},
			})
			fixture.WantType(t, err, tc.kind)
			if diff := cmp.Diff(tc.want, got); diff != "" {
				t.Error(diff)
			}
		})
	}
}
