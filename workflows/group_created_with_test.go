package workflows

import (
	"strings"
	"testing"
	"time"

	"go.temporal.io/sdk/testsuite"

	"github.com/ichor-project/ichor/workflows/api"
)

// A group that gets another flavor says which machines have the old one, also when it gets the old one back.
func TestFormerMachines(t *testing.T) {
	in := scalable(2, 1, 3)
	in.Zone = "lpg1"
	other := in
	other.Flavor = "flex-8-2"
	former := func(env *testsuite.TestWorkflowEnvironment, flavor string, want int) {
		t.Helper()
		got := 0
		for _, m := range expect(t, env, map[api.MemberPhase]int{api.MemberReady: 3}).Members {
			if strings.HasPrefix(m.CreatedWith, flavor+",") {
				got++
			} else if m.CreatedWith != "" {
				t.Errorf("%s is made of %q", m.Name, m.CreatedWith)
			}
		}
		if got != want {
			t.Errorf("%d machines of %s, want %d", got, flavor, want)
		}
	}
	runGroup(t, newFakeWorld(), in, map[time.Duration]act{
		1 * time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
			env.SignalWorkflow(api.SignalConfigure, api.ConfigureRequest{RequestID: "c1", Input: other})
			env.SignalWorkflow(api.SignalIncreaseSize, api.ScaleRequest{RequestID: "i", Delta: 1, Origin: api.OriginPerson})
		},
		2 * time.Hour: func(env *testsuite.TestWorkflowEnvironment) {
			former(env, in.Flavor, 2)
			env.SignalWorkflow(api.SignalConfigure, api.ConfigureRequest{RequestID: "c2", Input: in})
		},
		3 * time.Hour: func(env *testsuite.TestWorkflowEnvironment) { former(env, other.Flavor, 1) },
		4 * time.Hour: end(demoRef),
	})
}
