// Package image imports operating system images and removes them after their last use.
package image

import (
	"go.temporal.io/sdk/workflow"

	"github.com/ichor-project/ichor/activities/cloudact"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
	"github.com/ichor-project/ichor/workflows/api"
	"github.com/ichor-project/ichor/workflows/runbook"
)

// HoldImage takes an image into use for a cluster, and imports it if needed, or releases it. Its
// workflow id is the lock of the image: two clusters never import it twice, and a release cannot
// delete it during a new use.
func HoldImage(ctx workflow.Context, in api.ImageInput) (api.ImageResult, error) {
	if err := runbook.CheckID(ctx, cluster.ImageID(in.Cloud.Provider, in.Account, in.Image.Name), api.TypeHoldImage); err != nil {
		return api.ImageResult{}, err
	}
	if err := runbook.RefuseByHand(ctx, "ichor apply imports images, and ichor delete cleans them up"); err != nil {
		return api.ImageResult{}, err
	}
	d := &runbook.Caller{CloudContext: in.CloudContext, BlocksOnRefusal: true}
	d.HandleResume(ctx)
	d.ShowBlocks(in.User.Name)
	runbook.TellParent(ctx)
	user := cloud.Owner{Cluster: in.User}
	if in.Release {
		return api.ImageResult{}, runbook.Do(ctx, d, d.Waiting("clean up "+in.Image.Name, d.Timing().Delete), runbook.A.Cloud.ReleaseImage,
			cloudact.ReleaseImageInput{Cloud: in.Cloud, Image: in.Image, User: user})
	}
	ev := &plan.CreateAttempt{}
	find := func(ctx workflow.Context, create bool) (*cloud.Image, error) {
		opts := d.Short("find image " + in.Image.Name)
		if create {
			opts = d.Once("import image " + in.Image.Name)
		}
		out, err := runbook.Call(ctx, d, opts, runbook.A.Cloud.EnsureImage, cloudact.EnsureImageInput{
			Cloud: in.Cloud, EnsureImageRequest: cloud.EnsureImageRequest{Spec: in.Image, User: user, Create: create},
		})
		return out.Image, err
	}
	if err := buildImage(ctx, d, in.Image, find); err != nil {
		return api.ImageResult{}, err
	}
	image, err := runbook.Ensure(ctx, d, ev, find)
	if err == nil && image.State != cloud.ImageReady {
		var done cloud.Image
		done, err = runbook.Call(ctx, d, d.Waiting("import "+in.Image.Name, d.Timing().Image), runbook.A.Cloud.WaitImage,
			cloudact.WaitImageInput{Cloud: in.Cloud, ID: image.ID})
		image = &done
	}
	if err != nil {
		// The lock is released only after the outcome of an unanswered import is known, so that the next
		// workflow finds the image.
		detached, cancel := workflow.NewDisconnectedContext(ctx)
		defer cancel()
		if ev.Unanswered {
			if _, serr := runbook.Find(detached, d, ev, find); serr != nil {
				workflow.GetLogger(ctx).Warn("the outcome of an image import is unknown", "image", in.Image.Name, "error", serr)
			}
		}
		return api.ImageResult{}, err
	}
	return api.ImageResult{ID: image.ID}, nil
}

// buildImage waits until the Image Factory has built an image that the cloud lacks: the import of
// the cloud times out before a first build has ended.
func buildImage(ctx workflow.Context, d *runbook.Caller, image cloud.ImageSpec, find runbook.FindOrCreate[cloud.Image]) error {
	if found, err := find(ctx, false); found != nil || err != nil {
		return err
	}
	return runbook.Do(ctx, d, d.Waiting("build "+image.Name, d.Timing().Image), runbook.A.Cloud.BuildImage, cloudact.BuildImageInput{Image: image})
}
