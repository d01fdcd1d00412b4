package cloudscale

import (
	"context"
	"net/http"
	"slices"

	sdk "github.com/cloudscale-ch/cloudscale-go-sdk/v8"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/remedy"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/httpcall"
)

// router has the fields of a router that matter for NAT. The SDK knows routers from version 10 on.
type router struct {
	Name                     string          `json:"name"`
	InternetGateway          bool            `json:"internet_gateway"`
	InternetGatewayAddresses []routerAddress `json:"internet_gateway_addresses"`
	Interfaces               []struct {
		Addresses []routerAddress `json:"addresses"`
	} `json:"interfaces"`
}

type routerAddress struct {
	Address string         `json:"address"`
	Subnet  sdk.SubnetStub `json:"subnet"`
}

// routerOf returns the router that has the gateway address of a subnet, nil if none has it.
func (a *account) routerOf(ctx context.Context, subnet *sdk.Subnet) (*router, error) {
	var all []router
	err := a.calls.Call(ctx, httpcall.Request{Op: "list routers"}, func(ctx context.Context) error {
		req, err := a.sdk.NewRequest(ctx, http.MethodGet, "v1/routers", nil)
		if err != nil {
			return err
		}
		return a.sdk.Do(ctx, req, &all)
	})
	if err != nil && !fault.Is(err, fault.NotFound) { // an account to which routers are not offered has none
		return nil, err
	}
	for _, r := range all {
		for _, i := range r.Interfaces {
			if slices.ContainsFunc(i.Addresses, func(a routerAddress) bool { return a.Subnet.UUID == subnet.UUID && a.Address == subnet.GatewayAddress }) {
				return &r, nil
			}
		}
	}
	return nil, nil
}

// allowed returns the ranges that the listener of a step admits: those of the spec, and the public addresses of the router through
// which private nodes connect. That of any other NAT is not known, and has to be in the spec.
func (a *account) allowed(ctx context.Context, s cloud.Step) ([]string, error) {
	out, id := splitList(s.Param(paramAllowed)), s.Param(paramNAT)
	if id == "" {
		return out, nil
	}
	subnet, err := get(ctx, a.calls, kindSubnet, a.sdk.Subnets, id)
	if err != nil {
		return nil, err
	}
	r, err := a.routerOf(ctx, subnet)
	if r == nil {
		return out, err
	}
	for _, public := range r.InternetGatewayAddresses {
		for _, addr := range parseAll(public.Address) {
			out = withRanges(out, single(addr))
		}
	}
	return out, nil
}

// checkNAT checks that private nodes can reach the internet from a subnet: through a router, or through a server of the user. What
// such a server forwards cannot be seen, and several may share a gateway address that the API does not know.
func (c *accountCheck) checkNAT(ctx context.Context, subnet *sdk.Subnet) ([]cloud.AccountProblem, error) {
	lacks := func(why string) ([]cloud.AccountProblem, error) {
		return []cloud.AccountProblem{{
			Field: "spec.network.existing.subnet", Problem: "the subnet " + subnet.UUID + " has no NAT, which private nodes need to fetch images: " + why,
			Remedy: remedy.AttachRouter() + "; see docs/guides/private.md",
		}}, nil
	}
	if subnet.GatewayAddress == "" {
		return lacks("it has no gateway")
	}
	switch r, err := c.routerOf(ctx, subnet); {
	case err != nil || r != nil && r.InternetGateway:
		return nil, err
	case r != nil:
		return lacks("its router " + r.Name + " is not an internet gateway")
	}
	var servers []sdk.Server
	err := c.calls.Call(ctx, httpcall.Request{Op: "list servers"}, func(ctx context.Context) (err error) {
		servers, err = c.sdk.Servers.List(ctx)
		return err
	})
	if err != nil || slices.ContainsFunc(servers, func(s sdk.Server) bool {
		return machineOf(&s).Public != "" && slices.ContainsFunc(s.Interfaces, func(i sdk.Interface) bool { return i.Network.UUID == subnet.Network.UUID })
	}) {
		return nil, err
	}
	return lacks("no router has its gateway address " + subnet.GatewayAddress + ", and no server in its network has a public address")
}
