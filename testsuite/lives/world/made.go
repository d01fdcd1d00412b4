package world

import (
	"context"
	"slices"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// MayNotDeleteMade refuses the deletion of what controllers made.
const MayNotDeleteMade Fault = "the credentials may not delete what controllers made"

var _ cloud.Cleaner = account{}

// made is what the controllers of a cluster have made: a load balancer for a Service, or else a volume.
type made struct {
	of      cluster.Ref
	service string
	volume  cluster.VolumeObject
}

func (m made) id() string { return m.service + m.volume.Handle }

// AddBalancer gives a cluster a Service with a load balancer, which keeps the network in use.
func (w *World) AddBalancer(of cluster.Ref, service string) {
	w.change(func() { w.made = append(w.made, made{of: of, service: service}) })
}

// SetVolume gives a cluster a claim with a volume, or changes its reclaim policy.
func (w *World) SetVolume(of cluster.Ref, claim string, retain bool) {
	w.change(func() {
		v := cluster.VolumeObject{Name: "pvc-" + claim, Claim: "default/" + claim, Handle: claim, Retain: retain, Provisioned: true}
		w.made = append(slices.DeleteFunc(w.made, func(m made) bool { return m.id() == claim }), made{of: of, volume: v})
	})
}

// Made returns the Services and claims whose load balancers and volumes the cloud has, sorted.
func (w *World) Made() (out []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, m := range w.made {
		out = append(out, m.id())
	}
	slices.Sort(out)
	return out
}

func (w *World) hasBalancer(uid string) bool {
	return slices.ContainsFunc(w.made, func(m made) bool { return m.of.UID == uid && m.service != "" })
}

// machineOf returns a machine of a cluster, or nil.
func (w *World) machineOf(of cluster.Ref) *machine {
	for _, m := range w.existing() {
		if m.cluster() == of {
			return m
		}
	}
	return nil
}

func (k kubeAPI) ControllerObjects(ctx context.Context, _ cluster.Controllers) (out cluster.ControllerObjects, err error) {
	err = k.read(ctx, func(*kubeState) error {
		for _, m := range k.w.made {
			switch {
			case m.of != k.of:
			case m.service != "":
				out.Balancers = append(out.Balancers, cluster.BalancerObject{Object: "Service default/" + m.service, ID: m.service})
			default:
				out.Volumes = append(out.Volumes, m.volume)
			}
		}
		return nil
	})
	return out, err
}

func (a account) Controllers() cluster.Controllers { return a.vendor.Controllers() }

// FindBalancers has its proof only while the machines behind a load balancer exist, as cloudscale.ch has in a shared subnet.
func (a account) FindBalancers(ctx context.Context, req cloud.FindBalancersRequest) (out []cluster.ControllerResource, err error) {
	err = a.read(ctx, func() error {
		for _, m := range a.w.made {
			if m.of != req.Owner.Cluster || m.service == "" {
				continue
			}
			r := cluster.ControllerResource{Kind: "load-balancer", ID: m.service, Name: m.service}
			if a.w.machineOf(m.of) == nil && !slices.Contains(req.Confirmed, r.ID) {
				r.Stays = "it forwards to no node of the cluster"
			}
			out = append(out, r)
		}
		return nil
	})
	return out, err
}

func (a account) FindVolumes(ctx context.Context, listed []cluster.VolumeObject) (out []cluster.ControllerResource, err error) {
	err = a.read(ctx, func() error {
		for _, l := range listed {
			if i := slices.IndexFunc(a.w.made, func(m made) bool { return m.id() == l.Handle }); i >= 0 {
				out = append(out, cloud.ConfirmVolume(l, a.w.made[i].volume.Name, a.w.machineOf(a.w.made[i].of) != nil))
			}
		}
		return nil
	})
	return out, err
}

func (a account) DeleteMade(ctx context.Context, owner cloud.Owner, r cluster.ControllerResource) error {
	return a.write(ctx, func() error {
		if a.w.faults[MayNotDeleteMade] {
			return fault.New(fault.Unauthorized, "delete "+r.String(), "%s", MayNotDeleteMade)
		}
		if m := a.w.machineOf(owner.Cluster); m != nil {
			a.w.violate(m, "its controller may make %s again", r)
		}
		a.w.made = slices.DeleteFunc(a.w.made, func(m made) bool { return m.id() == r.ID })
		return nil
	})
}

// DeleteVolume deletes a volume in the cloud's panel.
func (w *World) DeleteVolume(id string) {
	w.change(func() { w.made = slices.DeleteFunc(w.made, func(m made) bool { return m.id() == id }) })
}
