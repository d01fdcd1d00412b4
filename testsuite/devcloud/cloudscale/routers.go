package cloudscale

import (
	"net/netip"

	"github.com/ichor-project/ichor/testsuite/devcloud/cloudscale/project"
)

// routerRoutes serves routers with the fields of version 10 of the vendor's SDK.
func (a *API) routerRoutes() {
	routers := &a.project.Routers
	resource(a, "/v1/routers", routers.List, routers.Get, a.views.router, routers.Delete)
	a.handle("POST /v1/routers", func(c call) (result, error) {
		var req struct {
			metaRequest
			Zone            string `json:"zone"`
			InternetGateway bool   `json:"internet_gateway"`
		}
		if _, err := read(c, &req); err != nil {
			return result{}, err
		}
		r, err := routers.Create(deref(req.Name), req.Zone, req.InternetGateway, req.Tags)
		return made(c, r, err, a.views.router)
	})
	a.handle("POST /v1/routers/{id}/interfaces", func(c call) (result, error) {
		var req struct {
			Network   string                `json:"network"`
			Addresses []project.AddressSpec `json:"addresses"`
		}
		if _, err := read(c, &req); err != nil {
			return result{}, err
		}
		i, err := routers.Attach(c.id(), req.Network, req.Addresses)
		return made(c, i, err, a.views.routerInterface)
	})
}

func (vs *views) router(c call, r project.Router) obj {
	v := obj{
		"href": c.href("routers/%s", r.UUID), "uuid": r.UUID, "name": r.Name, "status": "active", "internet_gateway": r.Public.IsValid(),
		"zone": zoneStub(r.Zone), "tags": r.Tags, "created_at": timestamp(r.CreatedAt),
	}
	public, interfaces := []obj{}, []obj{}
	if r.Public.IsValid() {
		subnet := subnetStub(c, publicSubnet4, netip.PrefixFrom(r.Public, 24).Masked().String())
		public = append(public, obj{"version": 4, "address": r.Public.String(), "subnet": subnet})
	}
	for _, i := range r.Interfaces {
		interfaces = append(interfaces, vs.routerInterface(c, i))
	}
	v["internet_gateway_addresses"], v["interfaces"] = public, interfaces
	return v
}

func (vs *views) routerInterface(c call, i project.Interface) obj {
	return vs.iface(c, project.Server{}, i)
}
