package worker

import (
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/registry"
	"github.com/ichor-project/ichor/internal/process/telemetry"
	"github.com/ichor-project/ichor/internal/secrets"
)

// accounts returns the registry that opens the cloud accounts of specs.
func accounts(c config, resolver secrets.Resolver, seen *telemetry.Telemetry) *registry.Registry {
	return registry.New(registry.Options{
		Secrets: resolver, Rate: c.RequestRate, Settings: c.Clouds, Logger: seen.Logger(), Observe: seen.CloudCalls, Identify: true,
		FactoryURL: c.FactoryURL,
		Waits: cloud.Waits{
			Settle: c.Settle, AbsenceWindow: c.AbsenceWindow, CreateTimeout: c.CreateTimeout, PostWindow: c.PostWindow, Poll: c.CloudPoll,
		},
	})
}
