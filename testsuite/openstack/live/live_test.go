//go:build systems

package live

import (
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/clients/talos/imagefactory"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/cloudtest"
	"github.com/ichor-project/ichor/internal/cloud/registry"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/devcloud/factory"
	"github.com/ichor-project/ichor/testsuite/openstack"
	"github.com/ichor-project/ichor/testsuite/promise"
	"github.com/ichor-project/ichor/testsuite/sweep"
)

// waits are short, since no request is lost here. The window for a create is long, since OpenStack may be short of processor time.
var waits = cloud.Waits{Settle: 2 * time.Second, AbsenceWindow: 2 * time.Second, Poll: time.Second, PostWindow: 5 * time.Minute}

// The cases take turns, since RunLive changes the settings of its package.
func TestContract(t *testing.T) {
	for _, tc := range []struct {
		name, network, flavor string
		credentials           func(*openstack.Project, string) []byte
	}{
		{"floating", openstack.ExternalNetwork, "diskless", (*openstack.Project).CloudsYAML},
		{"direct", openstack.SharedNetwork, "small", (*openstack.Project).PasswordYAML},
	} {
		t.Run(tc.name, func(t *testing.T) {
			c := openstack.ForTest(t)
			project := c.ProjectForTest(t, openstack.ProjectOptions{Networks: []string{tc.network}, DefaultQuotas: true})
			api, writes := serve(t, c)
			images, image := serveImage(t, c)
			open := func(t testing.TB) cloud.Provider {
				p, err := registry.Clouds()["openstack"](t.Context(), cloud.Access{
					Credentials: secrets.NewValue(tc.credentials(project, api)), Rate: 50, Waits: waits, FactoryURL: images,
					Logger: slog.New(slog.DiscardHandler),
				})
				if err != nil {
					t.Fatal(err)
				}
				return p
			}
			cloudtest.RunLive(t, cloudtest.Live{
				Name: tc.name, Flavor: tc.flavor, Import: image, Open: open, Writes: writes,
				Infrastructure: cloud.InfrastructureSpec{
					Zone: openstack.Zone, CIDR: "10.200.0.0/24", DirectAddresses: tc.network == openstack.SharedNetwork,
					LoadBalancer: &cluster.LoadBalancer{}, AllowedCIDRs: []string{"192.0.2.0/24"},
				},
				Remove: func(t testing.TB, owners []cloud.Owner) {
					ctx, cancel := context.WithTimeout(t.Context(), sweep.Limit)
					defer cancel()
					if err := sweep.Run(ctx, open(t).(sweep.Provider), owners, 0, func(string) {}); err != nil {
						t.Fatal(err)
					}
				},
			})
			left, err := project.Resources(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			if len(left) > 0 {
				promise.NoSurplus.Errorf(t, "the project still has %v", left)
			}
		})
	}
}

// serve returns the URL of the APIs, and the number of writes that they have received. A login is none.
func serve(t *testing.T, c *openstack.Cloud) (url string, writes func() int) {
	var count atomic.Int64
	apis := c.Handler("")
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet && !strings.HasPrefix(r.URL.Path, "/identity/") {
			count.Add(1)
		}
		apis.ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	return server.URL, func() int { return int(count.Load()) }
}

// serveImage starts an Image Factory that Glance reaches, and returns one of its images.
func serveImage(t *testing.T, c *openstack.Cloud) (url string, image cloud.ImageSpec) {
	images, err := factory.New(slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(images)
	t.Cleanup(server.Close)
	forward, err := c.Forward(server.Listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = forward.Close() })
	image = cloud.ImageSpec{Schematic: images.Stock(), Version: "v1.13.5", Arch: "amd64", Zone: openstack.Zone}
	target := imagefactory.Target{Platform: "openstack", Arch: image.Arch, Format: "qcow2"}
	image.URL = imagefactory.Factory{URL: server.URL}.AssetURL(image.Schematic, image.Version, target)
	return server.URL, image
}
