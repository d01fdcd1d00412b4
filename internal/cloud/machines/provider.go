// Package machines is the provider of people's own machines. Its account is a pool of machines in Talos' maintenance mode: a create
// takes one, and a delete resets it and gives it back. A claim in the store says who has a machine. It is written before each
// config and each reset, so that of two workers only one acts.
//
// An address is only a hint. The provider reads the identity of the machine that answers there before it sends anything, and dials
// no address that the pool, a claim or a Node lacks.
package machines

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/internal/model/plan/poolplan"
	"github.com/ichor-project/ichor/internal/secrets"
)

// Store has the pools, the claims and the keys of clusters.
type Store interface {
	// Pool reads the stored file of a pool.
	Pool(ctx context.Context, src cluster.Source) (cluster.Pool, error)
	// Claims returns all claims, or an error.
	Claims(ctx context.Context) ([]cluster.Claim, error)
	// PutClaim writes a claim unless it has changed since it was read, and returns its new version. Errors: Conflict.
	PutClaim(ctx context.Context, c cluster.Claim) (cluster.Claim, error)
	// Record returns the record of a cluster.
	Record(ctx context.Context, ref cluster.Ref) (cluster.Record, error)
	// Bundle returns the PKI bundle of a cluster.
	Bundle(ctx context.Context, ref cluster.Ref) (secrets.Value, error)
}

// Nodes calls the machine API. The methods are those of talos.Machines.
type Nodes interface {
	Hardware(ctx context.Context, bundle secrets.Value, address string) (live.Hardware, error)
	Configure(ctx context.Context, address, fingerprint string, config secrets.Value) error
	Reset(ctx context.Context, bundle secrets.Value, address, bootID string, also ...string) error
	Pull(ctx context.Context, bundle secrets.Value, address, image string, space live.ImageSpace, progress func(string)) error
	Install(ctx context.Context, bundle secrets.Value, address, image, bootID string, progress func(string)) (live.Installation, error)
	Reboot(ctx context.Context, bundle secrets.Value, address string, mode live.RebootMode) error
	Apply(ctx context.Context, bundle secrets.Value, address string, config secrets.Value, staged bool) error
}

// Times of machines.
const (
	// startTimeout is how long an installation or a reset may take, with the reboot. The firmware of a server needs many minutes.
	startTimeout = 20 * time.Minute
	// callTimeout limits a config or a reset, from the write of the claim that announces it.
	callTimeout = 30 * time.Second
	// settle is the time after which a machine that is unchanged has not got such a call.
	settle = 2 * callTimeout
	// silentTimeout is how long a deletion waits for a machine that has no reason to be silent.
	silentTimeout = 2 * time.Minute
)

const providerIDPrefix = "ichor://"

// Pools is what the pools of one process share. It is safe for concurrent use.
type Pools struct {
	store Store
	nodes Nodes
	// turn lets one call at a time choose a machine, or write a record. Other processes meet conflicts in the store.
	turn chan struct{}
	seen *sightings
}

// New returns the pools of a store. Without a store, only Capabilities works.
func New(store Store, nodes Nodes) *Pools {
	return &Pools{store: store, nodes: nodes, turn: make(chan struct{}, 1), seen: &sightings{at: map[string]sighting{}, searched: map[string]time.Time{}}}
}

// Open returns the provider of a pool. It makes no request.
func (p *Pools) Open(pool cluster.Source) *Provider { return &Provider{Pools: p, source: pool} }

// inTurn calls f while no other call of this process has the turn.
func (p *Pools) inTurn(ctx context.Context, f func() error) error {
	select {
	case p.turn <- struct{}{}:
		defer func() { <-p.turn }()
		return f()
	case <-ctx.Done():
		return fault.Wrap(fault.Unavailable, "wait for the pool", ctx.Err())
	}
}

// Provider is one pool.
type Provider struct {
	*Pools
	source cluster.Source
}

var _ interface {
	cloud.Provider
	cloud.Pool
	cloud.AccountChecker
} = (*Provider)(nil)

// Capabilities implements cloud.Provider. The claim does what a client token does in a cloud.
func (*Provider) Capabilities() cloud.Capabilities {
	return cloud.Capabilities{
		Pool: catalog.Machines().Pool, StartTimeout: startTimeout, Idempotency: cloud.NativeToken,
		Settle: 30 * time.Second, AbsenceWindow: 5 * time.Second, CreateTimeout: 2 * time.Minute, PostWindow: 20 * time.Second, Poll: 4 * time.Second,
		ProviderIDPrefix: providerIDPrefix, NodesByProviderID: true, TalosPlatform: poolplan.MetalPlatform, ImageFormat: "iso",
	}
}

var errNoStore = fault.New(fault.Invalid, "open the pool", "only a worker can read a pool")

func (p *Provider) pool(ctx context.Context) (cluster.Pool, error) {
	if p.store == nil {
		return cluster.Pool{}, errNoStore
	}
	return p.store.Pool(ctx, p.source)
}

func (p *Provider) claims(ctx context.Context) ([]cluster.Claim, error) {
	if p.store == nil {
		return nil, errNoStore
	}
	return p.store.Claims(ctx)
}

// claimsFor returns all claims, to look a machine up. An incomplete reference would match none, as if the machine were gone.
func (p *Provider) claimsFor(ctx context.Context, ref cloud.MachineRef) ([]cluster.Claim, error) {
	if ref.ID == "" || ref.Owner.Cluster.UID == "" {
		return nil, fault.New(fault.Internal, "look a machine up", "a machine needs an id and a cluster uid")
	}
	return p.claims(ctx)
}

// owned returns the claims of an owner, also dirty ones, the oldest first.
func (p *Provider) owned(ctx context.Context, o cloud.Owner) ([]cluster.Claim, error) {
	if o.Cluster.UID == "" {
		return nil, fault.New(fault.Internal, "list machines", "the owner has no cluster uid")
	}
	all, err := p.claims(ctx)
	return claimsOf(all, o), err
}

func claimsOf(all []cluster.Claim, o cloud.Owner) []cluster.Claim {
	out := slices.DeleteFunc(slices.Clone(all), func(c cluster.Claim) bool {
		return c.Free() || c.Use.Cluster.UID != o.Cluster.UID || o.Group != "" && c.Use.Group != o.Group
	})
	slices.SortStableFunc(out, func(a, b cluster.Claim) int { return a.Use.Began.Compare(b.Use.Began) })
	return out
}

// named returns the claims of a machine that are not dirty, the oldest first.
func named(all []cluster.Claim, ref cloud.MachineRef) []cluster.Claim {
	return slices.DeleteFunc(claimsOf(all, ref.Owner), func(c cluster.Claim) bool {
		return c.Use.MachineID != ref.ID || c.State == cluster.ClaimDirty || ref.Cloud != "" && ref.Cloud != c.Name
	})
}

var states = map[cluster.ClaimState]cloud.MachineState{
	cluster.ClaimTaken: cloud.MachineCreating, cluster.ClaimMember: cloud.MachineRunning,
	cluster.ClaimReleasing: cloud.MachineDeleting, cluster.ClaimDirty: cloud.MachineDeleting,
}

// machineOf shows a claim. The pool knows nothing of power, so a member always counts as running. Only the machine id tells one use of a machine
// from the next: a Node object cannot change its provider ID, and a restored etcd has those of earlier uses.
func machineOf(c cluster.Claim) cloud.Machine {
	u := c.Use
	out := cloud.Machine{
		Ref:  cloud.MachineRef{Owner: cloud.Owner{Cluster: u.Cluster, Group: u.Group}, ID: u.MachineID, Cloud: c.Name},
		Name: c.Name, ProviderID: cmp.Or(u.ProviderID, providerIDPrefix+c.Name), Role: u.Role, Zone: u.Zone, Flavor: u.Flavor,
		State: cmp.Or(states[c.State], cloud.MachineUnknown), CreatedAt: u.Began, Note: c.Note,
	}
	if c.State != cluster.ClaimTaken { // its config may change its addresses, and its maintenance mode is no node
		out.Public, out.Private = u.Address, u.Private
	}
	return out
}

// GetMachine implements cloud.Provider.
func (p *Provider) GetMachine(ctx context.Context, ref cloud.MachineRef) (cloud.Machine, error) {
	all, err := p.claimsFor(ctx, ref)
	if err != nil {
		return cloud.Machine{}, err
	}
	if found := named(all, ref); len(found) > 0 {
		return machineOf(found[0]), nil
	}
	return cloud.Machine{}, fault.New(fault.NotFound, "read machine "+ref.ID, "no machine of the pool is claimed for it")
}

// ListMachines implements cloud.Provider. It reads only the store.
func (p *Provider) ListMachines(ctx context.Context, owner cloud.Owner) ([]cloud.Machine, error) {
	claims, err := p.owned(ctx, owner)
	if err != nil {
		return nil, err
	}
	var out []cloud.Machine
	for _, c := range claims {
		if c.State != cluster.ClaimDirty {
			out = append(out, machineOf(c))
		}
	}
	slices.SortFunc(out, cloud.CompareMachines)
	return out, nil
}

// Flavors implements cloud.Provider. A flavor has the least of each resource that one of its entries states.
func (p *Provider) Flavors(ctx context.Context) ([]cloud.Flavor, error) {
	pool, err := p.pool(ctx)
	if err != nil {
		return nil, err
	}
	least := func(a, b int) int { return cmp.Or(min(a, b), a, b) }
	var out []cloud.Flavor
	for _, m := range pool.Spec.Machines {
		i := slices.IndexFunc(out, func(f cloud.Flavor) bool { return f.Name == m.Flavor })
		if i < 0 {
			i, out = len(out), append(out, cloud.Flavor{Name: m.Flavor, Arch: cmp.Or(m.Arch, cluster.DefaultArch)})
		}
		out[i].VCPUs, out[i].MemoryMiB = least(out[i].VCPUs, m.CPUs), least(out[i].MemoryMiB, m.MemoryMiB)
	}
	slices.SortFunc(out, func(a, b cloud.Flavor) int { return strings.Compare(a.Name, b.Name) })
	return out, nil
}

// note writes a claim with a note, unless it has that one.
func (p *Provider) note(ctx context.Context, c cluster.Claim, text string) (cluster.Claim, error) {
	next := c
	if next.Note = text; next.Note == c.Note {
		return c, nil
	}
	return p.store.PutClaim(ctx, next)
}

// enter writes a claim in another state.
func (p *Provider) enter(ctx context.Context, c cluster.Claim, state cluster.ClaimState, note string) error {
	c.State, c.Since, c.Note = state, time.Now().UTC(), note
	_, err := p.store.PutClaim(ctx, c)
	return err
}
