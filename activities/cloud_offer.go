package activities

import (
	"context"
	"time"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/fault"
	"github.com/ichor-project/ichor/internal/plan"
)

// Offer is what an account and the Image Factory offer for a new cluster.
type Offer struct {
	Flavors  []cloud.Flavor    `json:"flavors"`
	Versions plan.VersionRules `json:"versions"`
	// Priced says that the cloud has a price list.
	Priced bool `json:"priced,omitempty"`
	// NoRole says that machines need a role in this cloud, and that the worker's settings name none that exists.
	NoRole bool `json:"noRole,omitempty"`
}

// Prices are list prices. They are empty for a cloud whose API has none.
type Prices struct {
	Flavors map[string]cloud.Price `json:"flavors,omitempty"`
	// Error is why the price list could not be read to the end.
	Error string `json:"error,omitempty"`
}

// offerOf returns the offer of an account with these flavors. Errors are those of the Image Factory.
func offerOf(ctx context.Context, p cloud.Provider, flavors []cloud.Flavor, releases Releases) (*Offer, error) {
	rules, err := releases.Rules(ctx)
	if err != nil {
		return nil, err
	}
	out := &Offer{Flavors: flavors, Versions: rules}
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

func pricesOf(ctx context.Context, p cloud.Provider, flavors []string) Prices {
	list, ok := p.(cloud.Priced)
	if !ok || len(flavors) == 0 {
		return Prices{}
	}
	ctx, cancel := context.WithTimeout(ctx, optionalTimeout)
	defer cancel()
	found, err := list.Prices(ctx, flavors)
	if err != nil {
		return Prices{Flavors: found, Error: err.Error()}
	}
	return Prices{Flavors: found}
}
