package aws_test

import (
	"testing"
	"testing/synctest"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/cloudtest"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
)

// A create whose request has changed since its answer was lost creates nothing. The instance of the
// first request is adopted as soon as it is visible, also by another process.
func TestChangedRequestAfterALostAnswer(t *testing.T) {
	owner := cloud.Owner{Cluster: cluster.Ref{Name: "demo", UID: "drift"}, Group: "workers"}
	for name, drift := range map[string]func(*cloud.EnsureMachineRequest){
		"user data": func(r *cloud.EnsureMachineRequest) {
			r.UserData = secrets.NewValue([]byte("version: v1alpha1 # new\n"))
		},
		"flavor":  func(r *cloud.EnsureMachineRequest) { r.Spec.Flavor = "m6i.xlarge" },
		"tags":    func(r *cloud.EnsureMachineRequest) { r.Spec.Tags = []cluster.Tag{{Key: "team", Value: "b"}} },
		"nothing": func(*cloud.EnsureMachineRequest) {},
	} {
		cloudtest.Simulate(t, name, func(t *testing.T) {
			c := startCloud(t)
			req := cloud.EnsureMachineRequest{Spec: c.Machine(owner, "m1"), UserData: c.UserData(), Create: true}
			c.Inject(t, cloudtest.Fault{On: cloudtest.CreateMachine, Effect: cloudtest.LostReply})
			c.Inject(t, cloudtest.Fault{On: cloudtest.ListMachines, Count: -1, Effect: cloudtest.Stale})
			if result, err := c.open(t).EnsureMachine(t.Context(), req); !fault.Is(err, fault.Ambiguous) {
				t.Fatalf("a lost answer: %+v, %v", result, err)
			}
			drift(&req)
			p := c.open(t)
			result, err := p.EnsureMachine(t.Context(), req)
			if name == "nothing" {
				if err != nil || result.Machine == nil {
					t.Fatalf("a replay: %+v, %v", result, err)
				}
			} else if !fault.Is(err, fault.Ambiguous) {
				t.Fatalf("a mismatch before the instance is visible: %+v, %v of kind %q", result, err, fault.KindOf(err))
			}
			c.Heal()
			eventually(t, "lists show the instance", func() (bool, error) {
				return len(c.account.View("DescribeInstances").Instances()) > 0, nil
			})
			eventually(t, "the machine of the first request", func() (bool, error) {
				if result, err = p.EnsureMachine(t.Context(), req); fault.Is(err, fault.Ambiguous) {
					err = nil // as before
				}
				return result.Machine != nil, err
			})
			if result.Created || result.Removed != 0 || result.Machine.Flavor != "m6i.large" {
				t.Errorf("adopted %+v, want the machine of the first request", result)
			}
			if all := c.account.Consistent().Instances(); len(all) != 1 {
				t.Errorf("the cloud has made %d instances, want one", len(all))
			}
		})
	}
}

// If the instance of the first request is gone, only another attempt creates a new one.
func TestChangedRequestAfterTheInstanceIsGone(t *testing.T) {
	synctest.Test(t, testChangedRequestAfterTheInstanceIsGone)
}

func testChangedRequestAfterTheInstanceIsGone(t *testing.T) {
	owner := cloud.Owner{Cluster: cluster.Ref{Name: "demo", UID: "drift"}, Group: "workers"}
	c := startCloud(t)
	p := c.open(t)
	req := cloud.EnsureMachineRequest{Spec: c.Machine(owner, "m1"), UserData: c.UserData(), Create: true}
	result, err := p.EnsureMachine(t.Context(), req)
	if err != nil {
		t.Fatal(err)
	}
	ref := result.Machine.Ref
	eventually(t, "the end of the machine", func() (bool, error) { return p.DeleteMachine(t.Context(), ref) })
	req.UserData = secrets.NewValue([]byte("version: v1alpha1 # new\n"))
	eventually(t, "proof that the attempt is spent", func() (bool, error) {
		result, err = p.EnsureMachine(t.Context(), req)
		if result.Machine != nil {
			t.Fatalf("a machine of a spent attempt: %+v", result)
		}
		return fault.Is(err, fault.NotFound), nil
	})
	req.Spec.Attempt++
	if result, err = p.EnsureMachine(t.Context(), req); err != nil || !result.Created {
		t.Fatalf("the next attempt: %+v, %v", result, err)
	}
	if all := c.account.Consistent().Instances(); len(all) != 2 {
		t.Errorf("the cloud has made %d instances, want two", len(all))
	}
}
