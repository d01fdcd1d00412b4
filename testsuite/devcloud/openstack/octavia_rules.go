package openstack

import (
	"cmp"
	"maps"
	"net/http"
	"slices"
)

func (o octavia) checkBalancer(r Record) answer {
	if r.ID() != "" {
		return pass
	}
	provider := cmp.Or(r.Text("provider"), o.options.BalancerProviders[0])
	subnet := o.get("subnets", r.Text("vip_subnet_id"))
	if r["vip_subnet_id"] == "" {
		subnet = first(o.where("subnets", "network_id", r["vip_network_id"]))
	}
	switch {
	case subnet == nil || subnet["_hidden"] == true:
		return octaviaError(http.StatusBadRequest, "Subnet %s not found.", r["vip_subnet_id"])
	case !slices.Contains(o.options.BalancerProviders, provider):
		return octaviaError(http.StatusBadRequest, "Provider '%s' is not enabled.", provider)
	case o.exceeds("load_balancer", len(o.tables["loadbalancers"])+1):
		return octaviaError(http.StatusForbidden, "Quota has been met for resources: Load Balancer")
	}
	port := neutron(o).newPort(subnet.Text("network_id"), r.Text("vip_address"), Record{"device_owner": "Octavia"})
	if port == nil {
		return octaviaError(http.StatusInternalServerError,
			"Provider '%s' reports error: IP address %s already allocated in subnet %s", provider, r["vip_address"], subnet.ID())
	}
	maps.Copy(r, Record{
		"provider": provider, "vip_port_id": port.ID(), "vip_address": port["_address"], "vip_subnet_id": port["_subnet"], "vip_network_id": port["network_id"],
	})
	return pass
}

// ovnRefuses is the answer of ovn-octavia-provider's driver to an option that it lacks.
func (o octavia) ovnRefuses(r Record, lacks bool, what string) answer {
	if !lacks || o.get("loadbalancers", r.Text("_balancer"))["provider"] != "ovn" {
		return pass
	}
	return octaviaError(http.StatusNotImplemented, "Provider 'ovn' does not support a requested option: OVN provider does not support %s", what)
}

func (o octavia) checkListener(r Record) answer {
	if r["_balancer"] = r.Text("loadbalancer_id"); o.get("loadbalancers", r.Text("_balancer")) == nil {
		return missing("Load Balancer", r["_balancer"])
	}
	for _, other := range o.where("listeners", "_balancer", r["_balancer"]) {
		if other.ID() != r.ID() && other.Int("protocol_port") == r.Int("protocol_port") {
			return octaviaError(http.StatusConflict,
				"Another Listener on this Load Balancer is already using protocol %s and protocol_port %d", r["protocol"], r.Int("protocol_port"))
		}
	}
	if r["default_pool_id"] != nil && o.get("pools", r.Text("default_pool_id")) == nil {
		return missing("Pool", r["default_pool_id"])
	}
	return o.ovnRefuses(r, len(r.Texts("allowed_cidrs")) > 0, "allowed_cidrs option")
}

func (o octavia) checkPool(r Record) answer {
	listener := o.get("listeners", r.Text("listener_id"))
	r["_balancer"] = cmp.Or(listener.Text("_balancer"), r.Text("loadbalancer_id"))
	r["loadbalancer_id"] = r["_balancer"]
	switch {
	case r.ID() != "":
	case r["listener_id"] != nil && listener == nil:
		return missing("Listener", r["listener_id"])
	case o.get("loadbalancers", r.Text("_balancer")) == nil:
		return missing("Load Balancer", r["_balancer"])
	case listener["default_pool_id"] != nil:
		return octaviaError(http.StatusConflict, "This listener already has a default pool")
	}
	return o.ovnRefuses(r, r["lb_algorithm"] != "SOURCE_IP_PORT", r.Text("lb_algorithm")+" algorithm")
}

func (o octavia) checkMonitor(r Record) answer {
	pool := o.get("pools", r.Text("pool_id"))
	if pool == nil {
		return missing("Pool", r["pool_id"])
	}
	if r["_balancer"] = pool["_balancer"]; r.ID() == "" && o.where("healthmonitors", "pool_id", pool.ID()) != nil {
		return octaviaError(http.StatusConflict, "This pool already has a health monitor")
	}
	return o.ovnRefuses(r, r["type"] != "TCP", r.Text("type")+" health monitor type")
}
