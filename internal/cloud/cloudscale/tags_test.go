package cloudscale_test

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/cloudscale"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/devcloud/cloudscale/project"
	"github.com/ichor-project/ichor/testsuite/devcloud/faults"
)

var shop = cloud.Owner{Cluster: cluster.Ref{Name: "shop", UID: "e5b1cb257572"}}

// olderProject is the one that 0.1.0 has left, with a volume and a floating IP of its cluster, and a server of another installation.
type olderProject struct {
	*testCloud
	t *testing.T
	// has is what a provider has found at first.
	has []any
}

func (c *olderProject) must(_ any, err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *olderProject) process(change ...func(*cloudscale.Options)) *cloudscale.Provider {
	p, _ := c.open(c.t, change...).(*cloudscale.Provider)
	return p
}

// find requires that a provider finds all that the cluster has, once.
func (c *olderProject) find(p *cloudscale.Provider) {
	machines, err1 := p.ListMachines(c.t.Context(), shop)
	resources, err2 := p.ListResources(c.t.Context(), shop)
	images, err3 := p.ListImages(c.t.Context(), shop)
	if c.has == nil && len(machines) == 2 && len(resources) == 10 && len(images) == 1 {
		c.has = []any{machines, resources, images}
	}
	if diff, err := cmp.Diff(c.has, []any{machines, resources, images}), errors.Join(err1, err2, err3); diff != "" || err != nil {
		c.t.Errorf("%v (-at first +now):\n%s", err, diff)
	}
}

// state is the project as text, without the resources whose tags stay.
func (c *olderProject) state() string {
	s := c.Cloudscale().State()
	s.Members, s.Imports = nil, nil
	text, err := json.MarshalIndent(s, "", " ")
	c.must(nil, err)
	return string(text)
}

// retaggings end with a provider that has nothing left to do.
var retaggings = map[string]func(c *olderProject, p *cloudscale.Provider){
	"in processes that are killed one request later each": func(c *olderProject, _ *cloudscale.Provider) {
		for limit, cut := 3, true; cut; limit++ {
			ctx, kill := context.WithCancel(c.t.Context())
			left := limit
			p := c.process(func(o *cloudscale.Options) {
				o.Observe = func(string, string, int, time.Duration) {
					if left--; left == 0 {
						kill()
					}
				}
			})
			c.must(p.ListMachines(ctx, shop))
			p.Retag(ctx, shop)
			cut = left <= 0
			kill()
			c.find(c.process())
		}
	},
	"in two processes at once, while others read": func(c *olderProject, p *cloudscale.Provider) {
		var all sync.WaitGroup
		for _, p := range []*cloudscale.Provider{p, c.process()} {
			all.Go(func() { c.find(p); p.Retag(c.t.Context(), shop) })
			all.Go(func() { c.find(p); c.find(p); c.find(p) })
		}
		all.Wait()
	},
	"after an empty list, a read-only token and a lost answer": func(c *olderProject, p *cloudscale.Provider) {
		c.must(c.Injector.Add(faults.Fault{Route: "GET /v1/servers", Effect: faults.Status, Status: http.StatusOK, Body: "[]"}))
		c.must(p.ListMachines(c.t.Context(), shop))
		for _, f := range []faults.Fault{{Effect: faults.Status, Status: http.StatusForbidden, Count: -1}, {Effect: faults.CommitThenDrop}} {
			f.Route = "PATCH **"
			c.must(c.Injector.Add(f))
			p.Retag(c.t.Context(), shop)
			time.Sleep(time.Minute)
			c.find(p)
			c.Injector.Clear()
		}
		p.Retag(c.t.Context(), shop)
	},
}

func TestOlderTagsAreRewrittenOnce(t *testing.T) {
	for name, retag := range retaggings {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := &olderProject{testCloud: loadCloud(t, "../../../testsuite/replay/stored/0.1.0/cloud.json"), t: t}
				tags := map[string]string{cluster.TagCluster: shop.Cluster.UID, "team": "a"}
				c.must(c.Cloudscale().Volumes.Create("data", "lpg1", project.VolumeSpec{SizeGB: 10, Type: "ssd"}, "", nil, tags))
				c.must(c.Cloudscale().FloatingIPs.Create(project.FloatingSpec{IPVersion: 4, Tags: tags}))
				c.Foreign(t, []cluster.Tag{{Key: cluster.TagCluster, Value: "other"}})
				time.Sleep(time.Minute) // until it runs
				want := strings.NewReplacer(`"ichor/cluster": "other"`, `"ichor/cluster": "other"`, `"ichor/`, `"ichor_`).Replace(c.state())
				p := c.process()
				if c.find(p); c.WriteRequests() > 0 {
					t.Error("lists have changed something")
				}

				retag(c, p)
				image := c.Image(c.Cloudscale().Images.List()[0].Tags[cluster.TagImage])
				c.must(p.EnsureImage(t.Context(), cloud.EnsureImageRequest{Spec: image, User: shop, Create: true}))
				if diff := cmp.Diff(want, c.state()); diff != "" {
					t.Errorf("the project (-want +got):\n%s", diff)
				}

				p, writes := c.process(), c.WriteRequests()
				for i, want := range []int{2, 2, 2, 1, 1} { // the third list is the first after the absence window
					before := len(c.Injector.Requests(0))
					c.must(p.ListMachines(t.Context(), shop))
					if p.Retag(t.Context(), shop); len(c.Injector.Requests(0))-before != want {
						t.Errorf("list %d sent %d requests, want %d", i, len(c.Injector.Requests(0))-before, want)
					}
					time.Sleep(time.Duration(i) * time.Minute)
				}
				if c.find(p); c.WriteRequests() > writes {
					t.Error("tags were written again")
				}
			})
		})
	}
}
