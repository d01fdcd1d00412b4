package cloudtest

import (
	"slices"
	"strconv"
	"testing"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// testSixtyUsers shares one image between more clusters than some clouds allow tags. It stays until the last one releases it.
func testSixtyUsers(t *testing.T, w Cloud) {
	p, ok := images(t, w)
	if !ok {
		return
	}
	spec := w.Image("talos-a")
	var uids, ids []string
	for n := range 60 {
		uids = append(uids, cluster.UIDOf(clusterName, strconv.Itoa(n)))
		ids = append(ids, useImage(t, w, spec, clusterOwner(uids[n])).ID)
	}
	if ids = slices.Compact(ids); len(ids) != 1 {
		t.Fatalf("the clusters have the images %v", ids)
	}
	lists := func(user cloud.Owner, want int) {
		until(t, "the list of "+user.Cluster.UID+" has "+strconv.Itoa(want)+" images", func() (bool, error) {
			list, err := p.ListImages(t.Context(), user)
			return len(list) == want, err
		})
	}
	for n, uid := range uids {
		until(t, "the image has the remaining users", func() (bool, error) {
			now, err := p.GetImage(t.Context(), ids[0])
			return slices.Equal(now.Users, slices.Sorted(slices.Values(uids[n:]))), err
		})
		user := clusterOwner(uid)
		lists(user, 1)
		until(t, "release", func() (bool, error) { return p.ReleaseImage(t.Context(), spec, user) })
		lists(user, 0)
		wantCount(t, w, uid, "image", 0)
	}
	wantImageGone(t, p, ids[0])
}

func wantImageGone(t *testing.T, p cloud.Images, id string) {
	t.Helper()
	until(t, "the image is gone", func() (bool, error) {
		_, err := p.GetImage(t.Context(), id)
		if fault.Is(err, fault.NotFound) {
			return true, nil
		}
		return false, err
	})
}
