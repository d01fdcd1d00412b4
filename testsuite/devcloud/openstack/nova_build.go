package openstack

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"time"
)

// step is a job that a deletion of the server cancels.
func (n nova) step(s Record, by Service, d time.Duration, do func()) {
	n.after(d, by, func() {
		if s["OS-EXT-STS:task_state"] != "deleting" {
			do()
		}
	})
}

func (n nova) fail(s Record, message string) {
	n.setState(s, "ERROR", "error", nil)
	s["hostId"], s["fault"] = "", Record{"code": http.StatusInternalServerError, "message": message, "created": n.stamp(time.RFC3339)}
}

// schedule counts the quota again and chooses a host. injected is the message of a fault.
func (n nova) schedule(s Record, injected string) {
	host, why := n.host(s)
	why = cmp.Or(injected, why, n.overQuota(s.Sub("flavor")))
	if s["_scheduled"] = true; why != "" {
		n.fail(s, why)
		return
	}
	s["hostId"], s["OS-EXT-AZ:availability_zone"] = host, cmp.Or(s.Text("OS-EXT-AZ:availability_zone"), n.options.Zones[0])
	n.step(s, Compute, stepTime, func() { n.build(s) })
}

// host returns the first host with room that the server's group allows.
func (n nova) host(s Record) (host, why string) {
	var taken []string
	for _, id := range s.Texts("_groups") {
		if n.get("os-server-groups", id)["policy"] == "anti-affinity" {
			taken = each(n.members(id), func(m Record) string { return m.Text("hostId") })
		}
	}
	why = NoHost
	for i := range n.options.Hosts {
		host = fmt.Sprintf("%s-%d", cmp.Or(s.Text("OS-EXT-AZ:availability_zone"), n.options.Zones[0]), i)
		used := s.Sub("flavor").Int("vcpus")
		for _, other := range n.where("servers", "hostId", host) {
			used += other.Sub("flavor").Int("vcpus")
		}
		if used > hostVCPUs {
			continue
		}
		if !slices.Contains(taken, host) {
			return host, ""
		}
		why = NoHost + "There are not enough hosts available."
	}
	return "", why
}

func (n nova) build(s Record) {
	why := n.plug(s)
	if why == "" {
		why = n.attachVolumes(s)
	}
	if why != "" {
		n.unplug(s)
		n.fail(s, "Build of instance "+s.ID()+" aborted: "+why)
		return
	}
	n.setState(s, "BUILD", "building", "spawning")
	n.step(s, Compute, stepTime, func() {
		n.setState(s, "ACTIVE", "active", nil)
		s["OS-EXT-STS:power_state"], s["OS-SRV-USG:launched_at"] = 1, n.stamp(microseconds)
	})
}

// plug creates and binds the ports, and returns why it could not.
func (n nova) plug(s Record) string {
	const failed = "Failed to allocate the network(s), not rescheduling."
	for _, want := range s.Sub("_request").Records("networks") {
		port, network := n.get("ports", want.Text("port")), n.get("networks", want.Text("uuid"))
		if network["project_id"] == ProjectID || network["shared"] == true {
			port = neutron(n).newPort(network.ID(), want.Text("fixed_ip"), Record{"security_groups": s["_security_groups"], "_made_for": s.ID()})
			if port == nil && want["fixed_ip"] == nil {
				return "Failed to allocate the network(s) with error No fixed IP addresses available for network: " + network.ID() + ", not rescheduling."
			}
		}
		if port["device_id"] != "" {
			return failed
		}
		maps.Copy(port, Record{"device_id": s.ID(), "device_owner": "compute:" + s.Text("OS-EXT-AZ:availability_zone"), "status": "ACTIVE"})
	}
	return ""
}

// unplug deletes the ports that Nova has made. During a build it unbinds those of the request, even if another server has them.
func (n nova) unplug(s Record) {
	for _, port := range n.where("ports", "_made_for", s.ID()) {
		neutron(n).removePort(port)
	}
	for _, want := range s.Sub("_request").Records("networks") {
		if port := n.get("ports", want.Text("port")); port != nil && (s["status"] == "BUILD" || port["device_id"] == s.ID()) {
			maps.Copy(port, Record{"device_id": "", "device_owner": "", "status": "DOWN"})
		}
	}
}

// attachVolumes creates the volumes of the request, and returns why it could not.
func (n nova) attachVolumes(s Record) string {
	for i, disk := range s.Sub("_request").Records("block_device_mapping_v2") {
		switch {
		case disk.Text("destination_type") == "local":
			continue
		case n.options.NoCinder:
			return "Failure prepping block device."
		}
		v, why := cinder(n).newVolume(Record{"size": disk.Int("volume_size"), "volume_type": disk["volume_type"]})
		if why != "" {
			return why
		}
		maps.Copy(v, Record{
			"_server": s.ID(), "_ends": disk["delete_on_termination"] == true, "status": "in-use",
			"attachments": []Record{{"id": v.ID(), "volume_id": v.ID(), "server_id": s.ID(), "device": "/dev/sd" + string(rune('a'+i))}},
		})
		if image := n.get("images", disk.Text("uuid")); image != nil {
			v["bootable"], v["volume_image_metadata"] = "true", Record{"image_id": disk["uuid"], "image_name": image.Text("name")}
		}
	}
	return ""
}
