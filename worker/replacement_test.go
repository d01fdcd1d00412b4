package worker

import (
	"context"
	"testing"

	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/converter"
	"go.temporal.io/sdk/testsuite"

	"github.com/ichor-project/ichor/activities/temporalact"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/workflows/api"
)

// memberServer answers the query of a group with its members.
type memberServer struct {
	client.Client
	members []api.GroupMember
}

func (s memberServer) QueryWorkflow(context.Context, string, string, string, ...any) (converter.EncodedValue, error) {
	payloads, err := converter.GetDefaultDataConverter().ToPayloads(api.GroupStatus{Members: s.members})
	return client.NewValue(payloads), err
}

// The old member is gone. That is a replacement only if the new one counts towards the group's size.
func TestReplacementThatIsDeletedToo(t *testing.T) {
	member := func(phase api.MemberPhase, surge bool) []api.GroupMember {
		return []api.GroupMember{{MemberStatus: api.MemberStatus{ID: "new", Name: "demo-worker-new", Phase: phase, Surge: surge}}}
	}
	for name, tc := range map[string]struct {
		members []api.GroupMember
		by      string
		want    fault.Kind
	}{
		"replaced":             {members: member(api.MemberReady, false), by: "demo-worker-new"},
		"about to be deleted":  {members: member(api.MemberBooting, true), by: "demo-worker-new", want: fault.NotFound},
		"being deleted":        {members: member(api.MemberDeleting, true), by: "demo-worker-new", want: fault.NotFound},
		"deleted":              {by: "demo-worker-new", want: fault.NotFound},
		"none is asked for it": {},
	} {
		t.Run(name, func(t *testing.T) {
			g := &temporalact.Groups{Replacements: groups{memberServer{members: tc.members}}}
			var got error
			wait := func(ctx context.Context) error {
				got = g.WaitReplaced(ctx, temporalact.ReplaceInput{Group: "worker", Machine: "old", By: tc.by})
				return nil
			}
			env := new(testsuite.WorkflowTestSuite).NewTestActivityEnvironment()
			env.RegisterActivity(wait)
			if _, err := env.ExecuteActivity(wait); err != nil || fault.KindOf(got) != tc.want {
				t.Errorf("%v, %v; want kind %q", got, err, tc.want)
			}
		})
	}
}
