package world

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/fault"
)

const importTime = 20 * time.Second

type image struct {
	cloud.Image
	system system
}

func (a account) image(is func(*image) bool) *image {
	if i := slices.IndexFunc(a.w.images, is); i >= 0 {
		return a.w.images[i]
	}
	return nil
}

func imageName(s cloud.ImageSpec) string { return s.Name + "-" + s.Zone }

func (a account) EnsureImage(ctx context.Context, req cloud.EnsureImageRequest) (out cloud.ImageResult, err error) {
	err = a.write(ctx, func() error {
		found := a.image(func(i *image) bool { return i.Name == imageName(req.Spec) })
		if found == nil && !req.Create {
			return nil
		}
		if out.Created = found == nil; out.Created {
			found = &image{
				Image:  cloud.Image{ID: fmt.Sprintf("image-%d", a.w.next()), Name: imageName(req.Spec), State: cloud.ImageImporting},
				system: system{version: req.Spec.Version, schematic: req.Spec.Schematic},
			}
			a.w.images = append(a.w.images, found)
			a.w.after(importTime, func() { found.State = cloud.ImageReady })
		}
		found.Users = slices.Compact(slices.Sorted(slices.Values(append([]string{req.User.Cluster.UID}, found.Users...))))
		out.Image = new(found.Image)
		return nil
	})
	return out, err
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

func (a account) ReleaseImage(ctx context.Context, spec cloud.ImageSpec, user cloud.Owner) (bool, error) {
	err := a.write(ctx, func() error {
		if found := a.image(func(i *image) bool { return i.Name == imageName(spec) }); found != nil {
			found.Users = slices.DeleteFunc(slices.Clone(found.Users), func(uid string) bool { return uid == user.Cluster.UID })
		}
		a.w.images = slices.DeleteFunc(a.w.images, func(i *image) bool { return len(i.Users) == 0 })
		return nil
	})
	return err == nil, err
}

func (a account) ListImages(ctx context.Context, user cloud.Owner) (out []cloud.Image, err error) {
	err = a.read(ctx, func() error {
		for _, i := range a.w.images {
			if slices.Contains(i.Users, user.Cluster.UID) {
				out = append(out, i.Image)
			}
		}
		return nil
	})
	return out, err
}
