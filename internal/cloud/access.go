package cloud

import (
	"context"
	"log/slog"
	"time"

	"github.com/ichor-project/ichor/internal/secrets"
)

// Access is what opens one account of a cloud.
type Access struct {
	// Region is empty if the account is for all regions, or if the credentials select one.
	Region string
	// Credentials are empty if the provider finds them in its environment. Profile selects one of several there.
	Credentials secrets.Value
	Profile     string
	// Settings are the values of the settings in the cloud's entry of the catalog, by their names.
	Settings map[string]string
	// Rate is the maximum number of requests a second.
	Rate float64
	// Waits that are zero are those of the provider.
	Waits Waits
	// FactoryURL is the Image Factory, from which providers fetch images; empty allows any URL.
	FactoryURL string
	Logger     *slog.Logger
	// Observe is an httpcall.Observe; it may be nil.
	Observe func(route, method string, status int, took time.Duration)
}

// Open opens an account. It makes no request.
type Open func(ctx context.Context, a Access) (Provider, error)
