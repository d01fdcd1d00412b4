package openstack

import (
	"cmp"
	"fmt"
	"net/http"
	"regexp"
	"slices"
)

const cinderPath = "/volume/v3/" + ProjectID

type cinder struct{ *Cloud }

func (c cinder) start() {
	types := each(c.options.VolumeTypes, func(name string) Record { return Record{"id": name, "name": name, "is_public": true} })
	for route, f := range map[string]func(*request) answer{
		"GET /volumes/detail": c.list, "POST /volumes": c.create, "GET /volumes/{id}": c.volume, "DELETE /volumes/{id}": c.volume, "GET /limits": c.limits,
		"GET /snapshots/detail": func(*request) answer { return ok(Record{"snapshots": []Record{}}) },
		"GET /types":            func(*request) answer { return ok(Record{"volume_types": types}) },
		"GET /types/default":    func(*request) answer { return ok(Record{"volume_type": first(types)}) },
	} {
		c.handle(cinderPath, route, f)
	}
}

// pair is an entry of the filter for metadata, which is a dictionary of Python.
var pair = regexp.MustCompile(`['"]([^'"]*)['"]: ?['"]([^'"]*)['"]`)

func (c cinder) list(q *request) answer {
	list := each(c.visible(q, "volumes"), Record.shown)
	for _, m := range pair.FindAllStringSubmatch(q.query.Get("metadata"), -1) {
		list = slices.DeleteFunc(list, func(v Record) bool { return v.Sub("metadata")[m[1]] != m[2] })
	}
	return c.linked(q, "volumes", list, true)
}

func (c cinder) create(q *request) answer {
	v, why := c.newVolume(q.body.Sub("volume"))
	if why != "" {
		return answer{http.StatusRequestEntityTooLarge, Record{"overLimit": Record{"code": http.StatusRequestEntityTooLarge, "message": why}}}
	}
	return answer{http.StatusAccepted, Record{"volume": v.shown()}}
}

func (c cinder) gigabytes() (n int) {
	for _, v := range c.tables["volumes"] {
		n += v.Int("size")
	}
	return n
}

func (c cinder) newVolume(in Record) (v Record, why string) {
	if c.exceeds("gigabytes", c.gigabytes()+in.Int("size")) {
		return nil, fmt.Sprintf("VolumeSizeExceedsAvailableQuota: Requested volume or snapshot exceeds allowed gigabytes quota. "+
			"Requested %dG, quota is %dG and %dG has been consumed.", in.Int("size"), c.limit("gigabytes"), c.gigabytes())
	}
	if c.exceeds("volumes", len(c.tables["volumes"])+1) {
		return nil, fmt.Sprintf("VolumeLimitExceeded: Maximum number of volumes allowed (%d) exceeded for quota 'volumes'.", c.limit("volumes"))
	}
	return c.add("volumes", Record{
		"name": in.Text("name"), "description": in.Text("description"), "size": in.Int("size"), "metadata": in.Sub("metadata").with(nil),
		"volume_type": cmp.Or(in.Text("volume_type"), c.options.VolumeTypes[0]), "status": "available", "bootable": "false", "attachments": []Record{},
		"availability_zone": "nova", "created_at": c.stamp(microseconds), "os-vol-tenant-attr:tenant_id": ProjectID,
	}), ""
}

func (c cinder) volume(q *request) answer {
	v := c.get("volumes", q.PathValue("id"))
	switch {
	case v == nil:
		return novaError(http.StatusNotFound, "Volume "+q.PathValue("id")+" could not be found.")
	case q.Method != http.MethodDelete:
		return ok(Record{"volume": v.shown()})
	case v["status"] != "available" && v["status"] != "error":
		return badRequest("Invalid volume: Volume status must be available or error and must not be migrating, attached or have snapshots.")
	}
	c.destroy(v)
	return answer{status: http.StatusAccepted}
}

func (c cinder) destroy(v Record) {
	v["status"] = "deleting"
	c.after(stepTime, CinderVolume, func() { c.remove("volumes", "id", v.ID()) })
}

func (c cinder) limits(*request) answer {
	return ok(Record{"limits": Record{"rate": []Record{}, "absolute": Record{
		"maxTotalVolumes": c.limit("volumes"), "maxTotalVolumeGigabytes": c.limit("gigabytes"),
		"totalVolumesUsed": len(c.tables["volumes"]), "totalGigabytesUsed": c.gigabytes(),
	}}})
}
