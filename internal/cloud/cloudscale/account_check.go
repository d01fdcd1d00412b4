package cloudscale

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	sdk "github.com/cloudscale-ch/cloudscale-go-sdk/v8"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/httpcall"
)

var _ cloud.AccountChecker = (*Provider)(nil)

// accountCheck finds out before the first create whether an account can have a cluster.
type accountCheck struct{ *account }

// CheckAccount implements cloud.AccountChecker. It sends reads, and one create that the API
// refuses. The API shows neither the limits of an account nor whether a flavor is in stock.
func (c *accountCheck) CheckAccount(ctx context.Context, n cloud.Needs) ([]cloud.AccountProblem, error) {
	var out []cloud.AccountProblem
	if !n.Exists {
		lacks, err := c.checkServer(ctx)
		if err != nil {
			return nil, err
		}
		subnet, err := c.checkSubnet(ctx, n.Infrastructure)
		if err != nil {
			return nil, err
		}
		out = append(lacks, subnet...)
	}
	for _, m := range n.Machines {
		if m.Image == "" {
			continue
		}
		lack, err := c.checkImage(ctx, m)
		if err != nil {
			return nil, err
		}
		if lack.Problem != "" {
			lack.Field = m.Field + ".image"
			out = append(out, lack)
		}
	}
	return out, nil
}

// unknownSlug is the slug of no image and of no flavor.
const unknownSlug = "none-ichor-only-asks"

// useFirstDocument is the remedy if the API accepts only one YAML document.
func useFirstDocument() remedy.Remedy {
	return "run: " + remedy.SetVariable("ICHOR_CLOUDSCALE_USER_DATA", "first-document") + "; or start ichor-worker with --cloudscale-user-data=first-document"
}

// explainUserData adds the remedy to an error that may be about the number of YAML documents.
func (m *machines) explainUserData(err error) error {
	if f, ok := errors.AsType[*fault.Error](err); ok && f.Code == codeUserData && !m.firstDocument {
		f.Remedy = useFirstDocument()
		f.Message += "; if the API rejects multi-document user data, " + string(f.Remedy)
	}
	return err
}

// checkServer sends an invalid create, to learn from the refusal whether the token may create
// servers and whether user data can have several YAML documents, as the machine config of Talos
// has. The vendor's documentation demands valid YAML and does not say how many documents.
func (c *accountCheck) checkServer(ctx context.Context) ([]cloud.AccountProblem, error) {
	req := &sdk.ServerRequest{Name: unknownSlug, Flavor: unknownSlug, Image: unknownSlug, SSHKeys: []string{}, UserData: "a: 1\n"}
	if !c.firstDocument {
		req.UserData += "---\nb: 2\n"
	}
	var made *sdk.Server
	err := c.calls.Call(ctx, httpcall.Request{Op: "ask about servers", Secret: []byte(req.UserData)}, func(ctx context.Context) (err error) {
		made, err = c.sdk.Servers.Create(ctx, req)
		return err
	})
	refusal, refused := errors.AsType[*fault.Error](err)
	switch {
	case err == nil:
		return nil, remove(ctx, c.calls, "server "+made.Name, made.UUID, c.sdk.Servers.Delete)
	case fault.Is(err, fault.Unauthorized):
		return []cloud.AccountProblem{{
			Field: "spec.cloud.credentials", Problem: "the API token is read-only",
			Remedy: remedy.UseWritableToken(),
		}}, nil
	case refused && refusal.Code == codeUserData && !c.firstDocument:
		return []cloud.AccountProblem{{
			Field: "spec.talos", Problem: "cloudscale.ch accepts one YAML document as user data, but the machine config of Talos has several: " +
				refusal.Message,
			Remedy: useFirstDocument(),
		}}, nil
	}
	return nil, nil // refused for the unknown flavor, or no answer: the other checks find that out
}

// checkSubnet checks an existing subnet.
func (c *accountCheck) checkSubnet(ctx context.Context, s cloud.InfrastructureSpec) ([]cloud.AccountProblem, error) {
	if s.Existing == nil {
		return nil, nil
	}
	const field = "spec.network.existing"
	subnet, err := get(ctx, c.calls, kindSubnet, c.sdk.Subnets, s.Existing.Subnet)
	if fault.Is(err, fault.NotFound, fault.Invalid) {
		return []cloud.AccountProblem{{
			Field: field + ".subnet", Problem: fmt.Sprintf("the account has no subnet %q", s.Existing.Subnet),
			Remedy: oneOf(ctx, c.calls, "subnets", c.sdk.Subnets, func(s sdk.Subnet) string { return s.UUID + " (" + s.CIDR + ")" }),
		}}, nil
	}
	if err != nil {
		return nil, err
	}
	var out []cloud.AccountProblem
	if want := s.Existing.CIDR; want != "" && subnet.CIDR != want {
		out = append(out, cloud.AccountProblem{
			Field: field + ".cidr", Problem: fmt.Sprintf("the subnet %s is %s, not %s", subnet.UUID, subnet.CIDR, want),
			Remedy: remedy.WriteOneOf(subnet.CIDR),
		})
	}
	if want := s.Existing.Network; want != "" && subnet.Network.UUID != want {
		out = append(out, cloud.AccountProblem{
			Field:   field + ".network",
			Problem: fmt.Sprintf("the subnet %s is in the network %s, not in %s", subnet.UUID, subnet.Network.UUID, want),
			Remedy:  remedy.WriteOneOf(subnet.Network.UUID),
		})
	}
	if s.PrivateNodes {
		lacks, err := c.checkNAT(ctx, subnet)
		if err != nil {
			return nil, err
		}
		out = append(out, lacks...)
	} else if subnet.GatewayAddress != "" {
		// Nodes would connect to the load balancer through the gateway, from an address that its
		// listener does not allow.
		out = append(out, cloud.AccountProblem{
			Field: field + ".subnet",
			Problem: fmt.Sprintf("the subnet %s has the gateway %s, so machines would have two default routes, through it and through their public interface",
				subnet.UUID, subnet.GatewayAddress),
			Remedy: remedy.UseSubnetWithoutGateway() + ", or " + remedy.MakeNodesPrivate(),
		})
	}
	network, err := get(ctx, c.calls, kindNetwork, c.sdk.Networks, subnet.Network.UUID)
	if fault.Is(err, fault.NotFound, fault.Invalid) {
		return out, nil
	}
	if err == nil && network.Zone.Slug != s.Zone {
		out = append(out, cloud.AccountProblem{
			Field:   field + ".subnet",
			Problem: fmt.Sprintf("the subnet %s is in the zone %s, and the cluster will be in %s", subnet.UUID, network.Zone.Slug, s.Zone),
		})
	}
	return out, err
}

// mostChoices limits the resources that a remedy names.
const mostChoices = 10

// oneOf names resources of the account, for a field that names none of them. It is empty if they cannot be listed.
func oneOf[T any](ctx context.Context, c *httpcall.Caller, what string, s lister[T], name func(T) string) remedy.Remedy {
	var all []T
	if c.Call(ctx, httpcall.Request{Op: "list " + what}, func(ctx context.Context) (err error) {
		all, err = s.List(ctx)
		return err
	}) != nil {
		return ""
	}
	var names []string
	for _, v := range all[:min(len(all), mostChoices)] {
		names = append(names, name(v))
	}
	if len(all) > mostChoices {
		names = append(names, "or another from the control panel")
	}
	return remedy.WriteOneOf(names...)
}

// checkImage checks an image of the user.
func (c *accountCheck) checkImage(ctx context.Context, m cloud.MachineNeeds) (cloud.AccountProblem, error) {
	im, err := get(ctx, c.calls, "image", c.sdk.CustomImages, m.Image)
	if fault.Is(err, fault.NotFound, fault.Invalid) {
		return cloud.AccountProblem{
			Problem: fmt.Sprintf("the account has no image %q", m.Image),
			Remedy:  oneOf(ctx, c.calls, "images", c.sdk.CustomImages, func(im sdk.CustomImage) string { return im.UUID + " (" + im.Name + ")" }),
		}, nil
	}
	if err != nil {
		return cloud.AccountProblem{}, err
	}
	var zones []string
	for _, z := range im.Zones {
		zones = append(zones, z.Slug)
	}
	for _, z := range m.Zones {
		if !slices.Contains(zones, z) {
			return cloud.AccountProblem{
				Problem: fmt.Sprintf("the image %s is in %s, not in %s", im.UUID, strings.Join(zones, ", "), z),
				Remedy:  remedy.ImportImage(m.Zones),
			}, nil
		}
	}
	if im.UserDataHandling != sdk.UserDataHandlingPassThrough {
		return cloud.AccountProblem{Problem: fmt.Sprintf("the image %s has the user data handling %q, which changes the machine config of Talos", im.UUID,
			im.UserDataHandling), Remedy: remedy.ImportImage(m.Zones)}, nil
	}
	return cloud.AccountProblem{}, nil
}
