package cloud

import "context"

// OfferLister is implemented by clouds whose regions, zones and networks differ between accounts, so that the catalog cannot list them.
type OfferLister interface {
	// Survey only reads. If the account has several regions and none is selected, it returns only their names.
	Survey(ctx context.Context) (Offer, error)
}

// Offer is what an account can use. All lists are sorted.
type Offer struct {
	// Regions are all of the account, and Region is the one that the other fields describe.
	Regions []string
	Region  string
	Zones   []string
	// PublicNetworks are the names of the networks with floating addresses, or their ids where names are not unique. SharedNetworks are
	// those of others in which machines can have a port.
	PublicNetworks, SharedNetworks []string
	// NameServers are those of the subnets of public networks.
	NameServers []string
	// VolumeTypes is empty if the account has no volumes.
	VolumeTypes []string
	// LoadBalancers says that the account can create them. LoadBalancerProviders are those that the cloud names.
	LoadBalancers         bool
	LoadBalancerProviders []string
}
