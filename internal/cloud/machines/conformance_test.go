package machines

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/cloudtest"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/secrets"
)

func TestConformance(t *testing.T) {
	cloudtest.Run(t, cloudtest.Harness{New: newRack, Seeds: 64})
}

const (
	rackSize             = 12
	rackFlavor, rackZone = "small", "default"
	rackTalos            = "v1.13.5"
	// latency is that of each request, lateBy that of a late write, and rebootTime what an installation or a reset takes.
	latency, lateBy, rebootTime = time.Millisecond, time.Second, 100 * time.Millisecond
)

// rack is a pool with its store and its machines. The suite's faults apply to the store: a create is the write of a new claim, a delete each write that
// gives a machine back, and a list or a read is the list of claims.
type rack struct {
	// Cloud and Nodes are nil. A pool has neither images nor infrastructure, and these machines need no upgrade.
	cloudtest.Cloud
	Nodes
	pool cluster.Pool

	mu              sync.Mutex
	claims          []cluster.Claim
	hosts           map[string]*host
	faults          []*injected
	writes, configs int
}

// host is a machine, which does not answer before upAt.
type host struct {
	mac                   string
	installed, configured bool
	boots                 int
	upAt                  time.Time
}

// injected is a fault, with the number of requests of its type since then.
type injected struct {
	cloudtest.Fault
	requests int
	fired    bool
}

func newRack(*testing.T) cloudtest.Cloud {
	r := &rack{hosts: map[string]*host{}}
	for i := range rackSize {
		m := cluster.PoolMachine{
			Name: fmt.Sprintf("node%02d", i), Address: fmt.Sprint("10.0.0.", 11+i), MAC: fmt.Sprintf("52:54:00:00:00:%02x", i),
			Flavor: rackFlavor, CPUs: 2, MemoryMiB: 4096,
		}
		r.pool.Spec.Machines, r.hosts[m.Address] = append(r.pool.Spec.Machines, m), &host{mac: m.MAC}
	}
	return r
}

// locked calls f after the latency of a request.
func (r *rack) locked(f func()) {
	time.Sleep(latency)
	r.mu.Lock()
	defer r.mu.Unlock()
	f()
}

// disturb counts a request of some types, and returns the effects of the faults that are due.
func (r *rack) disturb(calls ...cloudtest.Call) (effects []cloudtest.Effect) {
	for _, f := range r.faults {
		if !slices.Contains(calls, f.On) {
			continue
		}
		f.requests++
		if since := f.requests - max(f.Nth, 1); since >= 0 && (f.Count < 0 || since < cmp.Or(f.Count, 1)) {
			effects, f.fired = append(effects, f.Effect), true
		}
	}
	return effects
}

// storeError is the error of a request with some effects, of the kinds that store.Claims returns.
func storeError(effects []cloudtest.Effect) error {
	for _, e := range effects {
		switch e {
		case cloudtest.Hidden:
		case cloudtest.Unauthorized:
			return fault.New(fault.Unauthorized, "call the store", "%s", e)
		default:
			return fault.New(fault.Unavailable, "call the store", "%s", e)
		}
	}
	return nil
}

func (r *rack) Pool(context.Context, cluster.Source) (cluster.Pool, error) { return r.pool, nil }

func (r *rack) Record(context.Context, cluster.Ref) (cluster.Record, error) {
	return cluster.Record{}, nil
}

func (r *rack) Bundle(context.Context, cluster.Ref) (secrets.Value, error) {
	return secrets.NewValue([]byte("keys")), nil
}

// Claims hides only whose they are. That is what a process acts on whose rival claims another machine for the same id.
func (r *rack) Claims(context.Context) (out []cluster.Claim, err error) {
	r.locked(func() {
		effects := r.disturb(cloudtest.ListMachines, cloudtest.ReadMachine)
		if err = storeError(effects); err != nil {
			return
		}
		out = slices.Clone(r.claims)
		for i := 0; i < len(out) && slices.Contains(effects, cloudtest.Hidden); i++ {
			out[i].Use.Cluster = cluster.Ref{}
		}
	})
	return out, err
}

func (r *rack) PutClaim(_ context.Context, c cluster.Claim) (out cluster.Claim, err error) {
	r.locked(func() {
		r.writes++
		calls := []cloudtest.Call{cloudtest.Write}
		if c.State == cluster.ClaimTaken && c.Use.Sent.IsZero() {
			calls = append(calls, cloudtest.CreateMachine)
		} else if c.State != cluster.ClaimTaken && c.State != cluster.ClaimMember {
			calls = append(calls, cloudtest.DeleteMachine)
		}
		effects := r.disturb(calls...)
		switch err = storeError(effects); {
		case err == nil:
			out, err = r.put(c)
		case effects[0] == cloudtest.LostReply:
			_, _ = r.put(c) // nobody hears the result
		case effects[0] == cloudtest.Late:
			time.AfterFunc(lateBy, func() { r.locked(func() { _, _ = r.put(c) }) })
		}
	})
	return out, err
}

func (r *rack) put(c cluster.Claim) (cluster.Claim, error) {
	i := slices.IndexFunc(r.claims, func(have cluster.Claim) bool { return have.MAC == c.MAC })
	if i < 0 {
		i, r.claims = len(r.claims), append(r.claims, cluster.Claim{})
	}
	if r.claims[i].Revision != c.Revision {
		return c, fault.New(fault.Conflict, "write a claim", "it has changed")
	}
	c.Revision++
	r.claims[i] = c
	return c, nil
}

// call calls f for the machine at an address, if that answers.
func (r *rack) call(address string, f func(*host) error) (err error) {
	r.locked(func() {
		if h := r.hosts[address]; h != nil && !time.Now().Before(h.upAt) {
			err = f(h)
		} else {
			err = fault.New(fault.Unavailable, "call "+address, "it does not answer")
		}
	})
	return err
}

func (r *rack) Hardware(_ context.Context, bundle secrets.Value, address string) (out live.Hardware, err error) {
	err = r.call(address, func(h *host) error {
		if h.configured && bundle.Empty() {
			return fault.New(fault.Unauthorized, "read "+address, "it is a node")
		}
		out = live.Hardware{
			Maintenance: !h.configured, Version: rackTalos, Platform: "metal", Arch: "amd64", Stage: "maintenance",
			Links: []live.Link{{Name: "eth0", MAC: h.mac, Addresses: []netip.Prefix{netip.MustParsePrefix(address + "/24")}}},
			Disks: []live.Disk{{Device: "/dev/sda", Bytes: 50 << 30, Serial: "A", System: h.installed}},
		}
		if h.configured {
			out.Stage, out.BootID = "running", fmt.Sprint(h.boots)
		}
		return nil
	})
	return out, err
}

func (h *host) reboot(configured bool) {
	h.installed, h.configured, h.boots, h.upAt = true, configured, h.boots+1, time.Now().Add(rebootTime)
}

func (r *rack) Configure(_ context.Context, address, _ string, _ secrets.Value) error {
	return r.call(address, func(h *host) error {
		r.configs++
		h.reboot(true)
		return nil
	})
}

func (r *rack) Reset(_ context.Context, _ secrets.Value, address, _ string, _ ...string) error {
	return r.call(address, func(h *host) error {
		h.reboot(false)
		return nil
	})
}

func (r *rack) Open(testing.TB) cloud.Provider { return New(r, r).Open(cluster.Source{}) }

// Impossible are the effects of a cloud's API that a store does not have. It lists what was written, and its rate limit names no delay.
func (*rack) Impossible() []cloudtest.Effect {
	return []cloudtest.Effect{
		cloudtest.Throttled, cloudtest.ThrottledPage, cloudtest.QuotaFull, cloudtest.OutOfStock, cloudtest.ImageMissing,
		cloudtest.Stale, cloudtest.Busy, cloudtest.WrongZone,
	}
}

func (r *rack) Inject(_ testing.TB, f cloudtest.Fault) {
	r.locked(func() { r.faults = append(r.faults, &injected{Fault: f}) })
}

func (r *rack) Heal() { r.locked(func() { r.faults = nil }) }

func (r *rack) Fired() (n int) {
	r.locked(func() { n = len(slices.DeleteFunc(slices.Clone(r.faults), func(f *injected) bool { return !f.fired })) })
	return n
}

func (r *rack) WriteRequests() (n int) {
	r.locked(func() { n = r.writes })
	return n
}

func (r *rack) Configs() (n int) {
	r.locked(func() { n = r.configs })
	return n
}

func (*rack) Size() int { return rackSize }

func (*rack) Target() cloud.Target {
	return cloud.Target{Pinned: cluster.Pinned{TalosVersion: rackTalos, Contract: "v1.13"}, Subnet: netip.MustParsePrefix("10.0.0.0/24")}
}

func (*rack) Machine(owner cloud.Owner, id string) cloud.MachineSpec {
	return cloud.MachineSpec{
		ID: id, Name: cluster.MachineName(owner.Cluster.Name, owner.Group, id), Owner: owner, Role: cluster.RoleWorker, Zone: rackZone, Flavor: rackFlavor,
	}
}

func (*rack) UserData() secrets.Value { return secrets.NewValue([]byte("config")) }

func (r *rack) ResourceCounts(uid string) map[string]int {
	out := map[string]int{}
	r.locked(func() { out["machine"] = len(claimsOf(r.claims, cloud.Owner{Cluster: cluster.Ref{UID: uid}})) })
	return out
}

// withClaim calls f for the claim of a machine.
func (r *rack) withClaim(id string, f func(cluster.Claim)) {
	r.locked(func() {
		if i := slices.IndexFunc(r.claims, func(c cluster.Claim) bool { return machineOf(c).Ref.Cloud == id }); i >= 0 {
			f(r.claims[i])
		}
	})
}

// Vanish takes a machine away, and frees its claim as ichor machines forget does.
func (r *rack) Vanish(_ testing.TB, id string) {
	r.withClaim(id, func(c cluster.Claim) {
		delete(r.hosts, c.Use.Address)
		_, _ = r.put(c.Freed(time.Now())) // it is the latest version
	})
}

func (r *rack) Zone(id string) (zone string) {
	r.withClaim(id, func(c cluster.Claim) { zone = c.Use.Zone })
	return zone
}
