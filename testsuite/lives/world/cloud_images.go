package world

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/cloudtest"
	"github.com/ichor-project/ichor/internal/cloud/httpcall"
)

const importTime = 20 * time.Second

type image struct {
	cloud.Image
	system system
}

func (a account) image(is func(*image) bool) *image { return firstOf(a.w.images, is) }

func noImage(op string) error {
	return &fault.Error{Kind: fault.Invalid, Op: op, Message: "there is no such image", Reason: fault.ImageMissing}
}

// EnsureImage does not adopt a failed import, and adds no user to a running one.
func (a account) EnsureImage(ctx context.Context, req cloud.EnsureImageRequest) (cloud.ImageResult, error) {
	uid := req.User.Cluster.UID
	var found *image
	var seen cloud.Image
	err := a.read(ctx, func() error {
		if found = a.image(func(i *image) bool { return i.Name == req.Spec.Name && i.State != cloud.ImageFailed }); found != nil {
			seen = found.Image
		}
		return nil
	})
	switch {
	case err != nil || found == nil && !req.Create:
		return cloud.ImageResult{}, err
	case found == nil:
		err = a.send(ctx, request{"import image " + req.Spec.Name, req.Spec.Name, httpcall.Create, cloudtest.CreateImage}, func(cloudtest.Effect) error {
			seen = a.w.startImport(req.Spec, uid)
			return nil
		})
	case slices.Contains(seen.Users, uid):
	case seen.State == cloud.ImageImporting:
		err = fault.New(fault.NotYet, "mark image "+seen.Name, "its import has not ended yet")
	default:
		err = a.write(ctx, func() error {
			found.Users = slices.Compact(slices.Sorted(slices.Values(append([]string{uid}, found.Users...))))
			seen = found.Image
			return nil
		})
	}
	if err != nil {
		return cloud.ImageResult{}, err
	}
	return cloud.ImageResult{Image: &seen, Created: found == nil}, nil
}

// startImport imports what the Image Factory has at the URL of a spec.
func (w *World) startImport(spec cloud.ImageSpec, user string) cloud.Image {
	i := &image{Image: cloud.Image{ID: fmt.Sprintf("image-%d", w.next()), Name: spec.Name, State: cloud.ImageImporting, Users: []string{user}}}
	w.images = append(w.images, i)
	w.after(w.scaled(importTime), func() {
		content, ok := w.factory.Describe(strings.TrimSuffix(spec.URL, ".gz")) // the provider of AWS unpacks a disk itself
		if !ok {
			i.State, i.Message = cloud.ImageFailed, "the download has failed"
			return
		}
		i.State, i.system = cloud.ImageReady, system{version: content.TalosVersion, schematic: content.Schematic}
	})
	return i.Image
}

func (a account) GetImage(ctx context.Context, id string) (out cloud.Image, err error) {
	err = a.read(ctx, func() error {
		found := a.image(func(i *image) bool { return i.ID == id })
		if found == nil {
			return fault.New(fault.NotFound, "read image "+id, "there is none")
		}
		out = found.Image
		return nil
	})
	return out, err
}

// usedBy reports whether a cluster has to release an image. A failed import needs no deletion.
func (i *image) usedBy(uid string) bool {
	return i.State != cloud.ImageFailed && slices.Contains(i.Users, uid)
}

// ReleaseImage waits for a running import. It reports a deletion at the next call.
func (a account) ReleaseImage(ctx context.Context, spec cloud.ImageSpec, user cloud.Owner) (bool, error) {
	released := true
	err := a.write(ctx, func() error {
		for _, i := range slices.Clone(a.w.images) {
			switch {
			case i.Name != spec.Name || !i.usedBy(user.Cluster.UID):
			case i.State == cloud.ImageImporting:
				released = false
			case len(i.Users) > 1:
				i.Users = missingFrom([]string{user.Cluster.UID}, i.Users)
			default:
				a.w.images, released = slices.DeleteFunc(a.w.images, func(o *image) bool { return o == i }), false
			}
		}
		return nil
	})
	return released && err == nil, err
}

func (a account) ListImages(ctx context.Context, user cloud.Owner) (out []cloud.Image, err error) {
	err = a.read(ctx, func() error {
		for _, i := range a.w.images {
			if i.usedBy(user.Cluster.UID) {
				out = append(out, i.Image)
			}
		}
		return nil
	})
	return out, err
}
