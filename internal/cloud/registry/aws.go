//go:build !slim

package registry

import (
	"context"

	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/aws"
)

func openAWS(ctx context.Context, a Account, o Options) (cloud.Provider, error) {
	return aws.New(ctx, aws.Options{
		Region: a.Region, Credentials: a.Credentials, Profile: a.Profile,
		InstanceProfile: o.InstanceProfile, ControlPlaneInstanceProfile: o.ControlPlaneProfile, FactoryURL: o.FactoryURL,
		Rate: o.Rate, Waits: o.Waits, Logger: o.Logger, Observe: a.Observe,
	})
}
