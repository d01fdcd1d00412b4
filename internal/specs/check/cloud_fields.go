package check

import (
	"maps"
	"slices"

	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/cluster/input"
)

// ownFields refuses the fields that only other clouds have.
func (k cloudLimits) ownFields(s cluster.Spec, p *input.Problems) {
	refuse := func(given bool, field, why string) {
		switch {
		case !given || k.Has(field):
		case k.Pool:
			p.Add(field, "does not apply to a pool, whose machines and network Ichor does not create; remove it")
		default:
			p.Add(field, "is not for %s, where %s; remove it", k.Name, why)
		}
	}
	lb := s.Endpoint.LoadBalancer
	refuse(s.Cloud.Region != "", catalog.FieldRegion, "the region follows from spec.cloud.zone")
	refuse(s.Cloud.VolumeType != "", catalog.FieldVolumeType, "all root volumes have the same type")
	refuse(s.Network.PublicAddresses != "", catalog.FieldPublicAddresses, "machines get their public addresses in one way")
	refuse(s.Network.PublicNetwork != "", catalog.FieldPublicNetwork, "the cloud chooses the public addresses")
	refuse(len(s.Network.NameServers) > 0, catalog.FieldNameServers, "nodes use the cloud's DNS servers, unless a config patch sets others")
	refuse(lb != nil && lb.Provider != "" && !k.Pool, catalog.FieldBalancerProvider, "load balancers have no providers")
	refuse(s.IAM.IsSet(), catalog.FieldIAM, "machines and service accounts have no roles")
}

// tags refuses the keys that the cloud would refuse when it creates a machine.
func (k cloudLimits) tags(s cluster.Spec, p *input.Problems) {
	check := func(field string, tags map[string]string) {
		for _, key := range slices.Sorted(maps.Keys(tags)) {
			if why := k.RefuseTag(key); why != "" && !cluster.ReservedTag(key) {
				p.Add(input.JoinField(field+".tags", key), "%s", why)
			}
		}
	}
	check("spec.controlPlane", s.ControlPlane.Tags)
	for i, g := range s.NodeGroups {
		check(at("spec.nodeGroups", i), g.Tags)
	}
}
