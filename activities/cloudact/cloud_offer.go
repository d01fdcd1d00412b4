package cloudact

import (
	"context"
	"slices"
	"time"

	"github.com/ichor-project/ichor/activities"
	"github.com/ichor-project/ichor/activities/wire"
	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
)

// offerOf returns the offer of an account with these flavors. Errors are those of the Image Factory.
func offerOf(ctx context.Context, p cloud.Provider, flavors []cloud.Flavor, survey *cloud.Offer, releases activities.Releases) (*wire.Offer, error) {
	rules, err := releases.Rules(ctx)
	if err != nil {
		return nil, err
	}
	out := &wire.Offer{Flavors: flavors, Versions: rules, Survey: survey}
	_, out.Priced = p.(cloud.Priced)
	return out, nil
}

// surveyOf returns nil unless a survey is wanted, and the cloud has one.
func surveyOf(ctx context.Context, p cloud.Provider, wanted bool) (*cloud.Offer, error) {
	s, ok := p.(cloud.OfferLister)
	if !ok || !wanted {
		return nil, nil
	}
	out, err := s.Survey(ctx)
	if err != nil {
		return nil, err
	}
	return &out, nil
}

// hasNoRole reports whether it is certain that machines need a role in a cloud, and get none. own says that their cluster wants its own.
func hasNoRole(ctx context.Context, p cloud.Provider, own bool) bool {
	r, ok := p.(cloud.Roles)
	if !ok {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, optionalTimeout)
	defer cancel()
	if maker, makes := p.(cloud.OwnRoles); own && makes && !fault.Is(maker.CheckRoles(ctx), fault.Unauthorized, fault.Invalid) {
		return false
	}
	_, err := r.MachineRoles(ctx)
	return fault.Is(err, fault.Invalid) && fault.HTTPStatusOf(err) == 0 // other errors, and a request that was itself refused, leave it open
}

// lacksRole reports whether the nodes of a new cluster would never be initialised. Another controller than the built-in one may have
// credentials of its own.
func lacksRole(ctx context.Context, p cloud.Provider, spec cluster.Spec) bool {
	return slices.ContainsFunc(spec.Manifests, cluster.Manifest.IsBuiltin) && hasNoRole(ctx, p, spec.IAM.WantsOwn())
}

// optionalTimeout limits requests for what an offer or a check can do without. A worker in a private network may not reach these services at all.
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
