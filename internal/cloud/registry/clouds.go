package registry

import (
	"context"

	"github.com/ichor-project/ichor/internal/catalog"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/cloudscale"
	"github.com/ichor-project/ichor/internal/cloud/httpcall"
	"github.com/ichor-project/ichor/internal/secrets"
)

// Cloud is a cloud of the catalog with the function that opens its accounts.
type Cloud struct {
	catalog.Cloud
	// Open opens an account. It makes no request.
	Open func(ctx context.Context, a Account, o Options) (cloud.Provider, error)
}

// Account is one account of a cloud.
type Account struct {
	Region string // empty if the account is for all regions
	// Credentials are empty if the provider finds them in its environment. Profile selects one of
	// several there.
	Credentials secrets.Value
	Profile     string
	// Observe is called after each request; it may be nil.
	Observe httpcall.Observe
}

// Clouds returns all clouds by name. A new cloud is added here and to the catalog.
func Clouds() map[string]Cloud {
	out := map[string]Cloud{}
	for _, k := range []Cloud{{catalog.AWS(), openAWS}, {catalog.Cloudscale(), openCloudscale}, {catalog.Machines(), openMachines}} {
		out[k.Name] = k
	}
	return out
}

func openCloudscale(_ context.Context, a Account, o Options) (cloud.Provider, error) {
	return cloudscale.New(cloudscale.Options{
		Token: a.Credentials, BaseURL: o.CloudscaleURL, FirstDocument: o.FirstDocument, Rate: o.Rate, Waits: o.Waits, Logger: o.Logger, Observe: a.Observe,
	})
}
