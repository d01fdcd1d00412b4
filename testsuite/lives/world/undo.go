package world

import (
	"maps"
	"slices"
)

// Layer is a part of the world that people can change without Ichor.
type Layer int

// Layers.
const (
	// InCloud are flavor, zone, image and all of Built. No real cloud changes all of these in place, but a machine may have been made so.
	InCloud Layer = iota + 1
	// InListener are the ranges that a load balancer admits.
	InListener
	// InNumber is the newest machine, which is deleted if it is new.
	InNumber
	InSystem
	InConfig
	// InNodeObject are labels and taints.
	InNodeObject
	InObjects
)

// Remember returns a function that takes one layer of the only cluster back to what it is now. A new machine gets what its group had.
func (w *World) Remember() (undo func(Layer)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	state := w.apiServers(w.machines[0].cluster())[0].etcd.state
	kube, existed := state.clone(), w.existing()
	byName, byGroup, allowed := map[string]machine{}, map[string]machine{}, map[string][]string{}
	for _, m := range existed {
		byName[m.Name], byGroup[m.Ref.Owner.Group] = *m, *m
	}
	for _, r := range w.resources {
		allowed[r.ID] = r.allowed
	}
	back := func(layer Layer, m *machine) {
		was := byName[m.Name]
		switch layer {
		case InCloud:
			was = byGroup[m.Ref.Owner.Group]
			m.Flavor, m.Zone, m.ImageID, m.built = was.Flavor, was.Zone, was.ImageID, was.built
		case InListener:
			for _, r := range w.resources {
				r.allowed = allowed[r.ID]
			}
		case InNumber:
			if all := w.existing(); !slices.Contains(existed, m) && m == all[len(all)-1] {
				w.halt(m)
				m.gone = true
			}
		case InSystem:
			m.system = was.system
		case InConfig:
			m.active, m.saved, m.services = was.active, was.saved, was.services
		case InNodeObject:
			state.nodes[m.Name].Labels, state.nodes[m.Name].Taints = kube.nodes[m.Name].Labels, kube.nodes[m.Name].Taints
		case InObjects:
			state.objects = maps.Clone(kube.objects)
		}
	}
	return func(layer Layer) {
		w.change(func() {
			for _, m := range w.existing() {
				back(layer, m)
			}
		})
	}
}

// Admits reports whether a listener of a load balancer has a range.
func (w *World) Admits(cidr string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.ContainsFunc(w.resources, func(r *resource) bool { return slices.Contains(r.allowed, cidr) })
}
