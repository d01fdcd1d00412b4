package cloudact

import (
	"context"
	"fmt"
	"slices"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/attempt"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// PinVersionsInput is a spec and the capabilities of its cloud.
type PinVersionsInput struct {
	Spec         cluster.Spec       `json:"spec"`
	Capabilities cloud.Capabilities `json:"capabilities"`
}

// FreezeVersions resolves versions, contract, schematic and image, which are pinned from
// then on. Safe to repeat: a schematic is identified by its content.
func (c *Cloud) FreezeVersions(ctx context.Context, in PinVersionsInput) (cluster.Pinned, error) {
	defer attempt.Heartbeat(ctx, "querying the Image Factory")()
	p, _, err := c.Clouds.Open(ctx, in.Spec.Cloud)
	if err != nil {
		return cluster.Pinned{}, err
	}
	flavors, err := p.Flavors(ctx)
	if err != nil {
		return cluster.Pinned{}, err
	}
	// Only a new cluster gets here, not one that continues or returns from a backup.
	if problems := TooSmall(cluster.Spec{}, in.Spec, flavors); len(problems) > 0 {
		return cluster.Pinned{}, fault.Wrap(fault.Invalid, "check flavors", problems)
	}
	out, err := ResolveVersions(ctx, c.Factory, in.Spec, in.Capabilities, flavors)
	if err == nil {
		out.OwnImages, err = OwnImagesOf(ctx, p)
	}
	return out, err
}

// ResolveVersions resolves the image of a cluster, and those of groups whose machines have
// another architecture or extensions of their own. A group with an existing image is left out.
func ResolveVersions(
	ctx context.Context, factory activities.Factory, spec cluster.Spec, caps cloud.Capabilities, flavors []cloud.Flavor,
) (cluster.Pinned, error) {
	main, err := factory.Pin(ctx, spec, spec.Talos, ArchOf(flavors, spec.ControlPlane.Flavor), caps)
	if err != nil {
		return cluster.Pinned{}, err
	}
	out := main
	for i, g := range spec.NodeGroups {
		talos, own := spec.TalosOf(g.Name), ArchOf(flavors, g.Flavor)
		if g.Image != "" || talos.SameImage(spec.Talos) && own == main.Arch {
			continue
		}
		runs, err := factory.Pin(ctx, spec, talos, own, caps)
		if err != nil {
			return cluster.Pinned{}, fault.Wrap(fault.KindOf(err), fmt.Sprintf("spec.nodeGroups[%d]", i), err)
		}
		out = out.WithVariant(g.Name, runs)
	}
	return out, nil
}

// ArchOf returns the architecture of a flavor, empty for cluster.DefaultArch.
func ArchOf(flavors []cloud.Flavor, name string) string {
	i := slices.IndexFunc(flavors, func(f cloud.Flavor) bool { return f.Name == name })
	if i < 0 || flavors[i].Arch == cluster.DefaultArch {
		return ""
	}
	return flavors[i].Arch
}

func images(ctx context.Context, clouds activities.Clouds, c cluster.Cloud) (cloud.Images, cloud.Capabilities, error) {
	return activities.OpenAs[cloud.Images](ctx, clouds, c, "does not support image imports")
}

// EnsureImageInput names an image and the cluster that uses it; Create as in
// EnsureMachineInput. The caller holds the image's lock.
type EnsureImageInput struct {
	Cloud cluster.Cloud `json:"cloud"`
	cloud.EnsureImageRequest
}

// EnsureImage finds or imports an image, and tags it with the cluster as a user.
func (c *Cloud) EnsureImage(ctx context.Context, in EnsureImageInput) (cloud.ImageResult, error) {
	im, _, err := images(ctx, c.Clouds, in.Cloud)
	if err != nil {
		return cloud.ImageResult{}, err
	}
	defer attempt.Heartbeat(ctx, "ensuring image "+in.Spec.Name)()
	if err := activities.MayCreate(ctx, c.Store, in.User); err != nil { // a search tags the image, too
		return cloud.ImageResult{}, err
	}
	return im.EnsureImage(ctx, in.EnsureImageRequest)
}

// BuildImageInput names an image that a cloud will download.
type BuildImageInput struct {
	Image cloud.ImageSpec `json:"image"`
}

// BuildImage returns when the Image Factory has built an image: a cloud that imports it
// would not wait that long.
func (c *Cloud) BuildImage(ctx context.Context, in BuildImageInput) error {
	defer attempt.Heartbeat(ctx, "building "+in.Image.Name)()
	return c.Factory.BuildImage(ctx, in.Image.URL)
}

// WaitImageInput names an image that is being imported.
type WaitImageInput struct {
	Cloud cluster.Cloud `json:"cloud"`
	ID    string        `json:"id"`
}

// WaitImage returns an image when it is ready. Errors: Invalid, with the cloud's reason, when
// the import failed.
func (c *Cloud) WaitImage(ctx context.Context, in WaitImageInput) (cloud.Image, error) {
	var now cloud.Image
	im, caps, err := images(ctx, c.Clouds, in.Cloud)
	if err != nil {
		return now, err
	}
	err = attempt.Poll(ctx, "wait for image import", caps.Poll, untilVisible(caps, func(ctx context.Context) (bool, string, error) {
		i, err := im.GetImage(ctx, in.ID)
		if err != nil {
			return false, "", err
		}
		now = i
		if i.State == cloud.ImageFailed {
			return false, "", fault.New(fault.Invalid, "import image "+i.Name, "the cloud could not import it: %s", i.Message)
		}
		return i.State == cloud.ImageReady, string(i.State), nil
	}))
	return now, err
}

// ReleaseImageInput names an image and the cluster that stops using it.
type ReleaseImageInput struct {
	Cloud cluster.Cloud   `json:"cloud"`
	Image cloud.ImageSpec `json:"image"`
	User  cloud.Owner     `json:"user"`
}

// ReleaseImage removes the cluster's tag from an image, and deletes the image when no other
// cluster uses it. The caller holds the image's lock.
func (c *Cloud) ReleaseImage(ctx context.Context, in ReleaseImageInput) error {
	im, caps, err := images(ctx, c.Clouds, in.Cloud)
	if err != nil {
		return err
	}
	return attempt.Poll(ctx, "clean up image "+in.Image.Name, caps.Poll, func(ctx context.Context) (bool, string, error) {
		done, err := im.ReleaseImage(ctx, in.Image, in.User)
		return done, "is being cleaned up", err
	})
}
