package cloudscale

import (
	"cmp"
	"context"
	"maps"
	"net/url"
	"path"
	"slices"
	"strings"
	"time"

	sdk "github.com/cloudscale-ch/cloudscale-go-sdk/v8"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/httpcall"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// firmwareUEFI is the firmware that Talos needs; the API's default is BIOS. The user data handling
// has to be pass-through: the default adds a cloud-init header to the machine config, and the node
// would stay in maintenance mode.
const firmwareUEFI = "uefi"

// imported is an import and its image, which have the same id.
type imported struct {
	cloud.Image
	tags    sdk.TagMap
	created time.Time // of the image; zero while there is only an import
	exists  bool      // the import has ended and the image is listed
}

// images finds, imports and releases custom images.
type images struct{ *account }

// EnsureImage implements cloud.Images. A failed import is not adopted, so that the next create
// starts another one.
func (s *images) EnsureImage(ctx context.Context, req cloud.EnsureImageRequest) (cloud.ImageResult, error) {
	sendBy := s.calls.SendBy()
	body, err := importRequest(req)
	if err != nil {
		return cloud.ImageResult{}, err
	}
	result, err := s.findImage(ctx, req)
	if err != nil || result.Image != nil || !req.Create {
		return result, err
	}
	var made *sdk.CustomImageImport
	op := "import image " + req.Spec.Name
	err = s.calls.Call(ctx, httpcall.Request{Op: op, Verb: httpcall.Create, SendBy: sendBy}, func(ctx context.Context) (err error) {
		made, err = s.sdk.CustomImageImports.Create(ctx, body)
		return err
	})
	if err != nil {
		return result, err
	}
	if problem := cloud.MissingTags(imageTags(req), fromAPI(made).Tags); problem != "" || !plausibleID(made.UUID) {
		return result, fault.New(fault.Internal, op, "the cloud did not create what was requested: %s", cmp.Or(problem, "it has no id"))
	}
	im := imageOf(made.UUID, made.Tags, importState(made.Status), made.ErrorMessage)
	return cloud.ImageResult{Image: &im, Created: true}, nil
}

func importRequest(req cloud.EnsureImageRequest) (*sdk.CustomImageImportRequest, error) {
	op := "import image " + req.Spec.Name
	if req.Spec.Name == "" || req.User.Cluster.UID == "" {
		return nil, fault.New(fault.Internal, op, "an image needs a name and a user")
	}
	u, err := url.Parse(req.Spec.URL)
	if err != nil || u.Host == "" {
		return nil, fault.New(fault.Invalid, op, "the image's URL is not valid")
	}
	format := strings.TrimPrefix(path.Ext(u.Path), ".")
	if format != "qcow2" && format != "raw" {
		return nil, fault.New(fault.Invalid, op, "the cloud imports .qcow2 and .raw, not %q", path.Base(u.Path))
	}
	r := &sdk.CustomImageImportRequest{
		URL: req.Spec.URL, Name: req.Spec.Name, Slug: slug(req.Spec.Name),
		UserDataHandling: string(sdk.UserDataHandlingPassThrough), FirmwareType: firmwareUEFI, SourceFormat: format,
	}
	if req.Spec.Zone != "" {
		r.Zones = []string{req.Spec.Zone}
	}
	r.Tags = apiTags(imageTags(req))
	return r, nil
}

func imageTags(req cloud.EnsureImageRequest) map[string]string {
	return map[string]string{
		cluster.TagImage: req.Spec.Name,
		cluster.TagImageUser + req.User.Cluster.UID: req.User.Cluster.Name,
	}
}

// slug returns a short and unique slug, which the API demands.
func slug(name string) string { return "ichor-" + cloud.Fingerprint("image", name) }

// findImage returns the image with a name, adds the user's tag and deletes duplicates.
func (s *images) findImage(ctx context.Context, req cloud.EnsureImageRequest) (cloud.ImageResult, error) {
	var result cloud.ImageResult
	have, err := s.tagged(ctx, cluster.TagImage, req.Spec.Name)
	if err != nil {
		return result, err
	}
	s.retag(ctx, cluster.TagImage, req.Spec.Name, "custom-images")
	have = slices.DeleteFunc(have, func(i imported) bool { return i.State == cloud.ImageFailed })
	if len(have) == 0 {
		return result, nil
	}
	slices.SortFunc(have, compareImages)
	best := have[0]
	for _, extra := range have[1:] {
		if !extra.exists {
			continue // a running import cannot be deleted; its image is a duplicate later
		}
		s.log.WarnContext(ctx, "removing a duplicate image", "image", req.Spec.Name, "kept", best.ID, "duplicate", extra.ID)
		// The tags of its users are moved to the image that is kept.
		if err := s.markImage(ctx, &best, func(t sdk.TagMap) { copyMarks(t, extra.tags) }); err != nil {
			return result, err
		}
		if err := remove(ctx, s.calls, "image "+extra.Name, extra.ID, s.sdk.CustomImages.Delete); err != nil {
			return result, err
		}
		result.Removed++
	}
	err = s.markImage(ctx, &best, func(t sdk.TagMap) { t[cluster.TagImageUser+req.User.Cluster.UID] = req.User.Cluster.Name })
	if err != nil {
		return result, err
	}
	result.Image = &best.Image
	return result, nil
}

// compareImages orders duplicates: ready images come before imports, then the oldest, then the
// lowest id.
func compareImages(a, b imported) int {
	rank := map[cloud.ImageState]int{cloud.ImageReady: 0, cloud.ImageImporting: 1, cloud.ImageFailed: 2}
	return cmp.Or(rank[a.State]-rank[b.State], a.created.Compare(b.created), strings.Compare(a.ID, b.ID))
}

func copyMarks(to, from sdk.TagMap) {
	for k, v := range from {
		if strings.HasPrefix(k, cluster.TagImageUser) {
			to[k] = v
		}
	}
}

// tagged lists imports and images with one tag. It lists imports first: an import that ends in
// between is then found as an image.
func (s *images) tagged(ctx context.Context, key, value string) ([]imported, error) {
	imports, err := listTagged(ctx, s.account, "image imports", s.sdk.CustomImageImports, key, value)
	if err != nil {
		return nil, err
	}
	list, err := listTagged(ctx, s.account, "images", s.sdk.CustomImages, key, value)
	if err != nil {
		return nil, err
	}
	matches := func(t sdk.TagMap) bool {
		v, ok := t[key]
		return ok && (value == "" || v == value)
	}
	var out []imported
	for _, i := range list {
		if matches(i.Tags) {
			out = append(out, imported{Image: imageOf(i.UUID, i.Tags, cloud.ImageReady, ""), tags: i.Tags, created: i.CreatedAt, exists: true})
		}
	}
	for _, i := range imports {
		state := importState(i.Status)
		at := slices.IndexFunc(out, func(o imported) bool { return o.ID == i.UUID })
		switch {
		case at >= 0 && state == cloud.ImageFailed:
			out[at].State, out[at].Message = state, i.ErrorMessage
		case at < 0 && matches(i.Tags) && state != cloud.ImageReady: // the image of a successful import may have been deleted
			out = append(out, imported{Image: imageOf(i.UUID, i.Tags, state, i.ErrorMessage), tags: i.Tags})
		}
	}
	return out, nil
}

func imageOf(id string, tags sdk.TagMap, state cloud.ImageState, message string) cloud.Image {
	return cloud.Image{ID: id, Name: tags[cluster.TagImage], State: state, Message: message, Users: cloud.ImageUsers(tags)}
}

func importState(status string) cloud.ImageState {
	switch status {
	case "success":
		return cloud.ImageReady
	case "failed":
		return cloud.ImageFailed
	}
	return cloud.ImageImporting
}

// markImage edits the tags of an image. The API replaces all tags, so the result is read again. The
// error is NotYet while an import runs, since there is no image yet.
func (s *images) markImage(ctx context.Context, im *imported, edit func(sdk.TagMap)) error {
	want := maps.Clone(im.tags)
	edit(want)
	if maps.Equal(want, im.tags) {
		return nil
	}
	op := "mark image " + im.Name
	if !im.exists {
		return fault.New(fault.NotYet, op, "its import has not ended yet")
	}
	// The list may be outdated, and the tags of other users must not be lost.
	now, err := get(ctx, s.calls, "image", s.sdk.CustomImages, im.ID)
	if err != nil {
		return err
	}
	if want = maps.Clone(now.Tags); want == nil {
		want = sdk.TagMap{}
	}
	edit(want)
	err = s.calls.Call(ctx, httpcall.Request{Op: op, Verb: httpcall.Change}, func(ctx context.Context) error {
		r := &sdk.CustomImageRequest{}
		r.Tags = apiTags(want)
		return s.sdk.CustomImages.Update(ctx, im.ID, r)
	})
	if err != nil {
		return err
	}
	if now, err = get(ctx, s.calls, "image", s.sdk.CustomImages, im.ID); err != nil {
		return err
	}
	if !maps.Equal(now.Tags, want) {
		return fault.New(fault.Conflict, op, "another client changed its tags at the same time")
	}
	im.tags, im.Users = want, cloud.ImageUsers(want)
	return nil
}

// GetImage implements cloud.Images.
func (s *images) GetImage(ctx context.Context, id string) (cloud.Image, error) {
	i, err := get(ctx, s.calls, "image import", s.sdk.CustomImageImports, id)
	if err == nil && importState(i.Status) != cloud.ImageReady {
		return imageOf(id, i.Tags, importState(i.Status), i.ErrorMessage), nil
	}
	// The API answers 500 for an import that does not exist (the vendor's Ansible
	// collection). While an import runs there is no image either, so callers have to see
	// NotFound for some time.
	if err != nil && !fault.Is(err, fault.NotFound, fault.Unavailable) {
		return cloud.Image{}, err
	}
	// The image has the users' tags, and the API may delete its import earlier.
	im, err := get(ctx, s.calls, "image", s.sdk.CustomImages, id)
	if err != nil {
		return cloud.Image{}, err
	}
	return imageOf(id, im.Tags, cloud.ImageReady, ""), nil
}

// ReleaseImage implements cloud.Images. It is called until it returns true.
func (s *images) ReleaseImage(ctx context.Context, spec cloud.ImageSpec, user cloud.Owner) (bool, error) {
	have, err := s.tagged(ctx, cluster.TagImage, spec.Name)
	if err != nil {
		return false, err
	}
	mark := cluster.TagImageUser + user.Cluster.UID
	released := true
	for _, im := range have {
		_, marked := im.tags[mark]
		switch {
		case !marked || !im.exists && im.State == cloud.ImageFailed:
		case !im.exists: // a running import cannot be stopped: wait for its image
			released = false
		case len(im.Users) > 1:
			if err := s.markImage(ctx, &im, func(t sdk.TagMap) { delete(t, mark) }); err != nil {
				return false, err
			}
		default:
			if err := s.removeImage(ctx, im.ID, mark); err != nil {
				return false, err
			}
			released = false // until it is not listed any more
		}
	}
	return released, nil
}

// removeImage reads an image again and deletes it if no other cluster uses it.
func (s *images) removeImage(ctx context.Context, id, mark string) error {
	now, err := get(ctx, s.calls, "image", s.sdk.CustomImages, id)
	if fault.Is(err, fault.NotFound) {
		return nil
	}
	if err != nil {
		return err
	}
	for _, uid := range cloud.ImageUsers(now.Tags) {
		if cluster.TagImageUser+uid != mark {
			return fault.New(fault.Conflict, "delete image "+now.Name, "another cluster started to use it")
		}
	}
	return remove(ctx, s.calls, "image "+now.Name, id, s.sdk.CustomImages.Delete)
}

// ListImages implements cloud.Images. It leaves out failed imports, which need no deletion.
func (s *images) ListImages(ctx context.Context, user cloud.Owner) ([]cloud.Image, error) {
	if user.Cluster.UID == "" {
		return nil, fault.New(fault.Internal, "list images", "the user has no cluster uid")
	}
	have, err := s.tagged(ctx, cluster.TagImageUser+user.Cluster.UID, "")
	if err != nil {
		return nil, err
	}
	out := []cloud.Image{}
	for _, im := range have {
		if im.exists || im.State == cloud.ImageImporting {
			out = append(out, im.Image)
		}
	}
	slices.SortFunc(out, func(a, b cloud.Image) int {
		return cmp.Or(strings.Compare(a.Name, b.Name), strings.Compare(a.ID, b.ID))
	})
	return out, nil
}
