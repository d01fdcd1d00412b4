package workflows

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/mock"
	"go.temporal.io/sdk/testsuite"

	"github.com/ichor-project/ichor/activities/addons"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/lifecycle"
)

// No node becomes ready without its network plugin. Why that is missing is shown while the run waits, and is part of its error.
func TestCreationSaysWhyItsNetworkPluginIsMissing(t *testing.T) {
	const why = `no matches for kind "ServiceMonitor"`
	w := newFakeWorld()
	w.silent, w.poll = func(cloud.Machine) bool { return true }, 5*time.Second
	var meanwhile api.Progress
	mocks := func(env *testsuite.TestWorkflowEnvironment) {
		env.SetTestTimeout(24 * time.Hour) // of simulated time
		env.OnActivity("InstallAddons", mock.Anything, mock.Anything).Return(
			addons.InstallAddonsResult{Problems: []wire.AddonProblem{wire.FailedAddon("cni", why)}}, nil)
		env.RegisterDelayedCallback(func() {
			if answer, err := env.QueryWorkflow(api.QueryProgress); err != nil || answer.Get(&meanwhile) != nil {
				t.Errorf("no progress: %v", err)
			}
		}, 3*time.Minute)
	}
	spec := demoSpec()
	spec.Spec.Addons = []cluster.Addon{testAddon("cni", "1")}
	_, err := came[api.ProvisionResult](t, run(t, w, cluster.LifecycleID("demo"), lifecycle.ProvisionCluster, api.ProvisionInput{Cluster: spec}, mocks))
	if err == nil || !strings.Contains(err.Error(), "addon cni: "+why) {
		t.Errorf("the creation ends with: %v", err)
	}
	if meanwhile.Failure != nil || !strings.Contains(strings.Join(meanwhile.Notes, "\n"), "addon cni: "+why) {
		t.Errorf("the progress has the notes %q and the failure %v", meanwhile.Notes, meanwhile.Failure)
	}
}
