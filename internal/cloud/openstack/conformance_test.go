package openstack_test

import (
	"cmp"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/cloudtest"
	"github.com/ichor-project/ichor/internal/cloud/openstack"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/devcloud/conformance"
	"github.com/ichor-project/ichor/testsuite/devcloud/factory"
	"github.com/ichor-project/ichor/testsuite/devcloud/faults"
	"github.com/ichor-project/ichor/testsuite/devcloud/memnet"
	simulator "github.com/ichor-project/ichor/testsuite/devcloud/openstack"
)

// speed divides the latencies of the simulated cloud. The provider's waits are those of the real cloud, divided by the same, except
// for the limits of a create.
const speed = 100

var testWaits = cloud.Waits{
	Settle: 30 * time.Second / speed, AbsenceWindow: 60 * time.Second / speed, CreateTimeout: 5 * time.Second,
	PostWindow: time.Minute, Poll: 10 * time.Millisecond,
}

func TestConformance(t *testing.T) {
	t.Run("FloatingIPsAndBootVolumes", func(t *testing.T) {
		cloudtest.Run(t, cloudtest.Harness{Seeds: 16, New: func(t *testing.T) cloudtest.Cloud {
			c := newCloud(t, simulator.Options{Hosts: 10})
			c.flavor = "diskless"
			return c
		}})
	})
	t.Run("SharedNetworkAndRawUploads", func(t *testing.T) {
		cloudtest.Run(t, cloudtest.Harness{Seeds: 16, New: func(t *testing.T) cloudtest.Cloud {
			return newCloud(t, simulator.Options{Hosts: 10, Networks: sharedNetwork, NoWebDownload: true, RawOnly: true})
		}})
	})
}

var sharedNetwork = []simulator.Network{{Name: "shared", CIDR: "203.0.113.0/24", Shared: true}}

// testCloud is a simulated project with an Image Factory.
type testCloud struct {
	*conformance.FaultInjector
	sim             *simulator.Cloud
	client          *http.Client
	url, factoryURL string

	// flavor, subnet and params are those of Machine. direct says that the first public network is not external.
	flavor, subnet string
	params         []cluster.Tag
	direct         bool
}

// newCloud serves a project in memory, for a test in simulated time. It is empty but for a network and its router, "base", which no
// cluster owns.
func newCloud(t *testing.T, o simulator.Options) *testCloud {
	t.Helper()
	images, err := factory.New(nil)
	if err != nil {
		t.Fatal(err)
	}
	o.Speed, o.Files = cmp.Or(o.Speed, speed), images
	c, network := &testCloud{sim: simulator.New(o), flavor: "small"}, &memnet.Network{}
	handler, injector := c.sim.WithFaults()
	api, files := network.Server(handler), network.Server(images)
	t.Cleanup(api.Close)
	t.Cleanup(files.Close)
	c.client, c.url, c.factoryURL = network.Client(), api.URL, files.URL+"/"
	c.FaultInjector = &conformance.FaultInjector{
		Injector: injector, Routes: c.routes, Effects: effects,
		Late: (testWaits.CreateTimeout + testWaits.Settle/2) * speed,
	}
	c.addBase(t)
	return c
}

func (c *testCloud) addBase(t testing.TB) {
	t.Helper()
	public := c.sim.List("networks")
	network := c.do(t, "POST /network/v2.0/networks", simulator.Record{"network": simulator.Record{"name": "base"}}).Sub("network").ID()
	subnet := simulator.Record{"network_id": network, "cidr": "10.99.0.0/24"}
	c.subnet = c.do(t, "POST /network/v2.0/subnets", simulator.Record{"subnet": subnet}).Sub("subnet").ID()
	if len(public) == 0 {
		return
	}
	if c.direct = public[0]["router:external"] != true; c.direct {
		c.params = []cluster.Tag{{Key: "publicNetwork", Value: public[0].ID()}}
		return
	}
	c.params = []cluster.Tag{{Key: "floatingNetwork", Value: public[0].ID()}}
	router := simulator.Record{"name": "base", "external_gateway_info": simulator.Record{"network_id": public[0].ID()}}
	id := c.do(t, "POST /network/v2.0/routers", simulator.Record{"router": router}).Sub("router").ID()
	c.do(t, "PUT /network/v2.0/routers/"+id+"/add_router_interface", simulator.Record{"subnet_id": c.subnet})
}

// do changes the project past the provider and all faults. The request must succeed.
func (c *testCloud) do(t testing.TB, route string, body simulator.Record) simulator.Record {
	t.Helper()
	method, path, _ := strings.Cut(route, " ")
	status, answer := c.sim.Do(method, path, body)
	if status >= http.StatusMultipleChoices {
		t.Fatalf("%s: %d %v", route, status, answer)
	}
	return answer
}

func (c *testCloud) Open(t testing.TB) cloud.Provider { t.Helper(); return c.open(t) }

func (c *testCloud) open(t testing.TB, change ...func(*openstack.Options)) *openstack.Provider {
	t.Helper()
	o := openstack.Options{
		Credentials: secrets.NewValue(c.sim.CloudsYAML(c.url)), HTTPClient: c.client, FactoryURL: c.factoryURL, Rate: 1000, Waits: testWaits,
	}
	for _, f := range change {
		f(&o)
	}
	p, err := openstack.New(o)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// routes names each server for a read, since a wildcard would match the list, too.
func (c *testCloud) routes(call cloudtest.Call) (out []conformance.Route) {
	if call != cloudtest.ReadMachine {
		return routes[call]
	}
	for _, s := range c.sim.List("servers") {
		out = append(out, conformance.Route{Route: "GET /compute/v2.1/servers/" + s.ID()})
	}
	return out
}

var routes = map[cloudtest.Call][]conformance.Route{
	cloudtest.PrepareMachine: {{Route: "POST /network/v2.0/floatingips"}},
	cloudtest.CreateMachine:  {{Route: "POST /compute/v2.1/servers"}},
	cloudtest.ListMachines:   {{Route: "GET /compute/v2.1/servers/detail"}},
	cloudtest.DeleteMachine:  {{Route: "DELETE /compute/v2.1/servers/*"}},
	cloudtest.CreateImage:    {{Route: "POST /image/v2/images"}},
	cloudtest.CreateResource: {{Route: "POST /network/**"}, {Route: "POST /load-balancer/**"}},
	// A login is no write.
	cloudtest.Write: {{Route: "POST /compute/**"}, {Route: "POST /network/**"}, {Route: "POST /image/**"}, {Route: "PUT **"}, {Route: "DELETE **"}},
}

// effects are the answers of this API.
var effects = map[cloudtest.Effect]faults.Fault{
	cloudtest.Throttled:      {Effect: faults.JSON429, RetryAfter: "1"},
	cloudtest.ThrottledPage:  {Effect: faults.HTML429},
	cloudtest.Maintenance:    {Effect: faults.Status, Status: http.StatusServiceUnavailable},
	cloudtest.Unauthorized:   {Effect: faults.Status, Status: http.StatusUnauthorized},
	cloudtest.Stale:          {Effect: faults.StaleList, Duration: faults.Duration(testWaits.Settle * speed)},
	cloudtest.Busy:           {Effect: faults.BadDelete},
	cloudtest.PartialOutage:  {Effect: faults.ErrorState, State: simulator.CellDown},
	cloudtest.LateQuotaFull:  {Effect: faults.ErrorState, State: simulator.OverQuota},
	cloudtest.LateOutOfStock: {Effect: faults.ErrorState, State: simulator.NoHost},
}

// Impossible: Nova looks for a host only after it has answered, and only in the requested zone.
func (c *testCloud) Impossible() []cloudtest.Effect {
	return []cloudtest.Effect{cloudtest.OutOfStock, cloudtest.WrongZone}
}

func (c *testCloud) Possible() []cloudtest.Effect {
	return []cloudtest.Effect{cloudtest.PartialOutage, cloudtest.LateQuotaFull, cloudtest.LateOutOfStock}
}

// Prepared counts a machine's floating IP.
func (c *testCloud) Prepared() int {
	if c.direct {
		return 0
	}
	return 1
}

func (c *testCloud) Machine(owner cloud.Owner, id string) cloud.MachineSpec {
	return cloud.MachineSpec{
		ID: id, Name: cluster.MachineName(owner.Cluster.Name, owner.Group, id), Owner: owner, Role: cluster.RoleWorker,
		Zone: "nova", Flavor: c.flavor, ImageID: simulator.StockImage, DiskGiB: 20, Subnets: []string{c.subnet}, Params: c.params,
	}
}

func (c *testCloud) UserData() secrets.Value { return secrets.NewValue([]byte("version: v1alpha1\n")) }

// kinds are those of the provider, by the simulator's tables.
var kinds = map[string]string{
	"servers": "machine", "images": "image", "os-server-groups": "server-group", "networks": "network", "subnets": "subnet", "routers": "router",
	"security-groups": "security-group", "floatingips": "floating-ip",
	"loadbalancers": "load-balancer", "listeners": "listener", "pools": "pool", "healthmonitors": "health-monitor",
}

func (c *testCloud) ResourceCounts(uid string) map[string]int {
	out := map[string]int{}
	for table, kind := range kinds {
		for _, r := range c.sim.List(table) {
			words := slices.Concat(r.Texts("tags"), strings.Fields(r.Text("description")), strings.Fields(r.Text("name")))
			if r.Sub("metadata")["ichor_cluster"] != uid && !slices.Contains(words, "ichor_cluster="+uid) && !slices.Contains(words, "ichor_used-by-"+uid) {
				continue
			}
			if out[kind]++; table == "pools" {
				out["member"] += len(slices.DeleteFunc(c.sim.List("members"), func(m simulator.Record) bool { return m["pool_id"] != r.ID() }))
			}
		}
	}
	return out
}

func (c *testCloud) Foreign(t testing.TB, tags []cluster.Tag) string {
	t.Helper()
	metadata := simulator.Record{}
	for _, tag := range tags {
		metadata[tag.Key] = tag.Value
	}
	network := c.do(t, "GET /network/v2.0/subnets/"+c.subnet, nil).Sub("subnet")["network_id"]
	defer c.sim.Finish()
	return c.do(t, "POST /compute/v2.1/servers", simulator.Record{"server": simulator.Record{
		"name": "pet", "flavorRef": c.sim.List("flavors")[0].ID(), "imageRef": simulator.StockImage, "metadata": metadata,
		"networks": []simulator.Record{{"uuid": network}},
	}}).Sub("server").ID()
}

func (c *testCloud) Vanish(t testing.TB, id string) {
	t.Helper()
	c.do(t, "DELETE /compute/v2.1/servers/"+id, nil)
	c.sim.Finish()
}

func (c *testCloud) Stop(t testing.TB, id string) {
	t.Helper()
	c.do(t, "POST /compute/v2.1/servers/"+id+"/action", simulator.Record{"os-stop": nil})
	c.sim.Finish()
}

func (c *testCloud) Infrastructure(owner cloud.Owner) cloud.InfrastructureSpec {
	return cloud.InfrastructureSpec{
		Owner: owner, Zone: "nova", CIDR: "10.100.0.0/24", LoadBalancer: &cluster.LoadBalancer{}, AllowedCIDRs: []string{"192.0.2.0/24"},
		DirectAddresses: c.direct,
	}
}

func (c *testCloud) image(name, asset string) cloud.ImageSpec {
	// The schematic without extensions; every factory knows it.
	const schematic = "376567988ad370138ad8b2698212367b8edcb69b5fd68c80be1f2ec7d603b4ba"
	const version = "v1.13.5"
	return cloud.ImageSpec{
		Name: name, Schematic: schematic, Version: version, Arch: "amd64", Zone: "nova",
		URL: c.factoryURL + "image/" + schematic + "/" + version + "/" + asset,
	}
}

func (c *testCloud) Image(name string) cloud.ImageSpec { return c.image(name, "openstack-amd64.qcow2") }

func (c *testCloud) Broken(name string) cloud.ImageSpec { return c.image(name, "nothing-here.qcow2") }

func (c *testCloud) WriteRequests() int {
	return c.Count(func(r faults.Request) bool {
		return r.Method != http.MethodGet && !strings.HasPrefix(r.Path, "/identity/")
	})
}

func (c *testCloud) Zone(id string) string {
	_, answer := c.sim.Do(http.MethodGet, "/compute/v2.1/servers/"+id, nil)
	return answer.Sub("server").Text("OS-EXT-AZ:availability_zone")
}
