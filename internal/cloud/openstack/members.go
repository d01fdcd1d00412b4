package openstack

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/httpcall"
)

// member is a control plane in the pool.
type member struct {
	part
	Address string `json:"address"`
	Port    int    `json:"protocol_port"`
	Health  string `json:"operating_status"`
}

func (m member) isAt(w cloud.Member) bool { return m.Address == w.Address && m.Port == apiPort }

func membersOf(pool string) collection[member] {
	return collection[member]{of: octavia, what: "member", path: pools.path + "/" + pool + "/members", many: "members"}
}

// members lists those of a pool. The error is NotFound if that does not exist.
func (e *endpoint) members(ctx context.Context, pool string) ([]member, error) {
	if _, err := pools.pathOf("list members", pool); err != nil {
		return nil, err
	}
	all, err := membersOf(pool).list(ctx, e.client, nil)
	if fault.HTTPStatusOf(err) == http.StatusNotFound {
		if _, gone := pools.get(ctx, e.client, pool); gone != nil {
			return nil, gone
		}
	}
	return all, err
}

// differences returns the control planes that a pool does not forward to, and its members that are none.
func differences(have []member, want []cloud.Member) (missing []cloud.Member, stale []member) {
	return where(want, func(w cloud.Member) bool {
			return !slices.ContainsFunc(have, func(h member) bool { return h.isAt(w) && h.Enabled })
		}),
		where(have, func(h member) bool { return !slices.ContainsFunc(want, h.isAt) })
}

// syncWithin limits the wait for Octavia's changes in one call.
const syncWithin = 40 * time.Second

// SyncMembers implements cloud.Infrastructure. One request sets all members, so the first one has the old and the new.
func (e *endpoint) SyncMembers(ctx context.Context, req cloud.SyncMembersRequest) (cloud.MembersStatus, error) {
	const op = "set the members of the load balancer"
	pool := cloud.IDOf(req.Have, kindPool)
	for until := time.Now().Add(syncWithin); ; {
		var have []member
		var err error = fault.New(fault.NotFound, op, "the cluster has no pool")
		if pool != "" {
			have, err = e.members(ctx, pool)
		}
		if fault.Is(err, fault.NotFound) && len(req.Members) == 0 {
			return cloud.MembersStatus{}, nil
		}
		if err == nil {
			err = e.approach(ctx, op, pool, have, req)
		}
		if err == nil {
			// A member is OFFLINE until Octavia's health manager has reported on it.
			healthy := where(have, func(m member) bool { return m.Health == "ONLINE" || m.Health == "NO_MONITOR" })
			return cloud.MembersStatus{Total: len(have), Healthy: len(healthy)}, nil
		}
		if !fault.Is(err, fault.Conflict) || time.Now().After(until) || httpcall.Pause(ctx, e.calls.Waits.Poll/4) != nil {
			return cloud.MembersStatus{}, e.explained(ctx, req, err)
		}
	}
}

// explained says why a load balancer refuses changes, if it has failed. Octavia's answer is the same as for one that is only busy.
func (e *endpoint) explained(ctx context.Context, req cloud.SyncMembersRequest, refusal error) error {
	if !fault.Is(refusal, fault.Conflict) {
		return refusal
	}
	b, err := balancers.get(ctx, e.client, cloud.IDOf(req.Have, kindLoadBalancer))
	if err != nil || b.State != stateError {
		return refusal
	}
	return fault.Refine(refusal, func(f *fault.Error) {
		f.Remedy = remedy.AskOperator(b.ID)
		f.Message = "the cloud has put it into the state ERROR; " + string(f.Remedy)
	})
}

// approach makes the next change towards the wanted members. The error is Conflict until the pool has exactly these.
func (e *endpoint) approach(ctx context.Context, op, pool string, have []member, req cloud.SyncMembersRequest) error {
	changing := fault.New(fault.Conflict, op, "the load balancer is still changing")
	if slices.ContainsFunc(have, func(m member) bool { return strings.HasPrefix(m.State, "PENDING") }) {
		return changing
	}
	missing, stale := differences(have, req.Members)
	if len(missing)+len(stale) == 0 {
		if len(have) == 0 {
			return nil
		}
		return e.admitNodes(ctx, req.Owner)
	}
	// Without its subnet a member would be sought in that of the load balancer's address.
	subnet, err := e.memberSubnet(ctx, req)
	if err != nil {
		return err
	}
	all := []object{}
	add := func(name, address string, port int) {
		all = append(all, object{
			"name": name, "address": address, "protocol_port": port, "subnet_id": subnet, "admin_state_up": true, "tags": words(req.Owner.Tags()),
		})
	}
	for _, w := range req.Members {
		add(w.Name, w.Address, apiPort)
	}
	for _, h := range stale {
		if len(missing) > 0 && h.Enabled {
			add(h.Name, h.Address, h.Port)
		}
	}
	if err := e.change(ctx, op, octavia, http.MethodPut, membersOf(pool).path, object{"members": all}); err != nil {
		return err
	}
	return changing
}

// memberSubnet returns the id of the cluster's subnet. An existing one is in no list of the cluster's resources, but its load balancer names it.
func (e *endpoint) memberSubnet(ctx context.Context, req cloud.SyncMembersRequest) (string, error) {
	if id := cloud.IDOf(req.Have, kindSubnet); id != "" {
		return id, nil
	}
	b, err := balancers.get(ctx, e.client, cloud.IDOf(req.Have, kindLoadBalancer))
	return tagsIn(b.Tags)[tagSubnet], err
}

// CompareMembers implements cloud.Comparer. The members are the control planes, and the nodes that may connect.
func (e *endpoint) CompareMembers(ctx context.Context, req cloud.SyncMembersRequest) (out []cloud.Deviation, err error) {
	if endpointHost(req.Have) == "" { // no correction brings it back
		return nil, nil
	}
	// A pool that is made again has no members, and such a listener admits no nodes.
	var have []member
	if pool := cloud.IDOf(req.Have, kindPool); pool != "" && cloud.IDOf(req.Have, kindListener) != "" {
		if have, err = e.members(ctx, pool); err != nil {
			return nil, err
		}
	}
	missing, stale := differences(have, req.Members)
	for _, w := range missing {
		out = append(out, cloud.Deviation{Text: "does not forward to the control plane " + w.Name})
	}
	for _, h := range stale {
		out = append(out, cloud.Deviation{Text: "forwards to " + h.Address + ", which is no control plane"})
	}
	all, err := e.filtering(ctx, req.Owner)
	if err != nil || len(all) == 0 {
		return out, err
	}
	nodes, err := e.nodeRanges(ctx, req.Owner)
	if err != nil {
		return out, err
	}
	want := all[0].admitting(nodes).Allowed
	for _, c := range where(want, func(c string) bool { return !slices.Contains(all[0].Allowed, c) }) {
		out = append(out, cloud.Deviation{Text: "does not admit the node at " + strings.TrimSuffix(c, "/32") + " to the Kubernetes API"})
	}
	for _, c := range where(all[0].Allowed, func(c string) bool { return !slices.Contains(want, c) }) {
		out = append(out, cloud.Deviation{Text: "admits " + c + ", the address of a former node"})
	}
	return out, nil
}
