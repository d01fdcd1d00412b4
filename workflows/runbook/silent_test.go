package runbook

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/google/go-cmp/cmp"
	"go.temporal.io/sdk/activity"
	"go.temporal.io/sdk/log"
	"go.temporal.io/sdk/testsuite"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/cloudact"
	"github.com/ichor-project/ichor/activities/etcdact"
	"github.com/ichor-project/ichor/activities/temporalact"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
)

// replacingSilent replaces the control plane b by c, beside a. It returns the calls; each removal from etcd ends with refusal.
func replacingSilent(t *testing.T, hasEtcd bool, refusal error) (calls []string, err error) {
	t.Helper()
	plane := func(name string) (m api.MemberStatus) {
		m.ID, m.Name, m.Address, m.CloudState = name, name, name+".example.com", cloud.MachineRunning
		return m
	}
	group := &GroupView{Members: []api.MemberStatus{plane("a"), plane("b")}}
	synctest.Test(t, func(*testing.T) {
		var suite testsuite.WorkflowTestSuite
		suite.SetLogger(log.NewStructuredLogger(slog.New(slog.DiscardHandler)))
		env := suite.NewTestWorkflowEnvironment()
		env.RegisterActivityWithOptions(func(_ context.Context, in etcdact.RemoveEtcdMemberInput) error {
			calls = append(calls, fmt.Sprint("remove ", in.Name, ", asking ", activities.NodeNames(in.Nodes)))
			return refusal
		}, activity.RegisterOptions{Name: "RemoveEtcdMember"})
		env.RegisterActivityWithOptions(func(context.Context, temporalact.ReplaceInput) (temporalact.ReplaceResult, error) {
			calls, group.Members = append(calls, "replace"), append(group.Members, plane("c"))
			return temporalact.ReplaceResult{By: "c"}, nil
		}, activity.RegisterOptions{Name: "ReplaceMember"})
		env.RegisterActivityWithOptions(func(context.Context, cloudact.DeleteMachinesInput) error {
			calls = append(calls, "delete")
			return nil
		}, activity.RegisterOptions{Name: "DeleteMachines"})
		env.RegisterActivityWithOptions(func(context.Context, cloudact.ListOwnedInput) (out activities.ListOwnedResult, _ error) {
			return out, nil
		}, activity.RegisterOptions{Name: "ListOwned"})
		env.RegisterActivityWithOptions(func(_ context.Context, in cloudact.SyncEndpointInput) (out cloud.MembersStatus, _ error) {
			call := "forward to"
			for _, m := range in.Members {
				call += " " + m.Name
			}
			calls = append(calls, call)
			return out, nil
		}, activity.RegisterOptions{Name: "SyncEndpoint"})
		env.ExecuteWorkflow(func(ctx workflow.Context) error {
			c := ControlPlanes{Runbook: &Runbook{Groups: map[string]*GroupView{cluster.ControlPlaneGroup: group}, Inbox: &Inbox{}}}
			_, err := c.ReplaceSilent(ctx, plane("b"), hasEtcd)
			return err
		})
		err = env.GetWorkflowError()
	})
	return calls, err
}

// The machine can join etcd until it is deleted. Afterwards its address may be another one's.
func TestSilentControlPlaneLeavesNoMember(t *testing.T) {
	for hasEtcd, want := range map[bool][]string{
		true:  {"forward to a", "remove b, asking [a b]", "replace", "delete", "forward to a c", "remove b, asking [a c]"},
		false: {"replace", "delete"},
	} {
		got, err := replacingSilent(t, hasEtcd, nil)
		if diff := cmp.Diff(want, got); diff != "" || err != nil {
			t.Errorf("with etcd: %t: %v; calls (-want +got):\n%s", hasEtcd, err, diff)
		}
	}
}

func TestSilentVoterThatIsNeeded(t *testing.T) {
	calls, err := replacingSilent(t, true, Fail(fault.Unsafe, "1 of 2 members are healthy"))
	if !cmp.Equal(calls, []string{"forward to a", "remove b, asking [a b]", "forward to a b"}) || KindOf(err) != fault.Unsafe {
		t.Errorf("%v after %v", err, calls)
	}
	for _, want := range []string{"b.example.com:50000", "1 of 2 members", "adminCIDRs"} {
		if !strings.Contains(MessageOf(err), want) {
			t.Errorf("%q lacks %q", MessageOf(err), want)
		}
	}
}
