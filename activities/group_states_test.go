package activities_test

import (
	"context"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/temporalact"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

// groupAnswers are the states of a group, one for each question. The last one stays.
type groupAnswers struct {
	asked  int
	states []activities.GroupState
	errs   []error
}

func (g *groupAnswers) GroupState(context.Context, cluster.Ref, string) (activities.GroupState, error) {
	i := min(g.asked, len(g.states)-1)
	g.asked++
	return g.states[i], g.errs[i]
}

func TestReadGroup(t *testing.T) {
	in := func(phase string) activities.GroupState {
		return activities.GroupState{
			Members: []activities.GroupMember{{ID: "a", Name: "demo-worker-a", Phase: "ready"}, {ID: "b", Name: "demo-worker-b", Phase: phase}},
		}
	}
	const op = "read group"
	later := fault.New(fault.NotYet, op, "it does not know its machines yet")
	for _, tc := range []struct {
		name  string
		until []string
		least int
		group groupAnswers
		want  activities.GroupState
		asked int
		kind  fault.Kind
	}{
		{name: "as it is", group: groupAnswers{states: []activities.GroupState{in("booting")}, errs: []error{nil}}, want: in("booting"), asked: 1},
		{name: "starts", group: groupAnswers{states: []activities.GroupState{{}, in("ready")}, errs: []error{later, nil}}, want: in("ready"), asked: 2},
		{
			name: "machines join", until: []string{"ready", "failed"}, want: in("failed"), asked: 3,
			group: groupAnswers{states: []activities.GroupState{{}, in("booting"), in("failed")}, errs: []error{later, nil, nil}},
		},
		{
			name: "grows to its min", until: []string{"ready"}, least: 2, want: in("ready"), asked: 2,
			group: groupAnswers{states: []activities.GroupState{{}, in("ready")}, errs: []error{nil, nil}},
		},
		{
			name: "grows above its min", until: []string{"ready"}, least: 1, want: in("booting"), asked: 1,
			group: groupAnswers{states: []activities.GroupState{in("booting")}, errs: []error{nil}},
		},
		{
			name: "cannot grow", until: []string{"ready"}, least: 1, want: activities.GroupState{Paused: "why"}, asked: 1,
			group: groupAnswers{states: []activities.GroupState{{Paused: "why"}}, errs: []error{nil}},
		},
		{
			name: "does not run", kind: fault.NotFound, asked: 1,
			group: groupAnswers{states: []activities.GroupState{{}}, errs: []error{fault.New(fault.NotFound, op, "its workflow does not run")}},
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			g := &temporalact.Groups{States: &tc.group, Timing: fixture.Quick}
			got, err := fixture.Act(t, g.ReadGroup, temporalact.ReadGroupInput{Ref: fixture.Ref, Group: "worker", Until: tc.until, AtLeast: tc.least})
			fixture.WantType(t, err, tc.kind)
			if diff := cmp.Diff(tc.want, got); diff != "" || tc.group.asked != tc.asked {
				t.Errorf("asked %d times (-want +got):\n%s", tc.group.asked, diff)
			}
		})
	}
	// A machine that never joins: the caller learns which.
	slow := &groupAnswers{states: []activities.GroupState{in("booting")}, errs: []error{nil}}
	_, err := fixture.Act(t, (&temporalact.Groups{States: slow, Timing: fixture.Quick}).ReadGroup,
		temporalact.ReadGroupInput{Ref: fixture.Ref, Group: "worker", Until: []string{"ready"}})
	fixture.WantType(t, err, fault.NotYet, "demo-worker-b is booting")
}
