package grpcprovider

import (
	"context"

	"github.com/ichor-project/ichor/internal/base/settings"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/registry"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/process/telemetry"
	"github.com/ichor-project/ichor/internal/secrets"
)

// cloudSettings are the settings that the catalog's clouds declare.
type cloudSettings = registry.Settings

// defineClouds defines the settings of the clouds that a program which only reads machines needs.
func defineClouds(s *settings.Set, getenv func(string) string) cloudSettings {
	return registry.DefineSettings(s, getenv, true)
}

// clouds lists the machines of cloud accounts. It changes nothing there.
type clouds struct{ accounts *registry.Registry }

func newClouds(c config, resolver secrets.Resolver, tel *telemetry.Telemetry) clouds {
	return clouds{registry.New(registry.Options{
		Secrets: resolver, Rate: c.RequestRate, Settings: c.Clouds, Logger: tel.Logger(), Observe: tel.CloudCalls,
	})}
}

// list implements snapshot.CloudList.
func (c clouds) list(ctx context.Context, account cluster.Cloud, clusters []cluster.Ref) ([]cloud.Machine, error) {
	p, _, err := c.accounts.Open(ctx, account)
	if err != nil {
		return nil, err
	}
	var all []cloud.Machine
	for _, ref := range clusters {
		machines, err := p.ListMachines(ctx, cloud.Owner{Cluster: ref})
		if err != nil {
			return nil, err
		}
		all = append(all, machines...)
	}
	return all, nil
}
