package world

import (
	"context"
	"fmt"
	"net/netip"
	"slices"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/live"
	"github.com/ichor-project/ichor/testsuite/devcloud/talosnode"
)

// Of AWS' plans, kindSecurityGroup is the kind that filters the traffic to nodes, and nodesKey its key.
const kindSecurityGroup, nodesKey = "security-group", "nodes"

const kubePort = 6443

// MoveWorker gives the worker and the commands another public address. They are behind NAT, and know only a private one.
func (w *World) MoveWorker(address string) {
	w.change(func() { w.worker, w.callsFrom = netip.MustParseAddr(address), "192.168.178.20" })
}

// AdmitsAnywhere reports whether a listener, a security group or a node lets an address in.
func (w *World) AdmitsAnywhere(address string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	from := netip.MustParseAddr(address)
	return slices.ContainsFunc(w.resources, func(r *resource) bool { return contain(r.allowed, from) }) ||
		slices.ContainsFunc(w.existing(), func(m *machine) bool { return m.admits(from, cloud.TalosPort) })
}

// Answering names the machines whose port of TCP a client reaches through the cloud's firewall and their own.
func (w *World) Answering(client string, port uint16) (names []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	from := netip.MustParseAddr(client)
	opens := func(p cloud.OpenPort) bool {
		return p.Protocol == cluster.TCP && p.First <= int(port) && int(port) <= p.Last && contain([]string{p.From}, from)
	}
	for _, m := range w.existing() {
		if group := w.resource(m.cluster().UID, nodesKey); (group == nil || slices.ContainsFunc(group.ports, opens)) && m.admits(from, port) {
			names = append(names, m.Name)
		}
	}
	return names
}

// OpenPorts returns those of all security groups.
func (w *World) OpenPorts() (out []cloud.OpenPort) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, r := range w.resources {
		out = append(out, r.ports...)
	}
	return out
}

func contain(ranges []string, a netip.Addr) bool {
	return slices.ContainsFunc(ranges, func(r string) bool { return netip.MustParsePrefix(r).Contains(a) })
}

// admits reports whether the firewall of Talos lets a connection in.
func (m *machine) admits(from netip.Addr, port uint16) bool {
	return m.active.provider == nil || talosnode.Admits(m.active.provider, from, port)
}

// letsWorkerIn reports whether the security group and the firewall of a machine admit the worker.
func (w *World) letsWorkerIn(m *machine, port uint16) bool {
	group := w.resource(m.cluster().UID, nodesKey)
	return (group == nil || contain(group.allowed, w.worker)) && m.admits(w.worker, port)
}

// endpointLetsWorkerIn reports whether the worker gets through the endpoint to a control plane. A listener without ranges admits all.
func (w *World) endpointLetsWorkerIn(m *machine) bool {
	if m.box != nil { // the shared address is the machine's own
		return m.admits(w.worker, kubePort)
	}
	return w.endpointAdmits(m.cluster().UID, w.worker)
}

func (w *World) endpointAdmits(uid string, from netip.Addr) bool {
	l := w.resource(uid, kindListener)
	return w.groupAdmits(uid, from) && (l == nil || len(l.allowed) == 0 || contain(l.allowed, from))
}

// groupAdmits is true for a load balancer without a security group.
func (w *World) groupAdmits(uid string, from netip.Addr) bool {
	lb, group := w.resource(uid, endpointKey), w.resource(uid, nodesKey)
	return lb == nil || !lb.inGroup || group != nil && contain(group.allowed, from)
}

// EndpointAccess reports whether the load balancer of a cluster admits an address, and returns the addresses that it has for nodes.
func (w *World) EndpointAccess(of cluster.Ref, address string) (admits bool, private []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.endpointAdmits(of.UID, netip.MustParseAddr(address)), w.resource(of.UID, endpointKey).private
}

func (a account) PrivateAddresses(ctx context.Context, have []cloud.Resource) (out []string, err error) {
	if !a.vendor.isAWS {
		return nil, nil
	}
	const kind = "load-balancer"
	err = resourceKind{a: a, name: kind}.with(ctx, a.read, cloud.IDOf(have, kind), func(r *resource) { out = r.private })
	return out, err
}

// arrives reports whether a call of the machine API for an address gets to a machine. Nodes admit each other, and load balancers.
func (w *World) arrives(ctx context.Context, m *machine, address string) bool {
	r, relayed := live.RelayOf(ctx)
	if !relayed {
		return w.reaches(m, address) && w.letsWorkerIn(m, cloud.TalosPort)
	}
	return address == m.Private && !m.isCutOff() && slices.ContainsFunc(w.machines, func(p *machine) bool {
		return p.certified && p.controlPlane() && p.cluster() == m.cluster() && slices.Contains(r.Planes, p.Private) &&
			(w.reaches(p, r.Address) && w.letsWorkerIn(p, cloud.TalosPort) || w.forwardsTalos(p, r.Address))
	})
}

// talosListener forwards the machine API to the private addresses of its members.
type talosListener struct {
	host             string
	allowed, members []string
}

func (w *World) forwardsTalos(to *machine, address string) bool {
	lb := w.resource(to.cluster().UID, endpointKey)
	if lb == nil || lb.talos == nil || to.isCutOff() || !w.groupAdmits(to.cluster().UID, w.worker) {
		return false
	}
	return address == lb.talos.host && slices.Contains(lb.talos.members, to.Private) && (lb.talos.allowed == nil || contain(lb.talos.allowed, w.worker))
}

// ForwardsTalos reports whether a load balancer has a listener for the machine API.
func (w *World) ForwardsTalos() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.ContainsFunc(w.resources, func(r *resource) bool { return r.talos != nil })
}

func (a account) EnsureTalosListener(ctx context.Context, req cloud.TalosListenerRequest) error {
	lb, has, err := a.readTalosListener(ctx, req.Owner)
	switch {
	case err != nil || has:
		return err
	case lb == nil:
		return fault.New(fault.Internal, "forward the Talos API", "the cluster has no load balancer")
	}
	made := &talosListener{host: a.EndpointHost(req.Have)}
	if !a.vendor.isAWS {
		made.allowed = req.Allowed
	}
	for _, m := range req.Members {
		made.members = append(made.members, m.Address)
	}
	return a.write(ctx, func() error {
		lb.talos = made
		return nil
	})
}

// readTalosListener returns the load balancer of a cluster, or nil, and whether it has a listener for the machine API.
func (a account) readTalosListener(ctx context.Context, owner cloud.Owner) (lb *resource, has bool, err error) {
	err = a.read(ctx, func() error {
		lb = a.w.resource(owner.Cluster.UID, endpointKey)
		has = lb != nil && lb.talos != nil
		return nil
	})
	return lb, has, err
}

func (a account) RemoveTalosListener(ctx context.Context, owner cloud.Owner) (gone bool, err error) {
	lb, has, err := a.readTalosListener(ctx, owner)
	if err != nil || !has {
		return err == nil, err
	}
	return false, a.write(ctx, func() error {
		lb.talos = nil
		return nil
	})
}

// reconcileRules gives a security group exactly the ranges of its step.
func (a account) reconcileRules(ctx context.Context, req cloud.EnsureResourceRequest, i *item) error {
	if found, err := a.compareRules(ctx, req, i); err != nil || len(found) == 0 {
		return err
	}
	return resourceKind{a: a, name: kindSecurityGroup}.with(ctx, a.write, i.ID, func(r *resource) {
		r.allowed, r.ports = ranges(req.Step, paramAllowed), req.Step.OpenPorts()
	})
}

func (a account) compareRules(ctx context.Context, req cloud.EnsureResourceRequest, i *item) (out []cloud.Deviation, err error) {
	err = resourceKind{a: a, name: kindSecurityGroup}.with(ctx, a.read, i.ID, func(r *resource) {
		want := ranges(req.Step, paramAllowed)
		out = append(deviations("does not admit ", missingFrom(r.allowed, want)), deviations("admits ", missingFrom(want, r.allowed))...)
		if ports := req.Step.OpenPorts(); !slices.Equal(ports, r.ports) {
			out = append(out, cloud.Deviation{Text: fmt.Sprint("admits ", r.ports, " instead of ", ports)})
		}
	})
	return out, err
}
