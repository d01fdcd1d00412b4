package world

import "github.com/ichor-project/ichor/internal/model/cluster"

// SetObject creates or deletes an object that no spec has, as a client of the Kubernetes API does.
func (d *Database) SetObject(name string, exists bool) {
	d.w.change(func() {
		if delete(d.state.objects, name); exists {
			d.state.objects[name] = map[string]string{}
		}
	})
}

// HasObject reports whether the database has an object.
func (d *Database) HasObject(name string) (has bool) {
	d.w.change(func() {
		if d.state != nil {
			_, has = d.state.objects[name]
		}
	})
	return has
}

// Erase leaves the database as it was created.
func (d *Database) Erase() {
	d.w.change(func() { d.owner, d.state, d.restoredBy = cluster.Ref{}, nil, "" })
}
