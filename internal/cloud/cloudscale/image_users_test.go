package cloudscale_test

import (
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/cloudscale"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
)

// Another cluster may start to use an image after its users were listed and before it is removed.
func TestImageTakenIntoUseMeanwhile(t *testing.T) { synctest.Test(t, testImageTakenIntoUseMeanwhile) }

func testImageTakenIntoUseMeanwhile(t *testing.T) {
	c, ok := newCloud(t).(*testCloud)
	if !ok {
		t.Fatal("another cloud")
	}
	spec := c.Image("shared")
	user := func(uid string) cloud.Owner { return cloud.Owner{Cluster: cluster.Ref{Name: "demo", UID: uid}} }
	use := func(uid string) (cloud.ImageResult, error) {
		return c.Open(t).(cloud.Images).EnsureImage(t.Context(), cloud.EnsureImageRequest{Spec: spec, User: user(uid), Create: true})
	}
	var image *cloud.Image
	eventually(t, "the image is ready", func() (bool, error) {
		result, err := use("u1")
		image = result.Image
		return err == nil && image.State == cloud.ImageReady, err
	})
	var lists atomic.Int32
	p, err := cloudscale.New(cloudscale.Options{
		Token: secrets.NewValue([]byte("a-token")), BaseURL: c.URL(), HTTPClient: c.client, Rate: 1000, Waits: testWaits,
		Observe: func(route, _ string, _ int, _ time.Duration) {
			// Images are listed twice, by both forms of their tag.
			if route != "/v1/custom-images" || lists.Add(1) != 2 {
				return
			}
			if _, err := use("u2"); err != nil {
				t.Error(err)
			}
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	eventually(t, "release", func() (bool, error) { return p.ReleaseImage(t.Context(), spec, user("u1")) })
	if now, err := p.GetImage(t.Context(), image.ID); err != nil || !slices.Equal(now.Users, []string{"u2"}) {
		t.Errorf("the image of the other cluster: %+v, %v", now, err)
	}
}

// eventually repeats f until it succeeds.
func eventually(t *testing.T, what string, f func() (bool, error)) {
	t.Helper()
	for end := time.Now().Add(30 * time.Second); ; time.Sleep(10 * time.Millisecond) {
		done, err := f()
		if done && err == nil {
			return
		}
		if time.Now().After(end) {
			t.Fatalf("%s: %v", what, err)
		}
	}
}
