package drift

import (
	"context"
	"fmt"
	"testing"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/advice"
	"github.com/ichor-project/ichor/testsuite/fixture"
)

// lentNetwork has a network that existed before the cluster, and that its owner may have changed.
type lentNetwork struct {
	*driftedCloud
	changed bool
}

func (l *lentNetwork) Open(context.Context, cluster.Cloud) (cloud.Provider, string, error) {
	return l, "acc", nil
}

func (l *lentNetwork) PlanInfrastructure(cloud.InfrastructureSpec) ([]cloud.Step, error) {
	return []cloud.Step{{Name: "net", Kind: "network", Key: "network", Title: "network net"}}, nil
}

func (l *lentNetwork) EnsureResource(context.Context, cloud.EnsureResourceRequest) (out cloud.ResourceResult, err error) {
	if l.changed {
		err = fault.New(fault.Invalid, "find the network", "it has another range")
	}
	return out, err
}

func TestExistingNetworkIsLeftToItsOwner(t *testing.T) {
	s := fixture.New()
	s.Rec.Spec.Network.Existing = &cluster.ExistingNetwork{Network: "net", Subnet: "sub", CIDR: "10.0.0.0/24"}
	u, network := activitiesOf(s), &lentNetwork{&driftedCloud{Group: &fixture.Group{}}, true}
	u.Clouds = network
	advice.Follow(t, advice.Person{
		Sees: func() (text string) {
			out, err := fixture.Act(t, u.CompareCloud, CompareCloudInput{Ref: fixture.Ref})
			fixture.WantType(t, err, "")
			for _, d := range out.Differences {
				text += fmt.Sprintln(d.What, d.Remedy)
			}
			return text
		},
		Types: func([]string) string {
			network.changed = false
			return ""
		},
	}, "it has another range", remedy.RestoreExisting())
}
