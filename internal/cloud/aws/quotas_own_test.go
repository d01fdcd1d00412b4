package aws_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/devcloud/aws/account"
)

func TestQuotaCountsAClusterOnce(t *testing.T) { synctest.Test(t, testQuotaCountsAClusterOnce) }

func testQuotaCountsAClusterOnce(t *testing.T) {
	c := startCloud(t)
	c.account.SetSettings(account.NewAccount())
	for _, id := range []string{"a", "b"} {
		if _, err := c.launch(t, c.Machine(cloud.Owner{Cluster: cluster.Ref{Name: "demo", UID: "u"}, Group: "workers"}, id)); err != nil {
			t.Fatal(err)
		}
	}
	time.Sleep(time.Second) // until they are listed
	needs := func(name string, more bool) cloud.Needs {
		return cloud.Needs{
			Infrastructure: cloud.InfrastructureSpec{Owner: cloud.Owner{Cluster: cluster.Ref{Name: name}}},
			Machines:       []cloud.MachineNeeds{group("spec.nodeGroups[0]", "m6i.large", 2, 2)}, Exists: more,
		}
	}
	const full = "spec.nodeGroups[0].flavor|is 5 vCPUs, of which 4 are in use"
	c.wantProblems(t, needs("demo", false))
	c.wantProblems(t, needs("demo", true), full)
	c.wantProblems(t, needs("other", false), full)
}
