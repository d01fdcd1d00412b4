package openstack

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"
)

const neutronPath = "/network/v2.0"

type neutron struct{ *Cloud }

func neutronError(status int, kind, format string, args ...any) answer {
	return answer{status, Record{"NeutronError": Record{"type": kind, "message": fmt.Sprintf(format, args...), "detail": ""}}}
}

func conflict(kind, format string, args ...any) answer {
	return neutronError(http.StatusConflict, kind, format, args...)
}

// neutronKind describes a table of Neutron.
type neutronKind struct {
	// title begins the type of its errors.
	title string
	// fields are those that a request can set, with their defaults.
	fields Record
	// check completes a record that is new or changed, or refuses it. clear refuses a deletion, or deletes what goes with the record.
	check, clear func(neutron, Record) answer
}

var (
	neutronFields = Record{"description": "", "project_id": ProjectID, "tenant_id": ProjectID}
	named         = neutronFields.with(Record{"name": "", "admin_state_up": true})
	portFields    = named.with(Record{"network_id": "", "device_id": "", "device_owner": "", "security_groups": []string{}})
	ruleFields    = neutronFields.with(Record{
		"security_group_id": "", "direction": "", "ethertype": "IPv4", "protocol": nil, "port_range_min": nil, "port_range_max": nil,
		"remote_ip_prefix": nil, "remote_group_id": nil,
	})
)

var neutronKinds = map[string]neutronKind{
	"networks": {
		"Network", named.with(Record{"mtu": 1450, "shared": false, "router:external": false, "port_security_enabled": true}), nil, neutron.clearNetwork,
	},
	"subnets": {"Subnet", neutronFields.with(Record{
		"name": "", "network_id": "", "cidr": "", "ip_version": 4, "enable_dhcp": true, "gateway_ip": "", "allocation_pools": nil,
		"dns_nameservers": []string{}, "host_routes": []Record{},
	}), neutron.checkSubnet, neutron.clearSubnet},
	"routers": {"Router", named.with(Record{"external_gateway_info": nil}), neutron.checkRouter, neutron.clearRouter},
	"ports":   {"Port", portFields, neutron.checkPort, neutron.clearPort},
	"floatingips": {
		"FloatingIP", neutronFields.with(Record{"floating_network_id": "", "floating_ip_address": "", "port_id": nil, "fixed_ip_address": nil}),
		neutron.checkFloatingIP, nil,
	},
	"security-groups":      {"SecurityGroup", neutronFields.with(Record{"name": "", "stateful": true}), nil, neutron.clearGroup},
	"security-group-rules": {"SecurityGroupRule", ruleFields, neutron.checkRule, nil},
}

// singular returns the key of a record in bodies, which is also the name of its quota.
func singular(table string) string {
	return strings.ReplaceAll(strings.TrimSuffix(table, "s"), "-", "_")
}

func notFound(title, id string) answer {
	return neutronError(http.StatusNotFound, title+"NotFound", "%s %s could not be found.", title, id)
}

func (n neutron) start() {
	for _, o := range n.options.Networks {
		theirs := Record{"name": o.Name, "project_id": operator, "tenant_id": operator}
		network := n.insert("networks", neutronKinds["networks"].fields.with(theirs).with(Record{
			"shared": o.Shared, "router:external": o.External, "mtu": 1500,
		}))
		subnet := neutronKinds["subnets"].fields.with(theirs).with(Record{
			"network_id": network.ID(), "cidr": o.CIDR, "enable_dhcp": false, "dns_nameservers": append([]string{}, o.NameServers...), "_hidden": !o.Shared,
		})
		if a := n.checkSubnet(subnet); a.failed() {
			panic(string(encode(a.body)))
		}
		n.insert("subnets", subnet)
	}
	n.insert("security-groups", neutronKinds["security-groups"].fields.with(Record{"name": "default", "description": "Default security group"}))
	n.versions("/network", "v2.0")
	for table := range neutronKinds {
		n.handle(neutronPath, "GET /"+table, func(q *request) answer { return n.list(q, table) })
		n.handle(neutronPath, "POST /"+table, func(q *request) answer { return n.create(q, table) })
		for _, method := range []string{"GET", "PUT", "DELETE"} {
			n.handle(neutronPath, method+" /"+table+"/{id}", func(q *request) answer { return n.record(q, table) })
		}
	}
	n.handle(neutronPath, "PUT /routers/{id}/add_router_interface", n.routerInterface)
	n.handle(neutronPath, "PUT /routers/{id}/remove_router_interface", n.routerInterface)
	n.handle(neutronPath, "GET /quotas/"+ProjectID+"/details", n.usage)
	n.handle(neutronPath, "GET /quotas/"+ProjectID+"/details.json", n.usage)
	n.handle(neutronPath, "GET /", func(*request) answer {
		return neutronError(http.StatusNotFound, "HTTPNotFound", "The resource could not be found.")
	})
}

func (n neutron) insert(table string, r Record) Record {
	maps.Copy(r, Record{"tags": []string{}, "created_at": n.stamp(time.RFC3339), "updated_at": n.stamp(time.RFC3339), "revision_number": 0})
	n.add(table, r)
	switch table {
	case "networks", "routers":
		r["status"] = "ACTIVE"
	case "ports", "floatingips":
		r["status"] = "DOWN"
	case "security-groups":
		for _, family := range []string{"IPv4", "IPv6"} {
			n.insert("security-group-rules", ruleFields.with(Record{
				"security_group_id": r.ID(), "direction": "egress", "ethertype": family, "description": nil,
			}))
		}
	}
	return r
}

func (n neutron) view(table string, r Record) Record {
	out := r.shown()
	switch table {
	case "networks":
		out["subnets"] = each(n.where("subnets", "network_id", r.ID()), Record.ID)
	case "security-groups":
		out["security_group_rules"] = each(n.where("security-group-rules", "security_group_id", r.ID()), Record.shown)
	}
	return out
}

func (n neutron) list(q *request, table string) answer {
	kind := neutronKinds[table]
	if n.staleMarker(q, table) {
		return notFound(kind.title, q.query.Get("marker"))
	}
	list := slices.DeleteFunc(n.visible(q, table), func(r Record) bool { return r["_hidden"] == true })
	list, unknown := filter(q, list, kind.fields, Record{"id": nil, "status": nil, "router_id": nil})
	if unknown != "" {
		return neutronError(http.StatusBadRequest, "HTTPBadRequest", "['%s'] is invalid attribute for filtering", unknown)
	}
	return n.linked(q, singular(table)+"s", each(list, func(r Record) Record { return n.view(table, r) }), false)
}

// changed returns a record with the fields of a request.
func (n neutron) changed(q *request, table string, old Record) (Record, answer) {
	kind, in := neutronKinds[table], q.body.Sub(singular(table))
	if table == "ports" {
		delete(in, "tags")
	}
	refuse := func(format string, args ...any) (Record, answer) {
		return nil, neutronError(http.StatusBadRequest, "HTTPBadRequest", format, args...)
	}
	switch key := unknownField(in, kind.fields); {
	case in == nil:
		return refuse("Resource body required")
	case key == "tags":
		return refuse("Attribute 'tags' not allowed in %s", q.Method)
	case key != "":
		return refuse("Unrecognized attribute(s) '%s'", key)
	case max(len(in.Text("name")), len(in.Text("description"))) > maxText:
		return refuse("Invalid input for name or description. Reason: exceeds maximum length of %d.", maxText)
	case kind.check == nil:
		return old.with(in), pass
	}
	r := old.with(in)
	return r, kind.check(n, r)
}

func (n neutron) create(q *request, table string) answer {
	key := singular(table)
	r, a := n.changed(q, table, neutronKinds[table].fields)
	if a.failed() {
		return a
	}
	if n.exceeds(key, len(n.where(table, "project_id", ProjectID))+1) {
		return conflict("OverQuota", "Quota exceeded for resources: ['%s'].", key)
	}
	return answer{http.StatusCreated, Record{key: n.view(table, n.insert(table, r))}}
}

func (n neutron) record(q *request, table string) answer {
	kind, r := neutronKinds[table], n.get(table, q.PathValue("id"))
	switch {
	case r == nil || r["_hidden"] == true:
		return notFound(kind.title, q.PathValue("id"))
	case q.Method == http.MethodGet:
	case r["project_id"] != ProjectID:
		return neutronError(http.StatusForbidden, "PolicyNotAuthorized", "The request is disallowed by policy")
	case q.Method == http.MethodPut:
		changed, a := n.changed(q, table, r)
		if a.failed() {
			return a
		}
		maps.Copy(r, changed.with(Record{"updated_at": n.stamp(time.RFC3339), "revision_number": r.Int("revision_number") + 1}))
	default:
		if kind.clear != nil {
			if a := kind.clear(n, r); a.failed() {
				return a
			}
		}
		n.remove(table, "id", r.ID())
		return answer{status: http.StatusNoContent}
	}
	return ok(Record{singular(table): n.view(table, r)})
}

func (n neutron) usage(*request) answer {
	quota := Record{}
	for table := range neutronKinds {
		quota[singular(table)] = Record{"limit": n.limit(singular(table)), "used": len(n.where(table, "project_id", ProjectID)), "reserved": 0}
	}
	return ok(Record{"quota": quota})
}
