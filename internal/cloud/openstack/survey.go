package openstack

import (
	"context"
	"slices"
	"strings"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// Survey implements cloud.OfferLister.
func (p *Provider) Survey(ctx context.Context) (out cloud.Offer, err error) {
	s, err := p.login.session(ctx)
	if err != nil {
		return out, err
	}
	if out.Regions, out.Region = s.regions, s.where.Region; out.Region == "" && len(out.Regions) > 1 {
		return out, nil
	}
	reads := []func() error{
		func() (err error) { out.Zones, err = p.zones(ctx); return err },
		func() error { return p.surveyNetworks(ctx, &out) },
		func() error {
			all, err := volumeTypes.list(ctx, p.client, nil)
			for _, t := range all {
				out.VolumeTypes = append(out.VolumeTypes, t.Name)
			}
			slices.Sort(out.VolumeTypes)
			return unlessWithheld(err)
		},
		func() (err error) {
			out.LoadBalancerProviders, err = p.balancerProviders(ctx)
			out.LoadBalancers = err == nil
			return unlessWithheld(err)
		},
	}
	err = cloud.EachRead(cloud.WithReadsAtOnce(ctx), len(reads), func(i int) error { return reads[i]() })
	return out, err
}

func unlessWithheld(err error) error {
	if withheld(err) {
		return nil
	}
	return err
}

// zones returns the available ones, sorted.
func (c *client) zones(ctx context.Context) (out []string, _ error) {
	var answer struct {
		Zones []struct {
			Name  string `json:"zoneName"`
			State struct {
				Available bool `json:"available"`
			} `json:"zoneState"`
		} `json:"availabilityZoneInfo"`
	}
	err := c.read(ctx, "list zones", nova, "os-availability-zone", &answer)
	for _, z := range answer.Zones {
		if z.State.Available {
			out = append(out, z.Name)
		}
	}
	slices.Sort(out)
	return out, err
}

// balancerProviders returns the names of Octavia's providers, sorted.
func (c *client) balancerProviders(ctx context.Context) (out []string, _ error) {
	var answer struct {
		Providers []record `json:"providers"`
	}
	err := c.read(ctx, "list the providers of load balancers", octavia, "lbaas/providers", &answer)
	for _, p := range answer.Providers {
		out = append(out, p.Name)
	}
	slices.Sort(out)
	return out, err
}

func (c *client) surveyNetworks(ctx context.Context, out *cloud.Offer) error {
	external, err := c.offered(ctx, cluster.PublicAddressesFloating)
	if err != nil {
		return err
	}
	shared, err := c.offered(ctx, cluster.PublicAddressesDirect)
	if err != nil {
		return err
	}
	out.PublicNetworks, out.SharedNetworks = namesOf(external), namesOf(shared)
	visible, err := subnets.list(ctx, c, nil)
	for _, s := range visible {
		if s.Version == 4 && slices.ContainsFunc(slices.Concat(external, shared), func(n network) bool { return n.ID == s.Network }) {
			out.NameServers = append(out.NameServers, s.NameServers...)
		}
	}
	out.NameServers = sortedSet(out.NameServers)
	return err
}

// AccountLabels implements cloud.AccountLabels. The controller labels nodes with the region of its credentials.
func (c *client) AccountLabels(ctx context.Context, zone string) ([]cluster.Tag, error) {
	s, err := c.login.session(ctx)
	if err != nil {
		return nil, err
	}
	out := where([]cluster.Tag{tag("topology.kubernetes.io/region", s.where.Region), tag(facts.VolumeZoneLabel, zone)},
		func(t cluster.Tag) bool { return t.Key != "" && t.Value != "" })
	slices.SortFunc(out, func(a, b cluster.Tag) int { return strings.Compare(a.Key, b.Key) })
	return out, nil
}
