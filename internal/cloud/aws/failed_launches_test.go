package aws_test

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/cloudtest"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/devcloud/faults"
)

// whyGone launches an instance, and waits until it is gone after before.
func (c *testCloud) whyGone(t *testing.T, before func(cloud.Provider, cloud.MachineRef)) cloud.Refusal {
	t.Helper()
	made, err := c.launch(t, c.Machine(cloud.Owner{Cluster: cluster.Ref{Name: "demo", UID: "refused"}, Group: "workers"}, "m1"))
	if err != nil {
		t.Fatal(err)
	}
	p := c.open(t)
	eventually(t, "lists show the instance", func() (bool, error) { return len(c.account.View("DescribeInstances").Instances()) > 0, nil })
	before(p, made.Machine.Ref)
	eventually(t, "the instance is gone", func() (bool, error) {
		_, err = p.GetMachine(t.Context(), made.Machine.Ref)
		return fault.Is(err, fault.NotFound), nil
	})
	return cloud.RefusalIn(err)
}

func TestFailedLaunchIsARefusal(t *testing.T) {
	for code, want := range map[string]fault.Kind{
		"Server.InsufficientInstanceCapacity": fault.Capacity,
		"Server.InternalError":                fault.Internal,
		"Client.VolumeLimitExceeded":          fault.Quota,
		"Client.InvalidSnapshot.NotFound":     fault.Invalid,
		"Client.InternalError":                fault.Invalid,
		"Client.InvalidKMSKey.InvalidState":   fault.Invalid,
	} {
		cloudtest.Simulate(t, code, func(t *testing.T) {
			c := startCloud(t)
			if _, err := c.Injector.Add(faults.Fault{Route: ec2Path + "RunInstances", Effect: faults.ErrorState, State: code}); err != nil {
				t.Fatal(err)
			}
			if got := c.whyGone(t, func(cloud.Provider, cloud.MachineRef) {}); got.Kind != want || !strings.Contains(got.Message, code) {
				t.Errorf("the refusal is %#v, want the kind %s", got, want)
			}
		})
	}
}

func TestDeletedInstanceIsNoRefusal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		got := startCloud(t).whyGone(t, func(p cloud.Provider, ref cloud.MachineRef) {
			eventually(t, "the deletion", func() (bool, error) { return p.DeleteMachine(t.Context(), ref) })
		})
		if got != (cloud.Refusal{}) {
			t.Errorf("the refusal is %#v", got)
		}
	})
}
