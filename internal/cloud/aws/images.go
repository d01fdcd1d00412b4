package aws

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	sdk "github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/httpcall"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

var _ cloud.Images = (*Provider)(nil)

// talosOwner is the account in which Talos publishes its images, one for each version, region
// and architecture (Talos, AWS guide). All have the schematic catalog.AWSPublished.
const talosOwner = "540036508848"

// selfOwned is the API's name for the account of the caller.
const selfOwned = "self"

// publishedName is the name of a published image.
func publishedName(s cloud.ImageSpec, region string) string {
	return "talos-" + s.Version + "-" + region + "-" + s.Arch
}

// ami is an image of this account or of another one.
type ami struct {
	cloud.Image
	snapshot string // of its root volume
	created  string
	tags     map[string]string
	// snapshotTags are set by imported only.
	snapshotTags map[string]string
}

// images finds, imports and releases the images of machines. It owns the uploads to the snapshots
// from which they are registered.
type images struct {
	*account
	factory httpcall.Factory
	blocks  *httpcall.Caller // for blocks of snapshots, with a rate limit of its own
	uploads *uploads
}

// EnsureImage implements cloud.Images. An image that Talos publishes is used as it is, without a
// tag. Others are imported: the import starts with an empty snapshot, whose id is the id of the
// image until the image is registered. Image names are unique in the account's region.
func (i *images) EnsureImage(ctx context.Context, req cloud.EnsureImageRequest) (cloud.ImageResult, error) {
	sendBy := i.calls.SendBy()
	op := "import image " + req.Spec.Name
	switch {
	case req.Spec.Name == "" || req.User.Cluster.UID == "":
		return cloud.ImageResult{}, fault.New(fault.Internal, op, "an image needs a name and a user")
	case req.Spec.Arch != "amd64" && req.Spec.Arch != "arm64":
		return cloud.ImageResult{}, fault.New(fault.Invalid, op, "the architecture %q is unknown", req.Spec.Arch)
	}
	if req.Spec.Schematic == catalog.AWSPublished {
		result, err := i.published(ctx, op, req.Spec)
		if err != nil || result.Image != nil {
			return result, err
		}
	}
	result, err := i.findImage(ctx, req)
	if err != nil || result.Image != nil || !req.Create {
		return result, err
	}
	return i.startImport(ctx, req, sendBy)
}

// published finds an image that Talos publishes.
func (i *images) published(ctx context.Context, op string, s cloud.ImageSpec) (cloud.ImageResult, error) {
	found, err := i.describeImages(ctx, op, &ec2.DescribeImagesInput{
		Owners: []string{talosOwner}, Filters: []types.Filter{filter("name", publishedName(s, i.region))},
	})
	if err != nil {
		return cloud.ImageResult{}, err
	}
	found = slices.DeleteFunc(found, func(a ami) bool { return a.State != cloud.ImageReady })
	if len(found) == 0 {
		return cloud.ImageResult{}, nil
	}
	// An image may be published again under the same name. Clusters pin the id that they got.
	newest := slices.MaxFunc(found, compareImages)
	newest.Name, newest.Users = s.Name, nil
	return cloud.ImageResult{Image: &newest.Image}, nil
}

// findImage adopts an imported image, or one that is being imported, and adds the user's tag.
func (i *images) findImage(ctx context.Context, req cloud.EnsureImageRequest) (cloud.ImageResult, error) {
	var result cloud.ImageResult
	images, snapshots, err := i.imported(ctx, "find image "+req.Spec.Name, filter("tag:"+cluster.TagImage, req.Spec.Name))
	if err == nil {
		images, snapshots, err = i.removeFailed(ctx, images, snapshots)
	}
	if err != nil {
		return result, err
	}
	if len(images) > 0 {
		result.Image, err = withUsers(ctx, images[0].Image, images[0].users(i.account), req.User.Cluster)
		return result, err
	}
	for n, s := range snapshots {
		if n == 0 {
			if result.Image, err = withUsers(ctx, s.image(), s.users(i.account), req.User.Cluster); err != nil {
				return result, err
			}
			continue
		}
		i.log.WarnContext(ctx, "removing a duplicate snapshot", "image", req.Spec.Name, "kept", snapshots[0].id, "duplicate", s.id)
		if err := i.deleteSnapshot(ctx, s.id); err != nil {
			return result, err
		}
		result.Removed++
	}
	return result, nil
}

// removeFailed removes what failed imports have left, and returns the rest. A failed image has the name that the next one needs.
func (i *images) removeFailed(ctx context.Context, images []ami, snapshots []snapshot) (good []ami, usable []snapshot, err error) {
	for _, a := range images {
		if a.State != cloud.ImageFailed {
			good = append(good, a)
		} else if err := i.removeImage(ctx, &a); err != nil {
			return nil, nil, err
		}
	}
	for _, s := range snapshots {
		if s.state != types.SnapshotStateError {
			usable = append(usable, s)
		} else if err := i.deleteSnapshot(ctx, s.id); err != nil {
			return nil, nil, err
		}
	}
	return good, usable, nil
}

// compareImages orders images by age and id.
func compareImages(a, b ami) int {
	return cmp.Or(strings.Compare(a.created, b.created), strings.Compare(a.ID, b.ID))
}

// imported lists images of the account, and snapshots that belong to none of them, both with the
// one to keep first. Failed ones are included.
func (i *images) imported(ctx context.Context, op string, f types.Filter) ([]ami, []snapshot, error) {
	snapshots, err := i.describeSnapshots(ctx, op, &ec2.DescribeSnapshotsInput{OwnerIds: []string{selfOwned}, Filters: []types.Filter{f}})
	if err != nil {
		return nil, nil, err
	}
	images, err := i.describeImages(ctx, op, &ec2.DescribeImagesInput{Owners: []string{selfOwned}, Filters: []types.Filter{f}})
	if err != nil {
		return nil, nil, err
	}
	slices.SortFunc(images, compareImages)
	for n := range images {
		a := &images[n]
		if s := slices.IndexFunc(snapshots, func(s snapshot) bool { return s.id == a.snapshot }); s >= 0 {
			a.snapshotTags, a.Users = snapshots[s].tags, usersOf(a.tags, snapshots[s].tags)
		}
	}
	snapshots = slices.DeleteFunc(snapshots, func(s snapshot) bool {
		return slices.ContainsFunc(images, func(a ami) bool { return a.snapshot == s.id })
	})
	slices.SortFunc(snapshots, func(a, b snapshot) int { return cmp.Or(a.started.Compare(b.started), strings.Compare(a.id, b.id)) })
	return images, snapshots, nil
}

// withUsers adds users to an image.
func withUsers(ctx context.Context, im cloud.Image, users *imageUsers, add ...cluster.Ref) (*cloud.Image, error) {
	for _, user := range add {
		if err := users.add(ctx, user); err != nil {
			return nil, err
		}
	}
	im.Users = users.uids()
	return &im, nil
}

func (i *images) describeImages(ctx context.Context, op string, in *ec2.DescribeImagesInput) ([]ami, error) {
	return pages(ctx, i.calls, op, i.ec2.DescribeImages, in, &in.NextToken, func(page *ec2.DescribeImagesOutput) ([]ami, *string) {
		var out []ami
		for n := range page.Images {
			if page.Images[n].State == types.ImageStateDeregistered { // it is still returned for a while (SDK, DescribeImages)
				i.existence.Deleted(sdk.ToString(page.Images[n].ImageId))
				continue
			}
			a := amiOf(&page.Images[n])
			at, err := time.Parse(time.RFC3339, a.created)
			if err != nil {
				at = time.Time{}
			}
			i.existence.Seen(a.ID, at)
			out = append(out, a)
		}
		return out, page.NextToken
	})
}

func amiOf(i *types.Image) ami {
	tags := tagMap(i.Tags)
	out := ami{
		Image: cloud.Image{
			ID: sdk.ToString(i.ImageId), Name: cmp.Or(tags[cluster.TagImage], sdk.ToString(i.Name)), State: imageState(i.State), Users: usersOf(tags),
		},
		created: sdk.ToString(i.CreationDate), tags: tags,
	}
	if i.StateReason != nil && out.State == cloud.ImageFailed {
		out.Message = httpcall.Clip(sdk.ToString(i.StateReason.Message))
	}
	for _, b := range i.BlockDeviceMappings {
		if b.Ebs != nil && sdk.ToString(b.DeviceName) == sdk.ToString(i.RootDeviceName) {
			out.snapshot = sdk.ToString(b.Ebs.SnapshotId)
		}
	}
	return out
}

func imageState(s types.ImageState) cloud.ImageState {
	switch s {
	case types.ImageStateAvailable:
		return cloud.ImageReady
	case types.ImageStatePending, types.ImageStateTransient:
		return cloud.ImageImporting
	case types.ImageStateInvalid, types.ImageStateDeregistered, types.ImageStateFailed, types.ImageStateError, types.ImageStateDisabled:
		return cloud.ImageFailed
	}
	return cloud.ImageImporting
}

// GetImage implements cloud.Images. For the id of an import it continues the import, and returns
// the id of the image once it is registered.
func (i *images) GetImage(ctx context.Context, id string) (cloud.Image, error) {
	const op = "read image"
	switch {
	case !plausibleID(id):
		return cloud.Image{}, fault.New(fault.Invalid, op, "%q is not an id of this cloud", id)
	case strings.HasPrefix(id, snapshotPrefix):
		return i.continueImport(ctx, id)
	}
	found, err := i.describeImages(ctx, op, &ec2.DescribeImagesInput{ImageIds: []string{id}})
	if fault.Is(err, fault.NotFound) || err == nil && len(found) == 0 {
		return cloud.Image{}, i.existence.Missing(op, id)
	}
	if err != nil {
		return cloud.Image{}, err
	}
	return found[0].Image, nil
}

// ReleaseImage implements cloud.Images. It is called until it returns true.
func (i *images) ReleaseImage(ctx context.Context, spec cloud.ImageSpec, user cloud.Owner) (bool, error) {
	op := "clean up image " + spec.Name
	if spec.Name == "" || user.Cluster.UID == "" {
		return false, fault.New(fault.Internal, op, "an image needs a name and a user")
	}
	images, snapshots, err := i.imported(ctx, op, filter("tag:"+cluster.TagImage, spec.Name))
	if err != nil {
		return false, err
	}
	uid, released := user.Cluster.UID, true
	release := func(users *imageUsers, image, snapshot string, remove func() error) error {
		uids := users.uids()
		// A snapshot without any user is the rest of an image that was deregistered.
		if len(uids) > 0 && !slices.Contains(uids, uid) {
			return nil
		}
		released = false // until a read shows it
		if len(uids) > 1 {
			return users.drop(ctx, uid)
		}
		if used, err := i.usedByOthers(ctx, op, uid, image, snapshot); used || err != nil {
			return err // the next call removes the tag only
		}
		return remove()
	}
	for _, a := range images {
		if err := release(a.users(i.account), a.ID, a.snapshot, func() error { return i.removeImage(ctx, &a) }); err != nil {
			return false, err
		}
	}
	for _, s := range snapshots {
		if err := release(s.users(i.account), "", s.id, func() error { return i.deleteSnapshot(ctx, s.id) }); err != nil {
			return false, err
		}
	}
	return released, nil
}

// usedByOthers reads an image and its snapshot again before they are removed. Since they were
// listed, another cluster may have started to use them.
func (i *images) usedByOthers(ctx context.Context, op, uid, image, snapshot string) (bool, error) {
	var users []string
	if image != "" {
		found, err := i.describeImages(ctx, op, &ec2.DescribeImagesInput{ImageIds: []string{image}})
		if err != nil && !fault.Is(err, fault.NotFound) {
			return false, err
		}
		for _, a := range found {
			users = append(users, a.Users...)
		}
	}
	if snapshot != "" {
		found, err := i.describeSnapshots(ctx, op, &ec2.DescribeSnapshotsInput{SnapshotIds: []string{snapshot}})
		if err != nil && !fault.Is(err, fault.NotFound) {
			return false, err
		}
		for _, s := range found {
			users = append(users, usersOf(s.tags)...)
		}
	}
	return slices.ContainsFunc(users, func(u string) bool { return u != uid }), nil
}

// removeImage removes an image and its snapshot.
func (i *images) removeImage(ctx context.Context, a *ami) error {
	_, err := send(ctx, i.calls, httpcall.Request{Op: "delete image " + a.Name, Verb: httpcall.Remove}, i.ec2.DeregisterImage,
		&ec2.DeregisterImageInput{ImageId: sdk.String(a.ID)})
	// A list may still show an image that is deregistered, and a second request for it gets either code.
	if code := codeOf(err); err != nil && code != codeNoImage && code != codeImageNotReady {
		return err
	}
	i.existence.Deleted(a.ID)
	if a.snapshot == "" {
		return nil
	}
	return i.deleteSnapshot(ctx, a.snapshot)
}

// ListImages implements cloud.Images. Its reads are retried, as those of ListResources.
func (i *images) ListImages(ctx context.Context, user cloud.Owner) ([]cloud.Image, error) {
	if user.Cluster.UID == "" {
		return nil, fault.New(fault.Internal, "list images", "the user has no cluster uid")
	}
	images, snapshots, err := i.imported(httpcall.WithReadRetries(ctx), "list images", filter("tag-key", cluster.TagImage))
	if err != nil {
		return nil, err
	}
	out := []cloud.Image{}
	for _, a := range images {
		out = append(out, a.Image)
	}
	for _, s := range snapshots {
		out = append(out, s.image())
	}
	out = slices.DeleteFunc(out, func(im cloud.Image) bool { return !slices.Contains(im.Users, user.Cluster.UID) })
	slices.SortFunc(out, func(a, b cloud.Image) int {
		return cmp.Or(strings.Compare(a.Name, b.Name), strings.Compare(a.ID, b.ID))
	})
	return out, nil
}
