package main

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ichor-project/ichor/activities/cloudact"
	"github.com/ichor-project/ichor/internal/clients/talos/imagefactory"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/cloudtest"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/testsuite/sweep"
)

const contractLimit = 3 * time.Hour

// contract runs the suite in a child, since a test can be stopped only with its process.
func (r *run) contract(ctx context.Context) error {
	return r.command(ctx, r, filepath.Base(r.self), partContract, filepath.Dir(r.dir))
}

// contractMain is that child. It does not return.
func contractMain(dir string) {
	os.Args = []string{os.Args[0], "-test.v"}
	testing.Main(regexp.MatchString, []testing.InternalTest{{Name: "Contract", F: func(t *testing.T) {
		r, err := openRun(dir)
		if err != nil {
			t.Fatal(err)
		}
		if r.Name == "" {
			t.Fatal("no run was confirmed; use make real-cloud")
		}
		cloudtest.RunLive(t, r.live(t))
	}}}, nil, nil)
}

// readByPost matches the routes of reads on AWS, where all requests are POSTs, and of OpenStack's login.
var readByPost = regexp.MustCompile(`:(Describe|Get|List)|/auth/tokens$`)

// live describes the account to the suite, with the zone, the flavor and the image of the cluster.
func (r *run) live(t *testing.T) cloudtest.Live {
	c, err := r.spec()
	if err != nil {
		t.Fatal(err)
	}
	spec := withDefaults(c)
	var writes atomic.Int64
	open := func(t testing.TB) sweep.Provider {
		p, _, err := r.open(t.Context(), false, func(route, method string, _ int, _ time.Duration) {
			if method != http.MethodGet && !readByPost.MatchString(route) {
				writes.Add(1)
			}
		})
		if err != nil {
			t.Fatal(err)
		}
		return p
	}
	l := cloudtest.Live{
		Name: r.Name, Flavor: spec.ControlPlane.Flavor, Infrastructure: cloudact.InfrastructureSpec(cluster.Ref{}, spec),
		Open:   func(t testing.TB) cloud.Provider { return open(t) },
		Writes: func() int { return int(writes.Load()) },
		Remove: func(t testing.TB, owners []cloud.Owner) {
			ctx, cancel := context.WithTimeout(t.Context(), sweep.Limit)
			defer cancel()
			p := open(t)
			// The check at the end of the run finds what appears later.
			if err := sweep.Run(ctx, p, owners, p.Capabilities().Settle, func(string) {}); err != nil {
				t.Fatal(err)
			}
		},
	}
	if l.Import, err = imageOf(t.Context(), open(t), spec); err == nil {
		err = factory().BuildImage(t.Context(), l.Import.URL)
	}
	if k, _ := catalog.Named(spec.Cloud.Provider); err == nil && len(k.ImageExtensions) > 0 {
		spec.Talos.Extensions, l.Public = k.ImageExtensions, new(cloud.ImageSpec)
		*l.Public, err = imageOf(t.Context(), open(t), spec)
	}
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// imageOf returns the image of a spec's control planes, without a name.
func imageOf(ctx context.Context, p sweep.Provider, spec cluster.Spec) (cloud.ImageSpec, error) {
	flavors, err := p.Flavors(ctx)
	if err != nil {
		return cloud.ImageSpec{}, err
	}
	i := slices.IndexFunc(flavors, func(f cloud.Flavor) bool { return f.Name == spec.ControlPlane.Flavor })
	if i < 0 {
		return cloud.ImageSpec{}, fmt.Errorf("the flavor %s is not listed", spec.ControlPlane.Flavor)
	}
	target := imagefactory.Target{Platform: p.Capabilities().TalosPlatform, Arch: flavors[i].Arch, Format: p.Capabilities().ImageFormat}
	pinned, err := factory().Pin(ctx, spec.Talos, spec.Kubernetes.Version, target)
	return cloud.ImageSpec{Schematic: pinned.Schematic, Version: pinned.TalosVersion, Arch: target.Arch, URL: pinned.ImageURL, Zone: spec.Cloud.Zone}, err
}
