package runbook

import (
	enumspb "go.temporal.io/api/enums/v1"
	"go.temporal.io/sdk/temporal"
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/workflows/api"
)

// ReleaseImage tells the cloud that the cluster does not use the images any more.
func (l *Runbook) ReleaseImage(ctx workflow.Context, f cluster.Pinned) error {
	for _, i := range f.Images() {
		in := ImageInput(l.Ref(), l.Spec, i, l.CloudContext)
		in.Release = true
		if _, err := HoldImage(ctx, &l.Caller, in); err != nil {
			return err
		}
	}
	return nil
}

// HoldImage runs the workflow HoldImage, after other clusters have finished theirs for the same image.
func HoldImage(ctx workflow.Context, d *Caller, in api.ImageInput) (api.ImageResult, error) {
	summary := "use image " + in.Image.Name
	if in.Release {
		summary = "clean up image " + in.Image.Name
	}
	id := cluster.ImageID(in.Cloud.Provider, in.Account, in.Image.Name)
	for {
		var out api.ImageResult
		child := workflow.ExecuteChildWorkflow(workflow.WithChildOptions(ctx, workflow.ChildWorkflowOptions{
			WorkflowID:            id,
			WorkflowIDReusePolicy: enumspb.WORKFLOW_ID_REUSE_POLICY_ALLOW_DUPLICATE,
			ParentClosePolicy:     enumspb.PARENT_CLOSE_POLICY_REQUEST_CANCEL,
			WaitForCancellation:   true,
			StaticSummary:         summary,
		}), api.TypeHoldImage, in)
		err := Waiting(ctx, id, summary, func() error { return child.Get(ctx, &out) })
		if !temporal.IsWorkflowExecutionAlreadyStartedError(err) {
			return out, err
		}
		if err := Sleep(ctx, d.Timing().Backoff, "wait for another cluster that uses the image"); err != nil {
			return out, err
		}
	}
}

// ImageInput returns the input of HoldImage. The image's name has its content and its zone, since an
// image is imported into the zone of its users.
func ImageInput(ref cluster.Ref, spec cluster.Spec, f cluster.Pinned, cloudContext api.CloudContext) api.ImageInput {
	return api.ImageInput{
		Cloud: spec.Cloud, Account: cloudContext.Account, User: ref, CloudContext: cloudContext,
		Image: cloud.ImageSpec{
			Name: f.Image + "-" + spec.Cloud.Zone, Schematic: f.Schematic, Version: f.TalosVersion, Arch: f.Architecture(), URL: f.ImageURL,
			Zone: spec.Cloud.Zone,
		},
	}
}

// PinnedImage returns a former image as cluster.Pinned, the form of images in use.
func PinnedImage(f cluster.FormerImage) cluster.Pinned {
	return cluster.Pinned{Image: f.Image, ImageURL: f.ImageURL, Schematic: f.Schematic, TalosVersion: f.TalosVersion, Arch: f.Arch}
}

// MaxCleanups is how often resources that appear late are deleted before the workflow fails: after
// that something still creates them.
const MaxCleanups = 10
