package openstack

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"
)

const novaPath = "/compute/v2.1"

type nova struct{ *Cloud }

// novaError is also the form of Cinder's errors.
func novaError(status int, message string) answer {
	name := map[int]string{400: "badRequest", 403: "forbidden", 404: "itemNotFound", 409: "conflictingRequest", 429: "overLimit"}[status]
	return answer{status, Record{cmp.Or(name, "computeFault"): Record{"code": status, "message": message}}}
}

func badRequest(format string, args ...any) answer {
	return novaError(http.StatusBadRequest, fmt.Sprintf(format, args...))
}

var (
	noImage   = badRequest("Can not find requested image")
	cellError = novaError(http.StatusInternalServerError, "Unexpected API Error.\n<class 'nova.exception.NovaException'>")
)

func (n nova) start() {
	for _, f := range n.options.Flavors {
		specs := map[string]string{}
		maps.Copy(specs, f.ExtraSpecs)
		n.add("flavors", Record{
			"name": f.Name, "vcpus": f.VCPUs, "ram": f.MemoryMiB, "disk": f.DiskGiB, "swap": "", "OS-FLV-EXT-DATA:ephemeral": 0,
			"OS-FLV-DISABLED:disabled": false, "os-flavor-access:is_public": true, "rxtx_factor": 1, "description": nil, "extra_specs": specs,
		})
	}
	newest := fmt.Sprintf("2.%d", n.options.Microversion)
	version := func(rw http.ResponseWriter, _ *http.Request) {
		ok(Record{"version": Record{"id": "v2.1", "status": "CURRENT", "version": newest, "min_version": "2.1"}}).write(rw)
	}
	n.mux.HandleFunc("GET "+n.prefix+novaPath, version)
	n.mux.HandleFunc("GET "+n.prefix+novaPath+"/{$}", version)
	for route, f := range map[string]func(*request) answer{
		"GET /servers/detail": n.list, "GET /servers/{id}": n.show, "POST /servers": n.create,
		"DELETE /servers/{id}": n.on(n.delete), "POST /servers/{id}/action": n.on(n.action), "POST /servers/{id}/metadata": n.on(n.setMetadata),
		"GET /flavors/detail": n.flavors, "GET /os-availability-zone": n.zones, "GET /limits": n.limits,
		"GET /os-server-groups": n.groups, "POST /os-server-groups": n.createGroup,
		"GET /os-server-groups/{id}": n.group, "DELETE /os-server-groups/{id}": n.group,
	} {
		n.handle(novaPath, route, func(q *request) answer {
			if v := microversion(q); v > n.options.Microversion {
				return novaError(http.StatusNotAcceptable,
					fmt.Sprintf("Version 2.%d is not supported by the API. Minimum is 2.1 and maximum is %s.", v, newest))
			}
			return f(q)
		})
	}
}

// microversion returns the minor number.
func microversion(q *request) int {
	_, minor, _ := strings.Cut(cmp.Or(q.Header.Get("OpenStack-API-Version"), q.Header.Get("X-OpenStack-Nova-API-Version")), ".")
	v, _ := strconv.Atoi(minor) // a request without one has the first
	return max(v, 1)
}

// unreachable reports whether a server is in a database that is down.
func (n nova) unreachable(q *request, s Record) bool {
	return (n.cellDown || q.State == CellDown) && s["_scheduled"] == true
}

// partialFrom is the microversion from which Nova shows that it cannot read a server.
const partialFrom = 69

func partial(s Record) Record {
	return Record{"id": s.ID(), "status": "UNKNOWN", "tenant_id": ProjectID, "created": s["created"], "links": []Record{}}
}

func (n nova) list(q *request) answer {
	if n.unreachable(q, n.get("servers", q.query.Get("marker"))) {
		return cellError
	}
	if n.staleMarker(q, "servers") && !n.deleted[q.query.Get("marker")] {
		return badRequest("marker [%s] not found", q.query.Get("marker"))
	}
	var list []Record
	for _, s := range n.visible(q, "servers") {
		tagged := !q.query.Has("tags") || microversion(q) < 26 || slices.Contains(s.Texts("tags"), q.query.Get("tags"))
		switch {
		case n.unreachable(q, s):
			if len(q.query) == 0 && microversion(q) >= partialFrom && s["OS-EXT-STS:task_state"] != "deleting" {
				list = append(list, partial(s))
			}
		case tagged && strings.Contains(s.Text("name"), q.query.Get("name")):
			listed := n.view(s)
			delete(listed, "fault") // a list looks for faults in one database, which need not be that of the server
			list = append(list, listed)
		}
	}
	return n.linked(q, "servers", list, true)
}

func noServer(q *request) answer {
	return novaError(http.StatusNotFound, "Instance "+q.PathValue("id")+" could not be found.")
}

func (n nova) show(q *request) answer {
	s := n.get("servers", q.PathValue("id"))
	switch {
	case s == nil:
		return noServer(q)
	case !n.unreachable(q, s):
		return ok(Record{"server": n.view(s).with(Record{"server_groups": s.Texts("_groups")})})
	case microversion(q) < partialFrom:
		return cellError
	case s["OS-EXT-STS:task_state"] == "deleting": // Nova takes a server that is queued for deletion as gone
		return noServer(q)
	}
	return ok(Record{"server": partial(s).with(Record{
		"image": s["image"], "flavor": s["flavor"], "user_id": UserID, "server_groups": s.Texts("_groups"),
		"OS-EXT-AZ:availability_zone": s["OS-EXT-AZ:availability_zone"], "OS-EXT-STS:power_state": 0,
	})})
}

// view adds the addresses, which Nova hides during a build, and the volumes.
func (n nova) view(s Record) Record {
	addresses := Record{}
	for _, p := range n.where("ports", "device_id", s.ID()) {
		name := n.get("networks", p.Text("network_id")).Text("name")
		add := func(address, kind string) {
			addresses[name] = append(addresses.Records(name),
				Record{"version": 4, "addr": address, "OS-EXT-IPS:type": kind, "OS-EXT-IPS-MAC:mac_addr": p["mac_address"]})
		}
		add(p.Text("_address"), "fixed")
		for _, f := range n.where("floatingips", "port_id", p.ID()) {
			add(f.Text("floating_ip_address"), "floating")
		}
	}
	if s["status"] == "BUILD" {
		clear(addresses)
	}
	volumes := each(n.where("volumes", "_server", s.ID()), func(v Record) Record { return Record{"id": v.ID(), "delete_on_termination": v["_ends"]} })
	return s.shown().with(Record{"addresses": addresses, "os-extended-volumes:volumes_attached": volumes})
}

// on finds the server of a write.
func (n nova) on(f func(*request, Record) answer) func(*request) answer {
	return func(q *request) answer {
		s := n.get("servers", q.PathValue("id"))
		switch {
		case s == nil:
			return noServer(q)
		case n.unreachable(q, s):
			return cellError
		case s["locked"] == true:
			return novaError(http.StatusConflict, "Instance "+s.ID()+" is locked")
		}
		return f(q, s)
	}
}

func (n nova) setState(s Record, status, vmState string, task any) {
	maps.Copy(s, Record{"status": status, "OS-EXT-STS:vm_state": vmState, "OS-EXT-STS:task_state": task, "updated": n.stamp(time.RFC3339)})
}

func wrongState(action string, s Record) answer {
	return novaError(http.StatusConflict, fmt.Sprintf("Cannot '%s' instance %s while it is in vm_state %s", action, s.ID(), s["OS-EXT-STS:vm_state"]))
}

func (n nova) action(q *request, s Record) answer {
	if _, has := q.body["os-start"]; has {
		return n.power(s, "start", "stopped", "powering-on", func() { n.setState(s, "ACTIVE", "active", nil) })
	}
	if _, has := q.body["os-stop"]; has {
		return n.power(s, "stop", "active", "powering-off", func() { n.setState(s, "SHUTOFF", "stopped", nil) })
	}
	return n.reboot(q, s)
}

// power begins a task of an idle server in a state. Its status changes when the task has ended.
func (n nova) power(s Record, action, from, task string, end func()) answer {
	if s["OS-EXT-STS:vm_state"] != from || s["OS-EXT-STS:task_state"] != nil {
		return wrongState(action, s)
	}
	n.setState(s, s.Text("status"), from, task)
	n.step(s, Compute, stepTime, end)
	return answer{status: http.StatusAccepted}
}

func (n nova) reboot(q *request, s Record) answer {
	status := map[string]string{"HARD": "HARD_REBOOT", "SOFT": "REBOOT"}[q.body.Sub("reboot").Text("type")]
	if status == "" {
		return badRequest("There is no such action.")
	}
	if s["OS-SRV-USG:launched_at"] == nil || s["OS-EXT-STS:task_state"] == "deleting" {
		return wrongState("reboot", s)
	}
	n.setState(s, status, "active", "rebooting")
	n.step(s, Compute, stepTime, func() { n.setState(s, "ACTIVE", "active", nil) })
	return answer{status: http.StatusAccepted}
}

func (n nova) setMetadata(q *request, s Record) answer {
	if s["status"] == "BUILD" || s["status"] == "ERROR" {
		return wrongState("update metadata", s)
	}
	if a := checkMetadata(q.body.Sub("metadata")); a.failed() {
		return a
	}
	s["metadata"] = s.Sub("metadata").with(q.body.Sub("metadata"))
	return ok(Record{"metadata": s["metadata"]})
}

func (n nova) delete(_ *request, s Record) answer {
	destroy := func() {
		n.unplug(s)
		for _, v := range n.where("volumes", "_server", s.ID()) {
			if maps.Copy(v, Record{"_server": nil, "status": "available", "attachments": []Record{}}); v["_ends"] == true {
				cinder(n).destroy(v)
			}
		}
		n.remove("servers", "id", s.ID())
	}
	if s["OS-EXT-STS:task_state"] = "deleting"; s["hostId"] == "" {
		destroy()
	} else {
		n.after(stepTime, Compute, destroy)
	}
	return answer{status: http.StatusNoContent}
}

func (n nova) flavors(q *request) answer {
	return n.linked(q, "flavors", each(n.tables["flavors"], Record.shown), false)
}

func (n nova) zones(*request) answer {
	return ok(Record{"availabilityZoneInfo": each(n.options.Zones, func(name string) Record {
		return Record{"zoneName": name, "zoneState": Record{"available": true}, "hosts": nil}
	})})
}

// usage counts the servers that have been scheduled, including failed ones.
func (n nova) usage() map[string]int {
	used := map[string]int{}
	for _, s := range n.where("servers", "_scheduled", true) {
		used["instances"]++
		used["cores"] += s.Sub("flavor").Int("vcpus")
		used["ram"] += s.Sub("flavor").Int("ram")
	}
	return used
}

func (n nova) limits(*request) answer {
	used := n.usage()
	return ok(Record{"limits": Record{"rate": []Record{}, "absolute": Record{
		"maxTotalInstances": n.limit("instances"), "maxTotalCores": n.limit("cores"), "maxTotalRAMSize": n.limit("ram"), "maxServerMeta": maxMetadata,
		"maxServerGroups": n.limit("server_groups"), "maxServerGroupMembers": n.limit("server_group_members"),
		"totalInstancesUsed": used["instances"], "totalCoresUsed": used["cores"], "totalRAMUsed": used["ram"],
		"totalServerGroupsUsed": len(n.tables["os-server-groups"]),
	}}})
}
