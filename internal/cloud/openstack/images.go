package openstack

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/httpcall"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

var glanceImages = collection[image]{of: glance, what: "image", path: "images", many: "images"}

// image is one of Glance. It has a tag for each cluster that uses it.
type image struct {
	record
	Owner   string   `json:"owner"`
	Tags    []string `json:"tags"`
	Format  string   `json:"disk_format"`
	Changed moment   `json:"updated_at"`
	// Identity and URL are properties that Ichor sets.
	Identity string `json:"ichor_image"`
	URL      string `json:"ichor_url"`
	// Task and Stores are set while Glance imports it.
	Task   string `json:"os_glance_import_task"`
	Stores string `json:"os_glance_importing_to_stores"`
}

// failedTag marks an image that cannot be filled. Glance itself returns such a one to the status of a new image.
const failedTag = plainPrefix + "failed"

// stalledAfter is longer than any transfer. An image keeps its status if the process of Glance ends that was filling it.
const stalledAfter = 3 * uploadTimeout

// idle reports whether an image is empty, and Glance is not fetching it.
func (i image) idle() bool { return i.Status == "queued" && i.Task+i.Stores == "" }

func userTag(o cloud.Owner) string { return plainKey(cluster.TagImageUser + o.Cluster.UID) }

func (i image) convert() cloud.Image {
	out := cloud.Image{ID: i.ID, Name: cmp.Or(i.Identity, i.Name), State: cloud.ImageImporting, Users: cloud.ImageUsers(tagsIn(i.Tags))}
	switch {
	case i.Status == "active":
		out.State = cloud.ImageReady
	case slices.Contains(i.Tags, failedTag):
		out.State, out.Message = cloud.ImageFailed, "neither the cloud nor the Ichor worker could fetch and store it"
	case !slices.Contains([]string{"queued", "saving", "uploading", "importing"}, i.Status):
		out.State, out.Message = cloud.ImageFailed, "its status is "+i.Status
	case !i.idle() && !i.Changed.IsZero() && time.Since(i.Changed.Time) > stalledAfter:
		out.State, out.Message = cloud.ImageFailed, "its status has been "+i.Status+" for hours"
	}
	return out
}

// images finds, imports and releases images.
type images struct {
	*client
	factory httpcall.Factory
}

// ownImages lists those that Ichor has made in the project. Other projects can offer images with any name and tags.
func (s *images) ownImages(ctx context.Context, filter, value string) ([]image, error) {
	project, err := s.project(ctx)
	if err != nil {
		return nil, err
	}
	all, err := glanceImages.list(ctx, s.client, url.Values{filter: {value}})
	return where(all, func(i image) bool { return i.Owner == project && i.Identity != "" }), err
}

// named returns the images with a name, the one to keep first: a ready one, then the oldest.
func (s *images) named(ctx context.Context, name string) ([]image, error) {
	all, err := s.ownImages(ctx, "name", name)
	all = slices.DeleteFunc(all, func(i image) bool { return i.Identity != name })
	rank := map[cloud.ImageState]int{cloud.ImageImporting: 1, cloud.ImageFailed: 2}
	slices.SortFunc(all, func(a, b image) int {
		return cmp.Or(rank[a.convert().State]-rank[b.convert().State], a.CreatedAt.Compare(b.CreatedAt.Time), strings.Compare(a.ID, b.ID))
	})
	return all, err
}

// EnsureImage implements cloud.Images. A failed image is not adopted. It goes when another one has taken its place.
func (s *images) EnsureImage(ctx context.Context, req cloud.EnsureImageRequest) (result cloud.ImageResult, _ error) {
	sendBy := s.calls.SendBy()
	if req.Spec.Name == "" || req.User.Cluster.UID == "" {
		return result, fault.New(fault.Internal, "import image", "an image needs a name and a user")
	}
	have, err := s.named(ctx, req.Spec.Name)
	if err != nil {
		return result, err
	}
	if len(have) == 0 || have[0].convert().State == cloud.ImageFailed {
		if !req.Create {
			return result, nil
		}
		made, err := s.createImage(ctx, req, sendBy)
		if err != nil {
			return result, err
		}
		return cloud.ImageResult{Image: new(made.convert()), Created: true}, nil
	}
	kept := &have[0]
	if err := s.mark(ctx, kept, userTag(req.User)); err != nil {
		return result, err
	}
	for _, extra := range have[1:] {
		s.log.WarnContext(ctx, "removing a duplicate or failed image", "image", req.Spec.Name, "kept", kept.ID, "duplicate", extra.ID)
		if err := s.mark(ctx, kept, where(extra.Tags, func(t string) bool { return strings.HasPrefix(t, userTag(cloud.Owner{})) })...); err != nil {
			return result, err
		}
		if err := glanceImages.remove(ctx, s.client, extra.ID, ""); err != nil && !fault.Is(err, fault.Conflict) { // see ReleaseImage
			return result, err
		}
		result.Removed++
	}
	result.Image = new(kept.convert())
	return result, nil
}

// mark adds the tags that an image lacks. Each has a request of its own, which leaves the others as they are.
func (s *images) mark(ctx context.Context, i *image, tags ...string) error {
	for _, t := range tags {
		if slices.Contains(i.Tags, t) {
			continue
		}
		if err := s.change(ctx, "tag image "+i.Name, glance, http.MethodPut, "images/"+i.ID+"/tags/"+url.PathEscape(t), nil); err != nil {
			return err
		}
		i.Tags = append(i.Tags, t)
	}
	return nil
}

// GetImage implements cloud.Images. If an image of Ichor is empty and Glance is not fetching it, the call uploads it.
func (s *images) GetImage(ctx context.Context, id string) (cloud.Image, error) {
	i, err := glanceImages.get(ctx, s.client, id)
	if err != nil {
		return cloud.Image{}, err
	}
	out := i.convert()
	if out.State != cloud.ImageImporting || !i.idle() || i.URL == "" {
		return out, nil
	}
	failure := s.upload(ctx, i)
	switch {
	case fault.Is(failure, fault.Conflict): // another process has begun
		return out, nil
	case !fault.Is(failure, fault.Invalid, fault.Quota):
		return out, failure
	}
	out.State, out.Message = cloud.ImageFailed, failure.Error()
	return out, s.mark(ctx, &i, failedTag)
}

// ReleaseImage implements cloud.Images. Where disks are clones of their image, as on Ceph, Glance refuses the deletion while such
// machines exist. The image then keeps its tag, and goes with the cluster. The error is Conflict if that has no machine any more.
func (s *images) ReleaseImage(ctx context.Context, spec cloud.ImageSpec, user cloud.Owner) (bool, error) {
	have, err := s.named(ctx, spec.Name)
	if err != nil {
		return false, err
	}
	released := true // when a list shows it
	for _, i := range where(have, func(i image) bool { return slices.Contains(i.Tags, userTag(user)) }) {
		if len(i.convert().Users) > 1 {
			err = s.change(ctx, "untag image "+i.Name, glance, http.MethodDelete, "images/"+i.ID+"/tags/"+url.PathEscape(userTag(user)), nil)
		} else if err = glanceImages.remove(ctx, s.client, i.ID, ""); fault.HTTPStatusOf(err) == http.StatusConflict {
			if own, unread := s.serversOf(ctx, cloud.Owner{Cluster: user.Cluster}); unread != nil || len(own) == 0 {
				way := remedy.KeepImage(i.ID, userTag(user))
				return false, cmp.Or[error](unread, &fault.Error{
					Kind: fault.Conflict, Op: "delete image " + i.Name, Remedy: way, Message: "disks are still based on it; " + string(way),
				})
			}
			s.log.InfoContext(ctx, "an image stays while disks are based on it", "image", i.Name, "cluster", user.Cluster.Name)
			continue
		}
		if err != nil && fault.HTTPStatusOf(err) != http.StatusNotFound {
			return false, err
		}
		released = false
	}
	return released, nil
}

// ListImages implements cloud.Images.
func (s *images) ListImages(ctx context.Context, user cloud.Owner) ([]cloud.Image, error) {
	if user.Cluster.UID == "" {
		return nil, fault.New(fault.Internal, "list images", "the user has no cluster uid")
	}
	have, err := s.ownImages(ctx, "tag", userTag(user))
	if err != nil {
		return nil, err
	}
	out := []cloud.Image{}
	for _, i := range where(have, func(i image) bool { return slices.Contains(i.Tags, userTag(user)) }) {
		out = append(out, i.convert())
	}
	slices.SortFunc(out, func(a, b cloud.Image) int {
		return cmp.Or(strings.Compare(a.Name, b.Name), strings.Compare(a.ID, b.ID))
	})
	return out, nil
}
