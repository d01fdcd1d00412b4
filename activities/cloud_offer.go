package activities

import (
	"context"
	"time"

	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/fault"
)

// offerOf returns the offer of an account with these flavors. Errors are those of the Image Factory.
func offerOf(ctx context.Context, p cloud.Provider, flavors []cloud.Flavor, releases Releases) (*wire.Offer, error) {
	rules, err := releases.Rules(ctx)
	if err != nil {
		return nil, err
	}
	out := &wire.Offer{Flavors: flavors, Versions: rules}
	_, out.Priced = p.(cloud.Priced)
	if r, ok := p.(cloud.Roles); ok {
		ctx, cancel := context.WithTimeout(ctx, optionalTimeout)
		defer cancel()
		_, err := r.MachineRoles(ctx)
		out.NoRole = fault.Is(err, fault.Invalid) // other errors leave it open
	}
	return out, nil
}

// optionalTimeout limits requests for what an offer can do without. A worker in a private network may not reach these services at all.
const optionalTimeout = 15 * time.Second

func pricesOf(ctx context.Context, p cloud.Provider, flavors []string) wire.Prices {
	list, ok := p.(cloud.Priced)
	if !ok || len(flavors) == 0 {
		return wire.Prices{}
	}
	ctx, cancel := context.WithTimeout(ctx, optionalTimeout)
	defer cancel()
	found, err := list.Prices(ctx, flavors)
	if err != nil {
		return wire.Prices{Flavors: found, Error: err.Error()}
	}
	return wire.Prices{Flavors: found}
}
