package openstack

import (
	"cmp"
	"context"
	"encoding/base64"
	"net/http"
	"strconv"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/httpcall"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// Parameters of machines. All are ids; a volume type may also be a name.
const (
	paramFloatingNetwork = "floatingNetwork"
	paramPublicNetwork   = "publicNetwork"
	paramSecurityGroup   = "securityGroup"
	paramVolumeType      = "volumeType"
)

// createServer sends one create, and returns the server as it was requested: the answer has only its id.
func (m *machines) createServer(ctx context.Context, req cloud.EnsureMachineRequest, sendBy time.Time) (server, error) {
	spec, data := req.Spec, req.UserData
	ref, tags := cloud.MachineRef{Owner: spec.Owner, ID: spec.ID}, machineTags(spec)
	fields, err := m.serverFields(ctx, spec, tags)
	if err != nil {
		return server{}, err
	}
	// The config has to name the floating IP, so that comes first.
	if network := cloud.TagValue(spec.Params, paramFloatingNetwork); network != "" && !spec.Private {
		if tags[tagAddress], err = m.allocateAddress(ctx, ref, network, sendBy); err != nil {
			return server{}, err
		}
		if req.UserDataFor != nil {
			data, err = req.UserDataFor(tags[tagAddress])
		}
	}
	s := server{record: record{Name: spec.Name, Status: "BUILD"}, Created: moment{time.Now()}, Metadata: respelt(tags, cluster.TagPrefix, plainPrefix)}
	if err == nil {
		fields["metadata"], fields["user_data"] = s.Metadata, base64.StdEncoding.EncodeToString(data.Reveal())
		s.Flavor.Name = spec.Flavor
		s.ID, err = m.postServer(ctx, spec, fields, sendBy)
	}
	if tags[tagAddress] != "" && fault.Is(err, fault.Invalid, fault.Quota, fault.Capacity) {
		m.abandonAddress(ctx, ref)
	}
	return s, err
}

func (m *machines) postServer(ctx context.Context, spec cloud.MachineSpec, fields object, sendBy time.Time) (string, error) {
	done, err := m.awaitTurn(ctx, spec, sendBy)
	if err != nil {
		return "", err
	}
	defer done()
	body := object{"server": fields}
	if spec.PlacementGroup != "" {
		body["os:scheduler_hints"] = object{"group": spec.PlacementGroup}
	}
	made, err := servers.unwrap(ctx, m.client, request{
		Request: httpcall.Request{Op: "create server " + spec.Name, Verb: httpcall.Create, SendBy: sendBy},
		method:  http.MethodPost, path: servers.path, in: body,
	})
	return made.ID, err
}

func machineTags(s cloud.MachineSpec) map[string]string {
	tags := s.Owner.Tags()
	for _, t := range s.Tags {
		tags[t.Key] = t.Value
	}
	// A server that boots from a volume shows no image, and one without a host no zone.
	tags[cluster.TagMachine], tags[cluster.TagRole], tags[cluster.TagImage], tags[tagZone] = s.ID, string(s.Role), s.ImageID, s.Zone
	if s.PlacementGroup != "" {
		tags[tagSpread] = s.PlacementGroup
	}
	return tags
}

// serverFields returns the request without metadata and user data, and adds to the tags. With a config drive Talos needs no metadata service.
func (m *machines) serverFields(ctx context.Context, spec cloud.MachineSpec, tags map[string]string) (object, error) {
	size, err := m.flavorNamed(ctx, spec.Flavor)
	if err != nil {
		return nil, err
	}
	fields := object{"name": spec.Name, "flavorRef": size.ID, "config_drive": true}
	if spec.Zone != "" {
		fields["availability_zone"] = spec.Zone
	}
	if id := cloud.TagValue(spec.Params, paramSecurityGroup); id != "" {
		fields["security_groups"] = []object{{"name": id}} // names are not unique
	}
	volumeType := cloud.TagValue(spec.Params, paramVolumeType)
	volume := func(from object, size int) object {
		from["destination_type"], from["volume_size"], from["delete_on_termination"] = "volume", size, true
		if volumeType != "" {
			from["volume_type"] = volumeType
		}
		return from
	}
	boot := object{"boot_index": 0, "source_type": "image", "uuid": spec.ImageID}
	if size.bootsFromVolume(spec.DiskGiB, volumeType) {
		boot = volume(boot, cmp.Or(spec.DiskGiB, cluster.DefaultDiskGiB))
	} else { // Nova wants the boot disk in a list of disks, too
		boot["destination_type"], boot["delete_on_termination"] = "local", true
		fields["imageRef"], tags[tagDisk] = spec.ImageID, strconv.Itoa(spec.DiskGiB)
	}
	disks := []object{boot}
	for _, size := range spec.DataGiB {
		disks, tags[tagData] = append(disks, volume(object{"boot_index": -1, "source_type": "blank"}, size)), strconv.Itoa(spec.AllDataGiB())
	}
	if fields["imageRef"] == nil || len(disks) > 1 {
		fields["block_device_mapping_v2"] = disks
	}
	ports, err := m.portsOf(ctx, spec, tags)
	if fields["networks"] = ports; len(ports) == 0 {
		fields["networks"] = "auto"
	}
	return fields, err
}

// portsOf returns the networks in which Nova makes ports. With ports of Ichor, the second of two creates would take the first one's away.
func (m *machines) portsOf(ctx context.Context, spec cloud.MachineSpec, tags map[string]string) (out []object, _ error) {
	if id := cloud.TagValue(spec.Params, paramPublicNetwork); id != "" && !spec.Private {
		n, err := remembered(ctx, m, networks, id)
		if err != nil {
			return nil, err
		}
		out, tags[tagPublic] = append(out, object{"uuid": id}), cmp.Or(n.Name, n.ID)
	}
	for _, id := range spec.Subnets {
		s, err := remembered(ctx, m, subnets, id)
		if err != nil {
			return nil, err
		}
		out, tags[tagSubnet] = append(out, object{"uuid": s.Network}), cmp.Or(tags[tagSubnet], s.CIDR)
	}
	for _, id := range spec.Networks {
		out = append(out, object{"uuid": id})
	}
	return out, nil
}

// remembered reads a resource once. The error is Invalid if it does not exist.
func remembered[T interface{ id() string }](ctx context.Context, m *machines, k collection[T], id string) (T, error) {
	stored, _ := m.known.Load(id)
	if known, ok := stored.(T); ok {
		return known, nil
	}
	found, err := k.get(ctx, m.client, id)
	if fault.Is(err, fault.NotFound) {
		return found, fault.New(fault.Invalid, "create server", "the project has no %s %s", k.what, id)
	}
	if err == nil {
		m.known.Store(id, found)
	}
	return found, err
}
