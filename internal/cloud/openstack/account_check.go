package openstack

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/cloud"
)

type problems = []cloud.AccountProblem

// CheckAccount implements cloud.AccountChecker. It only reads. No API shows whether hosts have room.
func (p *Provider) CheckAccount(ctx context.Context, n cloud.Needs) ([]cloud.AccountProblem, error) {
	checks := []func(context.Context, cloud.Needs) (problems, error){p.checkVolumeType, p.checkPublicNetwork, p.checkSubnet, p.checkBalancer}
	if n.Exists {
		checks = nil
	}
	checks = append(checks, p.checkMachines, p.checkQuotas)
	found := make([]problems, len(checks))
	err := cloud.EachRead(cloud.WithReadsAtOnce(ctx), len(checks), func(i int) (err error) {
		found[i], err = checks[i](ctx, n)
		if l, ok := errors.AsType[lack](err); ok {
			found[i], err = append(found[i], l.AccountProblem), nil
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return slices.Concat(found...), nil
}

func (p *Provider) checkVolumeType(ctx context.Context, n cloud.Needs) (problems, error) {
	if n.Infrastructure.VolumeType == "" {
		return nil, nil
	}
	_, err := p.volumeType(ctx, n.Infrastructure.VolumeType)
	return nil, unlessWithheld(err) // checkMachines names that
}

func (p *Provider) checkPublicNetwork(ctx context.Context, n cloud.Needs) (problems, error) {
	s := n.Infrastructure
	if s.PrivateNodes && (s.LoadBalancer == nil || s.LoadBalancer.Private) {
		return nil, nil
	}
	_, err := p.networkFor(ctx, addressesOf(s), s.PublicNetwork)
	return nil, err
}

// checkSubnet checks an existing subnet.
func (p *Provider) checkSubnet(ctx context.Context, n cloud.Needs) (out problems, _ error) {
	const field = "spec.network.existing"
	spec, want := n.Infrastructure, n.Infrastructure.Existing
	if want == nil {
		return nil, nil
	}
	add := func(field string, way remedy.Remedy, format string, args ...any) {
		out = append(out, cloud.AccountProblem{Field: field, Problem: fmt.Sprintf(format, args...), Remedy: way})
	}
	s, err := subnets.get(ctx, p.client, want.Subnet)
	if fault.Is(err, fault.NotFound, fault.Invalid) {
		all, err := subnets.own(ctx, p.client)
		var names []string
		for _, s := range all[:min(len(all), mostChoices)] {
			names = append(names, s.ID+" ("+s.CIDR+")")
		}
		add(field+".subnet", remedy.WriteOneOf(names...), "the project has no subnet %q", want.Subnet)
		return out, err
	}
	if err != nil {
		return nil, err
	}
	if want.CIDR != "" && s.CIDR != want.CIDR {
		add(field+".cidr", remedy.WriteOneOf(s.CIDR), "the subnet %s is %s, not %s", s.ID, s.CIDR, want.CIDR)
	}
	if want.Network != "" && s.Network != want.Network {
		add(field+".network", remedy.WriteOneOf(s.Network), "the subnet %s is in the network %s, not in %s", s.ID, s.Network, want.Network)
	}
	siblings, err := subnets.list(ctx, p.client, url.Values{"network_id": {s.Network}})
	if err != nil {
		return nil, err
	}
	if slices.ContainsFunc(siblings, func(o subnet) bool { return o.Network == s.Network && o.Version == 4 && o.ID != s.ID }) {
		add(field+".network", remedy.UseNetworkWithOneSubnet(), "the network %s has several IPv4 subnets, and machines may get an address in any", s.Network)
	}
	if spec.DirectAddresses && !spec.PrivateNodes {
		if s.Gateway != "" {
			add(field+".subnet", remedy.RemoveGateway(s.ID), "the subnet %s has the gateway %s, so machines would have two default routes", s.ID, s.Gateway)
		}
		return out, nil
	}
	have, err := p.routersOf(ctx, s.Network)
	if err == nil && !slices.ContainsFunc(have, func(r router) bool { return r.Gateway.Network != "" }) {
		add(field+".subnet", remedy.ConnectRouter(s.ID), "the project has no router that connects the subnet %s to an external network", s.ID)
		out[len(out)-1].Uncertain = spec.PrivateNodes // a router of another project, or a machine, may do the NAT
	}
	return out, err
}

// mostChoices limits the resources that a remedy names.
const mostChoices = 10

func (p *Provider) checkBalancer(ctx context.Context, n cloud.Needs) (problems, error) {
	const field = "spec.endpoint.loadBalancer"
	want := n.Infrastructure.LoadBalancer
	if want == nil {
		return nil, nil
	}
	providers, err := p.balancerProviders(ctx)
	switch onlyOVN := slices.Equal(providers, []string{providerOVN}); {
	case codeOf(err) == codeNoService:
		return nil, lacks("spec.endpoint", remedy.SetEndpointAddress(), "the region has no service for load balancers")
	case withheld(err):
		return nil, lacks("spec.cloud.credentials", remedy.AskForRole("load-balancer_member")+", or "+remedy.SetEndpointAddress(),
			"the credentials may not use load balancers")
	case err != nil:
		return nil, err
	case want.Provider != "" && !slices.Contains(providers, want.Provider):
		return nil, lacks(field+".provider", oneOfOrNone(providers), "the cloud has no provider of load balancers "+want.Provider)
	case (want.Provider == providerOVN || onlyOVN) && n.Infrastructure.DirectAddresses && !want.Private:
		return nil, lacks(field, remedy.SetEndpointAddress(), "ovn reaches the control planes only through a router, and with direct addresses there is none")
	case want.Provider == "" && onlyOVN:
		return nil, unnamedOVN()
	case want.Flavor != "":
		_, err = p.balancerFlavor(ctx, want.Flavor)
	}
	return nil, err
}

// checkMachines checks zones, disks and the images of the user. Unknown flavors are refused before.
func (p *Provider) checkMachines(ctx context.Context, n cloud.Needs) (out problems, _ error) {
	zones, err := p.zones(ctx)
	if err != nil {
		return nil, err
	}
	s, err := p.login.session(ctx)
	if err != nil {
		return nil, err
	}
	for _, m := range n.Machines {
		for _, z := range where(m.Zones, func(z string) bool { return !slices.Contains(zones, z) }) {
			lack := cloud.AccountProblem{Field: m.Field + ".zone", Problem: fmt.Sprintf("the region has no zone %q", z), Remedy: remedy.WriteOneOf(zones...)}
			if z == n.Infrastructure.Zone {
				lack.Field = "spec.cloud.zone"
			}
			if !slices.Contains(out, lack) {
				out = append(out, lack)
			}
		}
		f, err := p.flavorNamed(ctx, m.Flavor)
		if err == nil && f.bootsFromVolume(m.DiskGiB, n.Infrastructure.VolumeType) && s.clientOf(cinder) == nil {
			out = append(out, cloud.AccountProblem{
				Field: m.Field + ".diskGiB", Remedy: remedy.ChooseFlavorWithDisk(m.DiskGiB),
				Problem: fmt.Sprintf("the flavor %s has a disk of %d GiB, and the region has no service for volumes", f.Name, f.DiskGiB),
			})
		}
		if len(m.DataGiB) > 0 && s.clientOf(cinder) == nil {
			out = append(out, cloud.AccountProblem{Field: m.Field + ".dataDisks", Problem: "the region has no service for volumes, so no server can have them"})
		}
		if m.Image == "" {
			continue
		}
		switch i, err := glanceImages.get(ctx, p.client, m.Image); {
		case !uuid.MatchString(m.Image), fault.Is(err, fault.NotFound, fault.Invalid), err == nil && i.Status != "active":
			out = append(out, cloud.AccountProblem{
				Field: m.Field + ".image", Problem: fmt.Sprintf("the project has no active image with the id %q", m.Image), Remedy: remedy.ListImages(),
			})
		case err != nil:
			return nil, err
		}
	}
	return out, nil
}
