package nimbus

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/httpcall"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

const machines = "/v1/machines"

// EnsureMachine implements cloud.Provider. It returns the existing machine, or creates one with one
// request if the workflow allows it. It never finds several, because the API refuses a second
// machine with the same name.
func (p *Provider) EnsureMachine(ctx context.Context, req cloud.EnsureMachineRequest) (cloud.MachineResult, error) {
	// First, because the read takes time: a create that is sent too late may be
	// repeated by another worker.
	sendBy := p.calls.SendBy()
	spec, op := req.Spec, "create machine "+req.Spec.Name
	if req.Create {
		if err := req.Valid(op, p.Capabilities()); err != nil {
			return cloud.MachineResult{}, err
		}
	}
	found, err := p.list(ctx, machines, "name", spec.Name)
	if err != nil { // a failed read does not prove that there is no machine
		return cloud.MachineResult{}, err
	}
	// A machine that is being deleted keeps its name, so that a create is refused.
	if len(found) > 0 && (!req.Create || stateOf(found[0]) != cloud.MachineDeleting) {
		return p.accept(ctx, spec, found[0], false)
	}
	if !req.Create {
		return cloud.MachineResult{}, nil
	}
	in, err := machineRequest(req)
	if err != nil {
		return cloud.MachineResult{}, err
	}
	var made object
	if err := p.do(ctx, httpcall.Request{Op: op, Verb: httpcall.Create, SendBy: sendBy}, http.MethodPost, machines, in, &made); err != nil {
		return cloud.MachineResult{}, err
	}
	return p.accept(ctx, spec, made, true)
}

// accept checks the machine with the name. One with another identity is left alone, and one that
// differs from its request is deleted.
func (p *Provider) accept(ctx context.Context, spec cloud.MachineSpec, o object, created bool) (cloud.MachineResult, error) {
	op := "find machine " + spec.Name
	ref := cloud.MachineRef{Owner: spec.Owner, ID: spec.ID}
	if !ref.Named(o.Labels) {
		return cloud.MachineResult{}, fault.New(fault.Conflict, op, "the name belongs to %s, which is another machine", o.ID)
	}
	// With the same fingerprint the cloud made a mistake; with another one the workflow
	// has changed its request.
	if o.Labels[cloud.TagRequest] == fingerprint(spec) && (o.Zone != spec.Zone || o.Size != spec.Flavor) {
		if err := p.remove(ctx, machines, o.ID); err != nil {
			return cloud.MachineResult{}, err
		}
		return cloud.MachineResult{Removed: 1}, fault.New(fault.Conflict, op, "%s is a %s in zone %q; it is being deleted", o.ID, o.Size, o.Zone)
	}
	m := machineOf(o)
	return cloud.MachineResult{Machine: &m, Created: created}, nil
}

func fingerprint(s cloud.MachineSpec) string {
	return cloud.Fingerprint(s.Zone, s.Flavor, s.ImageID, fmt.Sprint(s.DiskGiB))
}

// machineRequest is the request that creates a machine. It includes the identity, so that the
// machine can be found from the start.
func machineRequest(req cloud.EnsureMachineRequest) (object, error) {
	s := req.Spec
	labels := map[string]string{}
	for _, t := range s.Tags {
		labels[t.Key] = t.Value
	}
	maps.Copy(labels, s.Owner.Tags())
	labels[cluster.TagMachine], labels[cluster.TagRole] = s.ID, string(s.Role)
	labels[cloud.TagRequest] = fingerprint(s)
	o := object{
		Name: s.Name, Zone: s.Zone, Size: s.Flavor, Image: s.ImageID, DiskGiB: s.DiskGiB,
		Labels: labels, UserData: req.UserData.RevealString(),
	}
	switch networks := slices.Concat(s.Subnets, s.Networks); len(networks) {
	case 0:
	case 1:
		o.Network = networks[0]
	default:
		return o, fault.New(fault.Invalid, "create machine "+s.Name, "a machine of this cloud has one private network, not %d", len(networks))
	}
	return o, nil
}

// machinesOf lists the machines with the identity of ref. There may be several if a user copied the
// labels.
func (p *Provider) machinesOf(ctx context.Context, ref cloud.MachineRef) ([]object, error) {
	if ref.Owner.Cluster.UID == "" {
		return nil, fault.New(fault.Internal, "find machine", "a machine needs a cluster uid")
	}
	found, err := p.list(ctx, machines, "label", cluster.TagMachine+"="+ref.ID)
	return slices.DeleteFunc(found, func(o object) bool { return !ref.Named(o.Labels) }), err
}

// GetMachine implements cloud.Provider.
func (p *Provider) GetMachine(ctx context.Context, ref cloud.MachineRef) (cloud.Machine, error) {
	const op = "read machine"
	if ref.Cloud == "" {
		found, err := p.machinesOf(ctx, ref)
		if err != nil {
			return cloud.Machine{}, err
		}
		if len(found) == 0 {
			return cloud.Machine{}, fault.New(fault.NotFound, op, "none carries the label of %s", ref.ID)
		}
		return machineOf(found[0]), nil
	}
	o, err := p.get(ctx, machines, ref.Cloud)
	if err == nil && !ref.Named(o.Labels) {
		err = fault.New(fault.Conflict, op, "%s does not carry the labels of machine %s", ref.Cloud, ref.ID)
	}
	if err != nil {
		return cloud.Machine{}, err
	}
	return machineOf(o), nil
}

// ListMachines implements cloud.Provider.
func (p *Provider) ListMachines(ctx context.Context, owner cloud.Owner) ([]cloud.Machine, error) {
	found, err := p.list(ctx, machines, "label", cluster.TagCluster+"="+owner.Cluster.UID)
	if err != nil {
		return nil, err
	}
	out := []cloud.Machine{}
	for _, o := range found {
		if owner.Has(o.Labels) && o.Labels[cluster.TagMachine] != "" {
			out = append(out, machineOf(o))
		}
	}
	slices.SortFunc(out, cloud.CompareMachines)
	return out, nil
}

// DeleteMachine implements cloud.Provider. Two answers prove that a machine is gone: the list has
// none with the identity, and a read by id returns "not found".
func (p *Provider) DeleteMachine(ctx context.Context, ref cloud.MachineRef) (bool, error) {
	found, err := p.machinesOf(ctx, ref)
	if err != nil {
		return false, err
	}
	if ref.Cloud != "" && !slices.ContainsFunc(found, func(o object) bool { return o.ID == ref.Cloud }) {
		switch m, err := p.get(ctx, machines, ref.Cloud); {
		case fault.Is(err, fault.NotFound):
		case err != nil:
			return false, err
		case !ref.Named(m.Labels):
			return false, fault.New(fault.Conflict, "delete machine", "%s does not carry the labels of machine %s", ref.Cloud, ref.ID)
		default:
			found = append(found, m)
		}
	}
	for _, o := range found {
		if stateOf(o) == cloud.MachineDeleting {
			continue
		}
		if err := p.remove(ctx, machines, o.ID); err != nil {
			return false, err
		}
	}
	return len(found) == 0, nil
}
