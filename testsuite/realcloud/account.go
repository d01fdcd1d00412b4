package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"slices"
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
)

// provider is what both clouds implement.
type provider interface {
	cloud.Provider
	cloud.Infrastructure
	cloud.Images
}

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
	known, _ := catalog.Named(c.Spec.Cloud.Provider) // both clouds have some
	c.Spec.Cloud.Credentials = cmp.Or(c.Spec.Cloud.Credentials, known.Defaults.Credentials)
	c.Spec.Network.CIDR = cmp.Or(c.Spec.Network.CIDR, known.Defaults.CIDR)
	return c.Spec
}

// open opens the account with the variables of the worker, which has refused to start if one is not valid. observe may be nil.
func (r *run) open(ctx context.Context, identify bool, observe httpcall.Observe) (provider, string, error) {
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
	return p.(provider), account, nil
}

// identify opens the account and returns its name.
func (r *run) identify(ctx context.Context) (provider, string, error) {
	p, account, err := r.open(ctx, true, nil)
	if err == nil && cloud.IsUnproven(account) {
		err = errors.New("the cloud did not say to which account the credentials belong; check them with: aws sts get-caller-identity")
	}
	return p, account, err
}

// leftover is a resource of a run. remove is called until it returns true.
type leftover struct {
	title  string
	remove func() (bool, error)
}

// list returns the resources of owners in the order of deletion. One owner's machines may use another's network or image.
// After an error it still returns those of the other lists.
func list(ctx context.Context, p provider, owners []cloud.Owner) (machines, others []leftover, err error) {
	for _, o := range owners {
		ms, noMachines := p.ListMachines(ctx, o)
		for _, m := range ms {
			machines = append(machines, leftover{"machine " + m.Name + " " + m.Ref.Cloud, func() (bool, error) { return p.DeleteMachine(ctx, m.Ref) }})
		}
		resources, noResources := p.ListResources(ctx, o)
		for _, r := range resources {
			others = append(others, leftover{r.Kind + " " + r.Name + " " + r.ID, func() (bool, error) { return p.DeleteResource(ctx, r) }})
		}
		images, noImages := p.ListImages(ctx, o) // with the snapshots that have no image yet
		for _, i := range images {
			others = append(others, leftover{"image " + i.Name + " " + i.ID, func() (bool, error) {
				return p.ReleaseImage(ctx, cloud.ImageSpec{Name: i.Name}, o)
			}})
		}
		err = cmp.Or(err, noMachines, noResources, noImages)
	}
	return machines, others, err
}

// proofTime is how long after a create without an answer an empty list proves that it took no effect.
func proofTime(c cloud.Capabilities) time.Duration { return c.Settle + c.AbsenceWindow }

// sweep deletes the resources of owners until the API lists none, and calls seen with each that it lists. A create without an
// answer may take effect later, so only a list that begins after wait counts. The error names what is left.
func sweep(ctx context.Context, p provider, owners []cloud.Owner, wait time.Duration, seen func(title string)) error {
	settled := time.Now().Add(wait)
	var left []leftover
	var last error
	for {
		began := time.Now()
		machines, others, err := list(ctx, p, owners)
		found := slices.Concat(machines, others)
		if err == nil && len(found) == 0 && began.After(settled) {
			return nil
		}
		if err == nil || len(found) > 0 {
			left = found
		}
		for _, l := range found {
			seen(l.title)
		}
		due := machines
		if len(machines) == 0 {
			due = others
		}
		// One that cannot be listed or deleted does not keep the others. The cloud refuses those that are still in use.
		for _, l := range due {
			_, refused := l.remove()
			err = cmp.Or(err, refused)
		}
		if ctx.Err() == nil {
			last = err
		}
		if !fault.Is(err, fault.Unauthorized) {
			select {
			case <-time.After(max(p.Capabilities().Poll, fault.RetryAfter(err))):
				continue
			case <-ctx.Done():
			}
		}
		err = errors.Join(context.Cause(ctx), last)
		for _, l := range left {
			err = errors.Join(err, fmt.Errorf("left in the account: %s", l.title))
		}
		return err
	}
}
