package openstack

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"time"
)

// Limits of Nova's schemas and default quotas. User data is counted after its encoding.
const (
	maxUserData = 65535
	maxText     = 255
	maxTag      = 60
	maxMetadata = 128
)

var (
	metadataKey  = regexp.MustCompile(`^[a-zA-Z0-9-_:. ]{1,255}$`)
	serverFields = Record{
		"name": nil, "description": nil, "imageRef": nil, "flavorRef": nil, "networks": nil, "security_groups": nil, "availability_zone": nil,
		"user_data": nil, "config_drive": nil, "metadata": nil, "tags": nil, "block_device_mapping_v2": nil,
	}
)

// invalid is the refusal by a schema, which quotes the value.
func invalid(field string, value any, why string) answer {
	return badRequest("Invalid input for field/attribute %s. Value: %v. %s", field, value, why)
}

func checkMetadata(metadata Record) answer {
	for _, key := range slices.Sorted(maps.Keys(metadata)) {
		if !metadataKey.MatchString(key) {
			return invalid("metadata", string(encode(metadata)), fmt.Sprintf("'%s' does not match any of the regexes: '%s'", key, metadataKey))
		}
		if value, isText := metadata[key].(string); !isText || len(value) > maxText {
			return invalid(key, metadata[key], "is too long or not of type 'string'")
		}
	}
	if len(metadata) > maxMetadata {
		return novaError(http.StatusForbidden, fmt.Sprintf("Maximum number of metadata items exceeds %d", maxMetadata))
	}
	return pass
}

func checkSchema(in Record) answer {
	for i, tag := range in.Texts("tags") {
		if len(tag) > maxTag || strings.ContainsAny(tag, ",/") {
			return invalid(fmt.Sprint(i), tag, "'"+tag+"' is too long or does not match '^[^,/]*$'")
		}
	}
	_, err := base64.StdEncoding.DecodeString(in.Text("user_data"))
	switch key := unknownField(in, serverFields); {
	case key != "":
		return invalid("server", string(encode(in)), "Additional properties are not allowed ('"+key+"' was unexpected)")
	case in["networks"] == nil:
		return invalid("server", string(encode(in)), "'networks' is a required property")
	case in.Text("name") == "" || len(in.Text("name")) > maxText:
		return invalid("name", in["name"], "is too short or too long")
	case len(in.Text("user_data")) > maxUserData || err != nil:
		return invalid("user_data", in["user_data"], "'"+in.Text("user_data")+"' is too long")
	}
	return checkMetadata(in.Sub("metadata"))
}

func (n nova) checkDisk(in, flavor Record) answer {
	disk := first(in.Records("block_device_mapping_v2"))
	image := n.get("images", cmp.Or(disk.Text("uuid"), in.Text("imageRef")))
	switch kind := disk.Text("volume_type"); {
	case disk != nil && disk.Int("boot_index") != 0: // _validate_bdm of Nova's compute API
		return badRequest("Block Device Mapping is Invalid: Boot sequence for the instance and image/block device mapping combination is not valid.")
	case image == nil && disk != nil:
		return badRequest("Block Device Mapping is Invalid: failed to get image %s.", disk["uuid"])
	case image == nil:
		return noImage
	case image["status"] != "active":
		return badRequest("Image %s is not active.", image.ID())
	case disk.Text("destination_type") != "volume" && flavor.Int("disk") == 0:
		return novaError(http.StatusForbidden, "Only volume-backed servers are allowed for flavors with zero disk.")
	case kind != "" && !slices.Contains(n.options.VolumeTypes, kind):
		return badRequest("Volume type %s could not be found.", kind)
	}
	return pass
}

func (n nova) checkNetworks(in Record) answer {
	ports := len(n.where("ports", "project_id", ProjectID))
	for _, want := range in.Records("networks") {
		port, network := n.get("ports", want.Text("port")), n.get("networks", want.Text("uuid"))
		switch {
		case want["port"] != nil && port == nil:
			return badRequest("Port id %s could not be found.", want["port"])
		case port != nil && port["device_id"] != "":
			return novaError(http.StatusConflict, "Port "+port.ID()+" is still in use.")
		case port != nil:
		case network == nil:
			return badRequest("Network %s could not be found.", want["uuid"])
		case n.where("subnets", "network_id", network.ID()) == nil:
			return badRequest("Network %s requires a subnet in order to boot instances on.", network.ID())
		default:
			if ports++; n.exceeds("port", ports) {
				return novaError(http.StatusForbidden, "Maximum number of ports exceeded")
			}
		}
	}
	return pass
}

// securityGroups finds groups by id or name.
func (n nova) securityGroups(in Record) (groups []Record, a answer) {
	wanted := in.Records("security_groups")
	if len(wanted) == 0 {
		wanted = []Record{{"name": "default"}}
	}
	for _, want := range wanted {
		name := want.Text("name")
		found := append(n.where("security-groups", "id", name), n.where("security-groups", "name", name)...)
		if len(found) == 0 {
			return nil, badRequest("Unable to find security_group with name or id '%s'", name)
		}
		if len(found) > 1 {
			return nil, novaError(http.StatusConflict, "Multiple security_group matches found for name '"+name+"', use an ID to be more specific.")
		}
		groups = append(groups, found[0])
	}
	return groups, pass
}

// overQuota returns the message for one more server, or "".
func (n nova) overQuota(flavor Record) string {
	used, need := n.usage(), map[string]int{"instances": 1, "cores": flavor.Int("vcpus"), "ram": flavor.Int("ram")}
	for _, name := range slices.Sorted(maps.Keys(need)) {
		if n.exceeds(name, used[name]+need[name]) {
			return fmt.Sprintf("Quota exceeded for %s: Requested %d, but already used %d of %d %[1]s", name, need[name], used[name], n.limit(name))
		}
	}
	return ""
}

func (n nova) checkPlacement(in, flavor Record, group string) answer {
	switch zone := in.Text("availability_zone"); {
	case flavor == nil:
		return badRequest("Flavor %s could not be found.", in["flavorRef"])
	case zone != "" && !slices.Contains(n.options.Zones, zone):
		return badRequest("The requested availability zone is not available")
	case group != "" && n.get("os-server-groups", group) == nil:
		return badRequest("Instance group %s could not be found.", group)
	case group != "" && n.exceeds("server_group_members", len(n.members(group))+1):
		return novaError(http.StatusForbidden, "Quota exceeded, too many servers in group")
	case n.overQuota(flavor) != "":
		return novaError(http.StatusForbidden, n.overQuota(flavor))
	}
	return pass
}

func (n nova) create(q *request) answer {
	in, group := q.body.Sub("server"), q.body.Sub("os:scheduler_hints").Text("group")
	flavor := n.get("flavors", in.Text("flavorRef"))
	groups, refusal := n.securityGroups(in)
	for _, a := range []answer{checkSchema(in), n.checkPlacement(in, flavor, group), n.checkDisk(in, flavor), refusal, n.checkNetworks(in)} {
		if a.failed() {
			return a
		}
	}
	userData, _ := base64.StdEncoding.DecodeString(in.Text("user_data")) // checked above
	s := n.add("servers", Record{
		"name": in["name"], "description": in["description"], "metadata": in.Sub("metadata").with(nil), "tags": in.Texts("tags"),
		"tenant_id": ProjectID, "user_id": UserID, "created": n.stamp(time.RFC3339), "hostId": "", "image": "", "locked": false, "config_drive": "",
		"flavor": Record{
			"original_name": flavor["name"], "vcpus": flavor["vcpus"], "ram": flavor["ram"], "disk": flavor["disk"], "ephemeral": 0, "swap": 0,
			"extra_specs": flavor["extra_specs"],
		},
		"security_groups":             each(groups, func(g Record) Record { return Record{"name": g["name"]} }),
		"OS-EXT-AZ:availability_zone": in.Text("availability_zone"), "OS-EXT-STS:power_state": 0, "OS-SRV-USG:launched_at": nil,
		"_request": in, "_user_data": string(userData), "_groups": strings.Fields(group), "_security_groups": each(groups, Record.ID),
	})
	if in.Text("imageRef") != "" {
		s["image"] = Record{"id": in["imageRef"]}
	}
	if in["config_drive"] == true {
		s["config_drive"] = "True"
	}
	n.setState(s, "BUILD", "building", "scheduling")
	if !q.Stuck || q.StuckFor > 0 {
		n.step(s, Scheduler, stepTime+q.StuckFor, func() { n.schedule(s, q.State) })
	}
	return answer{http.StatusAccepted, Record{"server": Record{
		"id": s.ID(), "links": []Record{}, "OS-DCF:diskConfig": "MANUAL", "security_groups": s["security_groups"], "adminPass": "not-used",
	}}}
}
