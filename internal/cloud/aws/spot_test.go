package aws_test

import (
	"sync"
	"testing"
	"testing/synctest"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/cloudtest"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/devcloud/aws/account"
	"github.com/ichor-project/ichor/testsuite/devcloud/faults"
)

// spot returns the request for a spot machine.
func (c *testCloud) spot(id string) cloud.MachineSpec {
	m := c.Machine(cloud.Owner{Cluster: cluster.Ref{Name: "demo", UID: "spot"}, Group: "workers"}, id)
	m.Spot = true
	return m
}

// launch requests a machine once, from a process of its own.
func (c *testCloud) launch(t *testing.T, m cloud.MachineSpec) (cloud.MachineResult, error) {
	t.Helper()
	return c.open(t).EnsureMachine(t.Context(), cloud.EnsureMachineRequest{Spec: m, UserData: c.UserData(), Create: true})
}

// wantSpot checks that only these instances were ever created, and that they are spot instances.
func (c *testCloud) wantSpot(t *testing.T, ids ...string) {
	t.Helper()
	made := c.account.Consistent().Instances()
	for _, i := range made {
		if !i.Spot || i.SpotID == "" {
			t.Errorf("instance %s is on demand", i.ID)
		}
	}
	if len(made) != len(ids) {
		t.Fatalf("%d instances were made, want %v", len(made), ids)
	}
	for n, id := range ids {
		if made[n].ID != id {
			t.Errorf("instance %s was made, and %s answered", made[n].ID, id)
		}
	}
}

// The answer to a launch is lost, and another process repeats the launch before it can see the
// instance. There is one instance, and the repeated launch returns it.
func TestSpotLaunchIsRepeated(t *testing.T) {
	t.Parallel()
	for _, effect := range []string{faults.CommitThenDrop, faults.CommitThenFail} {
		cloudtest.Simulate(t, effect, func(t *testing.T) {
			c := startCloud(t)
			m := c.spot("m1")
			c.hideNewResources(t)
			for range 2 {
				if _, err := c.Injector.Add(faults.Fault{Route: ec2Path + "RunInstances", Effect: effect}); err != nil {
					t.Fatal(err)
				}
				if result, err := c.launch(t, m); !fault.Is(err, fault.Ambiguous) || result.Machine != nil {
					t.Fatalf("the answer was lost, and is %+v, %v of kind %q", result, err, fault.KindOf(err))
				}
			}
			result, err := c.launch(t, m)
			if err != nil || result.Machine == nil {
				t.Fatalf("repeated: %+v, %v", result, err)
			}
			c.wantSpot(t, result.Machine.Ref.Cloud)
		})
	}
}

// Several processes launch one machine at the same time, and none sees the instance of another one.
func TestSpotLaunchedAtOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, testSpotLaunchedAtOnce)
}

func testSpotLaunchedAtOnce(t *testing.T) {
	c := startCloud(t)
	m := c.spot("m1")
	c.hideNewResources(t)
	var mu sync.Mutex
	answers := map[string]int{}
	var wg sync.WaitGroup
	for range 4 {
		p := c.open(t)
		wg.Go(func() {
			result, err := p.EnsureMachine(t.Context(), cloud.EnsureMachineRequest{Spec: m, UserData: c.UserData(), Create: true})
			mu.Lock()
			defer mu.Unlock()
			if err != nil || result.Machine == nil {
				t.Errorf("%+v, %v of kind %q", result, err, fault.KindOf(err))
				return
			}
			answers[result.Machine.Ref.Cloud]++
		})
	}
	wg.Wait()
	if len(answers) != 1 {
		t.Errorf("the answers were %v, want the same instance for all", answers)
	}
	for id := range answers {
		c.wantSpot(t, id)
	}
}

// After the cloud has ended an instance, its token never launches another one, also in a process
// that does not know of the launch. Only the next attempt does.
func TestSpotTakenBackIsNotRepeated(t *testing.T) {
	t.Parallel()
	synctest.Test(t, testSpotTakenBackIsNotRepeated)
}

func testSpotTakenBackIsNotRepeated(t *testing.T) {
	c := startCloud(t)
	m := c.spot("m1")
	if _, err := c.Injector.Add(faults.Fault{Route: ec2Path + "RunInstances", Effect: faults.CommitThenDrop}); err != nil {
		t.Fatal(err)
	}
	if _, err := c.launch(t, m); !fault.Is(err, fault.Ambiguous) {
		t.Fatalf("the answer was lost, and is %v of kind %q", err, fault.KindOf(err))
	}
	first := c.account.Consistent().Instances()[0].ID
	if err := c.account.Instances.Interrupt(first); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if result, err := c.launch(t, m); !fault.Is(err, fault.NotFound, fault.Conflict) || result.Machine != nil {
			t.Fatalf("of what was taken back: %+v, %v of kind %q", result, err, fault.KindOf(err))
		}
	}
	eventually(t, "it is terminated", func() (bool, error) {
		i, err := c.account.Instances.Get(first)
		return i.State == account.Terminated, err
	})
	if result, err := c.launch(t, m); !fault.Is(err, fault.NotFound) || result.Machine != nil {
		t.Fatalf("of what is terminated: %+v, %v of kind %q", result, err, fault.KindOf(err))
	}
	m.Attempt++
	result, err := c.launch(t, m)
	if err != nil || result.Machine == nil || !result.Created {
		t.Fatalf("the next attempt: %+v, %v", result, err)
	}
	c.wantSpot(t, first, result.Machine.Ref.Cloud)
}

// A spot machine that the cloud ended is gone like one that was deleted, and its replacement is a
// new one.
func TestSpotIsTakenBack(t *testing.T) { synctest.Test(t, testSpotIsTakenBack) }

func testSpotIsTakenBack(t *testing.T) {
	owner := cloud.Owner{Cluster: cluster.Ref{Name: "demo", UID: "spot"}, Group: "workers"}
	c := startCloud(t)
	p := c.open(t)
	launch := func(id string) cloud.Machine {
		t.Helper()
		req := cloud.EnsureMachineRequest{Spec: c.Machine(owner, id), UserData: c.UserData(), Create: true}
		req.Spec.Spot = true
		result, err := p.EnsureMachine(t.Context(), req)
		if err != nil || result.Machine == nil {
			t.Fatalf("%+v, %v", result, err)
		}
		return *result.Machine
	}
	first := launch("m1")
	if i, err := c.account.Instances.Get(first.Ref.Cloud); err != nil || !i.Spot {
		t.Fatalf("%+v, %v: not a spot instance", i, err)
	}
	if err := c.account.Instances.Interrupt(first.Ref.Cloud); err != nil {
		t.Fatal(err)
	}
	eventually(t, "proof that it is gone", func() (bool, error) {
		_, err := p.GetMachine(t.Context(), first.Ref)
		if fault.Is(err, fault.NotFound) {
			return true, nil
		}
		return false, err
	})
	second := launch("m2")
	eventually(t, "the list of one", func() (bool, error) {
		all, err := p.ListMachines(t.Context(), owner)
		return len(all) == 1 && all[0].Ref.Cloud == second.Ref.Cloud, err
	})
	if gone, err := p.DeleteMachine(t.Context(), first.Ref); err != nil || !gone {
		t.Errorf("deleting what was taken back: %t, %v", gone, err)
	}
}

// The provider names the machines that got their notice, and while the account does not allow to
// read them, it asks once.
func TestSpotNotices(t *testing.T) { synctest.Test(t, testSpotNotices) }

func testSpotNotices(t *testing.T) {
	c := startCloud(t)
	first, err := c.launch(t, c.spot("m1"))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := c.launch(t, c.spot("m2")); err != nil {
		t.Fatal(err)
	}
	p := c.open(t)
	if ids, err := p.Interrupted(t.Context()); err != nil || len(ids) != 0 {
		t.Errorf("%v, %v before any notice", ids, err)
	}
	if err := c.account.Instances.Announce(first.Machine.Ref.Cloud); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the notice", func() (bool, error) {
		ids, err := p.Interrupted(t.Context())
		return len(ids) == 1 && ids[0] == first.Machine.Ref.Cloud, err
	})
	s := c.account.Settings()
	s.Denied = []string{"DescribeSpotInstanceRequests"}
	c.account.SetSettings(s)
	if _, err := p.Interrupted(t.Context()); !fault.Is(err, fault.Unauthorized) {
		t.Errorf("refused: %v of kind %q", err, fault.KindOf(err))
	}
	if ids, err := p.Interrupted(t.Context()); err != nil || len(ids) != 0 {
		t.Errorf("%v, %v after a refusal", ids, err)
	}
}
