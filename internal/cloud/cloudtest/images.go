package cloudtest

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
)

// images returns the provider if it implements cloud.Images. Other providers pass these tests.
func images(t *testing.T, w Cloud) (cloud.Images, bool) {
	t.Helper()
	i, ok := w.Open(t).(cloud.Images)
	return i, ok
}

// testPublished checks that a public image is used and not changed.
func testPublished(t *testing.T, w Cloud) {
	pub, ok := w.(Publisher)
	if !ok {
		return
	}
	p, ok := w.Open(t).(cloud.Images)
	if !ok {
		t.Fatal("the provider has no images")
	}
	user := clusterOwner("u1")
	for _, create := range []bool{false, true} {
		result, err := p.EnsureImage(t.Context(), cloud.EnsureImageRequest{Spec: pub.Published(), User: user, Create: create})
		if err != nil || result.Image == nil || result.Created || result.Image.State != cloud.ImageReady || result.Image.Name != pub.Published().Name {
			t.Fatalf("EnsureImage(%t) = %+v, %v", create, result, err)
		}
		now, err := p.GetImage(t.Context(), result.Image.ID)
		if err != nil || now.State != cloud.ImageReady || now.ID != result.Image.ID {
			t.Errorf("GetImage = %+v, %v", now, err)
		}
	}
	if list, err := p.ListImages(t.Context(), user); err != nil || len(list) != 0 {
		t.Errorf("a public image is listed as the user's: %+v, %v", list, err)
	}
	for range 2 {
		if done, err := p.ReleaseImage(t.Context(), pub.Published(), user); !done || err != nil {
			t.Errorf("ReleaseImage = %t, %v", done, err)
		}
	}
	result, err := p.EnsureImage(t.Context(), cloud.EnsureImageRequest{Spec: pub.Published(), User: user})
	if err != nil || result.Image == nil {
		t.Errorf("after its release: %+v, %v", result, err)
	}
	if n := w.WriteRequests(); n != 0 {
		t.Errorf("%d writes for a public image", n)
	}
}

// useImage requests an image for a cluster and waits until it is ready.
func useImage(t *testing.T, w Cloud, spec cloud.ImageSpec, user cloud.Owner) cloud.Image {
	t.Helper()
	p, _ := images(t, w)
	im, err := drive(t.Context(), settings(t, w), func(ctx context.Context, create bool) (*cloud.Image, error) {
		result, err := p.EnsureImage(ctx, cloud.EnsureImageRequest{Spec: spec, User: user, Create: create})
		return result.Image, err
	})
	if err != nil {
		t.Fatal(err)
	}
	until(t, "the image is ready", func() (bool, error) {
		now, err := p.GetImage(t.Context(), im.ID)
		if err == nil {
			*im = now
		}
		if now.State == cloud.ImageFailed {
			t.Fatalf("the import of %s failed: %s", spec.Name, now.Message)
		}
		return now.State == cloud.ImageReady, err
	})
	return *im
}

func testImages(t *testing.T, w Cloud) {
	p, ok := images(t, w)
	if !ok {
		return
	}
	spec := w.Image("talos-a")
	one, two := clusterOwner("u1"), clusterOwner("u2")
	result, err := p.EnsureImage(t.Context(), cloud.EnsureImageRequest{Spec: spec, User: one})
	if err != nil || result.Image != nil || w.WriteRequests() != 0 {
		t.Fatalf("look at nothing = %+v, %v, %d writes", result, err, w.WriteRequests())
	}
	first := useImage(t, w, spec, one)
	second := useImage(t, w, spec, two)
	if first.ID != second.ID {
		t.Errorf("two clusters have two images: %s, %s", first.ID, second.ID)
	}
	if diff := cmp.Diff([]string{one.Cluster.UID, two.Cluster.UID}, second.Users); diff != "" || second.Name != spec.Name {
		t.Errorf("image %+v, users (-want +got):\n%s", second, diff)
	}
	useImage(t, w, w.Image("talos-b"), one)

	machine := w.Machine(owner("u1"), "m1")
	machine.ImageID = first.ID
	m := create(t, w, machine)
	if m.ImageID != first.ID {
		t.Errorf("machine of image %q, want %q", m.ImageID, first.ID)
	}
	runs(t, w, m.Ref) // it outlives its image, as nodes do after an upgrade
	release := func(spec cloud.ImageSpec, o cloud.Owner) {
		t.Helper()
		until(t, "release of "+spec.Name, func() (bool, error) { return p.ReleaseImage(t.Context(), spec, o) })
		until(t, spec.Name+" is not listed after its release", func() (bool, error) { // reads may lag behind writes
			list, err := p.ListImages(t.Context(), o)
			return !slices.ContainsFunc(list, func(i cloud.Image) bool { return i.Name == spec.Name }), err
		})
	}
	release(spec, one)
	release(spec, one) // again
	wantCount(t, w, "u2", "image", 1)
	until(t, "the image has only the other cluster as a user", func() (bool, error) {
		now, err := p.GetImage(t.Context(), first.ID)
		return slices.Equal(now.Users, []string{two.Cluster.UID}), err
	})
	release(w.Image("talos-b"), one)
	wantCount(t, w, "u1", "image", 0)
	release(spec, two)
	wantCount(t, w, "u2", "image", 0)
	wantImageGone(t, p, first.ID)
}

func testImageLost(t *testing.T, w Cloud) {
	if _, ok := images(t, w); !ok {
		return
	}
	for _, e := range []Effect{LostReply, Dropped, Maintenance, Throttled} {
		w.Inject(t, Fault{On: CreateImage, Effect: e})
		useImage(t, w, w.Image("talos-"+string(e)[:4]), clusterOwner("u1"))
		w.Heal()
	}
	wantCount(t, w, "u1", "image", 4)

	// The users' tags are correct after faults of the requests that change them.
	spec := w.Image("talos-" + string(LostReply)[:4])
	p, _ := images(t, w)
	for _, e := range []Effect{LostReply, Dropped, ServerError} {
		user := clusterOwner("u-" + strings.ReplaceAll(string(e), " ", "-"))
		w.Inject(t, Fault{On: Write, Effect: e})
		useImage(t, w, spec, user)
		w.Heal()
		wantCount(t, w, user.Cluster.UID, "image", 1)
		w.Inject(t, Fault{On: Write, Effect: e})
		until(t, "release", func() (bool, error) { return p.ReleaseImage(t.Context(), spec, user) })
		w.Heal()
		wantCount(t, w, user.Cluster.UID, "image", 0)
	}
	wantCount(t, w, "u1", "image", 4)
	w.Inject(t, Fault{On: Write, Effect: LostReply})
	until(t, "last release", func() (bool, error) { return p.ReleaseImage(t.Context(), spec, clusterOwner("u1")) })
	wantCount(t, w, "u1", "image", 3)
}

func testImageFails(t *testing.T, w Cloud) {
	p, ok := images(t, w)
	if !ok {
		return
	}
	user := clusterOwner("u1")
	for range 2 { // a failed import is not adopted, and another one starts
		result, err := p.EnsureImage(t.Context(), cloud.EnsureImageRequest{Spec: w.Broken("talos-a"), User: user, Create: true})
		if fault.Is(err, fault.Invalid) {
			continue // the provider reads the image before it starts an import
		}
		if err != nil || !result.Created {
			t.Fatalf("EnsureImage = %+v, %v", result, err)
		}
		until(t, "the import fails", func() (bool, error) {
			now, err := p.GetImage(t.Context(), result.Image.ID)
			return now.State == cloud.ImageFailed && now.Message != "", err
		})
	}
	until(t, "release", func() (bool, error) { return p.ReleaseImage(t.Context(), w.Image("talos-a"), user) })
	if list, err := p.ListImages(t.Context(), user); err != nil || len(list) != 0 {
		t.Errorf("after failed imports: %+v, %v", list, err)
	}
	useImage(t, w, w.Image("talos-a"), user)
}
