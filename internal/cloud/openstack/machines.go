package openstack

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/inventory"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// machines creates, finds and deletes servers, with their floating IPs.
type machines struct {
	*client
	endpoint *endpoint
	accepted inventory.Accepted
	flavors  flavorCache
	// known has the subnets and networks of earlier creates by their ids.
	known sync.Map
	// turns has the ids of the server groups for which a create is being sent.
	turns sync.Map
	// releases has a *release by the uid of each cluster whose orphaned floating IPs are being deleted.
	releases sync.Map
}

func newMachines(c *client, e *endpoint) *machines { return &machines{client: c, endpoint: e} }

// EnsureMachine implements cloud.Provider. It may allocate a floating IP before it sends the create.
func (m *machines) EnsureMachine(ctx context.Context, req cloud.EnsureMachineRequest) (cloud.MachineResult, error) {
	sendBy := m.calls.SendBy()
	if req.Create {
		if err := req.Valid("create server "+req.Spec.Name, m.Capabilities()); err != nil {
			return cloud.MachineResult{}, err
		}
	}
	result, err := m.findMachine(ctx, cloud.MachineRef{Owner: req.Spec.Owner, ID: req.Spec.ID})
	if err != nil || result.Machine != nil || !req.Create {
		return result, err
	}
	if time.Now().After(sendBy) {
		return result, fault.New(fault.Unavailable, "create server "+req.Spec.Name,
			"not sent: the list of the project's servers took more than %s; if it always does, raise the worker's --post-window", m.calls.Waits.PostWindow)
	}
	made, err := m.createServer(ctx, req, sendBy)
	if err != nil {
		return result, err
	}
	return cloud.MachineResult{Machine: new(made.machine()), Created: true}, nil
}

// findMachine adopts the machine with an id and deletes duplicates.
func (m *machines) findMachine(ctx context.Context, ref cloud.MachineRef) (result cloud.MachineResult, err error) {
	found, err := m.serversNamed(ctx, ref)
	if err != nil || len(found) == 0 {
		return result, err
	}
	for _, s := range found[1:] {
		if s.state() == cloud.MachineDeleting {
			continue
		}
		m.log.WarnContext(ctx, "removing a duplicate server", "server", s.ID, "name", s.Name, "machine", ref.ID, "cluster", ref.Owner.Cluster.Name)
		if err := servers.remove(ctx, m.client, s.ID, ""); err != nil {
			return result, err
		}
		result.Removed++
	}
	if kept := found[0].tag(tagAddress); kept != "" {
		if err := m.releaseAddresses(ctx, ref, kept); err != nil {
			return result, err
		}
	}
	converted, err := m.machinesOf(ctx, found[:1])
	if err == nil {
		result.Machine = &converted[0]
	}
	return result, err
}

// GetMachine implements cloud.Provider. The error is Conflict for a server without the machine's identity.
func (m *machines) GetMachine(ctx context.Context, ref cloud.MachineRef) (cloud.Machine, error) {
	s, err := m.serverOf(ctx, "read server", ref)
	if err != nil {
		return cloud.Machine{}, err
	}
	converted, err := m.machinesOf(ctx, []server{s})
	if err != nil {
		return cloud.Machine{}, err
	}
	return converted[0], nil
}

func (m *machines) serverOf(ctx context.Context, op string, ref cloud.MachineRef) (server, error) {
	if ref.Cloud == "" {
		found, err := m.serversNamed(ctx, ref)
		if err != nil || len(found) == 0 {
			return server{}, cmp.Or[error](err, fault.New(fault.NotFound, op, "no server carries the tag of machine %s", ref.ID))
		}
		return found[0], nil
	}
	s, err := servers.get(ctx, m.client, ref.Cloud)
	switch {
	case err != nil || s.Metadata == nil:
		return s, cmp.Or(err, s.readable(op))
	case !ref.Named(s.tags()):
		return s, fault.New(fault.Conflict, op, "server %s does not carry the tags of machine %s of cluster %s", ref.Cloud, ref.ID, ref.Owner.Cluster.Name)
	case s.Status == "SOFT_DELETED": // the operator keeps it for a while, and no list shows it
		return s, fault.New(fault.NotFound, op, "server %s is deleted", s.ID)
	}
	return s, nil
}

// ListMachines implements cloud.Provider.
func (m *machines) ListMachines(ctx context.Context, owner cloud.Owner) ([]cloud.Machine, error) {
	found, err := m.serversOf(ctx, owner)
	if err != nil {
		return nil, err
	}
	out, err := m.machinesOf(ctx, found)
	slices.SortFunc(out, cloud.CompareMachines)
	return out, err
}

// DeleteMachine implements cloud.Provider. It deletes all servers with the machine's identity, and then their floating IPs, which would
// outlive them. Nova deletes ports and boot volumes.
func (m *machines) DeleteMachine(ctx context.Context, ref cloud.MachineRef) (bool, error) {
	found, err := m.serversNamed(ctx, ref)
	if err != nil {
		return false, err
	}
	// Once the API has accepted the deletion, a complete list without the server is enough.
	if ref.Cloud != "" && !m.accepted.Had(ref.Cloud) && !slices.ContainsFunc(found, func(s server) bool { return s.ID == ref.Cloud }) {
		switch s, err := m.serverOf(ctx, "delete server", ref); {
		case err == nil:
			found = append(found, s)
		case !fault.Is(err, fault.NotFound):
			return false, err
		}
	}
	for _, s := range found {
		if m.accepted.Has(s.ID) {
			continue
		}
		refused := servers.remove(ctx, m.client, s.ID, "")
		if err = cmp.Or(err, refused); refused == nil {
			m.accepted.Add(s.ID)
		}
	}
	if err != nil {
		return false, err
	}
	if err := m.releaseAddresses(ctx, ref, ""); err != nil {
		return false, err
	}
	m.tidy(ctx, ref.Owner)
	return len(found) == 0, nil
}

// tidy takes the addresses of deleted machines from the endpoint, and releases orphans. A failure does not hold up a deletion: the endpoint
// also demands a client certificate, and the next change of machines tries again.
func (m *machines) tidy(ctx context.Context, owner cloud.Owner) {
	_, _ = cloud.OncePerBatch(ctx, "tidy "+owner.Cluster.UID, func() ([]struct{}, error) {
		all, err := m.allAddresses(ctx)
		if err = cmp.Or(err, m.releaseOrphans(ctx, owner, all), m.endpoint.admitNodes(ctx, owner)); err != nil && !fault.Is(err, fault.Conflict) {
			m.log.WarnContext(ctx, "the addresses of deleted servers could not be removed yet", "cluster", owner.Cluster.Name, "error", err)
		}
		return nil, nil
	})
}

// RestartMachine implements cloud.Restarter. A soft reboot would wait two minutes for a guest that hangs.
func (m *machines) RestartMachine(ctx context.Context, ref cloud.MachineRef) error {
	s, err := m.serverOf(ctx, "reboot server", ref)
	if err != nil {
		return err
	}
	return m.change(ctx, "reboot server "+s.Name, nova, http.MethodPost, "servers/"+s.ID+"/action", object{"reboot": object{"type": "HARD"}})
}

// StartMachine implements cloud.Starter. Nova refuses it for a server that is paused, suspended, shelved or in rescue.
func (m *machines) StartMachine(ctx context.Context, ref cloud.MachineRef) error {
	s, err := m.serverOf(ctx, "start server", ref)
	if err != nil || s.state() != cloud.MachineStopped || s.Task == "powering-on" {
		return err
	}
	return m.change(ctx, "start server "+s.Name, nova, http.MethodPost, "servers/"+s.ID+"/action", object{"os-start": nil})
}

// AdoptMachines implements cloud.Adopter. One request adds all identity tags to a server's metadata, and leaves the others.
func (m *machines) AdoptMachines(ctx context.Context, req cloud.AdoptRequest) ([]cloud.Machine, error) {
	const op = "adopt servers"
	if err := req.Valid(op); err != nil {
		return nil, err
	}
	all, err := m.allServers(ctx)
	if err != nil {
		return nil, err
	}
	var adopted []string // machine ids that the owner's list must have
	for _, s := range all {
		if req.Owner.Has(s.tags()) && s.tag(cluster.TagMachine) != "" {
			adopted = append(adopted, s.tag(cluster.TagMachine))
		}
		if !req.Selects(s.tags()) || s.state() == cloud.MachineDeleting {
			continue
		}
		tags := req.Identity(s.ID)
		err := m.change(ctx, "tag server "+s.Name, nova, http.MethodPost, "servers/"+s.ID+"/metadata",
			object{"metadata": respelt(tags, cluster.TagPrefix, plainPrefix)})
		if fault.Is(err, fault.NotFound) {
			continue
		}
		if err != nil {
			return nil, err
		}
		adopted = append(adopted, tags[cluster.TagMachine])
		m.log.InfoContext(ctx, "adopted a server", "server", s.ID, "name", s.Name, "cluster", req.Owner.Cluster.Name, "group", req.Owner.Group)
	}
	listed, err := m.ListMachines(ctx, req.Owner)
	if err == nil {
		err = cloud.AllListed(op, listed, adopted)
	}
	if err != nil {
		return nil, err
	}
	return listed, nil
}
