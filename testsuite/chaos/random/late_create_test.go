//go:build systems

package random

import (
	"testing"

	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/chaos/harness"
	"github.com/ichor-project/ichor/testsuite/devcloud/faults"
	"github.com/ichor-project/ichor/testsuite/promise"
)

// TestLateCreateWithOtherFlavor has a machine created after the timeout of the request, while
// the repeated request finds no capacity. The next flavor is a new request, and must not
// create a second machine.
func TestLateCreateWithOtherFlavor(t *testing.T) {
	t.Parallel()
	h := harness.Start(t, harness.Options{SharedAPIServers: true, Settings: harness.LateSettings()})
	g := &h.Spec.Spec.NodeGroups[0]
	*g.Count, g.Flavor, g.Alternatives = 1, h.Flavors()[0], []cluster.Alternative{{Flavor: h.Flavors()[1]}}
	g.Min, g.Max = 1, 1 // the alternative may be smaller
	for _, f := range []faults.Fault{
		{Nth: 1, Effect: faults.DelayThenCommit, Delay: faults.Duration(float64(harness.Late) * harness.Speed)},
		{Nth: 2, Effect: faults.OutOfStock, Count: 1},
	} {
		f.Route, f.Contains = h.Home.Routes.Machine, h.Flavors()[0]
		if err := h.AddFaults(t.Context(), f); err != nil {
			t.Fatal(err)
		}
	}
	h.MustProvision(t)
	launches, err := h.Launches(t.Context())
	if err != nil || len(launches) != h.Spec.Spec.ControlPlane.Replicas+1 {
		promise.NoDuplicate.If(len(launches) > h.Spec.Spec.ControlPlane.Replicas+1).Errorf(t, "machines were made by these names: %v, %v", launches, err)
	}
	for name, n := range launches {
		if n != 1 {
			promise.NoDuplicate.If(h.Home.Tokens).Errorf(t, "%s was made %d times", name, n)
		}
	}
	h.MustDelete(t)
}
