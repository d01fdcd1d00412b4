package openstack

import (
	"cmp"
	"context"
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/inventory"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

var floatingIPs = collection[floatingIP]{of: neutron, what: "floating IP", path: "floatingips", one: "floatingip", many: "floatingips"}

const listAddresses = "list floating IPs"

// floatingIP is a public address that a router translates.
type floatingIP struct {
	record
	Address string `json:"floating_ip_address"`
	Port    string `json:"port_id"`
	Fixed   string `json:"fixed_ip_address"`
}

// usedWord ends the description of a machine's floating IP from its association on. No create waits for such an address.
const usedWord = " used"

func (f floatingIP) used() bool { return strings.HasSuffix(f.Description, usedWord) }

// ofRouting lists the project's routers or floating IPs. A cloud without the extension for routers has none.
func ofRouting[T interface{ id() string }](ctx context.Context, c *client, k collection[T]) ([]T, error) {
	all, err := k.own(ctx, c)
	if codeOf(err) == codeNoPath {
		return nil, nil
	}
	return all, err
}

// addressTags are the identity of a machine's floating IP.
func addressTags(ref cloud.MachineRef) map[string]string {
	tags := ref.Owner.Tags()
	tags[cluster.TagKey], tags[cluster.TagMachine] = "address/"+ref.ID, ref.ID
	return tags
}

// allAddresses returns the floating IPs of the project, which callers must not change.
func (m *machines) allAddresses(ctx context.Context) ([]floatingIP, error) {
	return cloud.OncePerBatch(ctx, listAddresses, func() ([]floatingIP, error) { return m.addresses.Get(ctx, listAddresses, "") })
}

// floatingIPsOf returns the floating IPs of a machine, the oldest first.
func floatingIPsOf(all []floatingIP, ref cloud.MachineRef) (found []floatingIP) {
	for _, f := range all {
		if strings.Contains(f.Description, ref.ID) && ref.Named(f.tags()) {
			found = append(found, f)
		}
	}
	slices.SortFunc(found, func(a, b floatingIP) int {
		return cmp.Or(a.CreatedAt.Compare(b.CreatedAt.Time), strings.Compare(a.ID, b.ID))
	})
	return found
}

// A floating IP without a server is used by creates for reusedFor, and deleted after orphanAge. The time between them allows for clocks that differ.
const reusedFor, orphanAge = 15 * time.Minute, time.Hour

// allocateAddress returns the floating IP for a machine that has no server: one of an earlier attempt, or a new one.
func (m *machines) allocateAddress(ctx context.Context, ref cloud.MachineRef, network string, sendBy time.Time) (string, error) {
	all, err := m.allAddresses(ctx)
	if err != nil {
		return "", err
	}
	have := floatingIPsOf(all, ref)
	if i := slices.IndexFunc(have, func(f floatingIP) bool { return !f.used() && time.Since(f.CreatedAt.Time) < reusedFor }); i >= 0 {
		return have[i].Address, nil
	}
	// After a loss of servers their addresses may fill the quota. One that stays matters only then.
	unreleased := m.releaseOrphans(ctx, ref.Owner, all)
	made, err := floatingIPs.create(ctx, m.client, "for machine "+ref.ID,
		object{"floating_network_id": network, "description": sentence(addressTags(ref))}, sendBy)
	if fault.Is(err, fault.Quota, fault.Capacity) {
		return "", cmp.Or(unreleased, err)
	}
	if err == nil && made.Address == "" {
		err = fault.New(fault.Ambiguous, "create floating IP", "the answer has no address")
	}
	return made.Address, err
}

// releaseAddresses deletes the floating IPs of a machine except one.
func (m *machines) releaseAddresses(ctx context.Context, ref cloud.MachineRef, except string) error {
	all, err := m.allAddresses(ctx)
	for _, f := range floatingIPsOf(all, ref) {
		if f.Address != except {
			err = cmp.Or(err, floatingIPs.remove(ctx, m.client, f.ID, ""))
		}
	}
	return err
}

// releaseOrphans deletes the used or old floating IPs of a cluster's machines that have no server. A recovery forgets the lost machines, and a
// node group one whose create was interrupted, if it is not wanted any more.
func (m *machines) releaseOrphans(ctx context.Context, owner cloud.Owner, all []floatingIP) error {
	owner.Group = ""
	old := where(all, func(f floatingIP) bool {
		spent := f.used() || !f.CreatedAt.IsZero() && time.Since(f.CreatedAt.Time) > orphanAge
		return f.Port == "" && spent && owner.Has(f.tags()) && f.tags()[cluster.TagMachine] != ""
	})
	if len(old) == 0 {
		return nil
	}
	mine := &release{done: make(chan struct{})}
	stored, _ := m.releases.LoadOrStore(owner.Cluster.UID, mine)
	if first, ok := stored.(*release); ok && first != mine {
		select {
		case <-first.done:
			return first.err
		case <-ctx.Done():
			return &fault.Error{Kind: fault.Unavailable, Op: "delete floating IPs", Message: "no answer in time", Err: ctx.Err()}
		}
	}
	defer close(mine.done)
	defer m.releases.Delete(owner.Cluster.UID)
	// A server may have lost the tags of its machine.
	have, err := m.allServers(ctx)
	for _, f := range old {
		if err == nil && !slices.ContainsFunc(have, func(s server) bool { return s.tag(tagAddress) == f.Address }) {
			m.log.WarnContext(ctx, "removing a floating IP without a server", "address", f.Address, "cluster", owner.Cluster.Name)
			err = floatingIPs.remove(ctx, m.client, f.ID, "")
		}
	}
	mine.err = err
	return err
}

// release is one call of releaseOrphans. Calls at the same time share it, since each would send the same deletions.
type release struct {
	done chan struct{}
	err  error
}

// abandonAddress releases the floating IP of a machine whose create was refused, unless another process has made a server for it. What
// stays is used by the next attempt, or becomes an orphan.
func (m *machines) abandonAddress(ctx context.Context, ref cloud.MachineRef) {
	found, err := m.serversNamed(ctx, ref)
	if err == nil && len(found) == 0 {
		err = m.releaseAddresses(ctx, ref, "")
	}
	if err != nil {
		m.log.WarnContext(ctx, "the floating IP of a refused server could not be deleted yet", "machine", ref.ID, "error", err)
	}
}

// allocated returns the floating IPs by their addresses, if one of the servers waits for its own. Nova learns of an association from a
// notification, and without one much later, so Neutron is asked.
func (m *machines) allocated(ctx context.Context, all []server) (map[string]floatingIP, error) {
	out := map[string]floatingIP{}
	if !slices.ContainsFunc(all, func(s server) bool { return s.awaitsAddress() }) {
		return out, nil
	}
	have, err := m.addresses.Get(ctx, listAddresses, "")
	for _, f := range have {
		out[f.Address] = f
	}
	return out, err
}

// machinesOf converts servers. One that its floating IP does not lead to is still being created.
func (m *machines) machinesOf(ctx context.Context, all []server) ([]cloud.Machine, error) {
	addresses, err := m.allocated(ctx, all)
	if err != nil {
		return nil, err
	}
	out := make([]cloud.Machine, len(all))
	for i, s := range all {
		if s, err = m.explained(ctx, s); err != nil {
			return nil, err
		}
		out[i] = s.machine()
		switch f, it := addresses[out[i].Public], &out[i]; {
		case m.accepted.Has(s.ID):
			it.State = cloud.MachineDeleting
		case !s.awaitsAddress():
		case !it.Ref.Named(f.tags()):
			it.State, it.Note = cloud.MachineUnknown, "its floating IP "+it.Public+" was deleted; "+string(remedy.Replace(it.Ref.Owner.Cluster.Name, it.Name))
		case f.Port == "" || f.Fixed != it.Private:
			it.State, it.Note = cloud.MachineCreating, "its floating IP "+it.Public+" is not associated with it"
		}
	}
	return out, nil
}

// ConnectMachines implements cloud.Connector. It associates floating IPs, and lets the machines through to the endpoint. A server gets
// other ports when Nova tries another host, so only those of a running one are used.
func (m *machines) ConnectMachines(ctx context.Context, owner cloud.Owner) error {
	all, err := m.serversOf(ctx, owner)
	if err != nil {
		return err
	}
	addresses, err := m.allocated(ctx, all)
	if err != nil {
		return err
	}
	// Duplicates may share an address, which belongs to the one that is kept.
	slices.SortFunc(all, keptFirst)
	taken := map[string]bool{}
	var due []server
	for _, s := range all {
		f, it := addresses[s.tag(tagAddress)], s.machine()
		if !taken[it.Ref.ID] && s.awaitsAddress() && it.Private != "" && it.Ref.Named(f.tags()) && (f.Port == "" || f.Fixed != it.Private) {
			due = append(due, s)
		}
		taken[it.Ref.ID] = true
	}
	return cloud.EachRead(cloud.WithReadsAtOnce(ctx), len(due)+1, func(i int) error {
		if i == len(due) {
			return cmp.Or(m.endpoint.admitNodes(ctx, owner), m.releaseOrphans(ctx, owner, slices.Collect(maps.Values(addresses))))
		}
		return m.associate(ctx, addresses[due[i].tag(tagAddress)], due[i])
	})
}

func (m *machines) associate(ctx context.Context, f floatingIP, s server) error {
	_, _, private := s.addresses()
	have, err := ports.list(ctx, m.client, url.Values{"device_id": {s.ID}})
	for _, p := range have {
		if p.Device == s.ID && slices.ContainsFunc(p.Fixed, func(a fixedIP) bool { return a.Address == private }) {
			description := strings.TrimSuffix(f.Description, usedWord) + usedWord
			return floatingIPs.update(ctx, m.client, f.ID, object{"port_id": p.ID, "fixed_ip_address": private, "description": description})
		}
	}
	return err // without a port it is being deleted
}

// floatingIPs are the address of the load balancer, and those of machines that no server has. The others are deleted with their machines.
func (c *client) floatingIPs() kind {
	convert := func(f floatingIP) item {
		it := f.item()
		if it.Name = f.Address; it.Tags[cluster.TagKey] == keyAddress {
			it.Attributes = []cluster.Tag{tag(inventory.AttrAddress, f.Address)}
		}
		return it
	}
	k := kindOf(c, kindFloatingIP, floatingIPs, convert)
	k.Deletion = &cloud.Deletion{Machines: true}
	k.List = func(ctx context.Context, _ cloud.Owner) ([]item, error) {
		all, err := ofRouting(ctx, c, floatingIPs)
		return items(where(all, func(f floatingIP) bool { return f.Port == "" || f.tags()[cluster.TagMachine] == "" }), convert), err
	}
	k.Create = func(ctx context.Context, req cloud.EnsureResourceRequest, tags map[string]string, sendBy time.Time) (item, error) {
		public, err := c.publicNetwork(ctx, req.Step.Param(paramPublic))
		if err != nil {
			return item{}, err
		}
		made, err := floatingIPs.create(ctx, c, "for "+req.Step.Name, object{"floating_network_id": public.ID, "description": sentence(tags)}, sendBy)
		return convert(made), err
	}
	return k
}

// withAddress returns the kind of listeners, with the association of the endpoint's floating IP as a further setting.
func (e *endpoint) withAddress(k kind) kind {
	astray := func(ctx context.Context, req cloud.EnsureResourceRequest) (id, port string, _ error) {
		i := slices.IndexFunc(req.Have, func(r cloud.Resource) bool { return r.Key == keyAddress })
		if port = attributeOf(req.Have, kindLoadBalancer, attrPort); i < 0 || port == "" {
			return "", "", nil
		}
		f, err := floatingIPs.get(ctx, e.client, req.Have[i].ID)
		if err != nil || f.Port == port {
			return "", "", err
		}
		return f.ID, port, nil
	}
	out := k
	out.Compare = func(ctx context.Context, req cloud.EnsureResourceRequest, i *item) ([]cloud.Deviation, error) {
		found, err := k.Compare(ctx, req, i)
		id, _, unread := astray(ctx, req)
		if id != "" {
			found = append(found, cloud.Deviation{Text: "is not reached at the endpoint's floating IP"})
		}
		return found, cmp.Or(err, unread)
	}
	out.Reconcile = func(ctx context.Context, req cloud.EnsureResourceRequest, i *item) error {
		id, port, err := astray(ctx, req)
		if id != "" {
			err = floatingIPs.update(ctx, e.client, id, object{"port_id": port})
		}
		if err != nil {
			return err
		}
		return k.Reconcile(ctx, req, i)
	}
	return out
}
