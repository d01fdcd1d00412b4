package wire

import (
	"time"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/model/plan"
)

// CheckAccountInput is a spec to check before anything is created. Without control planes
// only the credentials are checked, and without a cloud the result has only the time. The database of kine is checked in any case.
type CheckAccountInput struct {
	Name string       `json:"name"`
	Spec cluster.Spec `json:"spec"`
	// Offer requests what the account offers for a new cluster.
	Offer bool `json:"offer,omitempty"`
	// PricesOf requests the prices of these flavors.
	PricesOf []string `json:"pricesOf,omitempty"`
}

// CheckAccountResult lists what an account lacks for a spec.
type CheckAccountResult struct {
	// Account is the short name of the account, as in workflow ids of images.
	Account string `json:"account"`
	// Lacks are in the order of the spec's fields, empty when the cluster can be made.
	Lacks []cloud.AccountProblem `json:"lacks,omitempty"`
	// Warnings are problems that do not prevent the creation.
	Warnings []plan.Refusal `json:"warnings,omitempty"`
	// At is the time on the worker's clock.
	At time.Time `json:"at"`
	// Workflows are for the programs of 0.8.0, which start only the types that they find here. The workflow adds them.
	Workflows []string `json:"workflows,omitempty"`
	// Offer and Prices are set on request.
	Offer  *Offer `json:"offer,omitempty"`
	Prices Prices `json:"prices,omitzero"`
}

// Offer is what an account and the Image Factory offer for a new cluster.
type Offer struct {
	Flavors  []cloud.Flavor    `json:"flavors"`
	Versions plan.VersionRules `json:"versions"`
	// Survey is set on a cloud whose regions and networks differ between accounts. While a region has to be selected, nothing else is.
	Survey *cloud.Offer `json:"survey,omitempty"`
	// Priced says that the cloud has a price list.
	Priced bool `json:"priced,omitempty"`
}

// Prices are list prices. They are empty for a cloud whose API has none.
type Prices struct {
	Flavors map[string]cloud.Price `json:"flavors,omitempty"`
	// Error is why the price list could not be read to the end.
	Error string `json:"error,omitempty"`
}
