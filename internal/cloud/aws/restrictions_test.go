package aws_test

import (
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/cloudtest"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/devcloud/faults"
)

func TestFreePlan(t *testing.T) { synctest.Test(t, testFreePlan) }

func testFreePlan(t *testing.T) {
	const cp, first, second = "spec.controlPlane", "spec.nodeGroups[0]", "spec.nodeGroups[1]"
	c := startCloud(t)
	m := c.Machine(cloud.Owner{Cluster: cluster.Ref{Name: "demo", UID: "u"}, Group: "workers"}, "a")
	s := c.account.Settings()
	s.FreePlan = true
	c.account.SetSettings(s)
	c.wantProblems(t, cloud.Needs{Machines: []cloud.MachineNeeds{group(cp, "c7i-flex.large", 1, 1), group(first, "m7i-flex.large", 1, 1)}})
	c.wantProblems(t, cloud.Needs{
		Machines: []cloud.MachineNeeds{group(cp, "c7i-flex.large", 1, 1), group(first, "t3.medium", 1, 1), group(second, "m7g.large", 0, 1)},
	}, first+".flavor|Free plan, which excludes t3.medium", second+".flavorlater|Free plan, which excludes m7g.large")

	m.Flavor = "t3.medium"
	if _, err := c.launch(t, m); !fault.Is(err, fault.Invalid) || !strings.Contains(err.Error(), "c7i-flex.large or m7i-flex.large") {
		t.Errorf("a launch without the check: %v", err)
	}
}

// A dry run differs from the launch, so a refusal for an unknown reason is reported and prevents nothing.
func TestRefusedDryRun(t *testing.T) {
	for code, reported := range map[string]bool{"InvalidParameterCombination": true, "VPCIdNotSpecified": false, "MissingInput": false} {
		cloudtest.Simulate(t, code, func(t *testing.T) {
			c := startCloud(t)
			if _, err := c.Injector.Add(faults.Fault{
				Route: ec2Path + "RunInstances", Effect: faults.Status, Status: http.StatusBadRequest, Code: code, Body: "a new rule",
			}); err != nil {
				t.Fatal(err)
			}
			got, err := c.open(t).CheckAccount(t.Context(), cloud.Needs{Machines: []cloud.MachineNeeds{group("spec.controlPlane", "t3.medium", 1, 1)}})
			if err != nil || reported != (len(got) == 1) || reported && (!got[0].Uncertain || !strings.Contains(got[0].Problem, "a new rule")) {
				t.Errorf("got %+v, %v", got, err)
			}
		})
	}
}

func TestAccountWithoutLoadBalancers(t *testing.T) { synctest.Test(t, testAccountWithoutLoadBalancers) }

func testAccountWithoutLoadBalancers(t *testing.T) {
	c := startCloud(t)
	s := c.account.Settings()
	s.NoLoadBalancers = true
	c.account.SetSettings(s)
	p, spec := c.open(t), c.Infrastructure(cloud.Owner{Cluster: cluster.Ref{Name: "demo", UID: "u"}})
	balancer := spec.LoadBalancer
	spec.LoadBalancer = nil
	have := c.build(t, spec)
	spec.LoadBalancer = balancer
	steps, err := p.PlanInfrastructure(spec)
	for _, step := range steps {
		if step.Kind == "load-balancer" {
			_, err = p.EnsureResource(t.Context(), cloud.EnsureResourceRequest{Owner: spec.Owner, Step: step, Have: have, Create: true})
		}
	}
	if !fault.Is(err, fault.Quota) || !strings.Contains(err.Error(), "spec.endpoint.address") {
		t.Errorf("got %v", err)
	}
}
