package main

import (
	"cmp"
	"context"
	"errors"
	"io"
	"log/slog"
	"os"
	"strconv"
	"time"

	"github.com/ichor-project/ichor/internal/base/fault"
	"github.com/ichor-project/ichor/internal/base/settings"
	"github.com/ichor-project/ichor/internal/clients/talos/imagefactory"
	"github.com/ichor-project/ichor/internal/cloud"
	"github.com/ichor-project/ichor/internal/cloud/httpcall"
	"github.com/ichor-project/ichor/internal/cloud/registry"
	"github.com/ichor-project/ichor/internal/model/catalog"
	"github.com/ichor-project/ichor/internal/model/cluster"
	"github.com/ichor-project/ichor/internal/secrets"
	"github.com/ichor-project/ichor/testsuite/sweep"
)

// environment resolves the env: references that ichor init writes.
type environment struct{}

func (environment) Resolve(_ context.Context, ref secrets.Ref) (secrets.Value, error) {
	if value := os.Getenv(ref.Path()); value != "" {
		return secrets.NewValue([]byte(value)), nil
	}
	return secrets.Value{}, fault.New(fault.NotFound, "read the credentials", "%s is not exported", ref.Path())
}

func factory() imagefactory.Factory {
	return imagefactory.Factory{URL: cmp.Or(os.Getenv("ICHOR_FACTORY_URL"), imagefactory.DefaultFactory)}
}

// withDefaults returns the spec with the credentials and the network that ichor init leaves out.
func withDefaults(c cluster.Cluster) cluster.Spec {
	known, _ := catalog.Named(c.Spec.Cloud.Provider) // each of the clouds has some
	c.Spec.Cloud.Credentials = cmp.Or(c.Spec.Cloud.Credentials, known.Defaults.Credentials)
	c.Spec.Network.CIDR = cmp.Or(c.Spec.Network.CIDR, known.Defaults.CIDR)
	return c.Spec
}

// open opens the account with the variables of the worker, which has refused to start if one is not valid. observe may be nil.
func (r *run) open(ctx context.Context, identify bool, observe httpcall.Observe) (sweep.Provider, string, error) {
	duration := func(variable string) time.Duration {
		d, _ := time.ParseDuration(os.Getenv(variable))
		return d
	}
	rate, _ := strconv.ParseFloat(os.Getenv("ICHOR_REQUEST_RATE"), 64)
	p, account, err := registry.New(registry.Options{
		Secrets: environment{}, Rate: cmp.Or(rate, 10), Identify: identify, Logger: slog.New(slog.DiscardHandler),
		Settings: registry.DefineSettings(settings.New("", os.Getenv, io.Discard), os.Getenv, true), FactoryURL: factory().URL,
		Waits:   cloud.Waits{Settle: duration("ICHOR_SETTLE"), AbsenceWindow: duration("ICHOR_ABSENCE_WINDOW"), Poll: duration("ICHOR_CLOUD_POLL")},
		Observe: func(string) httpcall.Observe { return observe },
	}).Open(ctx, r.Cloud)
	if err != nil {
		return nil, "", err
	}
	return p.(sweep.Provider), account, nil
}

// identify opens the account and returns its name.
func (r *run) identify(ctx context.Context) (sweep.Provider, string, error) {
	p, account, err := r.open(ctx, true, nil)
	if err == nil && cloud.IsUnproven(account) {
		check := map[string]string{"aws": "aws sts get-caller-identity", "openstack": "openstack token issue"}[r.Cloud.Provider]
		err = errors.New("the cloud did not say to which account the credentials belong; check them with: " + check)
	}
	return p, account, err
}
