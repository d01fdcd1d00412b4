package workflows

import (
	"errors"
	"testing"

	"go.temporal.io/sdk/interceptor"
	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/testsuite"
	"go.temporal.io/sdk/worker"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/activities/cloudact"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// TestActivitiesAskTheRecord calls those that create for a cluster, or delete all of it, for each state of the record.
func TestActivitiesAskTheRecord(t *testing.T) {
	in, owner := groupInput(0), cloud.Owner{Cluster: demoRef}
	group := cloud.Owner{Cluster: demoRef, Group: in.Group}
	resource := func(o cloud.Owner) any {
		return cloudact.EnsureResourceInput{EnsureResourceRequest: cloud.EnsureResourceRequest{Owner: o, Step: cloud.Step{Key: "k"}, Create: true}}
	}
	image := func(create bool) any {
		return cloudact.EnsureImageInput{EnsureImageRequest: cloud.EnsureImageRequest{User: owner, Create: create}}
	}
	states := []struct {
		uid   string
		phase cluster.Phase
	}{
		{demoRef.UID, cluster.PhaseCreating},
		{demoRef.UID, cluster.PhaseReady},
		{demoRef.UID, cluster.PhaseDeleting},
		{demoRef.UID, cluster.PhaseDeleted},
		{"later", cluster.PhaseReady},
		{"later", cluster.PhaseDeleted},
	}
	for _, tc := range []struct {
		name, activity string
		in             any
		// goes has a + for each state in which the activity succeeds. In the others it fails for good, and creates nothing.
		goes string
	}{
		{"machine", "EnsureMachine", cloudact.EnsureMachineInput{
			Cloud: in.Cloud, Create: true, Machine: cloud.MachineSpec{ID: "m", Owner: group, Role: cluster.RoleWorker, ImageID: in.ImageID},
		}, "+++---"},
		{"network", "EnsureResource", resource(owner), "+++---"},
		{"placement group, which may be a stand-alone group's", "EnsureResource", resource(group), "+++--+"},
		{"import", "EnsureImage", image(true), "+++---"},
		{"search for an image", "EnsureImage", image(false), "+++---"},
		{"infrastructure", "DeleteResources", cloudact.DeleteResourcesInput{Owner: owner}, "+-++++"},
		{"secrets", "ForgetCluster", activities.ForgetClusterInput{Ref: demoRef}, "+-++--"},
	} {
		for i, state := range states {
			w := newFakeWorld()
			w.rev, w.record = 1, recordWith(in)
			w.record.Ref.UID, w.record.Phase = state.uid, state.phase
			env := (&testsuite.WorkflowTestSuite{}).NewTestActivityEnvironment()
			env.SetWorkerOptions(worker.Options{Interceptors: []interceptor.WorkerInterceptor{&attempt.Boundary{}}})
			env.RegisterActivity(w.activities().Cloud)
			env.RegisterActivity(w.activities().Records)
			_, err := env.ExecuteActivity(tc.activity, tc.in)
			refusal, _ := errors.AsType[*temporal.ApplicationError](err)
			if goes := tc.goes[i] == '+'; goes != (err == nil) || !goes && (refusal == nil || !refusal.NonRetryable() || len(w.creates) > 0) {
				t.Errorf("%s, record %v: %v; created %v", tc.name, state, err, w.creates)
			}
		}
	}
}
