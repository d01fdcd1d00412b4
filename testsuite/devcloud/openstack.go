package devcloud

import (
	"fmt"
	"net/http"
	"net/url"

	"github.com/ichor-project/ichor/testsuite/devcloud/dataplane"
	"github.com/ichor-project/ichor/testsuite/openstack"
)

// OpenStack is a project in a local OpenStack. devcloud serves the APIs behind its faults, and runs the project's data plane.
type OpenStack struct {
	Cloud *openstack.Cloud
	// Project is its id.
	Project string
}

// attach lets Glance import from the Image Factory, and makes the data plane.
func (d *Devcloud) attach(o Options) error {
	factory, err := url.Parse(d.factory)
	if err == nil {
		d.imports, err = o.OpenStack.Cloud.Forward(factory.Host)
	}
	if err != nil {
		return fmt.Errorf("devcloud: OpenStack: %w", err)
	}
	d.openstack = o.OpenStack.Cloud
	d.plane = dataplane.New(dataplane.Options{
		Admin: d.openstack.Admin(), Project: o.OpenStack.Project, Clock: d.cloudscale.Clock(),
		Address: d.cloudscale.TakeAddress, Routed: o.Routed, Extensions: d.images.Extensions, Log: o.Log,
	})
	return nil
}

// serveOpenStack adds the APIs of OpenStack, and the consoles of its machines.
func (d *Devcloud) serveOpenStack(mux *http.ServeMux) {
	apis := d.injector.Wrap(d.plane.Observe(d.openstack.Handler("")))
	for _, service := range []string{"identity", "compute", "network", "load-balancer", "image", "volume"} {
		mux.Handle("/"+service+"/", apis)
	}
	mux.HandleFunc("GET /_devcloud/openstack/servers/{id}/console", func(rw http.ResponseWriter, r *http.Request) {
		d.reply(rw, http.StatusOK, d.plane.Console(r.PathValue("id")))
	})
}
