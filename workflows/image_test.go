package workflows

import (
	"context"
	"testing"

	"github.com/google/go-cmp/cmp"
	"go.temporal.io/sdk/activity"
	"go.temporal.io/sdk/converter"
	"go.temporal.io/sdk/testsuite"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/image"
)

// The Image Factory builds an image that the cloud lacks before the cloud downloads it.
func TestImagesAreBuiltBeforeTheyAreImported(t *testing.T) {
	for name, tc := range map[string]struct {
		have []cloud.Image
		want []string
	}{
		"a new image":       {nil, []string{"EnsureImage", "BuildImage", "EnsureImage"}},
		"one that there is": {[]cloud.Image{{ID: "image-1", State: cloud.ImageReady}}, []string{"EnsureImage", "EnsureImage"}},
	} {
		t.Run(name, func(t *testing.T) {
			w := newFakeWorld()
			w.images, w.rev, w.record = tc.have, 1, cluster.Record{Ref: demoRef, Phase: cluster.PhaseCreating}
			spec := cloud.ImageSpec{Name: "talos", URL: "https://factory.example/image"}
			var calls []string
			env := simulate(t, func() *testsuite.TestWorkflowEnvironment {
				env := newEnv(t, w, cluster.ImageID("fake", "acct", spec.Name))
				env.SetOnActivityStartedListener(func(info *activity.Info, _ context.Context, _ converter.EncodedValues) {
					calls = append(calls, info.ActivityType.Name)
				})
				env.ExecuteWorkflow(image.HoldImage, api.ImageInput{
					Cloud: cluster.Cloud{Provider: "fake"}, Account: "acct", User: demoRef, Image: spec,
					CloudContext: api.CloudContext{Account: "acct", Capabilities: fakeProvider{}.Capabilities()},
				})
				return env
			})
			if err := env.GetWorkflowError(); err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(tc.want, calls); diff != "" {
				t.Errorf("activities (-want +got):\n%s", diff)
			}
		})
	}
}
