package world

import (
	"cmp"
	"testing"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/cloudtest"
	"github.com/ichor-project/ichor/internal/cloud/httpcall"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
)

func TestConformance(t *testing.T) {
	cloudtest.Run(t, cloudtest.Harness{New: newTestCloud, Seeds: 64})
}

const (
	// testSpeed lets a schedule of faults end within the suite's limit.
	testSpeed = 100
	testZone  = "lpg1"
	testImage = "stock"
)

// testCloud is the cloud of a world with the suite's faults. The world's lock guards its fields.
type testCloud struct {
	w      *World
	faults []*injected
	writes int
}

// injected is a fault, with the number of requests of its type since then.
type injected struct {
	cloudtest.Fault
	requests int
	fired    bool
}

func newTestCloud(t *testing.T) cloudtest.Cloud {
	t.Helper()
	c := &testCloud{w: newCloud(t)}
	c.w.cloud.speed, c.w.cloud.disturb = testSpeed, c.disturb
	c.w.images = []*image{{Image: cloud.Image{ID: testImage, Name: testImage, State: cloud.ImageReady}}}
	return c
}

// disturb counts a request, and returns the effect of the first fault that is due.
func (c *testCloud) disturb(r request) (effect cloudtest.Effect) {
	writes := r.verb != httpcall.Read
	if writes {
		c.writes++
	}
	for _, f := range c.faults {
		if f.On != r.call && (f.On != cloudtest.Write || !writes) {
			continue
		}
		f.requests++
		if since := f.requests - max(f.Nth, 1); effect == "" && since >= 0 && (f.Count < 0 || since < cmp.Or(f.Count, 1)) {
			effect, f.fired = f.Effect, true
		}
	}
	return effect
}

func (c *testCloud) Open(t testing.TB) cloud.Provider {
	t.Helper()
	p, _, err := c.w.Clouds().Open(t.Context(), cluster.Cloud{})
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func (c *testCloud) Inject(_ testing.TB, f cloudtest.Fault) {
	c.w.change(func() { c.faults = append(c.faults, &injected{Fault: f}) })
}

func (c *testCloud) Heal() { c.w.change(func() { c.faults = nil }) }

func (c *testCloud) Fired() (n int) {
	c.w.change(func() { n = count(c.faults, func(f *injected) bool { return f.fired }) })
	return n
}

func (c *testCloud) WriteRequests() (n int) {
	c.w.change(func() { n = c.writes })
	return n
}

func (*testCloud) Machine(owner cloud.Owner, id string) cloud.MachineSpec {
	return cloud.MachineSpec{
		ID: id, Name: cluster.MachineName(owner.Cluster.Name, owner.Group, id), Owner: owner, Role: cluster.RoleWorker,
		Zone: testZone, Flavor: "flex-4-2", ImageID: testImage, DiskGiB: 20,
	}
}

// UserData is no machine config, so that no node boots.
func (*testCloud) UserData() secrets.Value { return secrets.NewValue([]byte("no machine config")) }

func (c *testCloud) ResourceCounts(uid string) map[string]int {
	out := map[string]int{}
	c.w.change(func() {
		out["machine"] = count(c.w.existing(), func(m *machine) bool { return m.cluster().UID == uid })
		out["image"] = count(c.w.images, func(i *image) bool { return i.usedBy(uid) })
		for _, r := range c.w.resources {
			if r.Tags[cluster.TagCluster] == uid {
				out[r.Kind]++
				out["member"] += len(r.members)
			}
		}
	})
	return out
}

func (*testCloud) Foreign(t testing.TB, _ []cluster.Tag) string {
	t.Fatal("the cloud adopts no machines")
	return ""
}

func (c *testCloud) Vanish(_ testing.TB, id string) {
	c.w.change(func() { c.w.byCloudID(id).gone = true })
}

func (c *testCloud) Stop(_ testing.TB, id string) {
	var name string
	c.w.change(func() { name = c.w.byCloudID(id).Name })
	c.w.SwitchOff(name)
}

func (c *testCloud) Zone(id string) (zone string) {
	c.w.change(func() {
		if m := c.w.byCloudID(id); m != nil {
			zone = m.Zone
		}
	})
	return zone
}

func (*testCloud) Infrastructure(owner cloud.Owner) cloud.InfrastructureSpec {
	return cloud.InfrastructureSpec{
		Owner: owner, Zone: testZone, CIDR: "10.0.0.0/24", LoadBalancer: &cluster.LoadBalancer{}, AllowedCIDRs: []string{"127.0.0.0/8"},
	}
}

func (c *testCloud) Image(name string) cloud.ImageSpec { return c.image(name, "openstack-amd64.qcow2") }

func (c *testCloud) Broken(name string) cloud.ImageSpec { return c.image(name, "nothing-here.qcow2") }

func (c *testCloud) image(name, file string) cloud.ImageSpec {
	const version = "v1.13.5"
	schematic := c.w.factory.Stock()
	return cloud.ImageSpec{
		Name: name, Schematic: schematic, Version: version, Arch: "amd64", Zone: testZone,
		URL: c.w.Factory().URL + "/image/" + schematic + "/" + version + "/" + file,
	}
}
