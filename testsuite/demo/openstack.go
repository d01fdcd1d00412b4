package main

import (
	"context"
	"errors"
	"os"

	"github.com/ichor-project/ichor/testsuite/openstack"
)

// besideOpenStack runs a function beside the OpenStack that openstack.Variable names, or else beside a new one.
func (d daemon) besideOpenStack(ctx context.Context, run func(context.Context) error) error {
	if os.Getenv(openstack.Variable) != "" {
		return run(ctx)
	}
	cloud, err := openstack.Start(ctx, openstack.Options{Dir: d.path("openstack"), PageSize: 1000, Hosts: 4})
	if err != nil {
		return err
	}
	if err = os.Setenv(openstack.Variable, cloud.Dir()); err == nil {
		err = run(ctx)
	}
	return errors.Join(err, cloud.Stop())
}
