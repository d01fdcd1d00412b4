package openstack

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
)

type octavia struct{ *Cloud }

func octaviaError(status int, format string, args ...any) answer {
	code := "Client"
	if status >= http.StatusInternalServerError {
		code = "Server"
	}
	return answer{status, Record{"faultcode": code, "faultstring": fmt.Sprintf(format, args...), "debuginfo": nil}}
}

// octaviaKind describes a table of Octavia. Each of its records has the id of its load balancer in "_balancer".
type octaviaKind struct {
	title string
	// fields are those that a request can set, with their defaults.
	fields Record
	// check completes a record that is new or changed, or refuses it.
	check func(octavia, Record) answer
}

var (
	octaviaFields = Record{"name": "", "admin_state_up": true, "project_id": ProjectID, "tags": []string{}}
	described     = octaviaFields.with(Record{"description": ""})
	memberFields  = octaviaFields.with(Record{"address": "", "protocol_port": 0, "subnet_id": nil, "weight": 1, "backup": false, "monitor_port": nil})
)

var octaviaKinds = map[string]octaviaKind{
	"loadbalancers": {"Load Balancer", described.with(Record{
		"vip_subnet_id": "", "vip_network_id": "", "vip_address": "", "provider": "", "flavor_id": nil, "availability_zone": nil, "listeners": nil,
	}), octavia.checkBalancer},
	"listeners": {"Listener", described.with(Record{
		"loadbalancer_id": nil, "protocol": "", "protocol_port": 0, "default_pool_id": nil, "allowed_cidrs": nil, "connection_limit": -1,
		"timeout_client_data": 50000, "timeout_member_data": 50000, "timeout_member_connect": 5000,
	}), octavia.checkListener},
	"pools": {"Pool", described.with(Record{"loadbalancer_id": nil, "listener_id": nil, "protocol": "", "lb_algorithm": ""}), octavia.checkPool},
	"healthmonitors": {"Health Monitor", octaviaFields.with(Record{
		"pool_id": nil, "type": "", "delay": 0, "timeout": 0, "max_retries": 0, "max_retries_down": 3,
		"http_method": nil, "url_path": nil, "expected_codes": nil,
	}), octavia.checkMonitor},
}

func missing(title string, id any) answer {
	return octaviaError(http.StatusNotFound, "%s %s not found.", title, id)
}

func (o octavia) start() {
	o.versions("/load-balancer", "v2.0")
	routes := map[string]func(*request) answer{
		"GET /pools/{id}/members": o.members, "PUT /pools/{id}/members": o.members,
		"GET /providers": func(*request) answer {
			return ok(Record{"providers": each(o.options.BalancerProviders, func(name string) Record { return Record{"name": name, "description": ""} })})
		},
		"GET /quotas/" + ProjectID: func(*request) answer {
			return ok(Record{"quota": Record{"load_balancer": o.limit("load_balancer"), "listener": -1, "pool": -1, "member": -1, "health_monitor": -1}})
		},
	}
	for table := range octaviaKinds {
		routes["GET /"+table] = func(q *request) answer { return o.list(q, table) }
		routes["POST /"+table] = func(q *request) answer { return o.create(q, table) }
		for _, method := range []string{"GET", "PUT", "DELETE"} {
			routes[method+" /"+table+"/{id}"] = func(q *request) answer { return o.record(q, table) }
		}
	}
	for route, f := range routes {
		if o.options.NoBalancerRole {
			f = func(*request) answer {
				return octaviaError(http.StatusForbidden, "Policy does not allow this request to be performed.")
			}
		}
		o.handle("/load-balancer/v2.0/lbaas", route, f)
		o.handle("/load-balancer/v2/lbaas", route, f)
	}
}

// view shows the relations of a record as lists of ids, and not as the request had them.
func (o octavia) view(table string, r Record) Record {
	out, balancer := r.shown(), []Record{{"id": r["_balancer"]}}
	for _, key := range []string{"loadbalancer_id", "listener_id", "pool_id"} {
		delete(out, key)
	}
	switch table {
	case "loadbalancers":
		out["listeners"], out["pools"] = refs(o.where("listeners", "_balancer", r.ID())), refs(o.where("pools", "_balancer", r.ID()))
	case "listeners":
		out["loadbalancers"] = balancer
	case "pools":
		out["loadbalancers"], out["listeners"] = balancer, refs(o.where("listeners", "default_pool_id", r.ID()))
		out["members"], out["healthmonitor_id"] = refs(o.where("members", "pool_id", r.ID())), first(o.where("healthmonitors", "pool_id", r.ID()))["id"]
	case "healthmonitors":
		out["pools"] = []Record{{"id": r["pool_id"]}}
	}
	return out
}

func (o octavia) list(q *request, table string) answer {
	if o.staleMarker(q, table) {
		return octaviaError(http.StatusBadRequest, "Supplied pagination marker '%s' is not valid.", q.query.Get("marker"))
	}
	list, unknown := filter(q, o.visible(q, table), octaviaKinds[table].fields, Record{"id": nil, "provisioning_status": nil, "vip_port_id": nil})
	if unknown != "" {
		return octaviaError(http.StatusBadRequest, "One or more arguments are either duplicate or invalid")
	}
	return o.linked(q, table, each(list, func(r Record) Record { return o.view(table, r) }), false)
}

func (o octavia) insert(table string, r Record) Record {
	maps.Copy(r, Record{"provisioning_status": "PENDING_CREATE", "operating_status": "OFFLINE", "created_at": o.stamp(withoutZone), "updated_at": nil})
	return o.add(table, r)
}

// busy refuses a change while the load balancer is not ACTIVE.
func (o octavia) busy(r Record) answer {
	if b := o.get("loadbalancers", r.Text("_balancer")); b != nil && (b["provisioning_status"] != "ACTIVE" || r["provisioning_status"] == "PENDING_CREATE") {
		return octaviaError(http.StatusConflict, "Load Balancer %s is immutable and cannot be updated.", b.ID())
	}
	return pass
}

// provision keeps a record and its load balancer pending for a while.
func (o octavia) provision(r Record, status string, then func()) {
	b := o.get("loadbalancers", r.Text("_balancer"))
	b["provisioning_status"] = "PENDING_UPDATE"
	r["provisioning_status"] = status
	o.after(balancerTime, OctaviaWorker, func() {
		for _, done := range []Record{b, r} {
			maps.Copy(done, Record{"provisioning_status": "ACTIVE", "operating_status": "ONLINE", "updated_at": o.stamp(withoutZone)})
		}
		then()
	})
}

// changed returns a record with the fields of a request.
func (o octavia) changed(q *request, table string, old Record) (Record, answer) {
	kind, in := octaviaKinds[table], q.body.Sub(singular(table))
	if key := unknownField(in, kind.fields); key != "" || in == nil {
		return nil, octaviaError(http.StatusBadRequest, "Unknown attribute for argument %s: %s", singular(table), key)
	}
	if slices.ContainsFunc(append(in.Texts("tags"), in.Text("name"), in.Text("description")), func(s string) bool { return len(s) > maxText }) {
		return nil, octaviaError(http.StatusBadRequest, "Invalid input. Value should have a maximum character requirement of %d", maxText)
	}
	r := old.with(in)
	a := kind.check(o, r)
	if busy := o.busy(r); busy.failed() {
		a = busy
	}
	return r, a
}

func (o octavia) create(q *request, table string) answer {
	r, a := o.changed(q, table, octaviaKinds[table].fields)
	if a.failed() {
		return a
	}
	o.insert(table, r)
	if listener := o.get("listeners", r.Text("listener_id")); listener != nil {
		listener["default_pool_id"] = r.ID()
	}
	if table == "loadbalancers" {
		r["_balancer"] = r.ID()
		o.get("ports", r.Text("vip_port_id"))["device_id"] = "lb-" + r.ID()
		o.insertParts(r)
	}
	o.provision(r, "PENDING_CREATE", func() {
		if table == "loadbalancers" && q.State != "" {
			r["provisioning_status"] = "ERROR"
		}
	})
	return answer{http.StatusCreated, Record{singular(table): o.view(table, r)}}
}

// insertParts stores the listeners and pools of a load balancer's own create. Octavia 11.0.0 never provisions them.
func (o octavia) insertParts(b Record) {
	for _, in := range b.Records("listeners") {
		parent := Record{"_balancer": b.ID(), "loadbalancer_id": b.ID()}
		listener := o.insert("listeners", octaviaKinds["listeners"].fields.with(in).with(parent))
		if delete(listener, "default_pool"); in["default_pool"] != nil {
			listener["default_pool_id"] = o.insert("pools", octaviaKinds["pools"].fields.with(in.Sub("default_pool")).with(parent)).ID()
		}
	}
}

func (o octavia) record(q *request, table string) answer {
	r := o.get(table, q.PathValue("id"))
	switch {
	case r == nil:
		return missing(octaviaKinds[table].title, q.PathValue("id"))
	case q.Method == http.MethodDelete:
		return o.delete(q, table, r)
	case q.Method == http.MethodPut:
		changed, a := o.changed(q, table, r)
		if a.failed() {
			return a
		}
		maps.Copy(r, changed)
		o.provision(r, "PENDING_UPDATE", func() {})
	}
	return ok(Record{singular(table): o.view(table, r)})
}

func (o octavia) delete(q *request, table string, r Record) answer {
	switch status := r.Text("provisioning_status"); {
	case table != "loadbalancers":
		if a := o.busy(r); a.failed() {
			return a
		}
	case !strings.EqualFold(q.query.Get("cascade"), "true") && len(o.where("listeners", "_balancer", r.ID()))+len(o.where("pools", "_balancer", r.ID())) > 0:
		return octaviaError(http.StatusBadRequest, "Validation failure: Cannot delete Load Balancer %s - it has children", r.ID())
	case strings.HasPrefix(status, "PENDING"):
		return octaviaError(http.StatusConflict, "Invalid state %s of loadbalancer resource %s", status, r.ID())
	}
	o.provision(r, "PENDING_DELETE", func() {
		for _, part := range []string{"listeners", "pools", "healthmonitors", "members"} {
			o.remove(part, "_balancer", r.ID())
			o.remove(part, "pool_id", r.ID())
		}
		for _, listener := range o.where("listeners", "default_pool_id", r.ID()) {
			listener["default_pool_id"] = nil
		}
		if port := o.get("ports", r.Text("vip_port_id")); port != nil {
			neutron(o).removePort(port)
		}
		o.remove(table, "id", r.ID())
	})
	return answer{status: http.StatusNoContent}
}

// members lists them, or sets all. No health manager runs, so they stay OFFLINE.
func (o octavia) members(q *request) answer {
	pool := o.get("pools", q.PathValue("id"))
	if pool == nil {
		return missing("Pool", q.PathValue("id"))
	}
	old := o.where("members", "pool_id", pool.ID())
	if q.Method == http.MethodGet {
		return o.linked(q, "members", each(old, func(m Record) Record { return o.view("members", m) }), false)
	}
	if a := o.busy(pool); a.failed() {
		return a
	}
	wanted := q.body.Records("members")
	if q.body["members"] == nil || slices.ContainsFunc(wanted, func(in Record) bool { return unknownField(in, memberFields) != "" }) {
		return octaviaError(http.StatusBadRequest, "Invalid input for field/attribute members.")
	}
	for _, m := range old {
		m["provisioning_status"] = "PENDING_DELETE"
	}
	for _, in := range wanted {
		i := slices.IndexFunc(old, func(m Record) bool {
			return m["address"] == in["address"] && m.Int("protocol_port") == in.Int("protocol_port")
		})
		if i < 0 {
			o.insert("members", memberFields.with(in).with(Record{"pool_id": pool.ID(), "_balancer": pool["_balancer"]}))
			continue
		}
		maps.Copy(old[i], in.with(Record{"provisioning_status": "PENDING_UPDATE"}))
	}
	o.provision(pool, "PENDING_UPDATE", func() {
		for _, m := range o.where("members", "pool_id", pool.ID()) {
			if m["provisioning_status"] == "PENDING_DELETE" {
				o.remove("members", "id", m.ID())
			}
			m["provisioning_status"] = "ACTIVE"
		}
	})
	return answer{status: http.StatusAccepted}
}
