package cloudscale_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/cloudscale"
	"github.com/ichor-project/ichor/internal/cloud/cloudtest"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/devcloud"
	"github.com/ichor-project/ichor/testsuite/devcloud/cloudscale/project"
	"github.com/ichor-project/ichor/testsuite/devcloud/conformance"
	"github.com/ichor-project/ichor/testsuite/devcloud/faults"
	"github.com/ichor-project/ichor/testsuite/devcloud/memnet"
)

// speed divides the latencies of the simulated cloud. The provider's waits are those of the real
// cloud, divided by the same, except for the limits of a create.
const speed = 100

var testWaits = cloud.Waits{
	Settle: 30 * time.Second / speed, AbsenceWindow: 60 * time.Second / speed, CreateTimeout: 5 * time.Second,
	PostWindow: time.Minute, Poll: 10 * time.Millisecond,
}

func TestConformance(t *testing.T) {
	cloudtest.Run(t, cloudtest.Harness{New: newCloud, Seeds: 16})
}

type testCloud struct {
	*devcloud.Devcloud
	*conformance.FaultInjector
	client *http.Client
}

// newCloud serves a project in memory, for a test in simulated time.
func newCloud(t *testing.T) cloudtest.Cloud { t.Helper(); return loadCloud(t, "") }

func loadCloud(t *testing.T, saved string) *testCloud {
	t.Helper()
	network := &memnet.Network{}
	d, err := devcloud.Start(t.Context(), devcloud.Options{Speed: speed, Net: network, Saved: saved})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := d.Close(); err != nil {
			t.Error(err)
		}
	})
	return &testCloud{d, &conformance.FaultInjector{
		Injector: d.Faults(), Routes: func(c cloudtest.Call) []conformance.Route { return routes[c] }, Effects: effects,
		Late: (testWaits.CreateTimeout + testWaits.Settle/2) * speed,
	}, network.Client()}
}

func (c *testCloud) Open(t testing.TB) cloud.Provider { t.Helper(); return c.open(t) }

func (c *testCloud) open(t testing.TB, change ...func(*cloudscale.Options)) cloud.Provider {
	t.Helper()
	o := cloudscale.Options{
		Token: secrets.NewValue([]byte("a-token")), BaseURL: c.URL(), HTTPClient: c.client,
		Rate: 1000, Waits: testWaits,
	}
	for _, f := range change {
		f(&o)
	}
	p, err := cloudscale.New(o)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

var routes = map[cloudtest.Call][]conformance.Route{
	cloudtest.CreateMachine: {{Route: "POST /v1/servers"}},
	cloudtest.ListMachines:  {{Route: "GET /v1/servers"}},
	cloudtest.ReadMachine:   {{Route: "GET /v1/servers/*"}},
	cloudtest.DeleteMachine: {{Route: "DELETE /v1/servers/*"}},
	cloudtest.CreateImage:   {{Route: "POST /v1/custom-images/import"}},
	// Servers and imports are not created while resources are.
	cloudtest.CreateResource: {{Route: "POST **"}},
	cloudtest.Write:          {{Route: "POST **"}, {Route: "DELETE **"}, {Route: "PATCH **"}},
}

// second is the shortest delay that the header can demand.
const second = "1"

// effects are the answers of this API.
var effects = map[cloudtest.Effect]faults.Fault{
	cloudtest.Throttled:     {Effect: faults.JSON429, RetryAfter: second},
	cloudtest.ThrottledPage: {Effect: faults.HTML429, RetryAfter: second},
	cloudtest.Maintenance:   {Effect: faults.Status, Status: http.StatusServiceUnavailable},
	cloudtest.Unauthorized:  {Effect: faults.Status, Status: http.StatusUnauthorized, Body: `{"detail": "Invalid token."}`},
	cloudtest.Stale:         {Effect: faults.StaleList, Duration: faults.Duration(testWaits.Settle * speed)},
	cloudtest.Busy:          {Effect: faults.BadDelete},
	cloudtest.WrongZone:     {Effect: faults.WrongZone},
}

func (c *testCloud) Machine(owner cloud.Owner, id string) cloud.MachineSpec {
	return cloud.MachineSpec{
		ID: id, Name: cluster.MachineName(owner.Cluster.Name, owner.Group, id), Owner: owner, Role: cluster.RoleWorker,
		Zone: "lpg1", Flavor: "flex-4-1", ImageID: "debian-12", DiskGiB: 20,
	}
}

func (c *testCloud) UserData() secrets.Value { return secrets.NewValue([]byte("version: v1alpha1\n")) }

func (c *testCloud) ResourceCounts(uid string) map[string]int {
	w, out := c.Cloudscale(), map[string]int{}
	count := func(kind string, tags map[string]string) {
		if tags["ichor_cluster"] == uid {
			out[kind]++
		}
	}
	for _, s := range w.Servers.List() {
		count("machine", s.Tags)
	}
	for _, n := range w.Networks.List() {
		count("network", n.Tags)
	}
	for _, s := range w.Subnets.List() {
		count("subnet", s.Tags)
	}
	for _, g := range w.Groups.List() {
		count("server-group", g.Tags)
	}
	for _, b := range w.Balancers.List() {
		count("load-balancer", b.Tags)
	}
	for _, p := range w.Pools.List() {
		count("pool", p.Tags)
		members, err := w.Members.List(p.UUID)
		if err != nil {
			continue // the pool went away in between, and its members with it
		}
		for _, m := range members {
			count("member", m.Tags)
		}
	}
	for _, l := range w.Listeners.List() {
		count("listener", l.Tags)
	}
	for _, m := range w.Monitors.List() {
		count("health-monitor", m.Tags)
	}
	for _, i := range w.Images.List() {
		if _, ok := i.Tags["ichor_used-by-"+uid]; ok {
			out["image"]++
		}
	}
	return out
}

func (c *testCloud) Foreign(t testing.TB, tags []cluster.Tag) string {
	t.Helper()
	spec := project.ServerSpec{
		Name: "pet", Zone: "lpg1", Flavor: "flex-4-1", Image: "debian-12", RootGB: 20, Tags: map[string]string{},
		UserData: []byte("version: v1alpha1\n"),
	}
	for _, tag := range tags {
		spec.Tags[tag.Key] = tag.Value
	}
	s, err := c.Cloudscale().Servers.Create(spec)
	if err != nil {
		t.Fatal(err)
	}
	return s.UUID
}

func (c *testCloud) Vanish(t testing.TB, id string) {
	t.Helper()
	if err := c.Cloudscale().Servers.Vanish(id); err != nil {
		t.Fatal(err)
	}
}

func (c *testCloud) Stop(t testing.TB, id string) {
	t.Helper()
	if err := c.Cloudscale().Servers.Stop(id); err != nil {
		t.Fatal(err)
	}
}

func (c *testCloud) Infrastructure(owner cloud.Owner) cloud.InfrastructureSpec {
	return cloud.InfrastructureSpec{
		Owner: owner, Zone: "lpg1", CIDR: "10.100.0.0/24", LoadBalancer: &cluster.LoadBalancer{}, AllowedCIDRs: []string{"127.0.0.0/8"},
	}
}

func (c *testCloud) image(name, asset string) cloud.ImageSpec {
	// The schematic without extensions; every factory knows it.
	const schematic = "376567988ad370138ad8b2698212367b8edcb69b5fd68c80be1f2ec7d603b4ba"
	const version = "v1.13.5"
	return cloud.ImageSpec{
		Name: name, Schematic: schematic, Version: version, Arch: "amd64", Zone: "lpg1",
		URL: c.FactoryURL() + "image/" + schematic + "/" + version + "/" + asset,
	}
}

func (c *testCloud) Image(name string) cloud.ImageSpec { return c.image(name, "openstack-amd64.qcow2") }

func (c *testCloud) Broken(name string) cloud.ImageSpec { return c.image(name, "nothing-here.qcow2") }

func (c *testCloud) WriteRequests() int {
	return c.Count(func(r faults.Request) bool { return r.Method != http.MethodGet && strings.HasPrefix(r.Path, "/v1/") })
}

func (c *testCloud) Zone(id string) string {
	s, err := c.Cloudscale().Servers.Get(id)
	if err != nil {
		return ""
	}
	return s.Zone
}
